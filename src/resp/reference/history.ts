/** The versions of Redis that have introduced or changed each command, for `COMMAND DOCS`. */

/** A subcommand without an entry is as old as its parent. */
const INTRODUCED = `
1.0.0 auth bgrewriteaof bgsave dbsize debug decr decrby del echo exists expire flushall flushdb get getset
  incr incrby info keys lastsave lindex llen lpop lpush lrange lrem lset ltrim mget monitor move ping quit
  randomkey rename renamenx rpop rpush sadd save scard sdiff sdiffstore select set setnx shutdown sinter
  sinterstore sismember slaveof smembers smove sort spop srandmember srem substr sunion sunionstore sync ttl
  type
1.0.1 mset msetnx
1.0.5 zrangebyscore
1.2.0 exec expireat multi rpoplpush zadd zcard zincrby zrange zrem zremrangebyscore zrevrange zscore
2.0.0 append blpop brpop config discard hdel hexists hget hgetall hincrby hkeys hlen hmget hmset hset hsetnx
  hvals psubscribe publish punsubscribe setex subscribe unsubscribe zcount zinterstore zrank zremrangebyrank
  zrevrank zunionstore
2.2.0 brpoplpush getbit linsert lpushx persist rpushx setbit setrange strlen unwatch watch zrevrangebyscore
2.2.3 object
2.2.12 slowlog
2.4.0 client getrange
2.6.0 bitcount bitop dump eval evalsha hincrbyfloat incrbyfloat pexpire pexpireat psetex pttl restore script
  time
2.6.9 client|getname client|setname
2.8.0 config|rewrite hscan psync pubsub scan sscan zscan
2.8.4 sentinel
2.8.7 bitpos
2.8.9 pfadd pfcount pfdebug pfmerge pfselftest zlexcount zrangebylex zremrangebylex zrevrangebylex
2.8.12 role
2.8.13 command latency
2.9.50 client|pause
3.0.0 asking cluster readonly readwrite replconf wait
3.2.0 bitfield client|reply geoadd geodist geohash geopos georadius georadiusbymember hstrlen script|debug
3.2.1 touch
3.2.10 georadius_ro georadiusbymember_ro
4.0.0 memory module object|freq swapdb unlink
5.0.0 bzpopmax bzpopmin client|help client|id client|unblock cluster|help cluster|replicas command|help
  config|help lolwut module|help replicaof script|help xack xadd xclaim xdel xgroup xinfo xlen xpending xrange
  xread xreadgroup xrevrange xsetid xtrim zpopmax zpopmin
6.0.0 acl bitfield_ro client|caching client|getredir client|tracking hello
6.0.6 lpos
6.2.0 blmove client|info client|trackinginfo client|unpause copy failover geosearch geosearchstore getdel
  getex hrandfield lmove object|help pubsub|help reset slowlog|help smismember xautoclaim
  xgroup|createconsumer zdiff zdiffstore zinter zmscore zrandmember zrangestore zunion
7.0.0 acl|dryrun blmpop bzmpop client|no-evict cluster|addslotsrange cluster|delslotsrange cluster|links
  cluster|shards command|docs command|getkeysandflags command|list eval_ro evalsha_ro expiretime fcall
  fcall_ro function latency|histogram lcs lmpop pexpiretime pubsub|shardchannels pubsub|shardnumsub sintercard
  sort_ro spublish ssubscribe sunsubscribe zintercard zmpop
7.2.0 client|no-touch client|setinfo
7.4.0 hexpire hexpireat hexpiretime hpersist hpexpire hpexpireat hpexpiretime hpttl httl
`;

