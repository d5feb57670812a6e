/** The commands of connections, scripts and the server, by group. `catalog.ts` describes the format. */
export const SERVER_COMMANDS: Readonly<Record<string, string>> = {
  connection: `
AUTH [user] password
  - Logs in as a user. (noscript loading stale fast no_auth allow_busy)
CLIENT
  - Shows and manages the connections of this process. (noscript loading stale)
CLIENT|CACHING <YES|NO>
  - Decides whether the keys of the next command are tracked.
CLIENT|GETNAME
  - Returns the name of this client.
CLIENT|GETREDIR
  - Returns the id of the client that receives the invalidations.
CLIENT|ID
  - Returns the id of this client.
CLIENT|INFO
  - Describes this client. (random)
CLIENT|KILL <address|ID client-id|TYPE type|USER user|ADDR address|LADDR address|MAXAGE seconds|SKIPME
    <YES|NO>>...
  - Disconnects the clients that match all filters. (admin)
CLIENT|LIST [TYPE <NORMAL|MASTER|REPLICA|PUBSUB>|ID client-id...]
  - Describes clients, one in each line. (admin random)
CLIENT|NO-EVICT <ON|OFF>
  - Sets the flag e. Clients are never evicted for memory. (admin)
CLIENT|NO-TOUCH <ON|OFF>
  - Lets this client read keys without marking them as used.
CLIENT|PAUSE milliseconds [WRITE|ALL]
  - Delays the commands of all Redis clients of this process. (admin)
CLIENT|REPLY <ON|OFF|SKIP>
  - Turns replies on or off, or omits the next one.
CLIENT|SETINFO <LIB-NAME name|LIB-VER version>
  - Records the library of this client.
CLIENT|SETNAME name
  - Names this client.
CLIENT|TRACKING <ON|OFF> [REDIRECT client-id] [PREFIX prefix]... [BCAST] [OPTIN] [OPTOUT] [NOLOOP]
  - Requests invalidations for a cache in the client.
CLIENT|TRACKINGINFO
  - Returns the options of CLIENT TRACKING.
CLIENT|UNBLOCK client-id [TIMEOUT|ERROR]
  - Ends the wait of a blocked client. (admin)
CLIENT|UNPAUSE
  - Ends a pause early. (admin)
ECHO message
  - Returns its argument.
HELLO [protocol [AUTH user password] [SETNAME name]]
  - Selects RESP2 or RESP3, and describes the server. (noscript loading stale fast no_auth allow_busy)
PING [message]
  - Returns PONG, or its argument.
QUIT [ignored...]
  - Disconnects after the last reply. (noscript loading stale fast no_auth allow_busy)
RESET
  - Restores the state of a new connection. (noscript loading stale fast no_auth allow_busy)
SELECT index
  - Uses another database for the following commands. (loading stale fast)
WAIT replicas milliseconds
  - Waits until a number of followers have the earlier writes. (noscript all_shards/agg_min)
`,
  cluster: `
ASKING
  - Does nothing, because slots never move between shards. (fast @connection)
CLUSTER
  - Shows the peers as the nodes of a Redis Cluster. (stale)
CLUSTER|COUNTKEYSINSLOT slot
  - Counts the keys of a slot. Scans its whole shard.
CLUSTER|GETKEYSINSLOT slot count
  - Lists keys of a slot. Scans its shard. (random)
CLUSTER|INFO
  - Returns whether all slots have a master. (random)
CLUSTER|KEYSLOT name
  - Returns the slot of a key.
CLUSTER|MYID
  - Returns the id of this node.
CLUSTER|NODES
  - Describes the nodes, one in each line. (random)
CLUSTER|REPLICAS node-id
  - Describes the replicas of a master. (admin random)
CLUSTER|SHARDS
  - Returns each master with its slots and replicas. (random)
CLUSTER|SLAVES node-id
  - The older name of CLUSTER REPLICAS. (admin random)
CLUSTER|SLOTS
  - Returns each range of slots with its master and replicas. (random)
READONLY
  - Lets this client read the keys of all shards without MOVED. (loading stale fast @connection)
READWRITE
  - Ends the effect of READONLY. (loading stale fast @connection)
`,
  sentinel: `
SENTINEL
  - Shows the peers as a master with replicas and sentinels. (admin)
SENTINEL|CKQUORUM master-name
  - Returns OK if this peer reaches a majority of the members.
SENTINEL|FAILOVER master-name
  - Transfers the leadership of the first shard to another peer.
SENTINEL|GET-MASTER-ADDR-BY-NAME master-name
  - Returns the host and the port of the master, or null if there is none.
SENTINEL|MASTER master-name
  - Describes the master.
SENTINEL|MASTERS
  - Like SENTINEL MASTER, as a list.
SENTINEL|MYID
  - Returns the id of this sentinel.
SENTINEL|REPLICAS master-name
  - Describes the other peers with a port as replicas.
SENTINEL|SENTINELS master-name
  - Describes the other members with a port as sentinels.
SENTINEL|SLAVES master-name
  - The older name of SENTINEL REPLICAS.
`,
  transactions: `
DISCARD
  - Ends a transaction without running it. (noscript loading stale fast allow_busy)
EXEC
  - Runs the queued commands in one step. (noscript loading stale)
MULTI
  - Queues the following commands until EXEC. (noscript loading stale fast allow_busy)
UNWATCH
  - Ends the effect of WATCH. (noscript loading stale fast allow_busy)
WATCH key...
  - Lets the next EXEC fail if one of the keys changes. (noscript loading stale fast allow_busy RO)
`,
  pubsub: `
PSUBSCRIBE pattern...
  - Receives the messages of all matching channels. (pubsub noscript loading stale)
PUBLISH channel message
  - Sends a message to the subscribers on all peers.
PUBSUB
  - Shows subscriptions.
PUBSUB|CHANNELS [pattern]
  - Lists the channels with subscribers.
PUBSUB|NUMPAT
  - Counts the patterns with subscribers.
PUBSUB|NUMSUB [channel...]
  - Counts the subscribers of each channel.
PUBSUB|SHARDCHANNELS [pattern]
  - Lists the shard channels with subscribers.
PUBSUB|SHARDNUMSUB [channel...]
  - Counts the subscribers of each shard channel.
PUNSUBSCRIBE [pattern...]
  - Ends some or all subscriptions of patterns. (pubsub noscript loading stale)
SPUBLISH shard-channel message
  - Like PUBLISH, for a shard channel.
SSUBSCRIBE shard-channel...
  - Receives the messages of shard channels. (pubsub noscript loading stale not_key)
SUBSCRIBE channel...
  - Receives the messages of channels. (pubsub noscript loading stale)
SUNSUBSCRIBE [shard-channel...]
  - Ends some or all subscriptions of shard channels. (pubsub noscript loading stale not_key)
UNSUBSCRIBE [channel...]
  - Ends some or all subscriptions of channels. (pubsub noscript loading stale)
`,
  scripting: `
EVAL script numkeys [key...] [argument...]
  - Runs Lua code in one step.
EVAL_RO script numkeys [key...] [argument...]
  - Like EVAL, without writes.
EVALSHA sha1 numkeys [key...] [argument...]
  - Runs a stored script.
EVALSHA_RO sha1 numkeys [key...] [argument...]
  - Like EVALSHA, without writes.
FCALL function numkeys [key...] [argument...]
  - Runs a function of a library.
FCALL_RO function numkeys [key...] [argument...]
  - Like FCALL, without writes.
FUNCTION
  - Manages libraries of Lua functions.
FUNCTION|DELETE library
  - Removes a library.
FUNCTION|DUMP
  - Returns all libraries in the format that FUNCTION RESTORE reads.
FUNCTION|FLUSH [ASYNC|SYNC]
  - Removes all libraries.
FUNCTION|KILL
  - Asks the running function to stop.
FUNCTION|LIST [LIBRARYNAME pattern] [WITHCODE]
  - Describes libraries and their functions.
FUNCTION|LOAD [REPLACE] code
  - Stores a library, and returns its name.
FUNCTION|RESTORE payload [FLUSH|APPEND|REPLACE]
  - Stores the libraries that FUNCTION DUMP has returned.
FUNCTION|STATS
  - Counts the libraries and functions.
SCRIPT
  - Manages stored scripts.
SCRIPT|DEBUG <YES|SYNC|NO>
  - Accepts only NO, because there is no debugger.
SCRIPT|EXISTS sha1...
  - Returns 1 for each script that is stored.
SCRIPT|FLUSH [ASYNC|SYNC]
  - Removes all scripts.
SCRIPT|KILL
  - Asks the running script to stop.
SCRIPT|LOAD script
  - Stores a script, and returns its SHA-1.
`,
  server: `
ACL
  - Manages the users of this process. (noscript loading stale)
ACL|CAT [category]
  - Lists the categories, or the commands of a category.
ACL|DELUSER user...
  - Removes users, and disconnects their clients. (admin)
ACL|DRYRUN user command [argument...]
  - Returns OK if a user may run a request, otherwise the reason. (admin)
ACL|GENPASS [bits]
  - Returns a random password as hex digits.
ACL|GETUSER user
  - Describes a user. (admin)
ACL|LIST
  - Returns all users as lines of an ACL file. (admin)
ACL|LOAD
  - Replaces all users by those of the ACL file. (admin)
ACL|LOG [count|RESET]
  - Returns or forgets the recent denials and failed logins. (admin)
ACL|SAVE
  - Writes all users to the ACL file. (admin)
ACL|SETUSER user [rule...]
  - Creates or changes a user. (admin)
ACL|USERS
  - Lists the names of the users. (admin)
ACL|WHOAMI
  - Returns the user of this client.
BGREWRITEAOF
  - Starts a snapshot of each shard, which shortens the logs of this peer. (admin noscript no_async_loading)
BGSAVE [SCHEDULE]
  - Starts to write dump.rdb. (admin noscript no_async_loading)
COMMAND
  - Describes the commands. (loading stale @connection)
COMMAND|COUNT
  - Counts the commands.
COMMAND|DOCS [command...]
  - Returns summaries and arguments. (unordered)
COMMAND|GETKEYS command [argument...]
  - Returns the keys of a request.
COMMAND|GETKEYSANDFLAGS command [argument...]
  - Returns the keys of a request, and how it uses them.
COMMAND|INFO [command...]
  - Returns arities, flags and the positions of keys. (unordered)
COMMAND|LIST [FILTERBY <MODULE name|ACLCAT category|PATTERN pattern>]
  - Lists the names of commands and subcommands. (unordered)
CONFIG
  - Shows and changes settings. (admin noscript loading stale)
CONFIG|GET pattern...
  - Returns the settings with matching names.
CONFIG|RESETSTAT
  - Resets the statistics of INFO.
CONFIG|REWRITE
  - Returns OK if the directory keeps the changed settings.
CONFIG|SET <name value>...
  - Changes settings. (all_nodes/all_succeeded)
DBSIZE
  - Counts the keys of the database.
DEBUG
  - Helps to test clients and to compare peers. (admin noscript loading stale)
DEBUG|DIGEST
  - Returns a digest of the data in this process.
DEBUG|DIGEST-VALUE [key...]
  - Returns a digest of each value in this process.
DEBUG|ERROR text
  - Returns the text as an error.
DEBUG|OBJECT key
  - Returns the encoding and the serialized size of a value. (RO)
DEBUG|POPULATE count [prefix] [size]
  - Creates numbered strings, and keeps existing keys.
DEBUG|PROTOCOL type
  - Returns a fixed reply of a RESP3 type.
DEBUG|RELOAD
  - Converts each value to the RDB format and back, in a store without a log.
DEBUG|SET-ACTIVE-EXPIRE bit
  - Stops or resumes the removal of expired keys in the background.
DEBUG|SLEEP timeout
  - Delays this connection for a number of seconds.
FLUSHALL [ASYNC|SYNC]
  - Empties all databases.
FLUSHDB [ASYNC|SYNC]
  - Empties the selected database.
INFO [section...]
  - Returns the state and the statistics of this process. (loading stale @dangerous random all_shards/special)
LASTSAVE
  - Returns the Unix second of the last save, or of the start. (loading stale fast @admin @dangerous random)
LATENCY
  - Shows how long commands take. (admin noscript loading stale)
LATENCY|DOCTOR
  - Summarizes the spikes in words. (random all_nodes/special)
LATENCY|GRAPH event
  - Draws the spikes as bars. (random all_nodes/special)
LATENCY|HISTOGRAM [command...]
  - Counts the calls that took at most 1, 2, 4 and more microseconds. (random all_nodes/special)
LATENCY|HISTORY event
  - Lists the recent spikes. (random all_nodes/special)
LATENCY|LATEST
  - Returns the last and the longest spike. (random all_nodes/special)
LATENCY|RESET [event...]
  - Forgets the spikes. (all_nodes/all_succeeded)
LOLWUT [VERSION count]
  - Draws a picture, and names the version. (readonly fast)
MEMORY
  - Shows the use of memory.
MEMORY|DOCTOR
  - Summarizes the use of memory in words. (random all_shards/special)
MEMORY|MALLOC-STATS
  - Names the allocator. (random all_shards/special)
MEMORY|PURGE
  - Does nothing, because free memory returns to the system every second. (all_shards/all_succeeded)
MEMORY|STATS
  - Returns the sizes of the data and of the process. (random all_shards/special)
MEMORY|USAGE key [SAMPLES count]
  - Returns the exact size of a key with its value.
MODULE
  - Shows modules. (admin noscript)
MODULE|LIST
  - Returns an empty list, because modules cannot be loaded. (unordered)
MONITOR
  - Receives the commands of all Redis clients of this process. (admin noscript loading stale)
HOLDFAST.WAITREPLICAS replicas milliseconds
  - Waits until a number of Redis replicas have all acknowledged writes. (admin noscript)
PSYNC replication-id offset [FAILOVER]
  - Starts or continues the command stream for a Redis replica. (admin noscript no_async_loading no_multi)
REPLCONF [argument...]
  - Declares the properties or the offset of a Redis replica. (admin noscript loading stale allow_busy)
REPLICAOF host port [REPLACE|FORCE]
  - Follows a Redis server, or takes over from it with NO ONE. (admin noscript stale no_async_loading)
ROLE
  - Returns whether this peer leads the first shard. (noscript loading stale fast @admin @dangerous)
SAVE
  - Writes dump.rdb, while other clients continue. (admin noscript no_async_loading no_multi)
SHUTDOWN [NOSAVE|SAVE] [NOW] [FORCE] [ABORT]
  - Asks the application to close the store. (admin noscript loading stale no_multi allow_busy)
SLAVEOF host port [REPLACE|FORCE]
  - The older name of REPLICAOF. (admin noscript stale no_async_loading)
SLOWLOG
  - Shows the commands that took long. (admin loading stale)
SLOWLOG|GET [count]
  - Returns the newest entries: 10 by default, all for -1. (all_nodes/ random)
SLOWLOG|LEN
  - Counts the entries. (all_nodes/agg_sum random)
SLOWLOG|RESET
  - Removes all entries. (all_nodes/all_succeeded)
SWAPDB index index
  - Exchanges the keys of two databases.
SYNC
  - Sends a snapshot, and then all writes. (admin noscript no_async_loading no_multi)
TIME
  - Returns the Unix time as seconds and microseconds.
`,
};
