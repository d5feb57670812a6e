/** Scripts, transactions, locks and feeds together, while a leader dies or a snapshot arrives. */
import { type HoldfastError, open, type Store, type StoreStatus } from 'holdfast';
import { expect, test, vi } from 'vitest';
import { take } from '../../commands/feeds/support.ts';
import { IS_LONG } from '../../support/effort.ts';
import { ProcessCluster } from '../../support/processes.ts';

vi.setConfig({ testTimeout: 120_000 });

const ROUNDS = 20;
const PATIENT = { timeout: 60_000, interval: 20 };
const SCRIPT = `local n = redis.call('incr', 'scripts')
  redis.call('set', 'item:' .. n, math.random()) redis.call('publish', 'news', n) return n`;

async function repeat<T>(step: (round: number) => Promise<T>): Promise<T[]> {
  const results: T[] = [];
  while (results.length < ROUNDS) results.push(await step(results.length));
  return results;
}

/** Opens a light client that tries the peers in their order. */
async function connect(cluster: ProcessCluster, names: readonly string[]): Promise<Store> {
  const ports = await Promise.all(names.map((name) => cluster.peer(name).ask('respPort')));
  return open({ connect: ports.map((port) => `127.0.0.1:${port}`), timeoutMs: 60_000 });
}

/** Reads a key in a transaction. Returns the function that commits it, and returns the code of its error. */
function begin(store: Store, key: string): Promise<() => Promise<unknown>> {
  return new Promise((begun) => {
    const ended: Promise<unknown> = store
      .transaction(
        async (tx) => {
          await tx.get(key);
          await new Promise<void>((commit) => begun(() => Promise.resolve(commit()).then(() => ended)));
          tx.rpush('committed', key);
        },
        { attempts: 1 },
      )
      .catch(({ code }: HoldfastError) => code);
  });
}

test('each call takes effect once when the leader is killed', async () => {
  await using cluster = await ProcessCluster.open({ resp: { port: 0 }, timeoutMs: 60_000 });
  const leader = await cluster.leader('a');
  const others = cluster.names.filter((name) => name !== leader);
  await using store = await connect(cluster, others);
  await using moving = await connect(cluster, [leader, ...others]);
  const [messages, changes] = [await store.subscribe('news'), await moving.changes('item:*')];
  const commits = [await begin(moving, 'unchanged'), await begin(moving, 'scripts')];
  const sha = await store.scriptLoad(SCRIPT);
  const tokens: number[] = [];
  const lock = async () => {
    await using held = await store.lock('job', { ttlMs: 600_000, waitMs: 100_000 });
    tokens.push(held.token);
  };
  const add = () => store.transaction(async (tx) => tx.set('sum', Number(await tx.get('sum')) + 1));
  const run = (round: number) =>
    Promise.all([store.evalsha(sha), round === 9 && cluster.peer(leader).kill()]);
  const [changed] = await Promise.all([
    take(changes, ROUNDS),
    ...[run, lock, lock, add, add].map(repeat<unknown>),
  ]);

  const numbers = Array.from({ length: ROUNDS }, (_, i) => String(i + 1));
  expect(changed.map(({ key }) => key)).toEqual(numbers.map((n) => `item:${n}`));
  expect((await take(messages, ROUNDS)).map(({ message }) => message)).toEqual(numbers);
  expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b));
  expect(await moving.mget(['scripts', 'sum'])).toEqual([`${ROUNDS}`, `${2 * ROUNDS}`]);
  expect(await Promise.all(commits.map((commit) => commit()))).toEqual([undefined, 'CONFLICT']);
  await cluster.start(leader);
  expect(new Set(await cluster.settled()).size).toBe(1);
});

test.runIf(IS_LONG)(
  'a snapshot from the leader terminates a change feed, but not subscriptions or watches',
  async () => {
    await using cluster = await ProcessCluster.open({
      resp: { port: 0 },
      timeoutMs: 60_000,
      snapshotLogBytes: 20_000,
    });
    const leader = await cluster.leader('a');
    const name = leader === 'a' ? 'b' : 'a';
    await using writer = await connect(cluster, [leader]);
    await using reader = await connect(cluster, [name]);
    const messages = await reader.subscribe('news');
    // The key `null` can come first, while the snapshot is loaded.
    const lost = take(await reader.changes('item:*'), 2).catch(({ code }: HoldfastError) => code);
    const commits = [await begin(reader, 'unchanged'), await begin(reader, 'filler')];

    cluster.peer(name).signal('SIGSTOP');
    // The leader keeps its log for a connected follower.
    const peers = async () => (await cluster.peer(leader).ask<StoreStatus>('status')).peers;
    await expect.poll(peers, PATIENT).toContainEqual(expect.objectContaining({ name, isConnected: false }));
    for (let i = 0; i < 80; i++) await writer.set('filler', Buffer.alloc(1 << 20));
    const sha = await writer.scriptLoad(SCRIPT);
    cluster.peer(name).signal('SIGCONT');

    await cluster.settled();
    await expect.poll(() => reader.call('PUBSUB', 'NUMSUB', 'news'), PATIENT).toEqual(['news', 1]);
    await reader.evalsha(sha);
    expect(await lost).toBe('POSITION_LOST');
    expect((await messages.next()).value?.message).toBe('1');
    expect(await Promise.all(commits.map((commit) => commit()))).toEqual([undefined, 'CONFLICT']);
    expect(new Set(await cluster.settled()).size).toBe(1);
  },
);
