/**
 * The values that grow, and the commands that are timed on them.
 *
 * `|` or a line break separates cases, and `;` separates the requests of one case. Only the last request is timed, unless
 * another one starts with `!`. The other requests prepare or undo it, because a case must leave the size of `k` unchanged.
 *
 * | Placeholder | Meaning |
 * |---|---|
 * | `$n`, `$half` | the size, and half of it |
 * | `$mid` | the element in the middle |
 * | `$many` | half of the elements, as separate arguments |
 * | `$small` | the keys of 200 sets with one member each |
 * | `$dump` | the result of `DUMP k` |
 */

/** One kind of value in one encoding. */
export interface Fixture {
  readonly name: string;
  /** The result of `OBJECT ENCODING k` at the largest size. */
  readonly encoding?: string;
  /** The largest size, if the encoding or the memory limits it. */
  readonly sizeMax?: number;
  /** Element number `i` is this prefix followed by `i`. Default: `m`. */
  readonly prefix?: string;
  /** Lua code that adds element `e` with number `i` to `key`. It runs for the keys `k` and `twin`. */
  readonly add?: string;
  /** Returns a request that creates the data, if a script cannot. */
  readonly create?: (size: number) => string[];
  /** A request whose reply no case may change. */
  readonly invariant: string;
  readonly cases: string;
}

const ANY_VALUE = `
  del t; copy k t | dump k | del t; restore t 0 $dump | !rename k t; renamenx t k | copy k t replace; del t
  copy k t replace; unlink t | !expire k 9999; persist k | memory usage k | object encoding k`;

const SORTABLE = `
  sort k by nosort limit 0 10 | sort k by nosort desc limit 0 10 | sort k by nosort limit $half 10
  sort k alpha | sort k alpha limit 0 10 | sort_ro k by w* limit 0 10 | del t; sort k alpha store t`;

const STRING = `${ANY_VALUE}
  get k | getex k persist | strlen k | getrange k $half $half | setrange k $half x | append twin x | digest k
  set k x ifeq y | getbit k $n | setbit k $n 1 | bitcount k | bitcount k 0 9 | bitpos k 1 | bitop and t k twin
  bitop not t k | bitop one t k twin | bitfield k incrby u8 $n 1 | bitfield_ro k get u8 $n | set t abc; lcs k t len`;

const HASH = `${ANY_VALUE}
  hget k $mid | hmget k $many | hexists k x | hstrlen k $mid | hlen k | hgetall k | hkeys k | hvals k
  !hset k x 1; hdel k x | hsetnx k x 1; hdel k x | hset k x 1; hgetdel k fields 1 x | hincrby k $mid 1
  hincrbyfloat k $mid 1 | copy k t replace; hdel t $many | hrandfield k | hrandfield k 5 | hrandfield k $half
  hrandfield k -$half withvalues | hrandfield k $n | hscan k 0 | hscan k 0 match x count $n | httl k fields 1 $mid`;

const EXPIRING_HASH = `${HASH}
  hexpire k 9999 fields 1 $mid | hexpire k 9999 fields $half $many | httl k fields $half $many
  !hpersist k fields 1 $mid; hexpire k 9999 fields 1 $mid | hgetex k ex 9999 fields 1 $mid
  hsetex k ex 9999 fields 1 $mid 1`;

const LIST = `${ANY_VALUE} ${SORTABLE}
  !lpush k x; lpop k | !rpush k x; rpop k | lpush k x; lpop k | rpush k x; brpop k 0 | llen k | lindex k $half
  lindex k -1 | lrange k 0 9 | lrange k -10 -1 | lrange k 0 -1 | lset twin $half x | lpos k $mid | lpos k x rank -1
  lpos k x maxlen 5 | lpush k x; lrem k 1 x | rpush k x; lrem k -1 x | lrem k 0 x | lpush k x; ltrim k 1 -1
  !linsert k before $mid x; lrem k 1 x | linsert k before $mid x; lrem k 1 x | lmove twin twin left right
  copy k t replace; lpop t $half | copy k t replace; rpop t $half | copy k t replace; lmpop 1 t left count $n
  copy k t replace; ltrim t 0 $half | del t; lpush t $many | del t; rpush t $many`;

const SET = `${ANY_VALUE} ${SORTABLE}
  !sadd k 0; srem k 0 | sadd k 0; srem k 0 | sismember k $mid | smismember k $many | scard k | smembers k
  del t; sadd k 0; smove k t 0 | del t; sadd t $many | copy k t replace; srem t $many | copy k t replace; spop t $half
  srandmember k | srandmember k 5 | srandmember k $half | srandmember k -$half | sscan k 0 | sunion k twin
  sunion k $small | sinter k twin | sinter k k | sinter k small1 | sintercard 2 k twin | sintercard 2 k twin limit 1
  sdiff k twin | sdiff k k | sdiff k $small | sdiff small1 k | del t; sunionstore t k twin | del t; sinterstore t k twin
  del t; sinterstore t k | del t; sdiffstore t k $small | del t; sdiffstore t k small1 | del t; sdiffstore t k k`;

