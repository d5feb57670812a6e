/**
 * The limit of steps only bounds the time of a script if no command does work that the steps miss. So each command of
 * the table runs in an endless loop on large values. It has to reach the limit about as soon as `GET` does.
 */
import { Keyspace } from 'holdfast';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { native } from '../../../dist/native/addon.js';
import { leaveStepsAfterWrite } from './steps.ts';

/** How many times longer than those of `GET` the steps of a command may take. Uncounted work exceeds 1,000. */
const RATIO_MAX = 60;
const ELEMENTS = 50_000;

/**
 * Loops, by the large keys that they use. `;` separates the commands of one loop, and `$i` is the number of the round.
 * The arguments are chosen so that a command has much work and a short reply.
 */
const LOOPS = `
  get text | getex text | getset to v | getdel to | delifeq text x | set text x ifeq y | setnx text x | strlen text
  setex to 9 v | psetex to 9000 v | mget text text | mset to v | msetnx text v | append text x | lcs word word len
  getrange text 5 9 | substr text -5 -1 | setrange text 1000000 x | setrange to 1000000 x; del to
  incr to | decr to | incrby to 2 | decrby to 2 | incrbyfloat to 1e-4900 | set to 1e4900; incrbyfloat to 1
  digest text | delex text ifdeq 0000000000000000 | set text x ifdeq 0000000000000000 | msetex 1 to v ex 9
  increx to ubound 9 ex 9 | increx to byfloat 1e-4900 lbound -1e4900 | set to 1e4900; increx to byfloat 1
  bitop one to text none none none none | bitop diff1 to none text | bitop one to word word
  setbit text 9 1 | setbit to 8000000 1; del to | getbit text 9 | bitcount text | bitcount text 9 -9 bit
  bitpos zeros 1 | bitop not to text | bitop and to text none none none none | bitfield_ro text get u8 9
  bitfield text incrby u8 9 1 | bitfield to set u8 8000000 1; del to
  pfadd dense a | pfadd sparse 1 2 3 | pfcount dense | pfcount dense sparse | pfmerge to dense sparse
  pfdebug decode sparse | pfdebug getreg dense | pfselftest
  geoadd geo 1 1 m | geopos geo 1 2 3 | geodist geo 1 2 | geohash geo 1 2 3
  geosearch geo fromlonlat 1 1 byradius 900 km count 1 | geosearchstore to geo fromlonlat 1 1 bybox 900 900 km count 1
  georadius geo 1 1 900 km store to | georadius_ro geo 1 1 900 km count 1
  georadiusbymember geo 1 900 km count 1 | georadiusbymember_ro geo 1 900 km count 1
  hset hash 1 v | hmset hash 1 v | hsetnx hash 1 v | hget hash 1 | hmget packed x x x x x x x x | hgetall hash
  hkeys hash | hvals hash | hdel hash x | hexists packed x | hlen hash | hstrlen hash 1 | hincrby hash n 1
  hincrbyfloat hash f 1e-4900 | hrandfield hash 2 | hrandfield packed -99 | hrandfield timed -999
  hscan hash 0 match none count 99999 | hscan timed 0 count 1
  hexpire hash 99 fields 1 1; hpersist hash fields 1 1 | hpexpire timed 99000 fields 1 1
  hexpireat timed 9999999999 fields 1 1 | hpexpireat timed 9999999999999 fields 1 1 | httl timed fields 1 1
  hpttl timed fields 1 1 | hexpiretime timed fields 1 1 | hpexpiretime timed fields 1 1
  hgetdel hash fields 1 x | hgetex timed ex 99 fields 1 1 | hgetex packed fields 4 x x x x | hsetex timed ex 99 fields 1 1 v
  lpush list x; lpop list | rpush list x; rpop list | lpushx list x; blpop list 0 | rpushx list x; brpop list 0
  lmpop 1 list left | blmpop 0 1 list left | llen list | lrange nodes 25000 25000 | lindex list 25000
  lindex nodes 25000 | lset nodes 25000 x | lrem list 0 none | lrem nodes 1 none | lpush nodes y; lrem nodes 1 y
  ltrim nodes 0 -1 | lpush nodes y; ltrim nodes 1 -1 | linsert list before none x | lpos list none
  lmove list list left right | rpoplpush list list | blmove list list left right 0 | brpoplpush list list 0
  sadd set 1 | srem set x | sismember set 1 | smismember set 1 2 | smembers set | scard set | smove set to x
  sadd set x$i y$i; spop set 2 | srandmember set 2 | srandmember long -2 | sunion set set | sinter set other
  copy long to; sinter long to | sdiff set set | sdiff set other | sdiff set long long long | sdiff long set
  copy set to; sintercard 2 set to | copy long to; sintercard 2 long to
  sunionstore to long | sunionstore to set | sinterstore to set set | sdiffstore to set set
  sdiffstore to set long long long long | sscan set 0 match none count 99999 | sscan long 0 match *xxxxxxxxy
  zadd zset $i 1 | zincrby zset 1 1 | zrem zset x | zscore zset 1 | zmscore zset 1 2 | zcard zset
  zrank zset 25000 | zrevrank zset 25000 | zpopmin zset | zpopmax zset | zmpop 1 zset min | bzpopmin zset 0
  bzpopmax zset 0 | bzmpop 0 1 zset min | zrandmember zset -999 | zscan zset 0 match none count 99999
  zcount zset -inf +inf | zlexcount zset - + | zrange zset 25000 25000 | zrevrange zset 25000 25000
  zrangebyscore zset -inf +inf limit 49000 1 | zrevrangebyscore zset +inf -inf limit 49000 1
  zrangebylex zset - + limit 49000 1 | zrevrangebylex zset + - limit 49000 1 | zrangestore to zset 0 -1
  zunion 2 zset set | zinter 2 zset other | zdiff 2 zset zset | zdiff 2 long zset | zdiff 4 zset long long long
  zintercard 2 zset set
  zunionstore to 1 long | zinterstore to 1 zset | zdiffstore to 1 zset | zremrangebyrank zset 9 9
  zremrangebyscore zset -9 -1 | zremrangebylex zset (z +
  xadd stream maxlen 50000 * f v | xlen stream | xrange stream 25099 + count 1 | xrevrange stream 25001 - count 1
  xdel stream 25099 25099 25099 | xtrim stream maxlen 99999 | xtrim stream minid 1 | xsetid stream 99999
  xdelex stream delref ids 2 25099 25099 | xackdel stream g acked ids 1 25099 | xtrim stream maxlen 99999 delref
  xgroup setid stream many 99999; xtrim stream maxlen 0 acked | xgroup create stream g$i 0; xdelex stream delref ids 1 0-9
  xgroup setid stream many 99999; xadd stream acked maxlen ~ 0 * f v
  xread count 1 streams stream 25098 | xreadgroup group g c count 1 streams stream 25098 | xack stream g 0-9
  xreadgroup group g c streams stream > | xgroup create stream g$i 0 | xgroup createconsumer stream many 0$i
  xgroup setid stream g 0 | xgroup createconsumer stream g d; xgroup delconsumer stream g d
  xpending stream g idle 9999999 - + 1 | xpending stream g idle 9999999 - + 1 c | xpending stream many
  xclaim stream g c 9999999 99 99 99 99 | xautoclaim stream g c 9999999 0 count 99999
  xreadgroup group g c claim 9999999 streams stream >
  xinfo stream stream | xinfo stream stream full | xinfo groups stream | xinfo consumers stream many
  del to | unlink to | exists hash | touch hash | type hash | expire text 99; persist text | pexpire text 99000
  expireat text 9999999999 | pexpireat text 9999999999999 | ttl text | pttl text | expiretime text | pexpiretime text
  rename text to; renamenx to text | move text 1; select 1; move text 0; select 0 | swapdb 0 1; swapdb 0 1
  copy packed to replace | copy text to replace | copy hash to replace | copy list to replace | copy long to replace | copy stream to replace
  scan 0 match none count 99999 | scan 0 type none count 99999 | keys none | keys *xxxxxxxxy | randomkey | dbsize
  sort list limit 0 1 | sort nodes by nosort limit 25000 1 | sort long alpha limit 0 1 | sort list get # get # store to
  sort_ro list by key:* limit 0 1 | dump zeros | dump list | restore to 0 $payload replace
  object encoding nodes | memory usage hash | publish channel m | spublish channel m | pubsub numpat
  ping | echo x | time | select 2; flushdb | flushall
`
  .split(/[|\n]/)
  .map((loop) => loop.trim())
  .filter((loop) => loop !== '');

