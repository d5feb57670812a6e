/** The commands that work on keys, by group. `catalog.ts` describes the format. */
export const DATA_COMMANDS: Readonly<Record<string, string>> = {
  generic: `
COPY source destination [DB index] [REPLACE]
  - Copies a value and its expiry to another key. (RO+access OW+update)
DEL key...
  - Removes keys, and returns how many existed. (RM+delete multi_shard/agg_sum)
DUMP key
  - Returns a value in the format that RESTORE reads. (random)
EXISTS key...
  - Counts the given keys that exist. (fast RO multi_shard/agg_sum)
EXPIRE key seconds [NX|XX|GT|LT]
  - Lets a key expire after a number of seconds. (fast)
EXPIREAT key unix-seconds [NX|XX|GT|LT]
  - Lets a key expire at a Unix second. (fast)
EXPIRETIME key
  - Returns the Unix second at which a key expires. (fast)
KEYS pattern
  - Searches the whole database for matching keys. (@dangerous all_shards/ unordered)
MOVE key index
  - Transfers a key to a database that does not have it. (fast RW+access+update)
OBJECT
  - Shows how a value is stored and used. (random RO)
OBJECT|ENCODING key
  - Returns the name of the representation of a value.
OBJECT|FREQ key
  - Returns how often a key is used, on a logarithmic scale.
OBJECT|IDLETIME key
  - Returns the seconds since a key was used.
OBJECT|REFCOUNT key
  - Returns 1 for an existing key, because values are not shared.
PERSIST key
  - Removes the expiry of a key. (fast)
PEXPIRE key milliseconds [NX|XX|GT|LT]
  - Lets a key expire after a number of milliseconds. (fast)
PEXPIREAT key unix-milliseconds [NX|XX|GT|LT]
  - Lets a key expire at a Unix millisecond. (fast)
PEXPIRETIME key
  - Returns the Unix millisecond at which a key expires. (fast)
PTTL key
  - Returns the milliseconds until a key expires. (fast random)
RANDOMKEY
  - Picks a key at random. (all_shards/ random)
RENAME source destination
  - Moves a value to another key, which it replaces. (RW+access+delete OW+update)
RENAMENX source destination
  - Moves a value to a key that does not exist yet. (fast RW+access+delete OW+insert)
RESTORE key milliseconds payload [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ count]
  - Stores a value that DUMP has returned. (@dangerous OW+update)
SCAN cursor [MATCH pattern] [COUNT count] [TYPE type]
  - Returns some keys, and the cursor for the next call. (random special/)
TOUCH key...
  - Marks keys as used, and returns how many exist. (fast RO multi_shard/agg_sum)
TTL key
  - Returns the seconds until a key expires. (fast random)
TYPE key
  - Returns the name of the type of a value. (fast RO)
UNLINK key...
  - Removes keys, like DEL. (fast RM+delete multi_shard/agg_sum)
SORT key [BY pattern] [LIMIT offset count] [GET pattern]... [ASC|DESC] [ALPHA] [STORE destination]
  - Returns or stores the elements of a collection in order. (@set @sortedset @list @dangerous RO+access
    OW+update)
SORT_RO key [BY pattern] [LIMIT offset count] [GET pattern]... [ASC|DESC] [ALPHA]
  - Returns the elements of a collection in order. (@set @sortedset @list @dangerous)
`,
  string: `
APPEND key value
  - Adds bytes to the end of a string, and returns its length. (fast RW+insert)
DECR key
  - Subtracts 1 from an integer. (fast RW+access+update)
DECRBY key amount
  - Subtracts an amount from an integer. (fast RW+access+update)
DELIFEQ key expected
  - Removes a string if it has the expected value. (fast RM+delete)
GET key
  - Reads a string. (fast)
GETDEL key
  - Reads a string and removes it. (fast RW+access+delete)
GETEX key [EX seconds|PX milliseconds|EXAT unix-seconds|PXAT unix-milliseconds|PERSIST]
  - Reads a string and changes its expiry. (fast RW+access+update)
GETRANGE key start stop
  - Reads the bytes between two positions, including both.
GETSET key value
  - Replaces a string, and returns the old one. (fast RW+access+update)
INCR key
  - Adds 1 to an integer. (fast RW+access+update)
INCRBY key amount
  - Adds an amount to an integer. (fast RW+access+update)
INCRBYFLOAT key increment
  - Adds to a number that can have a fraction. (fast RW+access+update)
LCS key1 key2 [LEN] [IDX] [MINMATCHLEN count] [WITHMATCHLEN]
  - Computes the longest subsequence that two strings share.
MGET key...
  - Reads several strings. (fast multi_shard/)
MSET <key value>...
  - Writes several strings in one step. (OW+update multi_shard/all_succeeded)
MSETNX <key value>...
  - Writes several strings if none of the keys exists. (OW+insert multi_shard/agg_min)
PSETEX key milliseconds value
  - Writes a string that expires after a number of milliseconds. (OW+update)
SET key value [NX|XX|IFEQ expected] [GET] [EX seconds|PX milliseconds|EXAT unix-seconds|PXAT
    unix-milliseconds|KEEPTTL]
  - Writes a string, which replaces a value of any type. (RW+access+update+variable_flags)
SETEX key seconds value
  - Writes a string that expires after a number of seconds. (OW+update)
SETNX key value
  - Writes a string if the key does not exist. (fast OW+insert)
SETRANGE key offset value
  - Writes bytes at a position, and fills a gap with zeros.
STRLEN key
  - Counts the bytes of a string. (fast RO)
SUBSTR key start stop
  - An older name of GETRANGE.
`,
  bitmap: `
BITCOUNT key [start stop [BYTE|BIT]]
  - Counts the bits that are 1.
BITFIELD key [GET type offset|SET type offset value|INCRBY type offset amount|OVERFLOW <WRAP|SAT|FAIL>]...
  - Reads and changes integers of any width inside a string. (RW+access+update+variable_flags)
BITFIELD_RO key [GET type offset]...
  - Reads integers of any width inside a string. (fast)
BITOP <AND|OR|XOR|NOT> destination key...
  - Combines strings bit by bit. (OW+update RO+access)
BITPOS key bit [start [stop [BYTE|BIT]]]
  - Returns the position of the first 0 or 1.
GETBIT key offset
  - Reads a bit. (fast)
SETBIT key offset bit
  - Writes a bit, and returns the old one. (RW+access+update)
`,
  hyperloglog: `
PFADD key [element...]
  - Includes elements in an estimate of distinct elements. (fast RW+insert)
PFCOUNT key...
  - Estimates the number of distinct elements of all keys together.
PFDEBUG subcommand key
  - Inspects or converts the registers, with ENCODING, DECODE, GETREG or TODENSE. (admin RW+access)
PFMERGE destination [source...]
  - Includes other estimates in the destination. (RW+access+insert RO+access)
PFSELFTEST
  - Checks the estimates of both encodings. (admin)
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
  - Returns or stores the members around a position. (RO+access OW+update)
GEORADIUS_RO key longitude latitude radius <M|KM|FT|MI> [WITHCOORD] [WITHDIST] [WITHHASH] [COUNT count [ANY]]
    [ASC|DESC]
  - Returns the members around a position.
GEORADIUSBYMEMBER key member radius <M|KM|FT|MI> [WITHCOORD] [WITHDIST] [WITHHASH] [COUNT count [ANY]]
    [ASC|DESC] [STORE destination] [STOREDIST destination]
  - Returns or stores the members around a member. (RO+access OW+update)
GEORADIUSBYMEMBER_RO key member radius <M|KM|FT|MI> [WITHCOORD] [WITHDIST] [WITHHASH] [COUNT count [ANY]]
    [ASC|DESC]
  - Returns the members around a member.
GEOSEARCH key <FROMMEMBER member|FROMLONLAT longitude latitude> <BYRADIUS radius <M|KM|FT|MI>|BYBOX width
    height <M|KM|FT|MI>> [ASC|DESC] [COUNT count [ANY]] [WITHCOORD] [WITHDIST] [WITHHASH]
  - Returns the members in a circle or a rectangle.
GEOSEARCHSTORE destination source <FROMMEMBER member|FROMLONLAT longitude latitude> <BYRADIUS radius
    <M|KM|FT|MI>|BYBOX width height <M|KM|FT|MI>> [ASC|DESC] [COUNT count [ANY]] [STOREDIST]
  - Stores the members in a circle or a rectangle. (OW+update RO+access)
`,
  hash: `
HDEL key field...
  - Removes fields, and returns how many existed. (fast RW+delete)
HEXISTS key field
  - Returns 1 if a field exists. (fast RO)
HEXPIRE key seconds [NX|XX|GT|LT] <FIELDS numfields field...>
  - Lets fields expire after a number of seconds. (fast)
HEXPIREAT key unix-seconds [NX|XX|GT|LT] <FIELDS numfields field...>
  - Lets fields expire at a Unix second. (fast)
HEXPIRETIME key <FIELDS numfields field...>
  - Returns the Unix seconds at which fields expire. (fast)
HGET key field
  - Reads a field. (fast)
HGETALL key
  - Reads a whole hash. (unordered)
HINCRBY key field amount
  - Adds an amount to the integer in a field. (fast RW+access+update)
HINCRBYFLOAT key field increment
  - Adds to a field with a number that can have a fraction. (fast RW+access+update)
HKEYS key
  - Lists the names of the fields. (unordered)
HLEN key
  - Counts the fields. (fast RO)
HMGET key field...
  - Reads several fields. (fast)
HMSET key <field value>...
  - Writes fields, and returns OK. (fast)
HPERSIST key <FIELDS numfields field...>
  - Removes the expiry of fields. (fast)
HPEXPIRE key milliseconds [NX|XX|GT|LT] <FIELDS numfields field...>
  - Lets fields expire after a number of milliseconds. (fast)
HPEXPIREAT key unix-milliseconds [NX|XX|GT|LT] <FIELDS numfields field...>
  - Lets fields expire at a Unix millisecond. (fast)
HPEXPIRETIME key <FIELDS numfields field...>
  - Returns the Unix milliseconds at which fields expire. (fast)
HPTTL key <FIELDS numfields field...>
  - Returns the milliseconds until fields expire. (fast random)
HRANDFIELD key [count [WITHVALUES]]
  - Picks fields at random. A negative count allows repetitions. (random)
HSCAN key cursor [MATCH pattern] [COUNT count]
  - Returns some fields with their values, and the cursor for the next call. (random)
HSET key <field value>...
  - Writes fields, and returns how many are new. (fast)
HSETNX key field value
  - Writes a field if it does not exist. (fast RW+insert)
HSTRLEN key field
  - Counts the bytes in a field. (fast RO)
HTTL key <FIELDS numfields field...>
  - Returns the seconds until fields expire. (fast random)
HVALS key
  - Lists the values of the fields. (unordered)
`,
  list: `
BLMOVE source destination <LEFT|RIGHT> <LEFT|RIGHT> timeout
  - Like LMOVE, but waits for an element. (blocking RW+access+delete RW+insert)
BLMPOP timeout numkeys key... <LEFT|RIGHT> [COUNT count]
  - Like LMPOP, but waits for an element. (blocking RW+access+delete)
BLPOP key... timeout
  - Waits until a list has elements, and pops the first. (blocking RW+access+delete)
BRPOP key... timeout
  - Waits until a list has elements, and pops the last. (blocking RW+access+delete)
BRPOPLPUSH source destination timeout
  - Like RPOPLPUSH, but waits for an element. (blocking RW+access+delete RW+insert)
LINDEX key index
  - Reads the element at a position.
LINSERT key <BEFORE|AFTER> pivot element
  - Adds an element next to the first that equals the pivot. (RW+insert)
LLEN key
  - Counts the elements. (fast RO)
LMOVE source destination <LEFT|RIGHT> <LEFT|RIGHT>
  - Moves an element from an end of a list to an end of another. (RW+access+delete RW+insert)
LMPOP numkeys key... <LEFT|RIGHT> [COUNT count]
  - Pops elements of the first list that exists. (RW+access+delete)
LPOP key [count]
  - Pops elements from the head. (fast RW+access+delete)
LPOS key element [RANK rank] [COUNT count] [MAXLEN limit]
  - Finds the positions of an element.
LPUSH key element...
  - Adds elements at the head, and returns the length. (fast RW+insert)
LPUSHX key element...
  - Like LPUSH, but creates no list. (fast RW+insert)
LRANGE key start stop
  - Reads the elements between two positions, including both.
LREM key count element
  - Removes occurrences of an element. A negative count starts at the tail. (RW+delete)
LSET key index element
  - Replaces the element at a position.
LTRIM key start stop
  - Keeps only the elements between two positions. (RW+delete)
RPOP key [count]
  - Pops elements from the tail. (fast RW+access+delete)
RPOPLPUSH source destination
  - Moves the tail of a list to the head of another. (RW+access+delete RW+insert)
RPUSH key element...
  - Adds elements at the tail, and returns the length. (fast RW+insert)
RPUSHX key element...
  - Like RPUSH, but creates no list. (fast RW+insert)
`,
  set: `
SADD key member...
  - Adds members, and returns how many are new. (fast RW+insert)
SCARD key
  - Counts the members. (fast RO)
SDIFF key...
  - Returns the members that only the first set has. (unordered)
SDIFFSTORE destination key...
  - Stores the result of SDIFF. (OW+update RO+access)
SINTER key...
  - Returns the members that all sets have. (unordered)
SINTERCARD numkeys key... [LIMIT limit]
  - Counts the members that all sets have.
SINTERSTORE destination key...
  - Stores the result of SINTER. (OW+update RO+access)
SISMEMBER key member
  - Returns 1 if a set has a member. (fast RO)
SMEMBERS key
  - Reads a whole set. (unordered)
SMISMEMBER key member...
  - Like SISMEMBER, for several members. (fast)
SMOVE source destination member
  - Transfers a member to another set. (fast RW+access+delete RW+insert)
SPOP key [count]
  - Pops members at random. (fast random RW+access+delete)
SRANDMEMBER key [count]
  - Picks members at random. A negative count allows repetitions. (random)
SREM key member...
  - Removes members, and returns how many existed. (fast RW+delete)
SSCAN key cursor [MATCH pattern] [COUNT count]
  - Returns some members, and the cursor for the next call. (random)
SUNION key...
  - Returns the members that any of the sets has. (unordered)
SUNIONSTORE destination key...
  - Stores the result of SUNION. (OW+update RO+access)
`,
  'sorted-set': `
BZMPOP timeout numkeys key... <MIN|MAX> [COUNT count]
  - Like ZMPOP, but waits for a member. (blocking RW+access+delete)
BZPOPMAX key... timeout
  - Waits until a sorted set has members, and pops the highest. (blocking fast RW+access+delete)
BZPOPMIN key... timeout
  - Waits until a sorted set has members, and pops the lowest. (blocking fast RW+access+delete)
ZADD key [NX|XX] [GT|LT] [CH] [INCR] <score member>...
  - Writes the scores of members, and returns how many are new. (fast)
ZCARD key
  - Counts the members. (fast RO)
ZCOUNT key min max
  - Counts the members between two scores. (fast)
ZDIFF numkeys key... [WITHSCORES]
  - Returns the members that only the first key has.
ZDIFFSTORE destination numkeys key...
  - Stores the result of ZDIFF. (OW+update RO+access)
ZINCRBY key increment member
  - Adds to a score. (fast RW+access+update)
ZINTER numkeys key... [WEIGHTS weight...] [AGGREGATE <SUM|MIN|MAX>] [WITHSCORES]
  - Returns the members that all keys have.
ZINTERCARD numkeys key... [LIMIT limit]
  - Counts the members that all keys have.
ZINTERSTORE destination numkeys key... [WEIGHTS weight...] [AGGREGATE <SUM|MIN|MAX>]
  - Stores the result of ZINTER. (OW+update RO+access)
ZLEXCOUNT key min max
  - Counts the members between two strings. (fast)
ZMPOP numkeys key... <MIN|MAX> [COUNT count]
  - Pops members of the first sorted set that exists. (RW+access+delete)
ZMSCORE key member...
  - Reads several scores. (fast)
ZPOPMAX key [count]
  - Pops the members with the highest scores. (fast RW+access+delete)
ZPOPMIN key [count]
  - Pops the members with the lowest scores. (fast RW+access+delete)
ZRANDMEMBER key [count [WITHSCORES]]
  - Picks members at random. A negative count allows repetitions. (random)
ZRANGE key from to [BYSCORE|BYLEX] [REV] [LIMIT offset count] [WITHSCORES]
  - Reads the members between two ranks, scores or strings.
ZRANGEBYLEX key min max [LIMIT offset count]
  - Reads the members between two strings.
ZRANGEBYSCORE key min max [WITHSCORES] [LIMIT offset count]
  - Reads the members between two scores.
ZRANGESTORE destination source from to [BYSCORE|BYLEX] [REV] [LIMIT offset count]
  - Stores the result of ZRANGE. (OW+update RO+access)
ZRANK key member [WITHSCORE]
  - Counts the members before a member. (fast)
ZREM key member...
  - Removes members, and returns how many existed. (fast RW+delete)
ZREMRANGEBYLEX key min max
  - Removes the members between two strings. (RW+delete)
ZREMRANGEBYRANK key start stop
  - Removes the members between two ranks. (RW+delete)
ZREMRANGEBYSCORE key min max
  - Removes the members between two scores. (RW+delete)
ZREVRANGE key start stop [WITHSCORES]
  - Reads the members between two ranks, counted from the highest.
ZREVRANGEBYLEX key max min [LIMIT offset count]
  - Like ZRANGEBYLEX, in descending order.
ZREVRANGEBYSCORE key max min [WITHSCORES] [LIMIT offset count]
  - Like ZRANGEBYSCORE, in descending order.
ZREVRANK key member [WITHSCORE]
  - Counts the members after a member. (fast)
ZSCAN key cursor [MATCH pattern] [COUNT count]
  - Returns some members with their scores, and the cursor for the next call. (random)
ZSCORE key member
  - Reads a score. (fast)
ZUNION numkeys key... [WEIGHTS weight...] [AGGREGATE <SUM|MIN|MAX>] [WITHSCORES]
  - Returns the members that any of the keys has.
ZUNIONSTORE destination numkeys key... [WEIGHTS weight...] [AGGREGATE <SUM|MIN|MAX>]
  - Stores the result of ZUNION. (OW+update RO+access)
`,
  stream: `
XACK key group id...
  - Marks pending entries as processed. (fast)
XADD key [NOMKSTREAM] [<MAXLEN|MINID> [=|~] threshold [LIMIT count]] <*|id> <field value>...
  - Adds an entry, and returns its id. (fast random)
XAUTOCLAIM key group consumer min-idle-ms from [COUNT count] [JUSTID]
  - Finds idle pending entries, and assigns them to a consumer. (fast random RW+delete)
XCLAIM key group consumer min-idle-ms id... [IDLE milliseconds] [TIME unix-milliseconds] [RETRYCOUNT count]
    [FORCE] [JUSTID] [LASTID id]
  - Assigns pending entries to a consumer. (fast random)
XDEL key id...
  - Removes entries, and returns how many existed. (fast RW+delete)
XGROUP
  - Manages consumer groups.
XGROUP|CREATE key group <id|$> [MKSTREAM] [ENTRIESREAD count]
  - Adds a group that reads the entries after an id. (denyoom RW+insert)
XGROUP|CREATECONSUMER key group consumer
  - Adds a consumer. (denyoom RW+insert)
XGROUP|DELCONSUMER key group consumer
  - Removes a consumer with its pending entries. (RW+delete)
XGROUP|DESTROY key group
  - Removes a group with its consumers. (RW+delete)
XGROUP|SETID key group <id|$> [ENTRIESREAD count]
  - Lets a group continue after another id.
XINFO
  - Describes streams and their readers.
XINFO|CONSUMERS key group
  - Describes the consumers of a group. (random)
XINFO|GROUPS key
  - Describes the groups of a stream.
XINFO|STREAM key [FULL [COUNT count]]
  - Describes a stream.
XLEN key
  - Counts the entries. (fast RO)
XPENDING key group [[IDLE min-idle-ms] from to count [consumer]]
  - Describes the entries that were delivered but not acknowledged. (random)
XRANGE key from to [COUNT count]
  - Reads the entries between two ids.
XREAD [COUNT count] [BLOCK milliseconds] <STREAMS key... id...>
  - Reads the entries after an id, and can wait for them. (blocking)
XREADGROUP <GROUP group consumer> [COUNT count] [BLOCK milliseconds] [NOACK] <STREAMS key... id...>
  - Delivers entries to a consumer, and can wait for them. (blocking RO+access)
XREVRANGE key to from [COUNT count]
  - Like XRANGE, with the newest entry first.
XSETID key id [ENTRIESADDED count] [MAXDELETEDID id]
  - Changes the last id and the counters of a stream. (fast)
XTRIM key <MAXLEN|MINID> [=|~] threshold [LIMIT count]
  - Removes the oldest entries. (random RW+delete)
`,
};
