/** `close()` finishes the commands that Redis clients in this process have already been given. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { createRequire } from 'node:module';
import { connect } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { open, type Store } from 'holdfast';
import { createRedis, redisOptions } from 'holdfast/ioredis';
import { socketOptions } from 'holdfast/node-redis';
import { testRedis } from 'holdfast/testing';
import { Redis } from 'ioredis';
import { Redis as Redis5 } from 'ioredis-5';
import { createClient } from 'redis';
import { createClient as createClient4 } from 'redis-4';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { limits } from '../../dist/base/limits.js';
import { temporaryDirectory } from '../support/cluster.ts';
import { redisVersion, startRedis } from '../support/redis.ts';
import { closing } from './library.ts';

function directory(): string {
  const { path, remove } = temporaryDirectory();
  onTestFinished(remove);
  return path;
}

const SOCKET_IO_SHUTDOWN = `
  import { createAdapter } from '@socket.io/redis-adapter';
  import { Server } from 'socket.io';
  import { open } from '../../dist/index.js';
  import { createRedis } from '../../dist/entries/ioredis.js';
  const store = await open(JSON.parse(process.argv[1]));
  const redis = createRedis(store);
  const subscriber = redis.duplicate();
  const io = new Server(0, { adapter: createAdapter(redis, subscriber) });
  await subscriber.ping();
  await redis.set('order', 'paid');
  await io.close();
  await store.close();`;

async function runSocketIo(options: object): Promise<void> {
  const flags = ['--disable-warning=HOLDFAST_EMPTY_ARCHIVE', '--input-type=module'];
  const args = [...flags, '-e', SOCKET_IO_SHUTDOWN, JSON.stringify(options)];
  const ended = await promisify(execFile)(process.execPath, args, { cwd: import.meta.dirname });
  expect(ended.stderr).toBe('');
}

test('the last writes reach the archive when socket.io closes just before the store', async () => {
  const root = directory();
  const backup = { archive: join(root, 'archive'), intervalMs: 3_600_000 };
  mkdirSync(backup.archive);
  await runSocketIo({ dir: join(root, 'data'), backup });
  await using restored = await open({ backup: { ...backup, readOnly: true } });
  expect(await restored.get('order')).toBe('paid');
});

test('socket.io can close just before a light client', async () => {
  await using peer = await open({ resp: { port: 0 } });
  await runSocketIo({ connect: `127.0.0.1:${peer.respAddress?.port}` });
});

/** Something that Redis clients connect to, and that can be closed. */
interface Target {
  ioredis(options?: object): Redis;
  ioredis5(): Redis;
  readonly nodeRedis: object;
  close(): Promise<void>;
}

function targetOf(store: Store): Target {
  closing(store);
  return {
    ioredis: (options) => createRedis(store, options),
    ioredis5: () => new Redis5(redisOptions(store)) as unknown as Redis,
    get nodeRedis() {
      return { socket: socketOptions(store) };
    },
    close: () => store.close(),
  };
}

function disconnecting(redis: Redis): Redis {
  onTestFinished(() => redis.disconnect());
  return redis;
}

const TARGETS: Record<string, () => Promise<Target>> = {
  'a store in memory': async () => targetOf(await open()),
  'a store with a log': async () => targetOf(await open({ dir: directory(), shards: 2 })),
  async 'a light client'() {
    const peer = closing(await open({ dir: directory(), resp: { port: 0 } }));
    return targetOf(await open({ connect: `127.0.0.1:${peer.respAddress?.port}` }));
  },
  async 'a store on Redis'() {
    const redis = await startRedis();
    onTestFinished(async () => redis[Symbol.asyncDispose]());
    return targetOf(await open({ redis: `redis://127.0.0.1:${redis.port}` }));
  },
  async 'a test store'() {
    const redis = closing(await testRedis());
    return {
      ioredis: (options = {}) => disconnecting(new Redis(redis.url, options)),
      ioredis5: () => disconnecting(new Redis5(redis.url) as unknown as Redis),
      nodeRedis: { url: redis.url },
      close: () => redis.close(),
    };
  },
};

/** Far more than the buffers of a connection hold. */
const LARGE_VALUES = Array.from({ length: 100 }, () => 'x'.repeat(20_000));

async function ready(redis: Redis): Promise<Redis> {
  await redis.ping();
  return redis;
}

/** Makes ioredis 5 take 200 ms to read its `package.json` in every handshake. Otherwise only the first one would pause. */
function delayPackageRead(): void {
  const utils = createRequire(import.meta.url)('ioredis-5/built/utils');
  const read = vi.spyOn(utils, 'getPackageMeta').mockImplementation(() => sleep(200, { version: '5.0.0' }));
  onTestFinished(() => {
    const reads = read.mock.calls.length;
    read.mockRestore();
    expect(reads).toBeGreaterThan(0);
  });
}

