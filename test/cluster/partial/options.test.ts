/** Partial replication options, and what they make `store.local` refuse in an application's tests. */
import { HoldfastError, type OpenOptions, open, optionsFromEnv, type Store } from 'holdfast';
import { TestClock, testRedis } from 'holdfast/testing';
import { describe, expect, onTestFinished, test } from 'vitest';
import { NO_READS } from '../../../dist/native/read-handle.js';
import { failure } from '../../commands/suite/subject.ts';
import { temporaryDirectory } from '../../support/cluster.ts';

const peers = { a: '127.0.0.1:1', b: '127.0.0.1:2', c: '127.0.0.1:3' };

test.each<[OpenOptions, string]>([
  [{ name: 'a', peers, copies: 2 }, 'copies needs several shards'],
  [{ copies: 3 }, 'copies needs several shards'],
  [{ shards: 4, copies: 2, clock: new TestClock() }, 'omit shards, and keep copies and localKeys'],
  [{ name: 'a', peers, shards: 4, copies: 3, openTimeoutMs: 100 }, 'copies needs dir'],
  [{ shards: 4, copies: 3 }, 'Set dir (--dir)'],
  [{ shards: 4 }, 'shards need peers, dir or backup'],
  [{ copies: 0 }, 'copies must be'],
  [{ localKeys: 'config' }, 'localKeys must contain hash tags'],
  [{ localKeys: ['{a}', '{config}:limits'] }, 'localKeys must contain hash tags'],
  [{ localKeys: ['{}'] }, 'localKeys must contain hash tags'],
  [{ zone: '' }, 'zone must'],
  [{ connect: '127.0.0.1:1', localKeys: ['{a}'] }, 'localKeys'],
  [{ redis: 'redis://127.0.0.1:1', copies: 3 }, 'copies'],
])('open() refuses the combination %#', async (options, reason) => {
  await expect(open(options)).rejects.toThrow(reason);
});

test('environment variables set copies, zone and localKeys', () => {
  const env = { HOLDFAST_COPIES: '3', HOLDFAST_ZONE: 'eu-west-1a', HOLDFAST_LOCAL_KEYS: '{config}, {a,b}' };
  expect(optionsFromEnv({}, env)).toEqual({
    copies: 3,
    zone: 'eu-west-1a',
    localKeys: ['{config}', '{a,b}'],
  });
  expect(optionsFromEnv({}, { HOLDFAST_LOCAL_KEYS: '' })).toEqual({ localKeys: [] });
  expect(() => optionsFromEnv({}, { HOLDFAST_LOCAL_KEYS: '{a},b' })).toThrow('HOLDFAST_LOCAL_KEYS');
});

test('without copies, localKeys and zone have no effect', async () => {
  await using store = await open({ localKeys: ['{config}'], zone: 'a' });
  await store.set('k', 'v');
  expect([store.local.get('k'), store.local.keys('*')]).toEqual(['v', ['k']]);
});

const PARTIAL_MODE = { copies: 3, localKeys: ['{config}', '{flags}'] };

function openWithShards(more: OpenOptions = {}): Promise<Store> {
  const dir = temporaryDirectory();
  onTestFinished(dir.remove);
  return open({ ...PARTIAL_MODE, shards: 2, dir: dir.path, ...more });
}

describe.each<[string, () => Promise<Store>]>([
  ['a store with a test clock', () => open({ ...PARTIAL_MODE, clock: new TestClock() })],
  ['a store with shards but without peers', () => openWithShards()],
  ['the client of testRedis', async () => (await testRedis(PARTIAL_MODE)).client],
])('store.local of %s', (_, openStore) => {
  test('reads the keys in localKeys', async () => {
    await using store = await openStore();
    await store.mset({ '{config}:a': '1', 'b:{config}': '2' });
    await store.rpush('{flags}', ['2', '1']);
    const { local } = store;
    expect(local.get('{config}:a')).toBe('1');
    expect(local.bytes.mget(['{config}:a', 'b:{config}'])).toEqual([Buffer.from('1'), Buffer.from('2')]);
    expect(local.call('SORT_RO', '{flags}', 'BY', '{flags}:*')).toEqual(['1', '2']);
    expect(local.call('EVAL_RO', 'return redis.call("GET", KEYS[1])', 1, '{config}:a')).toBe('1');
    expect(local.call('GET', '{config}:missing')).toBeNull();
    expect(local.call('PING')).toBe('PONG');
    expect(local.staleness()).toBeLessThan(Number.POSITIVE_INFINITY);
  });

  test('refuses all other keys, and whole-keyspace reads', async () => {
    await using store = await openStore();
    await store.set('cart', 'v');
    const { local } = store;
    expect((await failure(() => local.get('cart'))).message).toMatch(
      /'cart' has no hash tag listed in `localKeys`/,
    );
    const reads = [
      () => local.bytes.get('cart'),
      () => local.mget(['{config}:a', 'cart']),
      () => local.zrange('cart', 0, -1, { rev: true, withScores: true }),
      () => local.keys('{config}*'),
      () => local.dbsize(),
      () => local.randomkey(),
      () => [...local.scanIterator()],
      () => local.call('OBJECT', 'ENCODING', 'cart'),
      () => local.call('SORT_RO', '{flags}', 'BY', '*'),
      () => local.call('EVAL_RO', 'return redis.call("GET", "cart")', 0),
    ];
    for (const read of reads) expect((await failure(read)).code, String(read)).toBe('NOT_LOCAL');
    expect(await store.get('cart')).toBe('v');
    expect(store.leased.get('cart')).toBe('v');
  });
});

test('every native read function refuses a key outside localKeys', async () => {
  await using store = await open({ ...PARTIAL_MODE, clock: new TestClock() });
  const { HANDLE } = await import('../../../dist/commands/api/fast-path.js');
  const handle = (store.local as never)[HANDLE] as Record<string, (...args: unknown[]) => unknown>;
  for (const name of Object.keys(NO_READS)) {
    const args = name === 'call' ? ['GET', 'cart'] : /range/.test(name) ? ['cart', 0, -1] : ['cart', 'field'];
    expect(() => handle[name]?.(...args), name).toThrow(HoldfastError);
    expect(() => handle[name]?.(...args), name).toThrow('NOT_LOCAL');
  }
});

test('a sharded store without peers refuses cross-shard keys', async () => {
  await using store = await openWithShards();
  expect((await failure(() => store.mget(['a', 'b']))).code).toBe('CROSSSLOT');
});

test('the status and the metrics have no internal fields', async () => {
  await using store = await openWithShards({ maxMemory: '64mb' });
  const shown = JSON.stringify([await store.status(), await store.metrics()]);
  expect(shown).toContain('"connectedVoters"');
  expect(shown).not.toMatch(/"(id|attempts|memoryLimit|voteState)"/);
});
