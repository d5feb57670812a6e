/**
 * Random and damaged input in random pieces. One store runs pipelines, and another runs each request through the
 * dispatcher, because it has a monitor. Replies and data must be equal. `HOLDFAST_FUZZ_RUNS=10000 npx vitest run test/resp-server/fuzz.test.ts` runs many more cases.
 */
import { once } from 'node:events';
import type { Duplex } from 'node:stream';
import * as fc from 'fast-check';
import { open, type Store } from 'holdfast';
import { createRedis, redisOptions } from 'holdfast/ioredis';
import { expect, test } from 'vitest';
import { freePeers } from '../support/cluster.ts';
import { repetitions } from '../support/effort.ts';
import { request } from './raw-client.ts';

const RUNS = Number(process.env.HOLDFAST_FUZZ_RUNS ?? repetitions(40, 100));

/** `k` is replaced by a key, and `v` by a value. No reply depends on the time or the connection. */
const TEMPLATES = [
  ...['SET k v', 'get k', 'INCR k', 'APPEND k v', 'DEL k k', 'MSET k v k v', 'MGET k k', 'DBSIZE', 'PING'],
  ...['ECHO v', 'RPUSH k v v', 'LPOP k 2', 'LRANGE k 0 -1', 'HSET k v v', 'HGETALL k', 'ZADD k v v'],
  ...['ZRANGE k 0 -1 WITHSCORES', 'MULTI', 'EXEC', 'DISCARD', 'RESET', 'SELECT v', 'GET', 'NOPE v'],
  ...['HOLDFAST.PART 0 1 x', 'HOLDFAST.DB 1 SET k v', 'OBJECT ENCODING k'],
];
const DAMAGE = [
  '',
  '\r',
  '\n',
  '\r\n',
  '\0',
  '*',
  '$',
  '-',
  '+',
  '0',
  '9',
  ' ',
  '"',
  '*0\r\n',
  '*-1\r\n',
  '99999999999',
];

const key = fc.constantFrom('a', 'b', 'c', '{a}1', '');
const value = fc.oneof(
  { weight: 30, arbitrary: fc.constantFrom('0', '1', '1.5', '', '\r\n', '\xff\0', request('PING')) },
  { weight: 1, arbitrary: fc.constantFrom(5_000, 65_500, 130_000).map((length) => 'x'.repeat(length)) },
);
const argv = fc
  .constantFrom(...TEMPLATES)
  .chain((line) =>
    fc.tuple(...line.split(' ').map((word) => ({ k: key, v: value })[word] ?? fc.constant(word))),
  );
const valid = argv.map((words) => request(...words));
const damaged = fc
  .tuple(valid, fc.nat(30), fc.nat(2), fc.constantFrom(...DAMAGE))
  .map(([text, at, removed, added]) => text.slice(0, at) + added + text.slice(at + removed));
const input = fc.array(
  fc.oneof(
    { weight: 50, arbitrary: valid },
    { weight: 2, arbitrary: damaged },
    { weight: 1, arbitrary: argv.map((words) => `${words.join(' ')}\n`) },
  ),
  { maxLength: 40, size: 'max' },
);

/** Returns all replies to the input, which is sent in pieces of these lengths, and then the digest of the data. */
async function play(store: Store, protocol: number, text: string, lengths: readonly number[]) {
  await store.flushall();
  const connector: { connect(): Promise<Duplex> } = new (redisOptions(store).Connector)({});
  const socket = (await connector.connect()).setEncoding('latin1');
  socket.write(`HELLO ${protocol}\r\n`);
  await once(socket, 'data');
  let replies = '';
  const closed = once(socket, 'close');
  socket.on('data', (piece) => {
    replies += piece;
  });
  let at = 0;
  for (const length of [...lengths, text.length]) {
    if (socket.writable) socket.write(text.slice(at, at + length), 'latin1');
    at += length;
    await new Promise(setImmediate);
  }
  socket.end();
  await closed;
  return [replies, await store.digest()];
}

test.each([
  ['in memory', () => open()],
  ['with two logs', async () => open({ name: 'a', peers: await freePeers(['a']), shards: 2 })],
])('pipelines have the effects of single requests, %s', { timeout: RUNS * 1_000 }, async (_, openStore) => {
  await using fast = await openStore();
  await using reference = await openStore();
  await createRedis(reference).monitor();
  const lengths = fc.array(fc.nat(200), { maxLength: 8 });
  const property = fc.property(fc.constantFrom(0, 2, 3), input, lengths, async (protocol, requests, cuts) => {
    const text = requests.join('');
    expect(await play(fast, protocol, text, cuts)).toEqual(await play(reference, protocol, text, []));
  });
  await fc.assert(property, { numRuns: RUNS });
});