const keyspace = new Keyspace();
afterAll(() => keyspace.close());
const table = new Map(native.commandTable().map((fact) => [fact.name, fact]));
const commandsOf = (loop: string) => loop.split('; ').map((command) => command.split(' '));

/** The large keys are in database 3. A loop works on copies, so that it cannot shrink the keys of the next one. */
const FILL = `redis.call('select', 3) local call, long = redis.call, ('x'):rep(1e5)
  for i = 1, ${ELEMENTS} do
    call('hset', 'hash', i, i) call('rpush', 'list', i) call('sadd', 'set', i) call('sadd', 'other', -i)
    call('zadd', 'zset', i, i) call('geoadd', 'geo', 1 + i / 1e5, 1, i) call('pfadd', 'dense', i)
    call('xadd', 'stream', i, 'f', 'v') call('hset', 'timed', i, i) call('hexpire', 'timed', 9999, 'fields', 1, i)
  end
  for i = 1, 500 do call('hset', 'packed', i, i) call('pfadd', 'sparse', i) end
  for i = 1, 20 do call('sadd', 'long', long .. i) end
  call('xgroup', 'create', 'stream', 'g', 0) call('xreadgroup', 'group', 'g', 'c', 'streams', 'stream', '>')
  call('xgroup', 'create', 'stream', 'many', 0)
  for i = 1, 20000 do call('xgroup', 'createconsumer', 'stream', 'many', i) end
  call('set', 'text', long:rep(40)) call('setrange', 'zeros', 4e6, '\\0') call('set', 'word', long:sub(1, 500))
  call('select', 0) for i = 1, 20000 do call('set', 'key:' .. i, i) end call('set', long, 1)`;

