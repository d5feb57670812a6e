/** `load` adds keys. An empty keyspace is filled by other threads, which must have the same result. */
import { Keyspace, open } from 'holdfast';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { closePool } from '../../dist/rdb/index.js';
import { Temporary } from './temporary.js';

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

test('a write during the load of an empty keyspace is kept', SLOW, async () => {
  // The write must come after the job has found the keyspace empty, so several delays are tried.
  for (const delayMs of [2, 5, 10]) {
    using keyspace = new Keyspace();
    const loading = keyspace.load(path);
    await new Promise((resolve) => setTimeout(resolve, delayMs));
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

test('the event loop runs while the calling thread adds keys', SLOW, async () => {
  using keyspace = new Keyspace();
  keyspace.set('key:0', 'replaced');
  await using store = await open();
  for (const sizes of [
    await sizesDuring(keyspace.load(path), () => keyspace.dbsize()),
    await sizesDuring(store.load(path), () => store.local.dbsize()),
  ]) {
    expect(sizes.at(-1)).toBe(KEYS);
    expect(Math.max(...sizes.map((size, at) => size - (sizes[at - 1] ?? 0)))).toBeLessThanOrEqual(2_000);
  }
});
