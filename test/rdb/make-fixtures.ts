/**
 * Rewrites the RDB files at the top of `testdata`, and their damaged copies, with the three reference servers. Run it by hand, after a build:
 *
 *     node test/rdb/make-fixtures.ts
 *
 * `replies/` records what the server itself returned for each key, which `own-fixtures.test.ts` compares with a loaded
 * file. `expected/` has the canonical JSON that holdfast printed. The bytes differ between runs, because a server writes
 * its clock into the file, and orders hash tables by a random seed.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { rdbJson } from 'holdfast/rdb';
import { Redis } from 'ioredis';
import { closePool } from '../../dist/rdb/index.js';
import { comparable } from '../differential/compare.ts';
import { temporaryDirectory } from '../support/cluster.ts';
import { missingServers, startRedis } from '../support/redis.ts';
import { OWN_FIXTURES } from './fixtures.ts';

/** 1 January 2100, in Unix milliseconds. */
const FAR_MS = 4_102_444_800_000;
/** Low limits, so that a few items make the large encodings. */
const LIMITS = [
  'hash-max-listpack-entries',
  'zset-max-listpack-entries',
  'set-max-intset-entries',
  'list-max-listpack-size',
  'stream-node-max-entries',
];
const LONG = 'long'.repeat(30);

const ALL_TYPES = `SET text hello; SET int8 -5; SET int16 300; SET int32 70000; SET int64 5000000000; SET compressed ${LONG}
  SET expiring v PXAT ${FAR_MS}; SETBIT bytes 17 1; PFADD counter a b c; GEOADD places 13.4 52.5 berlin
  RPUSH small-list a 1 -4000; RPUSH large-list a b 100000 ${LONG} e f 5000000000 h i j
  SADD integers 1 -2 70000; SADD small-set a b; SADD large-set 1 2 3 4 5 ${LONG}
  HSET small-hash f v n 1; HSET large-hash a 1 b 2 c 3 d 4 e ${LONG}
  ZADD small-zset 1 a 2.5 b; ZADD large-zset -inf a -0.25 b 3 c 1024 d inf e
  XADD stream 1-1 f v; XADD stream 2-0 f w; XADD stream 2-1 g 1 h 2; XADD stream 3-0 f x; XADD stream 4-0 f y
  XADD stream 5-0 f z; XGROUP CREATE stream group 0; XREADGROUP GROUP group ann COUNT 2 STREAMS stream >; XDEL stream 3-0`;

const FIELD_EXPIRY = `HSET some a 1 b 2; HPEXPIREAT some ${FAR_MS} FIELDS 1 a; HSET all a 1; HPEXPIREAT all ${FAR_MS} FIELDS 1 a
  HSET large a 1 b 2 c 3 d 4 e ${LONG}; HPEXPIREAT large ${FAR_MS} FIELDS 1 a; HPEXPIREAT large ${FAR_MS + 5} FIELDS 1 b
  HSET none a 1`;

/** Two strings, and one key of each kind that holdfast cannot store. The vector set is a value of a module. */
const UNSUPPORTED = `SET session:1 a; SET session:2 b; VADD vectors VALUES 2 1 2 element
  XADD idempotent IDMP p i * f 1; XADD idempotent IDMP p j * f 2; XADD idempotent IDMP q 7 * f 3
  XADD released 1-1 f v; XADD released 2-1 f w; XGROUP CREATE released g 0; XGROUP CREATE released h 0
  XREADGROUP GROUP g ann STREAMS released >; XNACK released g FAIL IDS 1 1-1
  ARSET array 0 short 12 1.5 ${LONG}; ARSET array 100000 far; SELECT 1; ARINSERT inserted a b`;

const FILES = [
  ['redis-7.0', 'redis-server', ALL_TYPES],
  ['redis-8.8', 'redis-server-8', ALL_TYPES],
  ['valkey-9', 'valkey-server', ALL_TYPES],
  ['redis-8.8-field-expiry', 'redis-server-8', FIELD_EXPIRY],
  ['valkey-9-field-expiry', 'valkey-server', FIELD_EXPIRY],
  ['redis-8.8-unsupported', 'redis-server-8', UNSUPPORTED],
] as const;

/** The requests that read a value of each type. `@` stands for the key. */
const READS: Readonly<Record<string, readonly string[]>> = {
  string: ['GET @'],
  list: ['LRANGE @ 0 -1'],
  set: ['SMEMBERS @'],
  hash: ['HGETALL @'],
  zset: ['ZRANGE @ 0 -1 WITHSCORES'],
  stream: ['XRANGE @ - +', 'XPENDING @ group', 'XINFO GROUPS @'],
};

function write(name: string, content: string | Buffer): void {
  const path = join(OWN_FIXTURES, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
}

async function recordReplies(client: Redis, hasFieldExpiry: boolean): Promise<string> {
  const lines = ['DBSIZE'];
  for (const key of (await client.keys('*')).sort()) {
    const reads = ['TYPE @', 'PEXPIRETIME @', ...(READS[await client.type(key)] ?? [])];
    if (hasFieldExpiry) reads.push('HPEXPIRETIME @ FIELDS 3 a b c');
    lines.push(...reads.map((read) => read.replace('@', key)));
  }
  const rows = [];
  for (const line of lines) {
    const [name = '', ...args] = line.split(' ');
    rows.push(JSON.stringify([line, comparable([name, ...args], await client.callBuffer(name, ...args))]));
  }
  return `[\n${rows.join(',\n')}\n]\n`;
}

/** Damages the file, and the payload of each large value. A payload keeps its last 10 bytes: version and checksum. */
async function writeBroken(client: Redis, file: Buffer): Promise<void> {
  write('synthetic/invalid/cut.rdb', file.subarray(0, file.length >> 1));
  write('synthetic/invalid/checksum.rdb', Buffer.concat([file.subarray(0, -8), Buffer.alloc(8, 1)]));
  write('synthetic/invalid/version.rdb', Buffer.concat([Buffer.from('REDIS0099'), file.subarray(9)]));
  for (const key of ['compressed', 'large-list', 'large-set', 'large-hash', 'large-zset', 'stream']) {
    const payload = await client.dumpBuffer(key);
    write(
      `corrupt-dumps/${key}.dump`,
      Buffer.concat([payload.subarray(0, (payload.length - 10) >> 1), payload.subarray(-10)]),
    );
  }
}

if (missingServers().length > 0) throw new Error(`missing: ${missingServers().join('; ')}`);
for (const [name, program, commands] of FILES) {
  using dir = temporaryDirectory();
  const flags = ['--dir', dir.path, ...LIMITS.flatMap((limit) => [`--${limit}`, '4'])];
  await using server = await startRedis(flags, undefined, program);
  const client = new Redis({ host: '127.0.0.1', port: server.port, protocol: 2, stringNumbers: true });
  for (const line of commands.split(/\s*[;\n]\s*/)) {
    const [command = '', ...args] = line.split(' ');
    await client.call(command, ...args);
  }
  await client.function(
    'LOAD',
    "#!lua name=library\nredis.register_function('one', function() return 1 end)",
  );
  await client.save();
  const file = readFileSync(join(dir.path, 'dump.rdb'));
  write(`${name}.rdb`, file);
  if (commands === UNSUPPORTED) {
    client.disconnect();
    continue;
  }
  write(`replies/${name}.json`, await recordReplies(client, commands === FIELD_EXPIRY));
  let json = '';
  for await (const piece of rdbJson(file, { canonical: true })) json += piece;
  write(`expected/${name}.json`, json);
  if (name === 'redis-7.0') await writeBroken(client, file);
  client.disconnect();
}
await closePool();
