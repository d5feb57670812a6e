/** `holdfast recover` on a copy of a directory that was made while its store was running. */
import { execFile } from 'node:child_process';
import { hash, randomBytes } from 'node:crypto';
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { open, type Store } from 'holdfast';
import { createRedis } from 'holdfast/ioredis';
import { expect, onTestFinished, test, vi } from 'vitest';
import { run } from '../cli/run-cli.js';
import { temporaryDirectory } from '../support/cluster.js';
import { repetitions } from '../support/effort.js';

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
  const names = readdirSync(dir).filter((name) => /\.(log|rdb)$|^watermark$/.test(name));
  return Object.fromEntries(names.map((name) => [name, hash('sha1', readFileSync(join(dir, name)))]));
}

/** Recovers a copy that `open()` refuses, and returns the output. All previous files must be kept. */
async function recover(dir: string): Promise<string> {
  const refusal = { code: 'CORRUPT', message: expect.stringMatching(/holdfast recover.*option backup/) };
  await expect(open({ dir })).rejects.toMatchObject(refusal);
  const before = filesIn(join(dir, 'shard-0'));
  const { exitCode, stdout, stderr } = await run(['recover', dir]);
  expect(exitCode, stderr).toBe(0);
  expect(filesIn(/previous files are in (.*)\.$/m.exec(stdout)?.[1] ?? stdout)).toEqual(before);
  return stdout;
}

test('keeps all writes from before the start of a tar, and says what is missing', async () => {
  using temporary = temporaryDirectory();
  const dir = join(temporary.path, 'data');
  await using store = await open({ dir, fsync: 'always' });
  // Compressing this takes long enough for further writes.
  await store.set('large', randomBytes(4_000_000));
  for (let round = 0; round < repetitions(1, 10); round++) {
    const copy = join(temporary.path, `copy-${round}`);
    mkdirSync(copy);
    await count(store, 10);
    const acknowledged = await store.llen('numbers');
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
    while (!isCopied) await count(store, 1);
    await copying;
    await tar('-xzf', `${copy}.tgz`, '-C', copy);

    expect(await recover(copy)).toMatch(/All writes after entry \d+ are missing: at least \d+ bytes/);
    expect(await countedIn(copy)).toBeGreaterThanOrEqual(acknowledged);
  }
});

test.each([
  ['the older snapshot and all entries', /\.log$|watermark/, 'all'],
  ['the older log, and the newer snapshot', /\.rdb$/, 'up to the snapshot'],
] as const)('a copy during which a snapshot was written continues from %s', async (_, copiedLate, kept) => {
  using temporary = temporaryDirectory();
  const [dir, copy] = [join(temporary.path, 'data'), join(temporary.path, 'copy')];
  await using store = await open({ dir });
  const redis = createRedis(store);
  onTestFinished(() => redis.disconnect());
  const snapshot = async () => {
    const { applied = 0 } = (await store.status()).shards[0] ?? {};
    await redis.bgrewriteaof();
    await vi.waitFor(async () => {
      const [shard] = (await store.status()).shards;
      expect(shard?.snapshotIndex).toBeGreaterThanOrEqual(applied);
      expect(shard?.isCompacting).toBe(false);
    }, 15_000);
  };
  await count(store, 10);
  await snapshot();
  await count(store, 10);
  cpSync(dir, copy, { recursive: true });
  await count(store, 10);
  await snapshot();
  await count(store, 10);
  const [from, to] = [join(dir, 'shard-0'), join(copy, 'shard-0')];
  for (const name of readdirSync(to)) if (copiedLate.test(name)) rmSync(join(to, name));
  for (const name of readdirSync(from)) if (copiedLate.test(name)) cpSync(join(from, name), join(to, name));

  await recover(copy);
  expect(await countedIn(copy)).toBe(kept === 'all' ? 40 : 30);
});
