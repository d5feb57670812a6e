/** `holdfast/node-redis` with each major version of node-redis that it supports. */
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { open, type Store } from 'holdfast';
import { createRedis } from 'holdfast/ioredis';
import { socketOptions } from 'holdfast/node-redis';
import { createClient, createClientPool } from 'redis';
import { createClient as createClient4 } from 'redis-4';
import { createClient as createClient5 } from 'redis-5';
import { describe, expect, onTestFinished, test } from 'vitest';
import { freeAddress, TestCluster, temporaryDirectory } from '../support/cluster.ts';
import { redisVersion, startRedis } from '../support/redis.ts';
import { closing } from './library.ts';
import { versionOf } from './page.ts';

type Client = ReturnType<typeof createClient>;
type Create = (store: Store, socket?: object) => Client;

// Each line also checks that the options fit the types of its version.
const VERSIONS: Record<string, (store: Store, more?: object) => unknown> = {
  'redis-4': (store, more) => createClient4({ socket: { ...socketOptions(store), ...more } }),
  'redis-5': (store, more) => createClient5({ socket: { ...socketOptions(store), ...more } }),
  redis: (store, more) => createClient({ socket: { ...socketOptions(store), ...more } }),
};

/** Connects a client until the test ends, and collects its errors. */
async function connected(client: Client): Promise<Client & { errors: unknown[] }> {
  const errors: unknown[] = [];
  await client.on('error', (error) => errors.push(error)).connect();
  onTestFinished(async () => void (client.isOpen && (await client.disconnect())));
  return Object.assign(client, { errors });
}

async function lightClient(): Promise<Store> {
  const peer = closing(await open({ resp: { port: 0, password: 'secret' } }));
  return closing(await open({ connect: `127.0.0.1:${peer.respAddress?.port}`, password: 'secret' }));
}

async function onRedis(): Promise<Store> {
  const redis = await startRedis();
  onTestFinished(async () => redis[Symbol.asyncDispose]());
  return closing(await open({ redis: `redis://127.0.0.1:${redis.port}` }));
}

const inMemory = async (): Promise<Store> => closing(await open());
const STORES = [
  { name: 'a store in memory', start: inMemory, isMissing: false },
  { name: 'a light client', start: lightClient, isMissing: false },
  { name: 'a store on Redis', start: onRedis, isMissing: redisVersion() === undefined },
];

test.each([createClient4, createClient5, createClient])(
  'options that are not passed as `socket` throw instead of reaching localhost (%#)',
  async (create) => {
    const options = socketOptions(await inMemory());
    expect(() => (create as (options: object) => Client)(options)).toThrow(/as the socket option/);
  },
);

test.each(['path', 'port'])(
  'calls wait while the peer of a light client restarts on its %s',
  async (kind) => {
    using dir = temporaryDirectory();
    const connect = kind === 'path' ? `${dir.path}/socket` : await freeAddress();
    const [host, port] = connect.split(':');
    const resp = kind === 'path' ? { path: connect } : { host, port: Number(port) };
    const peer = closing(await open({ resp }));
    const store = closing(await open({ connect, timeoutMs: 200 }));
    const client = await connected((VERSIONS['redis-4'] as Create)(store));
    const ioredis = createRedis(store).on('error', () => {});
    await ioredis.ping();
    await Promise.all([once(client, 'error'), once(ioredis, 'error'), peer.close()]);
    const calls = Promise.allSettled([client.ping(), ioredis.ping()]);
    // An attempt that began while the peer closed can end with another error.
    await expect.poll(async () => String(await once(client, 'error'))).toMatch(/ENOENT|ECONNREFUSED/);
    await using _ = await open({ resp });
    expect(await calls).toMatchObject([{ value: 'PONG' }, { value: 'PONG' }]);
  },
);

for (const [name, untyped] of Object.entries(VERSIONS)) {
  const create = untyped as Create;

  for (const { name: kind, start, isMissing } of STORES) {
    describe.skipIf(isMissing)(`node-redis ${versionOf(name)} on ${kind}`, () => {
      test('runs pipelines above the size of all buffers, and quits without an error', async () => {
        const store = await start();
        const client = await connected(create(store));
        const value = 'ü'.repeat(50_000);
        const keys = Array.from({ length: 40 }, (_, n) => `k${n}`);
        await Promise.all(keys.map((key) => client.set(key, value)));
        expect(await store.get('k39')).toBe(value);
        expect(await Promise.all(keys.map((key) => client.get(key)))).toEqual(keys.map(() => value));
        expect(await client.quit()).toBe('OK');
        expect(client.errors).toEqual([]);
      });

      test('a duplicate subscribes, and subscribes again after a reconnect', async () => {
        const client = await connected(create(await start()));
        const subscriber = await connected(client.duplicate());
        const id = await subscriber.clientId();
        const messages: string[] = [];
        await subscriber.subscribe('news', (message) => messages.push(message));
        await client.publish('news', 'first');
        await expect.poll(() => messages).toEqual(['first']);
        const ready = new Promise((resolve) => subscriber.once('ready', resolve));
        expect(await client.sendCommand(['CLIENT', 'KILL', 'ID', String(id)])).toBe(1);
        await ready;
        await client.publish('news', 'second');
        await expect.poll(() => messages).toEqual(['first', 'second']);
      });

      test('after the store has closed, commands reject, but no client emits an error', async () => {
        const store = await start();
        const client = await connected(create(store));
        const other = await connected(client.duplicate());
        const pending = Promise.allSettled([client.incr('n'), client.blPop('nothing', 0), client.ping()]);
        await expect.poll(() => other.info('clients')).toContain('blocked_clients:1');
        await store.close();
        expect((await pending).slice(0, 2)).toMatchObject([{ value: 1 }, { status: 'rejected' }]);
        await expect(other.get('n')).rejects.toThrow('CLOSED the store is closed');
        expect(await other.quit()).toBe('OK');
        expect([client.errors, other.errors]).toEqual([[], []]);
        await expect(connected(create(store))).rejects.toMatchObject({ code: 'CLOSED' });
      });
    });
  }

  test(`node-redis ${versionOf(name)} ignores an address, and its disconnect reaches the store`, async () => {
    const store = await inMemory();
    const client = await connected(create(store, { host: '127.0.0.1', port: 1 }));
    const other = await connected(client.duplicate());
    expect(await client.info('clients')).toContain('connected_clients:2');
    await other.disconnect();
    await expect.poll(() => client.info('clients')).toContain('connected_clients:1');
    expect(client.errors).toEqual([]);
  });
}

