/** Fills the memory that the process may have. Prints what became of each call, as JSON. The argument selects what is filled. */
import { writeSync } from 'node:fs';
import { setImmediate } from 'node:timers/promises';
import { RequestWriter } from '../../../src/cluster/entry-payload.ts';
import { limitMemory, outcome } from './limited-memory.mjs';

const SLACK_KB = 900_000;
const ENTRIES_MAX = 1e7;
const WAIT_MS = 60_000;
const TIME = { groupMs: 1, wallMs: 1, trustedMs: 1, addedMs: 0, outagePending: false };
const value = 'v'.repeat(1000);

// Before the addon is loaded, because its allocator reserves addresses at once.
limitMemory(SLACK_KB);
const { Keyspace } = await import('holdfast');
const { native } = await import('../../../dist/native/addon.js');
const { encodeBatch, encodeControl, encodePayload } = await import('../../support/payloads.ts');

const keyspace = new Keyspace();
keyspace.set('k', 'v');

/** Calls `grow` with 0, 1, ... until it fails. Returns the number of successful calls and the error's code. */
function fill(grow) {
  for (let n = 0; n < ENTRIES_MAX; n++) {
    const code = outcome(() => void grow(n));
    if (code !== undefined) return { count: n, code };
  }
  throw new Error('the memory has no end');
}

const collections = {
  hash: [(n) => keyspace.hset('c', `${n}`, value), () => keyspace.hlen('c')],
  list: [() => keyspace.rpush('c', value), () => keyspace.llen('c')],
  set: [(n) => keyspace.sadd('c', `${n}${value}`), () => keyspace.scard('c')],
  zset: [(n) => keyspace.zadd('c', n, `${n}${value}`), () => keyspace.zcard('c')],
  stream: [() => keyspace.xadd('c', { field: value }), () => keyspace.xlen('c')],
};

/** A command without memory changes nothing, and others can run once memory is free. */
async function grown(kind) {
  const [grow, length] = collections[kind];
  const { count, code } = fill(grow);
  const isUnchanged = length() === count;
  const copy = outcome(() => keyspace.copy('c', 'copy'));
  const read = keyspace.get('k');
  keyspace.del('c');
  // Another thread frees the memory.
  const until = Date.now() + WAIT_MS;
  while (outcome(() => void grow(0)) !== undefined && Date.now() < until) await setImmediate();
  return { code, isUnchanged, copy, read, next: length() };
}

/** Writes succeed after scattered keys were deleted, although the reserve cannot be refilled. */
function scattered() {
  const long = value.repeat(4);
  const { count, code } = fill((n) => keyspace.set(`key:${n}`, long));
  for (let n = 0; n < count; n += 2) keyspace.del(`key:${n}`);
  writeSync(2, 'the writes begin\n');
  const outcomes = Array.from({ length: 5_000 }, () => outcome(() => keyspace.set('key:1', long)));
  return { code, writes: [...new Set(outcomes)] };
}

/** The same for one write of many values, when no block of the reserve is left. */
function exhausted() {
  const long = value.repeat(4);
  for (let n = 0; n < 2_000; n++) keyspace.hset('c', `${n}`, long);
  const { count, code } = fill((n) => keyspace.set(`key:${n}`, long));
  const deleteEighth = (first) => {
    for (let n = first; n < count; n += 8) keyspace.del(`key:${n}`);
  };
  // Values of another size cannot use the gaps, so each round takes one of the two remaining blocks.
  for (const round of [0, 1]) {
    deleteEighth(round);
    fill((n) => keyspace.set(`other:${round}:${n}`, value));
  }
  deleteEighth(2);
  writeSync(2, 'the writes begin\n');
  return { code, writes: [outcome(() => keyspace.copy('c', 'copy'))] };
}

/** Replies with the same strings again and again. */
function replies() {
  const keys = Array.from({ length: 1000 }, (_, n) => `long${n % 20}`);
  for (const key of new Set(keys)) keyspace.set(key, new Uint8Array(1e6).fill(120));
  for (let n = 0; n < 200; n++) keyspace.rpush('list', keyspace.get('long0'));
  return {
    strings: outcome(() => keyspace.mget(keys)),
    buffers: outcome(() => keyspace.bytes.mget(keys)),
    transaction: outcome(() => keyspace.multi().mget(keys).exec()),
    list: outcome(() => keyspace.call('LRANGE', 'list', 0, -1).length),
    read: keyspace.get('k'),
    write: outcome(() => keyspace.set('k', 'w')),
  };
}

/** Other peers execute the entries, so this one must not refuse any. */
function log() {
  const replica = native.machineCreate();
  const entryOf = (n) => {
    const writer = new RequestWriter();
    for (let i = 0; i < 100; i++) writer.write(['HSET', 'c', `${n}:${i}`, value]);
    const batch = encodeBatch({ session: 7, firstSeq: 1 + 100 * n, lowestUnacked: 1 + 100 * n, count: 100 }, [
      writer.take(),
    ]);
    return encodePayload(1, TIME, [0, 0], [encodeControl('HOLDFAST.SESSION', 'OPEN', 7, 0), batch]);
  };
  const apply = (n) => {
    if (native.machineApply(replica, n + 1, entryOf(n), 0, WAIT_MS) === false) throw new Error('too slow');
  };
  const { code } = fill(apply);
  return { code, read: keyspace.get('k') };
}

const [, , kind] = process.argv;
const result = await ({ scattered, exhausted, replies, log }[kind] ?? grown)(kind);
process.stdout.write(JSON.stringify(result));
