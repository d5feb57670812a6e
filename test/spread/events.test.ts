/** Blocked clients, messages, client-side caches and feeds on a process that lacks the shard. */
import fc from 'fast-check';
import type { Store } from 'holdfast';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { decodeStreamFrame } from '../../dist/cluster/events/event-stream.js';
import { lightClient, PATIENT, take } from '../pubsub/support.js';
import { RawClient } from '../resp/raw-client.js';
import type { TestCluster } from '../support/cluster.js';
import { heldShards, openGuest, openSpread, startSpare, tagOf } from '../support/spread.js';

vi.setConfig({ testTimeout: 120_000, hookTimeout: 120_000 });

const OPTIONS = { names: ['a', 'b'], copies: 2, resp: { port: 0 }, timeoutMs: 60_000 };
const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`;
const invalidation = (key: string): string => `>2\r\n${bulk('invalidate')}*1\r\n${bulk(key)}`;
const smessage = (channel: string, text: string): string =>
  `*3\r\n${bulk('smessage')}${bulk(channel)}${bulk(text)}`;

async function expectBytes(client: RawClient, expected: string): Promise<void> {
  expect(await client.bytes(expected.length)).toBe(expected);
}

async function trackingClient(store: Store, ...options: string[]): Promise<RawClient> {
  const client = await RawClient.connect(store.respAddress);
  client.command('HELLO', '3');
  await client.ask(['CLIENT', 'TRACKING', 'ON', ...options], '+OK\r\n');
  return client;
}

async function blockedClients(store: Store, count: number): Promise<void> {
  using client = await RawClient.connect(store.respAddress);
  await expect.poll(() => client.ask(['INFO', 'clients']), PATIENT).toContain(`blocked_clients:${count}\r`);
}

describe('a process that lacks the shard', () => {
  let cluster: TestCluster;
  let guest: Store;
  let member: Store;
  const tag = tagOf(1, 2);

  beforeAll(async () => {
    cluster = await openSpread({
      ...OPTIONS,
      shards: 2,
      snapshotLogBytes: 2 ** 20,
      notifyKeyspaceEvents: 'Elx',
    });
    guest = await openGuest(cluster);
    member = cluster.store('a');
  });
  afterAll(async () => {
    await guest.close();
    await cluster[Symbol.asyncDispose]();
  });

  it('starts a feed directly after open(), without old changes', async () => {
    await member.set(`${tag}start:old`, 1);
    await using late = await openGuest(cluster);
    using feed = late.changes('*start:*');
    await member.set(`${tag}start:new`, 1);
    expect(await take(feed, 1)).toMatchObject([{ key: `${tag}start:new` }]);
  });

  it('serves blocked callers in their order of arrival', async () => {
    const waits = [1, 2, 3, 4].map(() => guest.blpop(`${tag}jobs`));
    const moved = guest.blmove(`${tag}jobs`, `${tag}done`, 'left', 'right');
    await member.rpush(`${tag}jobs`, ['1', '2']);
    await Promise.all(waits.slice(0, 2));
    await member.rpush(`${tag}jobs`, ['3', '4', '5', '6']);
    expect((await Promise.all(waits)).map((popped) => popped?.item)).toEqual(['1', '2', '3', '4']);
    expect([await moved, await guest.lrange(`${tag}jobs`, 0, -1)]).toEqual(['5', ['6']]);
  });

  it('makes no attempt while the keys have no elements', async () => {
    const waiting = guest.bzpopmin([`${tag}z1`, `${tag}z2`]);
    await guest.set(`${tag}z1`, 'another type');
    const leader = await cluster.leader(1);
    const applied = async () => (await leader.status()).shards[1]?.applied ?? 0;
    const before = await applied();
    for (let n = 0; n < 30; n++) await member.set(`${tag}z1`, n);
    // An idle leader also appends an entry for its clock now and then.
    expect((await applied()) - before).toBeLessThan(40);
    await member.zadd(`${tag}z2`, { m: 1 });
    expect(await waiting).toEqual({ key: `${tag}z2`, member: 'm', score: 1 });
  });

  it('wakes Redis clients in other databases, readers of streams and light clients', async () => {
    using list = await RawClient.connect(guest.respAddress);
    using stream = await RawClient.connect(guest.respAddress);
    using group = await RawClient.connect(guest.respAddress);
    using writer = await RawClient.connect(member.respAddress);
    await using light = await lightClient([guest]);
    await member.call('XGROUP', 'CREATE', `${tag}g`, 'group', '$', 'MKSTREAM');
    for (const client of [list, writer]) await client.ask(['SELECT', '3']);
    const replies = [
      list.ask(['BRPOP', `${tag}l`, '0']),
      stream.ask(['XREAD', 'BLOCK', '0', 'STREAMS', `${tag}s`, '0']),
      group.ask(['XREADGROUP', 'GROUP', 'group', 'me', 'BLOCK', '0', 'STREAMS', `${tag}g`, '>']),
    ];
    await blockedClients(guest, 3);
    const popped = light.blpop(`${tag}l`);
    await writer.ask(['RPUSH', `${tag}l`, 'three']);
    await member.rpush(`${tag}l`, 'zero');
    await member.call('XADD', `${tag}s`, '7-7', 'f', 'v');
    await member.call('XGROUP', 'DESTROY', `${tag}g`, 'group');
    const expected = ['three', '7-7', 'NOGROUP'].map((text) => expect.stringContaining(text));
    expect(await Promise.all(replies)).toEqual(expected);
    expect(await popped).toMatchObject({ item: 'zero' });
  });

  it('computes a value once', async () => {
    const compute = vi.fn(async () => 42);
    const calls = [guest, member, guest].map((store) => store.json().getOrCompute(`${tag}computed`, compute));
    expect([await Promise.all(calls), compute.mock.calls.length]).toEqual([[42, 42, 42], 1]);
  });

  it('receives the messages of shard channels from the confirmation on, and counts as their subscriber', async () => {
    using client = await RawClient.connect(guest.respAddress);
    for (let n = 0; n < 10; n++) {
      await client.ask(['SSUBSCRIBE', `${tag}c${n}`], `:${n + 1}\r\n`);
      await member.call('SPUBLISH', `${tag}c${n}`, 'first');
      await expectBytes(client, smessage(`${tag}c${n}`, 'first'));
    }
    const leader = await cluster.leader(1);
    await expect.poll(() => leader.call('PUBSUB', 'SHARDNUMSUB', `${tag}c0`), PATIENT).toContain(1);
    expect(await guest.call('SPUBLISH', `${tag}c0`, 'counted')).toBe(1);
    await expectBytes(client, smessage(`${tag}c0`, 'counted'));
  });

  it('receives plain messages, also from transactions, and keyspace notifications', async () => {
    using news = await guest.subscribe('news');
    using events = await guest.psubscribe('__keyevent@0__:*');
    await member.publish('news', 'from shard 0');
    expect(await take(news, 1)).toMatchObject([{ message: 'from shard 0' }]);
    await member.multi().set(`${tag}short`, 1, { px: 1 }).publish('news', 'from shard 1').exec();
    expect(await take(news, 1)).toMatchObject([{ message: 'from shard 1' }]);
    for await (const { channel, message } of events) {
      if (message !== `${tag}short`) continue;
      expect(channel).toBe('__keyevent@0__:expired');
      break;
    }
  });

  it('invalidates cached keys, and those of its own write before the reply', async () => {
    using cache = await trackingClient(guest);
    const [key, scripted] = [`${tag}cached`, `${tag}scripted`];
    await cache.ask(['GET', key]);
    await member.set(key, 1);
    await expectBytes(cache, invalidation(key));
    await cache.ask(['EVAL_RO', "return redis.call('GET', KEYS[1])", '1', scripted]);
    await member.set(scripted, 1);
    await expectBytes(cache, invalidation(scripted));
    await cache.ask(['GET', key], '1\r\n1\r\n');
    cache.command('SET', key, '2');
    const received = await cache.bytes(`+OK\r\n${invalidation(key)}`.length);
    expect(received.replace('+OK\r\n', '')).toBe(invalidation(key));
  });

  it('invalidates prefixes, and everything when the leader changes', async () => {
    using cache = await trackingClient(guest, 'BCAST', 'PREFIX', `${tag}p:`);
    await member.set(`${tag}other`, 1);
    await member.set(`${tag}p:1`, 1);
    await expectBytes(cache, invalidation(`${tag}p:1`));
    await expect.poll(async () => (await cluster.leader(1)).transfer(1), PATIENT).toBe(true);
    await expectBytes(cache, `>2\r\n${bulk('invalidate')}_\r\n`);
  });

  it('exchanges positions with members and light clients, and reports those that are lost', async () => {
    await using light = await lightClient([guest]);
    const keys = Array.from({ length: 1500 }, (_, n) => `${tag}feed:${n}`);
    using feed = guest.changes('*feed:*');
    await member.mset(Object.fromEntries(keys.map((key) => [key, 1])));
    await guest.set(`${tag}feed:expiring`, 1, { px: 1 });
    const changes = await take(feed, keys.length + 2);
    expect(changes.map(({ key }) => key)).toEqual([...keys, `${tag}feed:expiring`, `${tag}feed:expiring`]);
    for (const store of [member, light, guest]) {
      using resumed = store.changes('*feed:*', { after: changes[700]?.position });
      expect(await take(resumed, 1)).toMatchObject([{ key: keys[701] }]);
    }
    // The history shrinks with each snapshot.
    const readAfterWrite = async () => {
      await member.set(`${tag}${'k'.repeat(2 ** 19)}`, 1);
      using old = guest.changes('*feed:*', { after: changes[0]?.position });
      return await old.next().catch((error) => error.code);
    };
    await expect.poll(readAfterWrite, { timeout: 100_000, interval: 1 }).toBe('POSITION_LOST');
  });
});

const TAGS = [1, 2, 3].map((shard) => tagOf(shard));

/** Receives all kinds of events on `store`. The returned function checks them against the number of rounds of writes. */
async function observe(store: Store, name: string): Promise<(rounds: number) => Promise<void>> {
  const checks = TAGS.map(async (tag) => {
    const subscriber = await RawClient.connect(store.respAddress);
    await subscriber.ask(['SSUBSCRIBE', tag], ':1\r\n');
    const read = async <T>(next: () => Promise<T>, last: T) => {
      const items = [await next()];
      while (items.at(-1) !== last) items.push(await next());
      return items.slice(0, -1);
    };
    const feed = store.changes(`${tag}round:*`);
    const results = Promise.all([
      read(async () => (await feed.next()).value?.key?.split(':')[1], 'end'),
      read(async () => (await store.blpop(`${tag}${name}`))?.item, 'end'),
    ]);
    results.catch(() => {});
    return async (rounds: number) => {
      const numbers = Array.from({ length: rounds }, (_, n) => String(n));
      expect(await results).toEqual([numbers, numbers]);
      await expectBytes(subscriber, [...numbers, 'end'].map((text) => smessage(tag, text)).join(''));
      subscriber.socket.destroy();
      feed.close();
    };
  });
  const started = await Promise.all(checks);
  return async (rounds) => void (await Promise.all(started.map((check) => check(rounds))));
}

it('loses and repeats no event while leaders change, shards move and a member stops', async () => {
  await using cluster = await openSpread({ ...OPTIONS, names: ['a', 'b', 'c'], copies: 3 });
  await using guest = await openGuest(cluster);
  const observers = { a: cluster.store('a'), d: await startSpare(cluster, 'd'), guest };
  const checks = await Promise.all(Object.entries(observers).map(([name, store]) => observe(store, name)));
  const write = (text: string) =>
    Promise.all(
      TAGS.map((tag) => {
        const transaction = guest.multi().set(`${tag}round:${text}`, 1).call('SPUBLISH', tag, text);
        for (const name of Object.keys(observers)) transaction.rpush(`${tag}${name}`, text);
        return transaction.exec();
      }),
    );
  let [rounds, isDone] = [0, false];
  const writing = (async () => {
    while (!isDone) await write(String(rounds++));
    await write('end');
  })();
  for (const shard of [1, 2, 3]) await (await cluster.leader(shard)).transfer(shard);
  await guest.members.add('d');
  await guest.members.remove('a');
  await expect.poll(() => heldShards(observers.a), PATIENT).toEqual([0]);
  await cluster.stop('b');
  isDone = true;
  await writing;
  await Promise.all(checks.map((check) => check(rounds)));
});

it('refuses malformed frames with PROTOCOL', () => {
  const check = (body: Uint8Array) => {
    const decode = () => decodeStreamFrame(Buffer.from(body));
    if (body.length < 8) expect(decode).toThrow(expect.objectContaining({ code: 'PROTOCOL' }));
    else expect(decode().items).toHaveLength(body.length - 8);
  };
  fc.assert(fc.property(fc.uint8Array({ maxLength: 20 }), check));
});