test('a forgotten url of this machine is ignored, and a path or TLS is refused', async () => {
  const store = await inMemory();
  const client = await connected(
    createClient({ url: 'redis://127.0.0.1:1', socket: socketOptions(store) }) as Client,
  );
  expect([await client.incr('n'), await store.get('n')]).toEqual([1, '1']);
  expect(() => createClient({ url: 'rediss://127.0.0.1', socket: socketOptions(store) })).toThrow(TypeError);
  const withPath = createClient({ socket: { ...socketOptions(store), path: '/nowhere.sock' } }) as Client;
  await expect(connected(withPath)).rejects.toThrow('remove socket.path');
});

test('a url whose host does not exist fails with advice instead of retrying forever', async () => {
  const store = await inMemory();
  const connect = (url: string) => connected(createClient({ url, socket: socketOptions(store) }) as Client);
  const [advised = ''] = await connect('redis://unused.invalid').then(
    () => [],
    ({ message }) => /redis:\/\/[\d.]+/.exec(message) ?? [],
  );
  expect(await (await connect(advised)).ping()).toBe('PONG');
  expect(await createRedis(store, { host: 'unused.invalid' }).ping()).toBe('PONG');
});

test('a process ends by itself with clients that have no listener, and that retry without a pause', () => {
  const program = `
    import { createClient } from 'redis';
    import { open } from '../../dist/index.js';
    import { socketOptions } from '../../dist/entries/node-redis.js';
    const store = await open();
    const client = await createClient({ socket: socketOptions(store) }).connect();
    await (await client.duplicate().connect()).subscribe('news', () => {});
    let isRunning = true;
    void store.close().then(() => setTimeout(() => (isRunning = false), 200));
    while (isRunning) await client.blPop('jobs', 0).catch(() => {});
    console.log('ended');`;
  const options = { cwd: import.meta.dirname, encoding: 'utf8', timeout: 25_000 } as const;
  const ended = spawnSync(process.execPath, ['--input-type=module', '-e', program], options);
  expect(ended).toMatchObject({ status: 0, stdout: 'ended\n', stderr: '' });
});

test('a pool has several connections', async () => {
  const pool = closing(createClientPool({ socket: socketOptions(await inMemory()) }));
  await pool.connect();
  const [popped] = await Promise.all([pool.blPop('jobs', 0), pool.rPush('jobs', 'first')]);
  expect(popped).toEqual({ key: 'jobs', element: 'first' });
});

test('traffic restarts the timer of socketTimeout, and silence ends the connection', async () => {
  const socket = {
    ...socketOptions(await inMemory()),
    socketTimeout: 1_000,
    reconnectStrategy: false as const,
  };
  const client = await connected(createClient({ socket }) as Client);
  const endMs = performance.now() + 1_500;
  let longestMs = 0;
  for (let lastMs = performance.now(); lastMs < endMs && client.isOpen; lastMs = performance.now()) {
    await client.ping().catch(() => {});
    longestMs = Math.max(longestMs, performance.now() - lastMs);
  }
  // A machine that pauses this process for the whole timeout justifies it.
  expect(client.isOpen || longestMs > 900).toBe(true);
  if (client.isOpen) await once(client, 'error');
  expect(String(client.errors[0])).toContain('Socket timeout');
});

test('a client stays connected when the leader changes', async () => {
  await using cluster = await TestCluster.open();
  const leader = await cluster.leader();
  const follower = cluster.store(leader.name === 'a' ? 'b' : 'a');
  const client = await connected(createClient({ socket: socketOptions(follower) }) as Client);
  expect(await client.incr('n')).toBe(1);
  expect(await leader.transfer(0, follower.name)).toBe(true);
  expect([await client.incr('n'), await leader.get('n'), client.errors]).toEqual([2, '2', []]);
  await client.close();
});
