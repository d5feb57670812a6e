/** `holdfast recover` on a copy of a directory that was made while its store was running. */
import { execFile } from 'node:child_process';
import { hash, randomBytes } from 'node:crypto';
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { open, type Store } from 'holdfast';
import { createRedis } from 'holdfast/ioredis';
import { expect, test, vi } from 'vitest';
import { run } from '../../cli/run-cli.ts';
import { temporaryDirectory } from '../../support/cluster.ts';
import { repetitions } from '../../support/effort.ts';

vi.setConfig({ testTimeout: 120_000 });

const PADDING = 'x'.repeat(2_000);

/** GNU tar exits with 1 if a file has changed while it was read, which is the point here. */
const tar = (...args: string[]) =>
  new Promise<void>((resolve, reject) =>
    execFile('tar', args, (error) => (error && error.code !== 1 ? reject(error) : resolve())),
  );

/** Appends the next `count` numbers to a list, each in its own log entry. */
async function count(store: Store, times: number): Promise<void> {
  const length = await store.llen('numbers');
  for (let n = length; n < length + times; n++)
    await store.multi().rpush('numbers', n).set('pad', PADDING).exec();
}

async function snapshot(store: Store): Promise<void> {
  const { applied = 0 } = (await store.status()).shards[0] ?? {};
  const redis = createRedis(store);
  await redis.bgrewriteaof().finally(() => redis.disconnect());
  await vi.waitFor(async () => {
    const [shard] = (await store.status()).shards;
    expect(shard?.snapshotIndex).toBeGreaterThanOrEqual(applied);
    expect(shard?.isCompacting).toBe(false);
  }, 15_000);
}

/** Flips one bit in the file of a shard whose name ends with `ending`, at a fraction of its size. */
function flipBit(dir: string, ending: string, fraction: number): void {
  const shard = join(dir, 'shard-0');
  const path = join(shard, readdirSync(shard).find((name) => name.endsWith(ending)) ?? ending);
  const content = readFileSync(path);
  const at = Math.floor(content.length * fraction);
  content.writeUInt8(content.readUInt8(at) ^ 1, at);
  writeFileSync(path, content);
}

/** Returns how many numbers the store in `dir` has. They must have no gap, and it must accept writes. */
async function countedIn(dir: string): Promise<number> {
  await using store = await open({ dir });
  const numbers = await store.lrange('numbers', 0, -1);
  expect(numbers).toEqual(numbers.map((_, n) => String(n)));
  await store.set('written', 'after the recovery');
  return numbers.length;
}

/** Returns a digest of each file with data. */
function filesIn(dir: string): Record<string, string> {
  const names = readdirSync(dir).filter((name) => /\.(wal|state)$|^watermark$/.test(name));
  return Object.fromEntries(names.map((name) => [name, hash('sha1', readFileSync(join(dir, name)))]));
}

/** Recovers a copy that `open()` refuses, and returns the output. All previous files must be kept. */
async function recover(dir: string): Promise<string> {
  const refusal = { code: 'CORRUPT', message: expect.stringMatching(/holdfast recover.*backup option/) };
  const before = filesIn(join(dir, 'shard-0'));
  await expect(open({ dir })).rejects.toMatchObject(refusal);
  const { exitCode, stdout, stderr } = await run(['recover', dir]);
  expect(exitCode, stderr).toBe(0);
  expect(filesIn(/previous files are in (.*)\.$/m.exec(stdout)?.[1] ?? stdout)).toEqual(before);
  return stdout;
}

test('keeps all writes made before tar started, and reports what is missing', async () => {
  using temporary = temporaryDirectory();
  const dir = join(temporary.path, 'data');
  await using store = await open({ dir, fsync: 'always' });
  // Compressing this takes long enough for further writes.
  await store.set('large', randomBytes(4_000_000));
  for (let round = 0, refused = 0, written = 0; refused < repetitions(1, 10); round++) {
    const copy = join(temporary.path, `copy-${round}`);
    mkdirSync(copy);
    await count(store, 10);
    written += 10;
    const acknowledged = written;
    // The order of a directory depends on the file system. The copy is refused if the watermark is read after the log.
    const files = [
      'identity',
      ...readdirSync(join(dir, 'shard-0'))
        .sort()
        .map((name) => `shard-0/${name}`),
    ];
    let isCopied = false;
    const copying = tar('-czf', `${copy}.tgz`, '-C', dir, ...files).finally(() => {
      isCopied = true;
    });
    for (; !isCopied; written++) await count(store, 1);
    await copying;
    await tar('-xzf', `${copy}.tgz`, '-C', copy);

    // If no write has landed between the log and the watermark, the copy is complete.
    const opened = await open({ dir: copy }).catch(() => undefined);
    await opened?.close();
    if (opened === undefined) {
      refused++;
      expect(await recover(copy)).toMatch(/All writes after entry \d+ are missing: at least \d+ bytes/);
    }
    expect(await countedIn(copy)).toBeGreaterThanOrEqual(acknowledged);
  }
});

