/** `CONFIG`, and the settings in `INFO`. */
import { open, type Store } from 'holdfast';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

let store: Store;
let redis: Redis;

beforeAll(async () => {
  store = await open({
    resp: { port: 0 },
    maxMemory: 50_000_000,
    maxMemoryPolicy: 'allkeys-lfu',
    limits: { setMaxIntsetEntries: 7, listMaxListpackSize: -3 },
  });
  redis = new Redis(store.respAddress?.port ?? 0, '127.0.0.1');
});
afterAll(async () => {
  redis.disconnect();
  await store.close();
});

async function get(...patterns: [string, ...string[]]): Promise<Record<string, string>> {
  const argv = (await redis.call('CONFIG', 'GET', ...patterns)) as string[];
  const pairs = argv.flatMap((name, i) => (i % 2 === 0 ? [[name, argv[i + 1] ?? '']] : []));
  return Object.fromEntries(pairs);
}

describe('CONFIG GET', () => {
  test('returns the options of the store', async () => {
    expect(await get('maxmemory*')).toEqual({
      ...{ maxmemory: '50000000', 'maxmemory-policy': 'allkeys-lfu', 'maxmemory-samples': '5' },
    });
    expect(await get('set-max-*', 'list-max-listpack-size')).toEqual({
      ...{ 'set-max-intset-entries': '7', 'set-max-listpack-entries': '128', 'set-max-listpack-value': '64' },
      'list-max-listpack-size': '-3',
    });
  });

  test('returns the settings that redis-benchmark and job queues read', async () => {
    expect(await get('save')).toEqual({ save: '' });
    expect(await get('appendonly')).toEqual({ appendonly: 'no' });
    expect(await get('maxmemory-policy')).toEqual({ 'maxmemory-policy': 'allkeys-lfu' });
    expect(await get('databases')).toEqual({ databases: '16' });
    expect(await get('hash-max-ziplist-entries')).toEqual({ 'hash-max-ziplist-entries': '512' });
  });

  test('takes patterns, in any case, and knows no more than there is', async () => {
    expect(Object.keys(await get('MAXMEMORY'))).toEqual(['maxmemory']);
    expect(Object.keys(await get('h??-sparse-*', 'hll-*'))).toEqual(['hll-sparse-max-bytes']);
    expect(await get('maxmemor')).toEqual({});
    expect(await get(`${'*a'.repeat(60)}x`)).toEqual({});
    expect(Object.keys(await get('*')).length).toBeGreaterThan(20);
  });
});

test('INFO contains the limit', async () => {
  const info = await redis.info('memory');
  expect(info).toMatch(/^maxmemory:50000000\r$/m);
  expect(info).toMatch(/^maxmemory_policy:allkeys-lfu\r$/m);
});