for (const [name, start] of Object.entries(TARGETS)) {
  describe.skipIf(name === 'a store on Redis' && redisVersion() === undefined)(name, () => {
    test('finishes the offline queues of clients that are still connecting', async () => {
      const target = await start();
      const redis = target.ioredis({ db: 2 });
      const clients = [redis, disconnecting(redis.duplicate()), target.ioredis5()];
      const replies = Promise.all(clients.map((client, at) => client.incr(`n${at}`)));
      expect(await Promise.all([replies, target.close()])).toEqual([[1, 1, 1], undefined]);
    });

    test('finishes the offline queue of ioredis 5 while it reads its package.json', async () => {
      const target = await start();
      delayPackageRead();
      expect(await Promise.all([target.ioredis5().incr('n'), target.close()])).toEqual([1, undefined]);
    });

    test('finishes the offline queue of node-redis while it awaits its credentials', async () => {
      const target = await start();
      const credentialsProvider = {
        type: 'async-credentials-provider',
        credentials: () => sleep(200, {}),
      } as const;
      const client = createClient({ ...target.nodeRedis, credentialsProvider });
      onTestFinished(() => client.disconnect());
      const connected = client.connect();
      const [count] = await Promise.all([client.incr('n'), connected, target.close()]);
      expect(count).toBe(1);
    });

    test('finishes the commands, pipelines and transactions of ioredis', async () => {
      const target = await start();
      const redis = await ready(target.ioredis());
      const automatic = await ready(target.ioredis({ enableAutoPipelining: true }));
      const subscriber = disconnecting(redis.duplicate());
      await subscriber.subscribe('a', 'b', 'c');
      const replies = Promise.all([
        Promise.all(LARGE_VALUES.map((value, at) => redis.append(`key${at % 7}`, value))),
        redis.pipeline().incr('n').get('n').exec(),
        redis.multi().incr('n').exec(),
        automatic.incr('other'),
        subscriber.unsubscribe('a', 'b', 'c'),
      ]);
      const [[, ...results]] = await Promise.all([replies, target.close()]);
      const pipelined = [1, '1'].map((reply) => [null, reply]);
      expect(results).toEqual([pipelined, [[null, 2]], 1, 0]);
    });

    test.each([
      [4, createClient4 as unknown as typeof createClient],
      [6, createClient],
    ])('finishes the queue of node-redis %i', async (_, create) => {
      const target = await start();
      const [client, connecting] = [create(target.nodeRedis), create(target.nodeRedis)];
      for (const one of [client, connecting]) onTestFinished(() => one.disconnect());
      await client.connect();
      const connected = connecting.connect();
      const lengths = Promise.all(LARGE_VALUES.map((value) => client.append('key', value)));
      const replies = await Promise.all([lengths, connecting.incr('n'), connected, target.close()]);
      expect([replies[0].at(-1), replies[1]]).toEqual([2_000_000, 1]);
    });

    test('does not wait for a blocked client, or for loops that never stop', async () => {
      const target = await start();
      const [redis, blocked] = await Promise.all([ready(target.ioredis()), ready(target.ioredis())]);
      const popped = blocked.blpop('jobs', 0).catch(() => null);
      await expect.poll(() => redis.info('clients')).toContain('blocked_clients:1');
      const loops = Array.from({ length: 10 }, async () => {
        for (;;) await redis.incr('n');
      });
      const ended = Promise.allSettled(loops);
      const startMs = performance.now();
      await target.close();
      expect(performance.now() - startMs).toBeLessThan(limits.respCloseMs);
      await ended;
      blocked.disconnect();
      expect(await popped).toBeNull();
    });
  });
}

test('a connection that never gets its reply does not hold back the commands of the others', async () => {
  const peer = closing(await open({ resp: { port: 0 } }));
  const store = await open({ connect: `127.0.0.1:${peer.respAddress?.port}` });
  const slow = await ready(createRedis(store));
  const healthy = await ready(createRedis(store, { enableAutoPipelining: true }));
  const waited = slow.wait(5, 0).catch(() => 'rejected');
  expect(await Promise.all([healthy.incr('n'), waited, store.close()])).toEqual([1, 'rejected', undefined]);
});

test('finishes the offline queue of a client that waits to reconnect', async () => {
  const peer = closing(await open({ resp: { port: 0 } }));
  const store = await open({ connect: `127.0.0.1:${peer.respAddress?.port}` });
  const redis = await ready(createRedis(store));
  redis.disconnect(true);
  await new Promise((resolve) => redis.once('reconnecting', resolve));
  expect(await Promise.all([redis.incr('n'), store.close()])).toEqual([1, undefined]);
});

test('a connection that never sends a handshake does not use up the time limit of close()', async () => {
  const redis = closing(await testRedis());
  const socket = connect(redis.port, redis.host);
  onTestFinished(() => void socket.destroy());
  await once(socket, 'connect');
  const startMs = performance.now();
  await redis.close();
  expect(performance.now() - startMs).toBeLessThan(limits.respCloseMs);
});

test('a test store is freed although its client was closed first', async () => {
  const redis = await testRedis();
  await redis.client.close();
  await redis.close();
  expect(() => redis.keys.call('PING')).toThrow(/closed/);
});

test('a test store restores Date before close() resolves', async () => {
  const redis = closing(await testRedis());
  const tomorrowMs = Date.now() + 86_400_000;
  await redis.advance('7d');
  void redis.close();
  expect(Date.now()).toBeLessThan(tomorrowMs);
});
