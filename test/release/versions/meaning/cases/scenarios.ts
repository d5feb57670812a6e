/** Handwritten commands for scripts, which reach what the cases derived from a command's syntax do not. */
import { CASE, type Section } from '../replay.ts';
import { commandsIn, LOAD_PROBES, many, SETUP } from './keys.ts';
import { OBSERVING_READ, probe } from './probes.ts';

/** Requests that need several arguments to agree, or to conflict. */
export const COMBINATIONS = commandsIn(`
  ZRANGE zset:large (1 +inf BYSCORE LIMIT 1 3 WITHSCORES
  ZRANGE zset:large +inf (1 BYSCORE REV LIMIT 1 -1
  ZRANGE zset:lex + (a BYLEX REV LIMIT 1 2
  ZRANGESTORE destination zset:large 3 1 BYSCORE REV LIMIT 1 3
  ZADD zset XX GT CH INCR -1 a
  ZADD zset:large INCR -inf c
  ZUNION 3 zset zset:large set WEIGHTS 2 0 -1 AGGREGATE MIN WITHSCORES
  ZINTER 2 zset:large zset:large WEIGHTS 1 -1 WITHSCORES
  ZINTERSTORE destination 2 zset set WEIGHTS 0.1 3 AGGREGATE MAX
  SORT list:numbers BY string:* LIMIT 1 2 GET # GET hash->a DESC
  SORT set:large ALPHA DESC LIMIT 2 5 STORE destination
  SORT set:large BY nosort
  SORT zset:large BY nosort DESC LIMIT 1 3
  SORT_RO hash ALPHA
  LPOS list:large a RANK -1 COUNT 0 MAXLEN 5
  LCS string:long string IDX MINMATCHLEN 1 WITHMATCHLEN
  SET string:float a XX GET KEEPTTL
  INCREX string:int BYINT 100 LBOUND 0 UBOUND 20 SATURATE PX 5000 ENX
  BITFIELD string OVERFLOW SAT INCRBY i5 3 100 OVERFLOW FAIL INCRBY u4 #1 100 OVERFLOW WRAP INCRBY u4 #1 100
  GEOSEARCH geo:large FROMLONLAT 13 52 BYBOX 3000 2000 km DESC COUNT 4 WITHCOORD WITHDIST WITHHASH
  GEOSEARCH geo:large FROMMEMBER a BYRADIUS 2000 mi COUNT 3 ANY WITHDIST
  GEOSEARCHSTORE destination geo:large FROMMEMBER a BYRADIUS 2000 km ASC COUNT 3 STOREDIST
  GEORADIUS geo:large 13 52 2000 km
  GEORADIUS geo:large 13 52 2000 km STOREDIST destination
  GEORADIUSBYMEMBER_RO geo:large a 2000 km WITHDIST ASC
  XADD stream:large ACKED MAXLEN ~ 1 LIMIT 3 * a 1
  XTRIM stream:large MINID ~ 4 DELREF
  XREAD COUNT 1 STREAMS stream stream:large 0 2-1
  XREADGROUP GROUP group new COUNT 3 CLAIM 0 STREAMS stream:large stream > >
  XCLAIM stream:large group new 0 1-1 2-0 4-0 IDLE 7 RETRYCOUNT 3 FORCE LASTID 9-9
  XPENDING stream:large group IDLE 0 (1-1 + 10 bob
  SWAPDB 0 x
  SSCAN set 0 NOVALUES
  BITFIELD_RO string SET u8 0 1
  HINCRBYFLOAT hash c 1
  HGETEX hash FIELDS 1 a FIELDS 1 b
  HGETEX hash FIELDS 1 a EX
  ZADD zset INCR 1 a 2 b
  INCREX string:int LBOUND 5 UBOUND 1
  INCREX string:int BYINT 9223372036854775807 SATURATE
  INCREX string:float BYFLOAT 1e4932 SATURATE
  XRANGE stream (18446744073709551615-18446744073709551615 +
  XRANGE stream - (0-0
  XTRIM stream LIMIT 1
  XREADGROUP COUNT 1 NOACK STREAMS stream stream > >
  GEOSEARCH geo FROMMEMBER a FROMLONLAT 1 2 BYRADIUS 1 m
  GEOSEARCH geo BYRADIUS 1 m ASC WITHDIST
  GEOSEARCH geo FROMMEMBER a ASC WITHDIST WITHHASH
  GEOSEARCH geo FROMMEMBER a BYRADIUS 1 m ANY
  GEOSEARCHSTORE destination geo FROMMEMBER a BYRADIUS 1 m WITHDIST`);