const SORTED_SET = `${ANY_VALUE} ${SORTABLE}
  !zadd k $half x; zrem k x | zadd k $half x; zrem k x | zincrby twin 1 $mid | zscore k $mid | zmscore k $many
  zcard k | zrank k $mid | zrevrank k $mid withscore | zcount k 1 $half | zcount k (inf inf | zrange k 0 9
  zrange k $half $half | zrevrange k 0 9 | zrange k 0 -1 withscores | zrangebyscore k -inf inf limit 0 1
  zrevrangebyscore k inf -inf limit 0 1 | zrangebyscore k -inf inf limit $half 1 | del t; zrangestore t k 0 -1
  zadd k 0 x; zpopmin k | zadd k inf x; bzpopmax k 0 | zadd k 0 x; zremrangebyscore k 0 0
  copy k t replace; zmpop 1 t min count $half | copy k t replace; zremrangebyrank t 1 $half
  copy k t replace; zrem t $many | zrandmember k | zrandmember k $half | zrandmember k -$half withscores
  zrandmember k $n | zscan k 0 | zunion 2 k twin | zunion 201 k $small | zinter 2 k twin | zinter 2 k k
  zinter 2 k small1 | zintercard 2 k twin limit 1 | zdiff 2 k twin | zdiff 2 k k | zdiff 201 k $small
  zdiff 2 small1 k | del t; zunionstore t 2 k twin | del t; zinterstore t 2 k twin | del t; zdiffstore t 201 k $small`;

const EQUAL_SCORES = `
  zlexcount k - + | zrangebylex k - + limit 0 1 | zrevrangebylex k + - limit 0 1 | zrangebylex k [$mid + limit 0 1
  zrank k $mid | zadd k 0 a; zremrangebylex k [a [a`;

const GEO = `
  !geoadd k 1 1 x; zrem k x | geopos k $mid | geodist k m1 $mid | geohash k $mid
  geosearch k frommember $mid byradius 20 m | geosearch k fromlonlat 1 1 byradius 5000 km count 1 any
  geosearch k fromlonlat 1 1 byradius 5000 km count 5 | geosearch k fromlonlat 1 1 bybox 5000 5000 km asc
  del t; geosearchstore t k fromlonlat 1 1 byradius 5000 km`;

const HYPERLOGLOG =
  'pfadd k $mid | pfcount k | pfcount k twin | del t; pfmerge t k twin | del t; pfadd t $many';

const STREAM = `${ANY_VALUE}
  xadd twin maxlen $n * f v | xadd twin maxlen ~ $n * f v | xlen k | xrange k $half + count 1 | xrange k - +
  xrevrange k + - count 1 | xread count 1 streams k $half | xread streams k + | xdel k $half-1 | xsetid k $n
  copy k t replace; xdel t $many | copy k t replace; xtrim t maxlen $half | copy k t replace; xtrim t minid $half
  xinfo stream k | xinfo stream k full`;

const PENDING = `
  del t; copy k t | dump k | xpending k g | xpending k g - + 5 | xpending k g - + 5 c1 | xpending k g idle 9999999 - + 1
  !xack k g $half; xclaim k g c1 0 $half force | xclaim k g c1 0 $half | xautoclaim k g c1 0 0 count 1
  xreadgroup group g c1 count 1 streams k 0 | xadd twin * f v; xreadgroup group g c1 streams twin >
  xreadgroup group g c1 claim 9999999 streams k > | xinfo groups k | xinfo consumers k g | xinfo stream k full
  xgroup createconsumer k g a; xgroup delconsumer k g a | xackdel k g acked ids 1 0-1 | xdelex k acked ids 1 $half
  copy k t replace; xack t g $many | copy k t replace; xtrim t maxlen $half delref | copy k t replace; xgroup destroy t g`;

const GROUPS = `
  xadd twin maxlen 1 * f v | xadd twin delref maxlen 1 * f v | xreadgroup group $mid c streams k > | xack k $mid 1
  xgroup create k a 0; xgroup destroy k a | xgroup setid k $mid 0 | xinfo groups k | xinfo stream k
  xdelex k delref ids 1 1 | xdelex k acked ids 1 1`;

const KEYS = `
  get k$mid | !set t 1; del t | set t 1; del t | incr k$mid | exists k$mid | type k$mid | ttl k$mid
  expire k$mid 9999 | mget $many | randomkey | dbsize | scan 0 | scan 0 match x* count $n | scan 0 type list
  keys x* | keys k$mid | swapdb 0 1; swapdb 0 1 | publish channel x | eval return(1) 0`;

