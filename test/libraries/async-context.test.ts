/** Callbacks see the `AsyncLocalStorage` context of their owner, and never that of another request. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { join } from 'node:path';
import { open, type Store } from 'holdfast';
import { createRedis } from 'holdfast/ioredis';
import { socketOptions } from 'holdfast/node-redis';
import { testRedis } from 'holdfast/testing';
import { Redis } from 'ioredis';
import { createClient } from 'redis';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryDirectory } from '../support/cluster.ts';
import { startProgram } from '../support/program.ts';
import { redisVersion, startRedis } from '../support/redis.ts';
import { closing } from './library.ts';

const tenant = new AsyncLocalStorage<string>();

/** Subscribes with each kind of client in its own context, and checks where a message arrives. */
async function expectOwnContexts(
  store: Store,
  redis = () => createRedis(store),
  socket: object = socketOptions(store),
) {
  const seen: Record<string, unknown> = {};
  const subscribers: Record<string, (listener: () => void) => Promise<unknown>> = {
    feed: async (listener) => void (await store.subscribe('news')).next().then(listener),
    ioredis(listener) {
      const client = redis();
      onTestFinished(() => client.disconnect());
      return client.on('message', listener).subscribe('news');
    },
    nodeRedis: async (listener) =>
      closing(await createClient({ socket }).connect()).subscribe('news', listener),
  };
  for (const [name, subscribe] of Object.entries(subscribers))
    await tenant.run(name, subscribe, () => Object.assign(seen, { [name]: tenant.getStore() }));
  await tenant.run('publisher', () => store.publish('news', 'hello'));
  await expect.poll(() => seen).toEqual({ feed: 'feed', ioredis: 'ioredis', nodeRedis: 'nodeRedis' });
}

test('subscribers of a store and of a light client keep their own contexts', async () => {
  const peer = closing(await open({ resp: { port: 0 } }));
  await expectOwnContexts(peer);
  await expectOwnContexts(closing(await open({ connect: `127.0.0.1:${peer.respAddress?.port}` })));
});

test('subscribers of a test store keep their own contexts', async () => {
  const { client, host, port } = closing(await testRedis());
  await expectOwnContexts(client, () => new Redis({ host, port }), { host, port });
});

test('a client that another request disconnects reconnects in its own context', async () => {
  const store = closing(await open());
  const { url } = closing(await testRedis());
  for (const redis of tenant.run('owner', () => [createRedis(store), new Redis(url)])) {
    await redis.ping();
    tenant.run('other', () => redis.stream.destroy());
    expect(await new Promise((resolve) => redis.once('ready', () => resolve(tenant.getStore())))).toBe(
      'owner',
    );
    redis.disconnect();
  }
});

test('the logger and the listeners do not run in the context of the request that causes an event', async () => {
  const seen: unknown[] = [];
  const note = () => seen.push(tenant.getStore());
  const store = closing(
    await tenant.run('open', open, {
      logger: { info: note, warn: note, error: note },
      on: { shutdown: note },
    }),
  );
  tenant.run('listener', () => store.on('shutdown', note));
  tenant.run('removed', () => store.on('shutdown', note).off('shutdown', note));
  void tenant.run('request', () =>
    createRedis(store, { retryStrategy: () => null })
      .shutdown()
      .catch(() => {}),
  );
  await expect.poll(() => seen).toEqual(['open', 'open', 'listener']);
});

test('a computation is aborted in the context of its caller', async () => {
  const store = await open();
  let seen: unknown;
  const compute = (signal: AbortSignal) => {
    signal.onabort = () => {
      seen = tenant.getStore();
    };
    return tenant.run('closer', () => store.close());
  };
  await expect(tenant.run('caller', () => store.json().getOrCompute('k', compute))).rejects.toThrow('closed');
  expect(seen).toBe('caller');
});

test.runIf(redisVersion())('no shared resource retains the context of its first user', async () => {
  using dir = temporaryDirectory();
  await using redis = await startRedis();
  const script = join(import.meta.dirname, 'fixtures/retained-contexts.mjs');
  const args = ['--expose-gc', script, `redis://127.0.0.1:${redis.port}`];
  expect(await startProgram(process.execPath, args, { cwd: dir.path }).ended).toMatchObject({
    stdout: '[]\n',
    stderr: '',
  });
});
