/** Directories and an archive that real stores have written, and the tokens that they have handed to the application. */
import { mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { open, type Store } from 'holdfast';
import { temporaryDirectory } from '../../../support/cluster.ts';
import { until } from '../../../support/until.ts';
import { WRITES } from '../writes.ts';

const CENTURY_MS = 100 * 365 * 86_400_000;
const LIBRARY = "#!lua name=library\nredis.register_function('answer', function() return 42 end)";
const MIB = 2 ** 20;
/** A set that a long member has turned into a hash table. */
const TABLE = { key: 'table', members: [...'abcdefghijklmnop', 'long'.repeat(20)] };

/** What an application may keep from one release to the next. */
export interface Tokens {
  readonly feedPosition: string;
  readonly scanCursor: string;
  /** Of `SSCAN` on {@link TABLE}. Missing in the recordings before 0.1.0. */
  readonly setCursor?: string;
  readonly scriptSha: string;
  /** `DUMP` payloads in base64, by key. */
  readonly dumps: Readonly<Record<string, string>>;
}

async function write(store: Store): Promise<void> {
  for (const request of WRITES) await store.call(...request);
  await store.multi().incr('counter').lpop('list').exec();
}

/**
 * Writes `home/archive` and `home/directory`. The archive's first timeline has a snapshot and a log. The directory is
 * restored from that timeline, so it has a snapshot too, and its log continues in the second timeline.
 */
export async function writeStore(home: string): Promise<{ tokens: Tokens; meaning: object }> {
  using first = temporaryDirectory();
  const backup = { archive: join(home, 'archive'), intervalMs: 100 };
  mkdirSync(backup.archive);
  const on = { emptyArchive() {}, restore() {} };
  await using unarchived = await open({ dir: first.path });
  await write(unarchived);
  await unarchived.call('XGROUP', 'CREATE', 'stream', 'group', '0');
  await unarchived.call('XREADGROUP', 'GROUP', 'group', 'consumer', 'STREAMS', 'stream', '>');
  await unarchived.call('FUNCTION', 'LOAD', LIBRARY);
  const scriptSha = String(await unarchived.call('SCRIPT', 'LOAD', 'return 7'));
  await unarchived.lock('lock', { ttlMs: CENTURY_MS });
  await unarchived.close();

  await using archived = await open({ dir: first.path, backup, on });
  await until('the snapshot is archived', async () =>
    readdirSync(home, { recursive: true, encoding: 'utf8' }).some((name) => name.includes('snapshots')),
  );
  await write(archived);
  await archived.close();

  await using store = await open({ dir: join(home, 'directory'), backup, on });
  await store.sadd(TABLE.key, TABLE.members);
  const setCursor = (await store.sscan(TABLE.key, '0', { count: 8 })).cursor;
  await store.set('before', 'the position');
  const feedPosition = String((await store.changes('*')).position);
  await write(store);
  const dumps: Record<string, string> = {};
  for (const key of (await store.keys('*')).sort())
    dumps[key] = ((await store.bytes.call('DUMP', key)) as Buffer).toString('base64');
  const scanCursor = (await store.scan('0', { count: 3 })).cursor;
  const tokens = { feedPosition, scanCursor, setCursor, scriptSha, dumps };
  return { tokens, meaning: await readStore(store, tokens) };
}

/** Returns what the application sees in the store of {@link writeStore}. */
export async function readStore(store: Store, { scanCursor, setCursor, scriptSha }: Tokens): Promise<object> {
  return {
    digest: await store.digest(),
    values: await readValues(store),
    afterCursor: (await store.scan(scanCursor, { count: 10_000 })).keys.sort(),
    afterSetCursor: setCursor && (await store.sscan(TABLE.key, setCursor, { count: 10_000 })).members.sort(),
    script: await store.call('EVALSHA', scriptSha, 0),
    function: await store.call('FCALL', 'answer', 0),
    lock: await store.lock('lock', { ttlMs: 1, waitMs: 0 }).catch(({ code }) => code),
  };
}

const READS = [
  'MGET number expiring scripted counter',
  'HGET hash field',
  'LRANGE list 0 -1',
  'SORT_RO set ALPHA',
  'SORT_RO integers',
  'ZSCORE zset a',
  'XRANGE stream - +',
  'XPENDING stream group',
  'PFCOUNT hll hll',
];

export async function readValues(store: Store): Promise<Record<string, string>> {
  const values: Record<string, string> = {};
  for (const line of READS) values[line] = String(await store.call(...(line.split(' ') as [string])));
  return values;
}

/** Writes a directory whose log has the requests that a store adds: parts of a long request, and evictions. */
export async function writeEvictions(dir: string): Promise<string> {
  const on = { optionsDiffer() {} };
  for (const maxMemoryPolicy of ['volatile-lru', 'allkeys-lru'] as const) {
    await using store = await open({ dir, maxMemory: 2 * MIB, maxMemoryPolicy, on });
    for (let keys = await store.dbsize(); keys === (await store.dbsize()); keys++)
      await store.set(maxMemoryPolicy + keys, Buffer.alloc(MIB / 4), { px: CENTURY_MS });
  }
  // Without a limit, no eviction can follow the digest.
  await using store = await open({ dir, maxMemory: 0, on });
  return await store.digest();
}
