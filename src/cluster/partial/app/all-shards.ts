/**
 * Whole-keyspace reads under partial replication: `SCAN`, `KEYS`, `DBSIZE` and `RANDOMKEY`. Each shard's leader runs
 * its part, and this file merges the replies, as `native/src/command/route.rs` does for shards within one process. If
 * any shard fails, the whole read fails, because the caller would mistake a partial result for a complete one.
 *
 * Each function sends its requests before its first `await`, which preserves the order of a Redis client's reads.
 */

import { HoldfastError } from '../../../base/errors.ts';
import { addressedArgv, type Request } from '../../../commands/executor.ts';
import { native } from '../../../native/addon.ts';
import type { Decode } from '../../../requests/logs.ts';
import * as encode from '../../../resp/codec/encode.ts';
import { decodeReply, splitArray } from '../../../resp/codec/reply.ts';
import type { ShardClient } from '../../app/client.ts';
import { processClock } from '../../clock.ts';

/** The read clients of the shards that a request covers, in shard order. */
type Readers = readonly Pick<ShardClient, 'shard' | 'request'>[];

/** Runs a command on several shards and merges their encoded replies. An error reply rejects as a {@link Refusal}. */
type Read = (request: Request, readers: Readers) => Promise<Buffer>;

const FIRST_CURSOR = '0';
const MINUS = 0x2d;

/** A shard's error reply. It stays encoded, because it is passed on to Redis clients verbatim. */
class Refusal {
  readonly reply: Buffer;

  constructor(reply: Buffer) {
    this.reply = reply;
  }
}

/** The reply shares its Buffer with those of other requests, so it is copied. */
const copyReply: Decode<Buffer> = (replies, start, end) => {
  const reply = Buffer.from(replies.subarray(start, end));
  if (reply[0] === MINUS) throw new Refusal(reply);
  return reply;
};

const askAll = (request: Request, readers: Readers): Promise<Buffer[]> =>
  Promise.all(readers.map((reader) => reader.request(addressedArgv(request), copyReply)));

const countOf = (reply: Buffer): number => Number(decodeReply(reply, false));
const sum = (counts: readonly number[]): number => counts.reduce((total, count) => total + count, 0);
const arrayHeader = (length: number): Buffer => Buffer.from(`*${length}\r\n`);

const dbsize: Read = async (request, readers) =>
  encode.bytesOf(encode.integer(sum((await askAll(request, readers)).map(countOf))));

const keys: Read = async (request, readers) => {
  const arrays = await askAll(request, readers);
  // Only the headers are decoded, because there can be millions of keys.
  const parts = arrays.map((array) => {
    const end = array.indexOf('\r\n');
    return { length: Number(array.toString('latin1', 1, end)), items: array.subarray(end + 2) };
  });
  const header = arrayHeader(sum(parts.map(({ length }) => length)));
  return Buffer.concat([header, ...parts.map(({ items }) => items)]);
};

/** Draws one key from each shard, then picks one of them with a probability proportional to its shard's size. */
const randomkey: Read = async (request, readers) => {
  const [drawn, sizes] = await Promise.all([
    askAll(request, readers),
    askAll({ ...request, argv: ['DBSIZE'] }, readers),
  ]);
  let chosen = encode.bytesOf(encode.nil(0));
  let seen = 0;
  for (const [at, key] of drawn.entries()) {
    if (decodeReply(key, true) === null) continue;
    // The key may have been deleted between the two requests.
    const size = Math.max(1, countOf(sizes[at] ?? key));
    seen += size;
    if ((processClock.random32() / 2 ** 32) * seen < size) chosen = key;
  }
  return chosen;
};

/**
 * Each call scans one shard. All copies of a shard order keys by the same hash, so a cursor stays valid across
 * processes, elections and shard moves.
 */
const scan: Read = async (request, readers) => {
  const [name = '', given = '', ...options] = request.argv;
  const position = native.splitScanCursor(typeof given === 'object' ? given : Buffer.from(String(given)));
  if (position === null) throw new Refusal(encode.bytesOf(encode.error('ERR invalid cursor')));
  const [reader, following] = readers.filter(({ shard }) => shard >= position.shard);
  if (reader === undefined) return pageOf(FIRST_CURSOR, arrayHeader(0));
  const { shard } = reader;
  const argv = [name, shard === position.shard ? position.cursor : FIRST_CURSOR, ...options];
  const page = await reader.request(addressedArgv({ ...request, argv }), copyReply);
  const [next, found] = splitArray(page) as [Buffer, Buffer];
  const cursor = String(decodeReply(next, false));
  if (cursor !== FIRST_CURSOR) return pageOf(native.joinScanCursor({ shard, cursor }), found);
  return pageOf(following ? native.joinScanCursor({ shard: following.shard, cursor }) : cursor, found);
};

function pageOf(cursor: string, found: Buffer): Buffer {
  return Buffer.concat([arrayHeader(2), encode.bytesOf(encode.bulk(cursor)), found]);
}

/** Keyed by command name. `test/cluster/partial/all-shards.test.ts` checks that this list is complete. */
const READS: Readonly<Record<string, Read>> = { dbsize, keys, randomkey, scan };

/** Runs a whole-keyspace read, such as `KEYS`, on the shards of `readers`. `decode` converts the merged reply. */
export async function readAllShards<R>(request: Request, readers: Readers, decode: Decode<R>): Promise<R> {
  const read = READS[request.command.name];
  if (read === undefined) throw new TypeError(`the replies of ${request.command.name} cannot be joined`);
  const reply = await read(request, readers).catch((error) => {
    if (error instanceof Refusal) return error.reply;
    throw error;
  });
  const value = decode(reply, 0, reply.length);
  if (value instanceof HoldfastError) throw value;
  return value;
}
