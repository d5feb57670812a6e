/** The documentation of the commands that work on keys, by group. `catalog.ts` describes the format. */
export const DATA_COMMANDS: Readonly<Record<string, string>> = {
  generic: `
COPY source destination [DB index] [REPLACE]
  - Copies a value and its expiry to another key.
DEL key...
  - Removes keys, and returns how many existed.
DUMP key
  - Returns a value in the format that RESTORE reads.
EXISTS key...
  - Counts the given keys that exist.
EXPIRE key seconds [NX|XX|GT|LT]
  - Lets a key expire after a number of seconds.
EXPIREAT key unix-seconds [NX|XX|GT|LT]
  - Lets a key expire at a Unix second.
EXPIRETIME key
  - Returns the Unix second at which a key expires.
KEYS pattern
  - Searches the whole database for matching keys.
MOVE key index
  - Transfers a key to a database that does not have it.
OBJECT
  - Shows how a value is stored and used.
OBJECT|ENCODING key
  - Returns the name of the representation of a value.
OBJECT|FREQ key
  - Returns how often a key is used, on a logarithmic scale.
OBJECT|IDLETIME key
  - Returns the seconds since a key was used.
OBJECT|REFCOUNT key
  - Returns 1 for an existing key, because values are not shared.
PERSIST key
  - Removes the expiry of a key.
PEXPIRE key milliseconds [NX|XX|GT|LT]
  - Lets a key expire after a number of milliseconds.
PEXPIREAT key unix-milliseconds [NX|XX|GT|LT]
  - Lets a key expire at a Unix millisecond.
PEXPIRETIME key
  - Returns the Unix millisecond at which a key expires.
PTTL key
  - Returns the milliseconds until a key expires.
RANDOMKEY
  - Picks a key at random.
RENAME source destination
  - Moves a value to another key, which it replaces.
RENAMENX source destination
  - Moves a value to a key that does not exist yet.
RESTORE key milliseconds payload [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ count]
  - Stores a value that DUMP has returned.
SCAN cursor [MATCH pattern] [COUNT count] [TYPE type]
  - Returns some keys, and the cursor for the next call.
TOUCH key...
  - Marks keys as used, and returns how many exist.
TTL key
  - Returns the seconds until a key expires.
TYPE key
  - Returns the name of the type of a value.
UNLINK key...
  - Removes keys, like DEL.
SORT key [BY pattern] [LIMIT offset count] [GET pattern]... [ASC|DESC] [ALPHA] [STORE destination]
  - Returns or stores the elements of a collection in order.
SORT_RO key [BY pattern] [LIMIT offset count] [GET pattern]... [ASC|DESC] [ALPHA]
  - Returns the elements of a collection in order.
`,
  string: `
APPEND key value
  - Adds bytes to the end of a string, and returns its length.
DECR key
  - Subtracts 1 from an integer.
DECRBY key amount
  - Subtracts an amount from an integer.
DELIFEQ key expected
  - Removes a string if it has the expected value.
GET key
  - Reads a string.
GETDEL key
  - Reads a string and removes it.
GETEX key [EX seconds|PX milliseconds|EXAT unix-seconds|PXAT unix-milliseconds|PERSIST]
  - Reads a string and changes its expiry.
GETRANGE key start stop
  - Reads the bytes between two positions, including both.
GETSET key value
  - Replaces a string, and returns the old one.
INCR key
  - Adds 1 to an integer.
INCRBY key amount
  - Adds an amount to an integer.
INCRBYFLOAT key increment
  - Adds to a number that can have a fraction.
LCS key1 key2 [LEN] [IDX] [MINMATCHLEN count] [WITHMATCHLEN]
  - Computes the longest subsequence that two strings share.
MGET key...
  - Reads several strings.
MSET <key value>...
  - Writes several strings in one step.
MSETNX <key value>...
  - Writes several strings if none of the keys exists.
PSETEX key milliseconds value
  - Writes a string that expires after a number of milliseconds.
SET key value [NX|XX|IFEQ expected] [GET] [EX seconds|PX milliseconds|EXAT unix-seconds|PXAT
    unix-milliseconds|KEEPTTL]
  - Writes a string, which replaces a value of any type.
SETEX key seconds value
  - Writes a string that expires after a number of seconds.
SETNX key value
  - Writes a string if the key does not exist.
SETRANGE key offset value
  - Writes bytes at a position, and fills a gap with zeros.
STRLEN key
  - Counts the bytes of a string.
SUBSTR key start stop
  - An older name of GETRANGE.
`,
  bitmap: `
BITCOUNT key [start stop [BYTE|BIT]]
  - Counts the bits that are 1.
BITFIELD key [GET type offset|SET type offset value|INCRBY type offset amount|OVERFLOW <WRAP|SAT|FAIL>]...
  - Reads and changes integers of any width inside a string.
BITFIELD_RO key [GET type offset]...
  - Reads integers of any width inside a string.
BITOP <AND|OR|XOR|NOT> destination key...
  - Combines strings bit by bit.
BITPOS key bit [start [stop [BYTE|BIT]]]
  - Returns the position of the first 0 or 1.
GETBIT key offset
  - Reads a bit.
SETBIT key offset bit
  - Writes a bit, and returns the old one.
`,
  hyperloglog: `
PFADD key [element...]
  - Includes elements in an estimate of distinct elements.
PFCOUNT key...
  - Estimates the number of distinct elements of all keys together.
PFDEBUG subcommand key
  - Inspects or converts the registers, with ENCODING, DECODE, GETREG or TODENSE.
PFMERGE destination [source...]
  - Includes other estimates in the destination.
PFSELFTEST
  - Checks the estimates of both encodings.
`,
  geo: `
GEOADD key [NX|XX] [CH] <longitude latitude member>...
  - Stores the positions of members.
GEODIST key member1 member2 [M|KM|FT|MI]
  - Measures how far two members are apart.
GEOHASH key [member...]
  - Returns positions as geohashes.
GEOPOS key [member...]
  - Returns positions as longitude and latitude.
GEORADIUS key longitude latitude radius <M|KM|FT|MI> [WITHCOORD] [WITHDIST] [WITHHASH] [COUNT count [ANY]]
    [ASC|DESC] [STORE destination] [STOREDIST destination]
  - Returns or stores the members around a position.
GEORADIUS_RO key longitude latitude radius <M|KM|FT|MI> [WITHCOORD] [WITHDIST] [WITHHASH] [COUNT count [ANY]]
    [ASC|DESC]
  - Returns the members around a position.
GEORADIUSBYMEMBER key member radius <M|KM|FT|MI> [WITHCOORD] [WITHDIST] [WITHHASH] [COUNT count [ANY]]
    [ASC|DESC] [STORE destination] [STOREDIST destination]
  - Returns or stores the members around a member.
GEORADIUSBYMEMBER_RO key member radius <M|KM|FT|MI> [WITHCOORD] [WITHDIST] [WITHHASH] [COUNT count [ANY]]
    [ASC|DESC]
  - Returns the members around a member.
GEOSEARCH key <FROMMEMBER member|FROMLONLAT longitude latitude> <BYRADIUS radius <M|KM|FT|MI>|BYBOX width
    height <M|KM|FT|MI>> [ASC|DESC] [COUNT count [ANY]] [WITHCOORD] [WITHDIST] [WITHHASH]
  - Returns the members in a circle or a rectangle.
GEOSEARCHSTORE destination source <FROMMEMBER member|FROMLONLAT longitude latitude> <BYRADIUS radius
    <M|KM|FT|MI>|BYBOX width height <M|KM|FT|MI>> [ASC|DESC] [COUNT count [ANY]] [STOREDIST]
  - Stores the members in a circle or a rectangle.
`,
  hash: `
HDEL key field...
  - Removes fields, and returns how many existed.
HEXISTS key field
  - Returns 1 if a field exists.
HEXPIRE key seconds [NX|XX|GT|LT] <FIELDS numfields field...>
  - Lets fields expire after a number of seconds.
HEXPIREAT key unix-seconds [NX|XX|GT|LT] <FIELDS numfields field...>
  - Lets fields expire at a Unix second.
HEXPIRETIME key <FIELDS numfields field...>
  - Returns the Unix seconds at which fields expire.
HGET key field
  - Reads a field.
HGETALL key
  - Reads a whole hash.
HINCRBY key field amount
  - Adds an amount to the integer in a field.
HINCRBYFLOAT key field increment
  - Adds to a field with a number that can have a fraction.
HKEYS key
  - Lists the names of the fields.
HLEN key
  - Counts the fields.
HMGET key field...
  - Reads several fields.
HMSET key <field value>...
  - Writes fields, and returns OK.
HPERSIST key <FIELDS numfields field...>
  - Removes the expiry of fields.
HPEXPIRE key milliseconds [NX|XX|GT|LT] <FIELDS numfields field...>
  - Lets fields expire after a number of milliseconds.
HPEXPIREAT key unix-milliseconds [NX|XX|GT|LT] <FIELDS numfields field...>
  - Lets fields expire at a Unix millisecond.
HPEXPIRETIME key <FIELDS numfields field...>
  - Returns the Unix milliseconds at which fields expire.
HPTTL key <FIELDS numfields field...>
  - Returns the milliseconds until fields expire.
HRANDFIELD key [count [WITHVALUES]]
  - Picks fields at random. A negative count allows repetitions.
HSCAN key cursor [MATCH pattern] [COUNT count] [NOVALUES]
  - Returns some fields with their values, and the cursor for the next call.
HSET key <field value>...
  - Writes fields, and returns how many are new.
HSETNX key field value
  - Writes a field if it does not exist.
HSTRLEN key field
  - Counts the bytes in a field.
HTTL key <FIELDS numfields field...>
  - Returns the seconds until fields expire.
HVALS key
  - Lists the values of the fields.
`,
  list: `
BLMOVE source destination <LEFT|RIGHT> <LEFT|RIGHT> timeout
  - Like LMOVE, but waits for an element.
BLMPOP timeout numkeys key... <LEFT|RIGHT> [COUNT count]
  - Like LMPOP, but waits for an element.
BLPOP key... timeout
  - Waits until a list has elements, and pops the first.
BRPOP key... timeout
  - Waits until a list has elements, and pops the last.
BRPOPLPUSH source destination timeout
  - Like RPOPLPUSH, but waits for an element.
LINDEX key index
  - Reads the element at a position.
LINSERT key <BEFORE|AFTER> pivot element
  - Adds an element next to the first that equals the pivot.
LLEN key
  - Counts the elements.
LMOVE source destination <LEFT|RIGHT> <LEFT|RIGHT>
  - Moves an element from an end of a list to an end of another.
LMPOP numkeys key... <LEFT|RIGHT> [COUNT count]
  - Pops elements of the first list that exists.
LPOP key [count]
  - Pops elements from the head.
LPOS key element [RANK rank] [COUNT count] [MAXLEN limit]
  - Finds the positions of an element.
LPUSH key element...
  - Adds elements at the head, and returns the length.
LPUSHX key element...
  - Like LPUSH, but creates no list.
LRANGE key start stop
  - Reads the elements between two positions, including both.
LREM key count element
  - Removes occurrences of an element. A negative count starts at the tail.
LSET key index element
  - Replaces the element at a position.
LTRIM key start stop
  - Keeps only the elements between two positions.
RPOP key [count]
  - Pops elements from the tail.
RPOPLPUSH source destination
  - Moves the tail of a list to the head of another.
RPUSH key element...
  - Adds elements at the tail, and returns the length.
RPUSHX key element...
  - Like RPUSH, but creates no list.
`,
  set: `
SADD key member...
  - Adds members, and returns how many are new.
SCARD key
  - Counts the members.
SDIFF key...
  - Returns the members that only the first set has.
SDIFFSTORE destination key...
  - Stores the result of SDIFF.
SINTER key...
  - Returns the members that all sets have.
SINTERCARD numkeys key... [LIMIT limit]
  - Counts the members that all sets have.
SINTERSTORE destination key...
  - Stores the result of SINTER.
SISMEMBER key member
  - Returns 1 if a set has a member.
SMEMBERS key
  - Reads a whole set.
SMISMEMBER key member...
  - Like SISMEMBER, for several members.
SMOVE source destination member
  - Transfers a member to another set.
SPOP key [count]
  - Pops members at random.
SRANDMEMBER key [count]
  - Picks members at random. A negative count allows repetitions.
SREM key member...
  - Removes members, and returns how many existed.
SSCAN key cursor [MATCH pattern] [COUNT count]
  - Returns some members, and the cursor for the next call.
SUNION key...
  - Returns the members that any of the sets has.
SUNIONSTORE destination key...
  - Stores the result of SUNION.
`,
  'sorted-set': `
BZMPOP timeout numkeys key... <MIN|MAX> [COUNT count]
  - Like ZMPOP, but waits for a member.
BZPOPMAX key... timeout
  - Waits until a sorted set has members, and pops the highest.
BZPOPMIN key... timeout
  - Waits until a sorted set has members, and pops the lowest.
ZADD key [NX|XX] [GT|LT] [CH] [INCR] <score member>...
  - Writes the scores of members, and returns how many are new.
ZCARD key
  - Counts the members.
ZCOUNT key min max
  - Counts the members between two scores.
ZDIFF numkeys key... [WITHSCORES]
  - Returns the members that only the first key has.
ZDIFFSTORE destination numkeys key...
  - Stores the result of ZDIFF.
ZINCRBY key increment member
  - Adds to a score.
ZINTER numkeys key... [WEIGHTS weight...] [AGGREGATE <SUM|MIN|MAX>] [WITHSCORES]
  - Returns the members that all keys have.
ZINTERCARD numkeys key... [LIMIT limit]
  - Counts the members that all keys have.
ZINTERSTORE destination numkeys key... [WEIGHTS weight...] [AGGREGATE <SUM|MIN|MAX>]
  - Stores the result of ZINTER.
ZLEXCOUNT key min max
  - Counts the members between two strings.
ZMPOP numkeys key... <MIN|MAX> [COUNT count]
  - Pops members of the first sorted set that exists.
ZMSCORE key member...
  - Reads several scores.
ZPOPMAX key [count]
  - Pops the members with the highest scores.
ZPOPMIN key [count]
  - Pops the members with the lowest scores.
ZRANDMEMBER key [count [WITHSCORES]]
  - Picks members at random. A negative count allows repetitions.
ZRANGE key from to [BYSCORE|BYLEX] [REV] [LIMIT offset count] [WITHSCORES]
  - Reads the members between two ranks, scores or strings.
ZRANGEBYLEX key min max [LIMIT offset count]
  - Reads the members between two strings.
ZRANGEBYSCORE key min max [WITHSCORES] [LIMIT offset count]
  - Reads the members between two scores.
ZRANGESTORE destination source from to [BYSCORE|BYLEX] [REV] [LIMIT offset count]
  - Stores the result of ZRANGE.
ZRANK key member [WITHSCORE]
  - Counts the members before a member.
ZREM key member...
  - Removes members, and returns how many existed.
ZREMRANGEBYLEX key min max
  - Removes the members between two strings.
ZREMRANGEBYRANK key start stop
  - Removes the members between two ranks.
ZREMRANGEBYSCORE key min max
  - Removes the members between two scores.
ZREVRANGE key start stop [WITHSCORES]
  - Reads the members between two ranks, counted from the highest.
ZREVRANGEBYLEX key max min [LIMIT offset count]
  - Like ZRANGEBYLEX, in descending order.
ZREVRANGEBYSCORE key max min [WITHSCORES] [LIMIT offset count]
  - Like ZRANGEBYSCORE, in descending order.
ZREVRANK key member [WITHSCORE]
  - Counts the members after a member.
ZSCAN key cursor [MATCH pattern] [COUNT count]
  - Returns some members with their scores, and the cursor for the next call.
ZSCORE key member
  - Reads a score.
ZUNION numkeys key... [WEIGHTS weight...] [AGGREGATE <SUM|MIN|MAX>] [WITHSCORES]
  - Returns the members that any of the keys has.
ZUNIONSTORE destination numkeys key... [WEIGHTS weight...] [AGGREGATE <SUM|MIN|MAX>]
  - Stores the result of ZUNION.
`,
  stream: `
XACK key group id...
  - Marks pending entries as processed.
XADD key [NOMKSTREAM] [<MAXLEN|MINID> [=|~] threshold [LIMIT count]] <*|id> <field value>...
  - Adds an entry, and returns its id.
XAUTOCLAIM key group consumer min-idle-ms from [COUNT count] [JUSTID]
  - Finds idle pending entries, and assigns them to a consumer.
XCLAIM key group consumer min-idle-ms id... [IDLE milliseconds] [TIME unix-milliseconds] [RETRYCOUNT count]
    [FORCE] [JUSTID] [LASTID id]
  - Assigns pending entries to a consumer.
XDEL key id...
  - Removes entries, and returns how many existed.
XGROUP
  - Manages consumer groups.
XGROUP|CREATE key group <id|$> [MKSTREAM] [ENTRIESREAD count]
  - Adds a group that reads the entries after an id.
XGROUP|CREATECONSUMER key group consumer
  - Adds a consumer.
XGROUP|DELCONSUMER key group consumer
  - Removes a consumer with its pending entries.
XGROUP|DESTROY key group
  - Removes a group with its consumers.
XGROUP|SETID key group <id|$> [ENTRIESREAD count]
  - Lets a group continue after another id.
XINFO
  - Describes streams and their readers.
XINFO|CONSUMERS key group
  - Describes the consumers of a group.
XINFO|GROUPS key
  - Describes the groups of a stream.
XINFO|STREAM key [FULL [COUNT count]]
  - Describes a stream.
XLEN key
  - Counts the entries.
XPENDING key group [[IDLE min-idle-ms] from to count [consumer]]
  - Describes the entries that were delivered but not acknowledged.
XRANGE key from to [COUNT count]
  - Reads the entries between two ids.
XREAD [COUNT count] [BLOCK milliseconds] <STREAMS key... id...>
  - Reads the entries after an id, and can wait for them.
XREADGROUP <GROUP group consumer> [COUNT count] [BLOCK milliseconds] [NOACK] <STREAMS key... id...>
  - Delivers entries to a consumer, and can wait for them.
XREVRANGE key to from [COUNT count]
  - Like XRANGE, with the newest entry first.
XSETID key id [ENTRIESADDED count] [MAXDELETEDID id]
  - Changes the last id and the counters of a stream.
XTRIM key <MAXLEN|MINID> [=|~] threshold [LIMIT count]
  - Removes the oldest entries.
`,
};