test.each([
  ['the older snapshot and all entries', /\.wal$|watermark/, 'all'],
  ['the older log, and the newer snapshot', /\.state$/, 'up to the snapshot'],
] as const)(
  'a copy made while a snapshot was being written continues from %s',
  async (_, copiedLate, kept) => {
    using temporary = temporaryDirectory();
    const [dir, copy] = [join(temporary.path, 'data'), join(temporary.path, 'copy')];
    await using store = await open({ dir });
    await count(store, 10);
    await snapshot(store);
    await count(store, 10);
    cpSync(dir, copy, { recursive: true });
    await count(store, 10);
    await snapshot(store);
    await count(store, 10);
    const [from, to] = [join(dir, 'shard-0'), join(copy, 'shard-0')];
    for (const name of readdirSync(to)) if (copiedLate.test(name)) rmSync(join(to, name));
    for (const name of readdirSync(from)) if (copiedLate.test(name)) cpSync(join(from, name), join(to, name));

    expect(await recover(copy)).toContain('the files show no later ones');
    expect(await countedIn(copy)).toBe(kept === 'all' ? 40 : 30);
  },
);

/** Creates a closed store with 20 numbers, the first 10 of which are also in a snapshot. */
async function withSnapshot(dir: string): Promise<void> {
  await using store = await open({ dir });
  await count(store, 10);
  await snapshot(store);
  await count(store, 10);
}

test.each([
  ['a log entry that the snapshot covers', '.wal', 0.25],
  ['a snapshot whose entries are still in the log', '.state', 0.9],
])('a flipped bit in %s loses nothing', async (_, ending, fraction) => {
  using temporary = temporaryDirectory();
  const dir = temporary.path;
  await withSnapshot(dir);
  flipBit(dir, ending, fraction);
  expect(await recover(dir)).toContain('the files show no later ones');
  expect(await countedIn(dir)).toBe(20);
});

test('recover changes nothing and says why, if the snapshot and the start of the log are damaged', async () => {
  using temporary = temporaryDirectory();
  const dir = temporary.path;
  await withSnapshot(dir);
  flipBit(dir, '.state', 0.9);
  flipBit(dir, '.wal', 0.005);
  const before = filesIn(join(dir, 'shard-0'));
  const { stderr } = await run(['recover', dir]);
  expect(stderr).toContain('neither an intact snapshot nor the start of its log');
  expect(stderr).not.toContain('run `holdfast recover`');
  expect(filesIn(join(dir, 'shard-0'))).toEqual(before);
});

test('reports a shard that was replaced by an older copy', async () => {
  using temporary = temporaryDirectory();
  const [dir, older] = [join(temporary.path, 'data'), join(temporary.path, 'older')];
  await withSnapshot(dir);
  cpSync(join(dir, 'shard-0'), older, { recursive: true });
  await countedIn(dir);
  cpSync(older, join(dir, 'shard-0'), { recursive: true });
  expect(await recover(dir)).toMatch(/All writes after entry \d+ are missing/);
  expect(await countedIn(dir)).toBe(20);
});

test('keeps the log files before a gap if the snapshot after the gap is missing', async () => {
  using temporary = temporaryDirectory();
  const [dir, copy] = [join(temporary.path, 'data'), join(temporary.path, 'copy')];
  await withSnapshot(dir);
  cpSync(dir, copy, { recursive: true });
  {
    // Small segments, so that the compaction leaves a gap after the segment of the copy.
    await using store = await open({ dir, snapshotLogBytes: 100_000 });
    for (let i = 0; i < 6; i++) await store.set('large', randomBytes(1_100_000));
    await snapshot(store);
  }
  cpSync(dir, copy, { recursive: true, filter: (path) => !path.endsWith('.state') });
  await expect(open({ dir: copy })).rejects.toThrow(/the snapshot at entry .* is missing/);
  const { stdout } = await run(['recover', copy]);
  expect(stdout).toContain('are missing');
  expect(await countedIn(copy)).toBe(20);
});

test('a cold backup that was unpacked over newer files is refused, with advice that works', async () => {
  using parent = temporaryDirectory();
  const [dir, backup] = [join(parent.path, 'data'), join(parent.path, 'backup')];
  const write = async (value: string) => {
    await using store = await open({ dir, snapshotLogBytes: 1024 });
    await store.set('k', value);
    if (value === 'old') return;
    for (let round = 0; round < 20; round++) await store.set('filler', Buffer.alloc(1 << 20));
  };
  await write('old');
  cpSync(dir, backup, { recursive: true });
  await write('new');
  cpSync(backup, dir, { recursive: true });
  await expect(open({ dir })).rejects.toThrow(/unpack it into an empty directory.*holdfast recover/);
  await using restored = await open({ dir: backup });
  expect(await restored.get('k')).toBe('old');
});