const hash = { add: "call('hset', key, e, i)", invariant: 'hlen k', cases: HASH };
const expiringHash = {
  add: "call('hsetex', key, 'ex', 9999 + i, 'fields', 1, e, i)",
  invariant: 'hlen k',
  cases: EXPIRING_HASH,
};
const list = { add: "call('rpush', key, e)", invariant: 'llen k', cases: LIST };
const set = { add: "call('sadd', key, e)", invariant: 'scard k', cases: SET };
const sortedSet = { add: "call('zadd', key, i, e)", invariant: 'zcard k', cases: SORTED_SET };
const equalScores = { add: "call('zadd', key, 0, e)", invariant: 'zcard k', cases: EQUAL_SCORES };
const geo = { add: "call('geoadd', key, 1 + i / 1e4, 1, e)", invariant: 'zcard k', cases: GEO };
const hyperLogLog = { add: "call('pfadd', key, e)", invariant: 'pfcount k', cases: HYPERLOGLOG };
const stream = { prefix: '', invariant: 'xlen k' };

/** Lua code that adds an entry, and delivers it to the consumer with the name in the expression `consumer`. */
const deliverTo = (consumer: string): string => `call('xadd', key, i, 'f', 'v')
  if i == 1 then call('xgroup', 'create', key, 'g', 0) end
  call('xreadgroup', 'group', 'g', ${consumer}, 'streams', key, '>')`;

function loadLibrary(size: number): string[] {
  const define = (_: unknown, i: number) => `redis.register_function('f${i}', function() return 1 end)`;
  return [
    'function',
    'load',
    'replace',
    ['#!lua name=all', ...Array.from({ length: size }, define)].join('\n'),
  ];
}

/** In the order of the report. */
export const FIXTURES: readonly Fixture[] = [
  { name: 'string', add: "call('append', key, e)", invariant: 'strlen k', cases: STRING },
  { name: 'hash', encoding: 'listpack', sizeMax: 500, ...hash },
  { name: 'hash', encoding: 'hashtable', ...hash },
  { name: 'hash with TTLs', encoding: 'listpackex', sizeMax: 500, ...expiringHash },
  { name: 'hash with TTLs', encoding: 'hashtable', ...expiringHash },
  { name: 'list', encoding: 'listpack', sizeMax: 1_000, ...list },
  { name: 'list', encoding: 'quicklist', ...list },
  { name: 'list of 1 kB items', encoding: 'quicklist', sizeMax: 20_000, prefix: 'm'.repeat(1_000), ...list },
  {
    name: 'list of equal items',
    add: "call('rpush', key, 'x')",
    invariant: 'llen k',
    cases: 'copy k t replace; lrem t 0 x | copy k t replace; lrem t -$half x | lpos k x count 0',
  },
  { name: 'set', encoding: 'intset', sizeMax: 500, prefix: '', ...set },
  { name: 'set', encoding: 'listpack', sizeMax: 120, ...set },
  { name: 'set', encoding: 'hashtable', ...set },
  { name: 'sorted set', encoding: 'listpack', sizeMax: 120, ...sortedSet },
  { name: 'sorted set', encoding: 'skiplist', ...sortedSet },
  { name: 'equal scores', encoding: 'listpack', sizeMax: 120, ...equalScores },
  { name: 'equal scores', encoding: 'skiplist', ...equalScores },
  { name: 'geo', encoding: 'listpack', sizeMax: 120, ...geo },
  { name: 'geo', encoding: 'skiplist', ...geo },
  { name: 'sparse HyperLogLog', sizeMax: 1_000, ...hyperLogLog },
  { name: 'dense HyperLogLog', ...hyperLogLog },
  { name: 'stream entries', add: "call('xadd', key, i, 'f', 'v')", cases: STREAM, ...stream },
  { name: 'pending entries', add: deliverTo("'c1'"), cases: PENDING, ...stream },
  { name: 'consumers', sizeMax: 10_000, add: deliverTo("'c' .. i"), cases: PENDING, ...stream },
  {
    name: 'consumer groups',
    sizeMax: 10_000,
    add: "call('xgroup', 'create', key, e, 0, 'mkstream')",
    invariant: 'xlen k',
    cases: GROUPS,
  },
  { name: 'keys', add: "call('set', key .. e, i, 'ex', 9999 + i)", invariant: 'dbsize', cases: KEYS },
  {
    name: 'functions in a library',
    sizeMax: 200,
    create: loadLibrary,
    invariant: 'dbsize',
    cases: 'fcall f0 0',
  },
];

/** Returns the cases of a fixture. */
export const casesOf = ({ cases }: Fixture): string[] =>
  cases
    .split(/[|\n]/)
    .map((text) => text.trim())
    .filter((text) => text !== '');