let payload: Buffer;
let baselineMs: number;
beforeAll(() => {
  keyspace.eval(FILL);
  payload = keyspace.bytes.eval("redis.call('select', 3) return redis.call('dump', 'zeros')") as Buffer;
  baselineMs = Math.max(5, cpuMsOf('get key:1'), cpuMsOf('get key:2'));
}, 120_000);

/** Copies the large keys that a loop names to database 0. */
function prepare(words: readonly string[]): void {
  const script = `redis.call('del', 'to') redis.call('select', 3)
    for _, key in ipairs(ARGV) do redis.call('copy', key, key, 'db', 0, 'replace') end`;
  keyspace.eval(script, { args: [...new Set(words)] });
  if (!words.includes('nodes')) return;
  // A list with a node for each element, as long elements would cause.
  keyspace.call('holdfast.config', 'list-max-listpack-size', 1);
  prepare(['list']);
  keyspace.call('sort', 'list', 'by', 'nosort', 'store', 'nodes');
}

/** Returns the CPU time that a loop takes to reach the step limit. CPU time is less sensitive to load than wall-clock time. */
function cpuMsOf(loop: string): number {
  prepare(commandsOf(loop).flat());
  const toLua = (word: string) =>
    word === '$payload' ? 'ARGV[1]' : `'${word}'`.replace('$i', "' .. i .. '");
  const body = commandsOf(loop).map((words) => `redis.call(${words.map(toLua).join()})`);
  const script = `${leaveStepsAfterWrite(1)} for i = 1, 1e9 do ${body.join(' ')} end`;
  const before = process.cpuUsage();
  expect(() => keyspace.eval(script, { args: [payload] })).toThrow(/^SCRIPT_LIMIT .* steps/);
  const { user, system } = process.cpuUsage(before);
  keyspace.call('holdfast.config', 'list-max-listpack-size', -2);
  return (user + system) / 1000;
}

