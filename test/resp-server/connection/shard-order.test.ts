/** The order of the commands of one connection in a store with several shards. */

import { join } from 'node:path';
import { open } from 'holdfast';
import { createRedis } from 'holdfast/ioredis';
import { restoreRdb } from 'holdfast/rdb';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { RequestPath } from '../../../dist/requests/path.js';
import { type TestCluster, temporaryDirectory } from '../../support/cluster.ts';
import { connect, ending, lead, openPeers, portOf } from '../topology.ts';

vi.setConfig({ testTimeout: 120_000 });

/** A hash tag of each shard. Messages belong to shard 0. */
const TAGS = ['{b}', '{a}'] as const;
let cluster: TestCluster;

// Peer c follows both shards and has no read lease, so each of its reads is pending for a while.
beforeAll(async () => {
  cluster = await openPeers({ shards: 2, readLeases: false });
  await lead(cluster, 'ab');
}, 120_000);
afterAll(() => cluster[Symbol.asyncDispose]());

test.each([
  ['on the port', connect],
  ['in-process', createRedis],
])('a subscriber finds the key that a client %s has set before its message', async (_, create) => {
  const store = cluster.store('a');
  const redis = ending(create(store));
  const key = `${TAGS[1]}job`;
  await store.del(key);
  await using messages = await store.subscribe('ready');
  // The script delays the shard of the key.
  const sent = redis
    .pipeline()
    .eval('for i = 1, 5e6 do end', 1, TAGS[1])
    .set(key, 'x')
    .publish('ready', key)
    .exec();
  await messages[Symbol.asyncIterator]().next();
  expect(store.local.get(key)).toBe('x');
  await sent;
});

/** Watches the in-process clients. The result holds the most shards that had pending requests at the same time. */
function watchPendingShards(): { most: number } {
  const pending: (number | 'all')[] = [];
  const seen = { most: 0 };
  const { run } = RequestPath.prototype;
  const spy = vi.spyOn(RequestPath.prototype, 'run').mockImplementation(function (
    this: RequestPath,
    operation,
    plan,
  ) {
    const reply = run.call(this, operation, plan);
    pending.push(operation.route);
    seen.most = Math.max(seen.most, new Set(pending).size);
    const end = () => pending.splice(pending.indexOf(operation.route), 1);
    if (reply instanceof Promise) return reply.finally(end);
    end();
    return reply;
  });
  onTestFinished(() => spy.mockRestore());
  return seen;
}

const KINDS = [
  'set KEY 1',
  'get KEY',
  'eval return 1 KEY',
  'eval_ro return 1 KEY',
  'multi;incr KEY;exec',
  'multi;get KEY;exec',
  'watch KEY;multi;exec',
  'publish channel text',
  'flushdb',
  'dbsize',
];

test.each(KINDS)('each command for another shard waits for %s', async (first) => {
  const redis = ending(createRedis(cluster.store('c')));
  await redis.ping();
  const seen = watchPendingShards();
  for (const second of KINDS) {
    const text = `${first.replace('KEY', TAGS[1])};${second.replace('KEY', TAGS[0])};set ${TAGS[1]} 1`;
    const replies = await redis.pipeline(text.split(';').map((command) => command.split(' '))).exec();
    expect(replies?.flatMap(([error]) => error ?? [])).toEqual([]);
    expect(seen.most, text).toBe(1);
  }
});

test('the writes of a light client and of a restore to alternating shards share log entries', async () => {
  const peer = cluster.store('a');
  await using light = await open({ connect: `127.0.0.1:${portOf(peer)}` });
  const entries = async () => (await peer.status()).shards[0]?.commit ?? Number.NaN;
  const before = await entries();
  await Promise.all(Array.from({ length: 400 }, (_, at) => light.set(`${TAGS[at % 2]}${at}`, 'x')));
  expect((await entries()) - before).toBeLessThan(50);
  using dir = temporaryDirectory();
  const file = join(dir.path, 'keys.rdb');
  // The file of a single shard mixes the keys of both.
  await using single = await open();
  for (let at = 0; at < 1_000; at++) await single.set(`restored:${at}`, 'x');
  await single.save(file);
  expect(await restoreRdb(file, `127.0.0.1:${portOf(peer)}`)).toMatchObject({ restored: 1_000 });
  expect((await entries()) - before).toBeLessThan(150);
});
