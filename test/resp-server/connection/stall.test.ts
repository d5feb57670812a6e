/** Requests that wait for their turn while the store commits nothing. */
import { createRedis } from 'holdfast/ioredis';
import { Redis } from 'ioredis';
import { expect, test, vi } from 'vitest';
import { TestCluster } from '../../support/cluster.ts';

const TIMEOUT_MS = 1_500;
const ROUNDS = 15;
/** A few rounds exceed what a healthy connection reads ahead. */
const VALUE = 'x'.repeat(60_000);

/** Sends requests that have to wait for each other. Returns the error of each one. */
async function sendBacklog(redis: Redis): Promise<string[]> {
  const rounds = Array.from({ length: ROUNDS }, (_, round) => [
    redis.set(`k${round}`, VALUE),
    redis.dbsize(),
    redis.eval('return 1', 0),
    redis.config('SET', 'notify-keyspace-events', ''),
    redis.get('k'),
    redis.multi().incr('n').exec(),
  ]);
  const errors = rounds.flat().map((reply) => reply.then(String, ({ message }) => message));
  await Promise.allSettled([redis.select(1), redis.watch('n')]);
  return Promise.all(errors);
}

test('without a majority, a backlog fails after two timeouts, and never runs', {
  timeout: 60_000,
}, async () => {
  const options = { durable: true, resp: { port: 0 }, timeoutMs: TIMEOUT_MS, closeTimeoutMs: 100 };
  await using cluster = await TestCluster.open({ ...options, names: ['a', 'b'] });
  const store = cluster.store('a');
  const clients = [createRedis(store), new Redis(cluster.respAddress('a'))] as const;
  using _ = { [Symbol.dispose]: () => clients[1].disconnect() };
  await Promise.all(clients.map((redis) => redis.ping()));
  await cluster.stop('b');

  const [inProcess = [], onPort = []] = await Promise.all(clients.map(sendBacklog));
  // The peer disconnects the port's client after 2 s without a leader, and the first resent request may start, too.
  for (const error of [...inProcess.slice(2), ...onPort.slice(3)])
    expect(error).toMatch(/^CLUSTERDOWN NO_QUORUM: earlier requests .* will not take effect$/);

  await cluster.start('b');
  await vi.waitFor(() => store.set('k', 'in database 0'), { timeout: 30_000 });
  await expect(clients[0].multi().incr('n').exec()).rejects.toThrow('WATCH has failed');
  for (const redis of clients) expect(await redis.get('k')).toBeNull();
  expect(await store.exists(['n', 'k1', `k${ROUNDS - 1}`])).toBe(0);
});

const PAIR = { durable: true, timeoutMs: TIMEOUT_MS, closeTimeoutMs: 100, names: ['a', 'b'] };

test('a subscriber without a majority does not wait once per UNSUBSCRIBE', { timeout: 60_000 }, async () => {
  await using cluster = await TestCluster.open(PAIR);
  const redis = createRedis(cluster.store('a'));
  await redis.subscribe('kept');
  await cluster.stop('b');
  await vi.waitFor(() => expect(cluster.store('a').get('k')).rejects.toThrow(), { timeout: 30_000 });

  let replies = 0;
  const timer = setInterval(() => redis.unsubscribe('other', () => replies++), 20);
  using _ = { [Symbol.dispose]: () => clearInterval(timer) };
  await expect.poll(() => replies, { timeout: 10_000 }).toBeGreaterThan(30);
});

test('transactions can use a script that ioredis first sent during a stall', {
  timeout: 60_000,
}, async () => {
  await using cluster = await TestCluster.open(PAIR);
  const store = cluster.store('a');
  const scripts = { one: { lua: 'return 1', numberOfKeys: 0 }, two: { lua: 'return 2', numberOfKeys: 0 } };
  const redis = createRedis(store, { scripts });
  const run = (...names: string[]) => redis.multi(names.map((name) => [name])).exec();
  await redis.ping();
  await cluster.stop('b');
  await Promise.allSettled([sendBacklog(redis), run('one'), redis.pipeline([['two']]).exec()]);

  await cluster.start('b');
  await vi.waitFor(() => store.set('k', 'v'), { timeout: 30_000 });
  await redis.unwatch();
  expect((await run('one', 'two'))?.flat()).toEqual([null, 1, null, 2]);
});