test('each command that a script may call has a loop', () => {
  const covered = new Set(LOOPS.flatMap(commandsOf).map(([name]) => name));
  const missing = [...table.keys()].filter((name) => !covered.has(name));
  expect(missing.filter((name) => !/^(eval|fcall|script$|function$|holdfast\.)/.test(name))).toEqual([]);
});

// This comes before the loops, the last of which flushes the large keys.
test.each([
  ['lpush nodes y; lrem nodes 1 y', 500],
  ['rpush nodes y; lrem nodes -1 y', 500],
  ['sort list by nosort limit 0 10', 500],
  ['sort zset by nosort desc limit 25000 10', 500],
  ['sdiff set set', 500],
  ['zdiff 2 zset zset', 500],
  [`sdiff set${' small'.repeat(20)}`, 1],
  [`zdiffstore to 21 zset${' small'.repeat(20)}`, 1],
])('needs no more passes over a large value than Redis: %s', { timeout: 120_000 }, (loop, rounds) => {
  prepare(commandsOf(loop).flat());
  onTestFinished(() => void keyspace.call('holdfast.config', 'list-max-listpack-size', -2));
  keyspace.sadd('small', 'x');
  const body = commandsOf(loop).map((words) => `redis.call('${words.join("','")}')`);
  expect(
    keyspace.eval(`${leaveStepsAfterWrite(5)} for _ = 1, ${rounds} do ${body.join(' ')} end return 1`),
  ).toBe(1);
});

test.each(LOOPS)('the steps bound the time of: %s', { timeout: 120_000 }, (loop) => {
  const ratio = cpuMsOf(loop) / baselineMs;
  expect(ratio).toBeLessThan(RATIO_MAX);
});

test.each([
  "'lrem', 'wait', 1, 'job'",
  "'lpos', 'wait', 'job'",
  "'linsert', 'wait', 'before', 'job', 'job'",
  "'bitpos', 'bits', 1",
  "'bitcount', 'bits', 0, 9",
  "'sintercard', 2, 'set', 'set', 'limit', 1",
  "'geosearch', 'geo', 'fromlonlat', 50, 50, 'byradius', 1, 'km'",
])('a search that ends early costs only the work done: %s', { timeout: 120_000 }, (argv) => {
  using large = new Keyspace();
  const jobs = Array<string>(1000).fill('job');
  for (let i = 0; i < 1000; i++) large.rpush('wait', jobs);
  large.setbit('bits', 2 ** 27, 1);
  large.setbit('bits', 0, 1);
  large.eval("for i = 1, 1e4 do redis.call('sadd', 'set', i) redis.call('geoadd', 'geo', 1, 1, i) end");
  // A thousandth of the limit remains, so a whole script can afford a million of these calls.
  const script = `${leaveStepsAfterWrite(5)} for _ = 1, 1000 do redis.call(${argv}) end return 1`;
  expect(large.eval(script)).toBe(1);
});

test('a script removes 10,000 elements from the head of a long list', { timeout: 120_000 }, () => {
  using large = new Keyspace();
  for (let i = 0; i < 1000; i++) large.rpush('wait', Array<string>(1000).fill('job'));
  large.eval("for i = 1, 10000 do redis.call('LREM', 'wait', 1, 'job') end");
  expect(large.llen('wait')).toBe(990_000);
});
