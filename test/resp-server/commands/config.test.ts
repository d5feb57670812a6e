/** `CONFIG`, and the settings in `INFO`. */
import { open, type Store } from 'holdfast';
import { createRedis } from 'holdfast/ioredis';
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
    expect(await get('maxmemory', 'maxmemory-[ps]*')).toEqual({
      maxmemory: '50000000',
      'maxmemory-policy': 'allkeys-lfu',
      'maxmemory-samples': '5',
    });
    expect(await get('set-max-*', 'list-max-listpack-size')).toEqual({
      'set-max-intset-entries': '7',
      'set-max-listpack-entries': '128',
      'set-max-listpack-value': '64',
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

test('CONFIG GET describes the port', async () => {
  const port = String(store.respAddress?.port);
  expect(await get('port', 'tls-port', 'bind', 'unixsocket', 'replicaof')).toEqual({
    port,
    'tls-port': '0',
    bind: '127.0.0.1',
    unixsocket: '',
    replicaof: '',
  });
  await expect(redis.config('SET', 'port', 1)).rejects.toThrow('immutable');
});

test.each([
  ['timeout', '300', '300', '-1'],
  ['tcp-keepalive', '60', '60', 'x'],
  ['client-query-buffer-limit', '2GB', '2147483648', '1kb'],
  [
    'client-output-buffer-limit',
    'pubsub 64mb 16mb 60 replica 0 0 0',
    'normal 0 0 0 slave 0 0 0 pubsub 67108864 16777216 60',
    'master 0 0 0',
  ],
  ['stop-writes-on-bgsave-error', 'YES', 'yes', '1'],
  ['lazyfree-lazy-user-del', 'yes', 'yes', ''],
  ['auto-aof-rewrite-min-size', '1mb', '1048576', 'no'],
  ['hash-max-listpack-entries', '100000', '32767', '-1'],
  ['zset-max-ziplist-value', '1mb', '16384', 'x'],
])('CONFIG SET accepts %s %s', async (name, value, stored, invalid) => {
  expect(await redis.config('SET', name, value)).toBe('OK');
  await expect(redis.config('SET', name, invalid)).rejects.toThrow('CONFIG SET failed');
  // The other thread sees the same value.
  expect(await createRedis(store).config('GET', name)).toEqual([name, stored]);
});

test('INFO contains the limit', async () => {
  const info = await redis.info('memory');
  expect(info).toMatch(/^maxmemory:50000000\r$/m);
  expect(info).toMatch(/^maxmemory_policy:allkeys-lfu\r$/m);
});
