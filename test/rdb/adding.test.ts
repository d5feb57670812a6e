/** `load` without a log: native threads add the keys, with the same effects as `RESTORE` of each. */
import { readFileSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { Keyspace, open } from 'holdfast';
import { CorruptRdbError } from 'holdfast/rdb';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { loadKeys } from '../../dist/engine/load.js';
import { closePool } from '../../dist/rdb/index.js';
import { file, stringKey } from './build.ts';
import { Temporary } from './temporary.ts';

const KEYS = 50_000;
const SLOW = { timeout: 60_000 };
const library = (name: string) => `#!lua name=${name}\nredis.register_function('${name}', function() end)`;
const temporary = new Temporary();
const path = temporary.path('dump.rdb');

beforeAll(async () => {
  using source = new Keyspace();
  for (let i = 0; i < KEYS; i++) source.set(`key:${i}`, 'v');
  await source.save(path);
}, SLOW.timeout);

afterAll(async () => {
  await closePool();
  temporary[Symbol.dispose]();
});

/** Returns the values of `size` that the turns of the event loop have seen until `loading` was complete. */
async function sizesDuring(loading: Promise<unknown>, size: () => number): Promise<number[]> {
  const sizes = new Set<number>();
  let next = setImmediate(function look() {
    sizes.add(size());
    next = setImmediate(look);
  });
  await loading.finally(() => clearImmediate(next));
  return [...sizes.add(size())];
}

test('the keys appear at once in an empty keyspace, which keeps its libraries', SLOW, async () => {
  using keyspace = new Keyspace();
  keyspace.functionLoad(library('kept'));
  const reports: unknown[] = [];
  const filled = await keyspace.load(path, { onProgress: (progress) => reports.push(progress) });
  expect(reports).toEqual([{ keys: KEYS, totalKeys: KEYS }]);
  expect([keyspace.dbsize(), keyspace.functionList().length]).toEqual([KEYS, 1]);
  expect(await keyspace.load(path)).toEqual({ ...filled, durationMs: expect.any(Number) });
});

test('close() of a store ends its load', SLOW, async () => {
  // Evictions make this job slow enough to report its progress long before the end.
  const cache = await open({ maxMemory: '1mb', maxMemoryPolicy: 'allkeys-lru' });
  const loading = cache.load(path, { onProgress: () => void cache.close() });
  await expect(loading).rejects.toMatchObject({ code: 'CLOSED' });
});

test('a write during the load of an empty keyspace is kept', SLOW, async () => {
  // The write must come while the job reads the file, so several delays are tried.
  for (const delayMs of [2, 5, 10]) {
    using keyspace = new Keyspace();
    const loading = keyspace.load(path);
    await sleep(delayMs);
    keyspace.set('meanwhile', 'v');
    await loading;
    expect(keyspace.dbsize()).toBe(KEYS + 1);
  }
});

test('an empty keyspace keeps its limit, reports each key, and receives libraries', SLOW, async () => {
  using limited = new Keyspace({ maxMemory: '1mb' });
  await expect(limited.load(path)).rejects.toMatchObject({ code: 'OOM' });
  using source = new Keyspace();
  source.set('k', 'v');
  const small = temporary.path('small.rdb');
  await source.save(small);
  using notifying = new Keyspace({ notifyKeyspaceEvents: 'EA' });
  const restored = await notifying.subscribe('__keyevent@0__:restore');
  await notifying.load(small);
  expect((await restored.next()).value).toMatchObject({ message: 'k' });
  source.functionLoad(library('added'));
  await source.save(small);
  using plain = new Keyspace();
  await plain.load(small);
  expect(plain.functionList()).toHaveLength(1);
});

describe.each([
  ['without a limit', {}],
  ['with a limit', { maxMemory: '1gb' }],
] as const)('a keyspace with keys, %s', SLOW, (_, options) => {
  test('gets the keys while the calling thread is busy', async () => {
    using keyspace = new Keyspace(options);
    await using store = await open(options);
    for (const [target, local] of [
      [keyspace, keyspace],
      [store, store.local],
    ] as const) {
      await target.mset({ 'key:0': 'replaced', other: 'kept' });
      const loading = target.load(path);
      while (local.dbsize() === 2) await Promise.race([sleep(1), loading]);
      const endMs = performance.now() + 20_000;
      while (local.dbsize() <= KEYS && performance.now() < endMs);
      expect([local.dbsize(), local.get('key:0'), local.get('other')]).toEqual([KEYS + 1, 'v', 'kept']);
      expect(await loading).toMatchObject({ keys: KEYS });
    }
  });

  test('replaces types and expiries, wakes blocked clients, and reports each key', async () => {
    using source = new Keyspace();
    source.rpush('queue', 'job');
    source.set('lasting', 'v');
    source.hset('expiring', 'f', 'v');
    source.pexpireat('expiring', 4e12);
    source.call('COPY', 'lasting', 'elsewhere', 'DB', 3);
    const small = temporary.path('small.rdb');
    await source.save(small);
    using keyspace = new Keyspace({ ...options, notifyKeyspaceEvents: 'En' });
    keyspace.set('lasting', 'old', { ex: 100 });
    keyspace.sadd('expiring', 'old');
    const [changes, created] = [await keyspace.changes(), await keyspace.subscribe('__keyevent@0__:new')];
    const reported = Promise.all([changes.next(), changes.next(), changes.next()]);
    const popped = keyspace.blpop('queue');
    await keyspace.load(small);
    expect(await popped).toEqual({ key: 'queue', item: 'job' });
    source.del('queue');
    expect(keyspace.digest()).toBe(source.digest());
    expect((await created.next()).value).toMatchObject({ message: 'queue' });
    expect((await reported).map(({ value }) => value?.key)).toEqual(expect.arrayContaining(['queue']));
  });

  test('is unchanged after a wrong checksum or a duplicate key', async () => {
    using keyspace = new Keyspace(options);
    keyspace.set('key:0', 'old');
    const damaged = temporary.path('damaged.rdb');
    for (const bytes of [
      Buffer.concat([readFileSync(path).subarray(0, -8), Buffer.alloc(8, 1)]),
      file(stringKey('key:0', 'first'), stringKey('key:0', 'second')),
    ]) {
      writeFileSync(damaged, bytes);
      await expect(keyspace.load(damaged)).rejects.toThrow(CorruptRdbError);
      expect([keyspace.dbsize(), keyspace.get('key:0')]).toEqual([1, 'old']);
    }
  });
});

test('a cache stays at its limit during a load, and refuses a key that is larger', SLOW, async () => {
  const limit = 1024 * 1024;
  using cache = new Keyspace({ maxMemory: limit, maxMemoryPolicy: 'allkeys-lru' });
  // `memory()` adds up the segments one by one, so it can count evicted keys along with the keys that replaced them.
  // A script's `INFO` locks all segments.
  const usedMemory = "return redis.call('INFO', 'memory'):match('used_memory:(%d+)')";
  const sizes = await sizesDuring(cache.load(path), () => Number(cache.eval(usedMemory)));
  expect(cache.dbsize()).toBeLessThan(KEYS);
  expect(Math.max(...sizes)).toBeLessThan(1.2 * limit);
  using source = new Keyspace();
  source.setbit('bitmap', 16 * limit, 1);
  await source.save(temporary.path('bitmap.rdb'));
  await expect(cache.load(temporary.path('bitmap.rdb'))).rejects.toMatchObject({ code: 'OOM' });
  expect(cache.dbsize()).toBeGreaterThan(1_000);
});

test('the event loop runs while the calling thread sends the keys to a log', SLOW, async () => {
  let sent = 0;
  const sizes = await sizesDuring(
    loadKeys(path, 1, async () => sent++, {}),
    () => sent,
  );
  expect(sizes.at(-1)).toBe(KEYS);
  expect(Math.max(...sizes.map((size, at) => size - (sizes[at - 1] ?? 0)))).toBeLessThanOrEqual(2_000);
});