const CHANGED = `
2.0.0 zrangebyscore - New: WITHSCORES.
2.1.6 zrevrangebyscore - A range can exclude its ends.
2.4.0 hdel lpush rpush sadd srem zadd zrem - One call can name several elements.
2.6.0 srandmember - New: a count.
2.6.12 set - New: conditions and relative expiries.
2.8.0 pttl ttl - Returns -2 for a missing key.
2.8.12 client|kill - New: filters, such as ID.
2.8.12 client|list - Shows id.
3.0.0 restore - New: REPLACE.
3.0.2 zadd - New: NX, XX, CH, INCR.
3.0.3 exists - One call can name several keys.
3.2.0 client|kill - New: TYPE MASTER.
3.2.0 renamenx - Both keys can be equal.
3.2.0 spop - New: a count.
3.2.2 bgsave - New: SCHEDULE.
4.0.0 cluster|slots - Shows the id of each node.
4.0.0 flushall flushdb - New: ASYNC.
4.0.0 hset lpushx rpushx - One call can name several elements.
4.0.0 slowlog|get - Shows the client of each entry.
5.0.0 client|kill - New: TYPE REPLICA.
5.0.0 client|list - New: TYPE.
5.0.0 restore - New: ABSTTL, IDLETIME, FREQ.
6.0.0 auth - New: a user.
6.0.0 blpop brpop brpoplpush bzpopmax bzpopmin - The timeout can have a fraction.
6.0.0 client|list - Shows user.
6.0.0 scan - New: TYPE.
6.0.0 set - New: KEEPTTL.
6.0.0 xinfo|stream - New: FULL.
6.2.0 acl|getuser acl|setuser - New: rules for channels.
6.2.0 client|kill - New: LADDR.
6.2.0 client|list - New: ID. Shows laddr, argv-mem, tot-mem and redir.
6.2.0 client|pause - New: WRITE, ALL.
6.2.0 flushall flushdb - New: SYNC.
6.2.0 geoadd - New: NX, XX, CH.
6.2.0 georadius georadius_ro - New: ANY.
6.2.0 hello - Needs no argument.
6.2.0 lpop rpop - New: a count.
6.2.0 script|flush - New: ASYNC, SYNC.
6.2.0 set - New: GET, and absolute expiries.
6.2.0 xadd - New: NOMKSTREAM.
6.2.0 xadd xtrim - New: MINID, LIMIT.
6.2.0 xpending - New: IDLE.
6.2.0 xpending xrange xrevrange - A range can exclude its ends.
6.2.0 zadd - New: GT, LT.
6.2.0 zrange - New: BYSCORE, BYLEX, REV, LIMIT.
7.0.0 acl|getuser acl|setuser - New: selectors, and separate rights to read and to write keys.
7.0.0 bitcount bitpos - New: BYTE, BIT.
7.0.0 client|list - Shows multi-mem, rbs, rbp and resp.
7.0.0 cluster|slots - Shows further addresses of each node.
7.0.0 command|info - Needs no argument.
7.0.0 config|get config|set - One call can name several settings.
7.0.0 expire expireat pexpire pexpireat - New: conditions.
7.0.0 georadius georadiusbymember geosearch geosearchstore - Ignores the case of units.
7.0.0 info - One call can name several sections.
7.0.0 set - GET works with NX.
7.0.0 shutdown - New: NOW, FORCE, ABORT.
7.0.0 xadd - Can complete an id such as 5-*.
7.0.0 xautoclaim - Also returns the pending ids whose entries are deleted.
7.0.0 xgroup|create xgroup|setid - New: ENTRIESREAD.
7.0.0 xinfo|groups xinfo|stream - Shows the lag of groups, and the counters that determine it.
7.0.0 xsetid - New: ENTRIESADDED, MAXDELETEDID.
7.0.3 client|list - Shows ssub.
7.2.0 client|list - Shows lib-name and lib-ver.
7.2.0 zrank zrevrank - New: WITHSCORE.
`;

function parse(table: string) {
  const entries = table.trim().split(/\n(?=\S)/);
  return entries.map((entry) => {
    const [head = '', text = ''] = entry.split(' - ');
    const [version = '', ...names] = head.split(/\s+/);
    return { version, names, text };
  });
}

const SINCE = new Map(
  parse(INTRODUCED).flatMap(({ version, names }) => names.map((name) => [name, version])),
);
const CHANGES = parse(CHANGED);

/** Returns the first version with a command, or `undefined` if Redis does not have it. */
export function sinceOf(name: string): string | undefined {
  return SINCE.get(name) ?? SINCE.get(name.replace(/\|.*/, ''));
}

/** Returns the changes of a command, with the oldest first. */
export function historyOf(name: string): readonly { version: string; text: string }[] {
  return CHANGES.filter(({ names }) => names.includes(name));
}
