/** The calls for which two builds are compared. */
import type { Keyspace } from 'holdfast';
import { drawIndices } from '../questions/process/data.ts';

/** Calls by name. The argument is the index of the call. */
export type Calls = Readonly<Record<string, (i: number) => unknown>>;

const KEYS = 10_000;
const LONG = 'v'.repeat(100);

/** Fills the keyspace, and returns calls on it. Each call creates its keys, fields and members. */
export function callsOn(keyspace: Keyspace): Calls {
  const order = drawIndices(KEYS, KEYS, 1);
  const drawn = (i: number): number => order[i % KEYS] ?? 0;
  const board = (i: number): string => `board:${i % 10}`;
  const player = (i: number): string => `player:${Math.floor(i / 10)}`;
  for (let i = 0; i < KEYS; i++) {
    keyspace.set(`string:${i}`, LONG);
    keyspace.zadd(board(i), i, player(i));
    keyspace.rpush(`short:${i % 500}`, `item${i}`);
    keyspace.rpush(`long:${i % 500}`, `${LONG}${i}`);
    keyspace.sadd(`set:${i % 100}`, `member${i}`);
    keyspace.hset(`hash:${i % 1000}`, `field${Math.floor(i / 1000)}`, `value${i}`);
    keyspace.hset(`record:${i % 1000}`, `field${Math.floor(i / 1000)}`, LONG);
  }
  return {
    get: (i) => keyspace.get(`string:${drawn(i)}`),
    set: (i) => keyspace.set(`string:${drawn(i)}`, LONG),
    incr: (i) => keyspace.incr(`count:${drawn(i)}`),
    hget: (i) => keyspace.hget(`hash:${drawn(i) % 1000}`, `field${i % 10}`),
    hset: (i) => keyspace.hset(`hash:${drawn(i) % 1000}`, `field${i % 10}`, `value${i}`),
    'hget, long': (i) => keyspace.hget(`record:${drawn(i) % 1000}`, `field${i % 10}`),
    'hset, long': (i) => keyspace.hset(`record:${drawn(i) % 1000}`, `field${i % 10}`, LONG),
    'hgetall, 10 short': (i) => keyspace.hgetall(`hash:${i % 1000}`),
    'hgetall, 10 long': (i) => keyspace.hgetall(`record:${i % 1000}`),
    zadd: (i) => keyspace.zadd(board(drawn(i)), i, player(drawn(i))),
    zscore: (i) => keyspace.zscore(board(drawn(i)), player(drawn(i))),
    'zrange, top 10': (i) => keyspace.zrange(board(i), -10, -1),
    'zrange, with scores': (i) => keyspace.zrange(board(i), -10, -1, { withScores: true }),
    'lrange, 20 short': (i) => keyspace.lrange(`short:${i % 500}`, 0, -1),
    'lrange, 20 long': (i) => keyspace.lrange(`long:${i % 500}`, 0, -1),
    'smembers, 100': (i) => keyspace.smembers(`set:${i % 100}`),
    mget: (i) => keyspace.mget([`string:${drawn(i)}`, `string:${drawn(i + 1)}`, `string:${drawn(i + 2)}`]),
  };
}