/** Each command sees the keys that the earlier ones have left. */
const HISTORY = commandsIn(`
  XADD last 18446744073709551615-18446744073709551615 a 1
  XADD last * a 1
  APPEND hll damage
  PFCOUNT hll
  PFMERGE hll:dense hll
  SET huge 1e4932
  INCRBYFLOAT huge 1e4932
  INCREX huge BYFLOAT 1e4932
  SET infinite inf
  INCREX infinite BYFLOAT 1
  HSET hash n 9223372036854775807
  HINCRBY hash n 1
  XDEL stream 1-1
  XREADGROUP GROUP group ann STREAMS stream 0
  XAUTOCLAIM stream group bob 0 0
  XINFO STREAM stream FULL`);

/** The commands that build the key `@` with `count` elements, and the counts around the default limit of its encoding. */
const COLLECTIONS: readonly (readonly [build: (count: number) => string, ...counts: number[]])[] = [
  [(count) => `HSET @ ${many(count, (n) => `f${n} ${n}`)}`, 512, 513],
  [(count) => `SADD @ ${many(count, (n) => n * 3)}`, 512, 513],
  [(count) => `SADD @ ${many(count, (n) => `m${n}`)}`, 128, 129],
  [(count) => `ZADD @ ${many(count, (n) => `${n % 50} m${n}`)}`, 128, 129, 513],
  [(count) => `RPUSH @ ${many(count, (n) => 'x'.repeat(60 + (n % 9)))}`, 100, 300],
  [(count) => `PFADD @ ${many(count, (n) => n)}`, 513, 2000],
];
const COLLECTION_READS = `
  OBJECT ENCODING @
  MEMORY USAGE @
  DUMP @
  PFCOUNT @
  SORT_RO @ BY nosort
  HGETALL @
  HSCAN @ 0
  HRANDFIELD @ 5
  HRANDFIELD @ 400
  SMEMBERS @
  SSCAN @ 0
  SRANDMEMBER @ -5
  SUNION @ @
  SPOP @ 100
  ZRANGE @ 0 -1
  ZSCAN @ 0
  ZRANDMEMBER @ 100
  ZRANK @ m77
  LINSERT @ AFTER ${'x'.repeat(64)} y
  DUMP @`;

/** For each large collection, the commands that build it and use it. */
export const LARGE_COLLECTIONS = COLLECTIONS.flatMap(([build, ...counts]) => counts.map(build)).map((build) =>
  commandsIn(`DEL @\n${build}${COLLECTION_READS}`.replaceAll('@', 'large')),
);

/**
 * Repeats a write until it fails with OOM, because the entry has added as many bytes as `HOLDFAST.ROOM` allows (rule D4).
 * `#` stands for the number of the round.
 */
const FILL = `redis.call('DEL', 'full')
  for round = 1, 1000 do
    local argv = {}
    for at, word in ipairs(ARGV) do argv[at] = word:gsub('#', round) end
    local reply = redis.pcall(unpack(argv))
    if type(reply) == 'table' and reply.err then return { round, reply.err } end
  end`;
const GROWING = commandsIn(`
  SET key# value
  APPEND full longer-value
  SETRANGE full #00 a
  HSET full field# value
  RPUSH full value
  SADD full #
  SADD full member#
  ZADD full # member#
  XADD full * field value
  PFADD full# a
  COPY zset:large copy#
  SUNIONSTORE union# set set:large
  ZUNIONSTORE union# 1 zset:large
  SORT list:large ALPHA STORE sorted#`);

export const SCENARIOS: readonly Section[] = [
  { name: 'combined options', setup: SETUP, template: [probe('write')], cases: COMBINATIONS },
  { name: 'earlier writes', setup: SETUP, template: [probe('once')], cases: HISTORY },
  {
    name: 'large collections',
    setup: [LOAD_PROBES],
    template: [probe('once')],
    cases: LARGE_COLLECTIONS.flat(),
  },
  {
    name: 'subscribers and INFO of the calling process',
    setup: SETUP,
    template: [OBSERVING_READ],
    cases: commandsIn('PUBLISH a b\nPUBLISH ab b\nPUBLISH b b\nSPUBLISH a b\nINFO memory\nINFO'),
  },
  {
    name: 'writes until an entry exceeds maxmemory',
    setup: SETUP,
    template: [[['EVAL', FILL, '0', CASE]]],
    cases: GROWING,
    casesPerEntry: 1,
    controls: [['HOLDFAST.ROOM', '5000', '1000']],
  },
];
