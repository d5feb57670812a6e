/** Redis clients that are created from the promise of `open()`. */
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { Queue, Worker } from 'bullmq';
import { type OpenOptions, open, type Store } from 'holdfast';
import { createRedis, redisOptions } from 'holdfast/ioredis';
import { socketOptions } from 'holdfast/node-redis';
import { Redis as Redis5 } from 'ioredis-5';
import { createClient } from 'redis';
import { createClient as createClient4 } from 'redis-4';
import { createClient as createClient5 } from 'redis-5';
import { describe, expect, test } from 'vitest';

interface Client {
  incr(key: string): Promise<unknown>;
  on(event: string, listener: (error: unknown) => void): unknown;
}

const CONNECT_MS = 200;

/** A failure that only the clients see would be an uncaught exception. */
function failingOpen(options: OpenOptions = { dir: import.meta.filename }): Promise<Store> {
  const opening = open(options);
  opening.catch(() => {});
  return opening;
}

const nodeRedis = (create: unknown) => (opening: Promise<Store>) => {
  const client = (create as typeof createClient)({
    socket: { ...socketOptions(opening), connectTimeout: CONNECT_MS },
  });
  client.connect().catch(() => {});
  return client;
};

describe.each<[string, (opening: Promise<Store>) => Client]>([
  ['createRedis', (opening) => createRedis(opening, { connectTimeout: CONNECT_MS })],
  ['ioredis 5', (opening) => new Redis5({ ...redisOptions(opening), connectTimeout: CONNECT_MS })],
  ['node-redis 4', nodeRedis(createClient4)],
  ['node-redis 5', nodeRedis(createClient5)],
  ['node-redis 6', nodeRedis(createClient)],
])('%s', (_, create) => {
  function observed(opening: Promise<Store>) {
    const client = create(opening);
    const events: unknown[] = [];
    client.on('error', (error) => events.push(error));
    client.on('reconnecting', () => events.push('reconnecting'));
    return { client, events };
  }

  test('queues commands beyond its connect timeout, and an immediate close() finishes them', async () => {
    const opening = sleep(CONNECT_MS + 10).then(() => open());
    const { client, events } = observed(opening);
    const replies = Promise.all([client.incr('n'), client.incr('n')]);
    await (await opening).close();
    expect([await replies, events]).toEqual([[1, 2], []]);
  });

  test('reports a failed open() and stops', async () => {
    const opening = failingOpen();
    const { client, events } = observed(opening);
    const error = await client.incr('n').catch((thrown) => thrown);
    await expect(opening).rejects.toBe((error as Error).cause);
    // A client that is retrying would queue this command.
    await expect(client.incr('n')).rejects.toThrow();
    expect(events).toEqual([error]);
  });
});

test('later commands, duplicates and BullMQ also report why open() failed', async () => {
  const opening = failingOpen();
  const redis = createRedis(opening);
  const [error] = await once(redis, 'error');
  await expect(redis.get('k')).rejects.toBe(error);
  expect(await once(redis.duplicate(), 'error')).toEqual([error]);
  const queue = new Queue('mail', { connection: redisOptions(opening) }).on('error', () => {});
  await expect(queue.add('send', {})).rejects.toThrow(error.message);
  await queue.close();
});

const closedStore = () => open().then((store) => store.close().then(() => store));

test.each([
  ['redisOptions after a failed open()', 'IO', () => redisOptions(failingOpen())],
  [
    'createRedis after a failed open()',
    'IO',
    () => createRedis(failingOpen(), { maxRetriesPerRequest: null }),
  ],
  ['a closed store', 'CLOSED', () => redisOptions(closedStore())],
])('a BullMQ worker does not spin on %s', async (_, code, connection) => {
  const errorsMax = 100;
  const errors: Error[] = [];
  const worker = new Worker('mail', async () => {}, { connection: connection() as never, runRetryDelay: 50 });
  // Closing ends the loop, so that a regression fails instead of freezing the test runner.
  worker.on('error', (error) => errors.push(error) === errorsMax && void worker.close());
  await expect.poll(() => errors[0]).toMatchObject({ code });
  await worker.close();
  expect(errors.length).toBeLessThan(errorsMax);
});

test('a client can disconnect while open() is pending', async () => {
  const redis = createRedis(new Promise<Store>(() => {}));
  const reply = redis.get('k');
  redis.disconnect();
  await expect(reply).rejects.toThrow('Connection is closed');
});

test('an abort reason that is not an error, and a promise of something else, become errors', async () => {
  const errorOf = async (opening: Promise<Store>) => (await once(createRedis(opening), 'error'))[0];
  expect(await errorOf(failingOpen({ signal: AbortSignal.abort('SIGTERM') }))).toMatchObject({
    code: 'ABORTED',
    cause: 'SIGTERM',
  });
  expect(await errorOf(Promise.resolve({} as Store))).toBeInstanceOf(TypeError);
  expect(() => socketOptions({} as Store)).toThrow('store must be the result of `open()`');
});
