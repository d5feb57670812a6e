/** Random pushes while clients are blocked: every reply is that of redis-server. */
import { open } from 'holdfast';
import { describe, expect, test } from 'vitest';
import { TestCluster } from '../../support/cluster.ts';
import { repetitions } from '../../support/effort.ts';
import { SeededRandom } from '../../support/random.ts';
import { REDIS_MISSING, redisVersion, startRedis } from '../../support/redis.ts';
import { type Address, RawClient, request } from '../raw-client.ts';

const CLIENTS = 8;
const ROUNDS = 30;
const LISTS = ['l1', 'l2', 'l3'];
const ZSETS = ['z1', 'z2'];

/** A round: what each client blocks with, and what another client sends in one piece. */
interface Round {
  readonly blocking: readonly string[];
  readonly writes: readonly string[];
}

function rounds(random: SeededRandom): readonly Round[] {
  const [list, zset] = [() => random.pick(LISTS), () => random.pick(ZSETS)];
  let element = 0;
  const blocking = [
    () => `BLPOP ${list()} 0`,
    () => `BRPOP ${list()} 0`,
    () => `BLPOP ${random.pick(['l1 l2', 'l3 l1'])} 0`,
    () => `BLMOVE ${list()} ${list()} LEFT RIGHT 0`,
    () => `BZPOPMIN ${zset()} 0`,
    () => `BZPOPMAX ${zset()} 0`,
  ];
  const writes = [
    () => `${random.pick(['RPUSH', 'LPUSH'])} ${list()} ${random.some(1, 3, () => `${++element}`).join(' ')}`,
    () => `ZADD ${zset()} ${random.some(1, 3, () => `1 ${++element}`).join(' ')}`,
    () => `SADD s ${list()}`,
    () => `LPOP ${list()}`,
    () => `ZPOPMIN ${zset()}`,
    () => `LRANGE ${list()} 0 -1`,
    () => `ZCARD ${zset()}`,
  ];
  return Array.from({ length: ROUNDS }, () => ({
    blocking: random.some(CLIENTS, CLIENTS, () => random.pick(blocking)()),
    writes: random.some(1, 8, () => random.pick(writes)()),
  }));
}

const lines = (commands: readonly string[]): string =>
  commands.map((line) => request(...line.split(' '))).join('');

/** The replies of all clients. Each one that a round does not serve is unblocked after it. */
async function play(address: Address | undefined, played: readonly Round[]): Promise<string[][]> {
  using pusher = await RawClient.connect(address);
  const clients = await Promise.all(Array.from({ length: CLIENTS }, () => RawClient.connect(address)));
  const ids = await Promise.all(clients.map((client) => client.ask(['CLIENT', 'ID'])));
  const replies: string[][] = [];
  for (const { blocking, writes } of played) {
    await pusher.ask(['FLUSHALL']);
    for (const [i, client] of clients.entries()) {
      client.send(lines([blocking[i] ?? '']));
      const isBlocked = async () =>
        / flags=b /.test(await pusher.ask(['CLIENT', 'LIST', 'ID', ids[i]?.slice(1, -2) ?? '']));
      await expect.poll(isBlocked, { interval: 1 }).toBe(true);
    }
    // The first attempts of all clients are over.
    await pusher.ask(['SET', 'k', 'v']);
    const end = '+over\r\n';
    pusher.send(lines(writes));
    const written = await pusher.ask(['ECHO', 'over'], '$4\r\nover\r\n');
    pusher.send(lines(ids.map((id) => `CLIENT UNBLOCK ${id.slice(1, -2)}`)));
    const served = await Promise.all(clients.map((client) => client.ask(['ECHO', end], `${end}\r\n`)));
    await pusher.ask(['ECHO', end], `${end}\r\n`);
    replies.push([written, ...served]);
  }
  for (const client of clients) client.socket.destroy();
  return replies;
}

const version = redisVersion();

describe.skipIf(version === undefined)(
  `as redis-server${version === undefined ? `: ${REDIS_MISSING}` : ''}`,
  () => {
    test.each(repetitions([1], [1, 2, 3]))(
      'pushes serve blocked clients at once: seed %i',
      { timeout: 60_000 },
      async (seed) => {
        const played = rounds(new SeededRandom(seed));
        await using redis = await startRedis();
        const expected = await play({ host: '127.0.0.1', port: redis.port }, played);
        await using store = await open({ resp: { port: 0 } });
        expect(await play(store.respAddress, played)).toEqual(expected);
        await using cluster = await TestCluster.open({ resp: { port: 0 } });
        const [follower] = await cluster.followers();
        expect(await play(follower?.respAddress, played)).toEqual(expected);
      },
    );
  },
);
