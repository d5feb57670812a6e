import type { Entries } from './entry.ts';

/** The commands that show and manage the server. */
export const SERVER: Entries = {
  ACL: {
    since: '6.0.0',
    summary: 'Manages the users of this peer.',
    flags: ['noscript', 'loading', 'stale'],
    dispatch: ['ordered'],
  },
  'ACL|CAT [category]': { summary: 'Lists the categories, or the commands of a category.' },
  'ACL|DELUSER user...': {
    summary: 'Removes users, and disconnects their clients.',
    tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
    flags: ['admin'],
  },
  'ACL|DRYRUN user command [argument...]': {
    since: '7.0.0',
    summary: 'Returns OK if a user may run a request, otherwise the reason.',
    flags: ['admin'],
  },
  'ACL|GENPASS [bits]': { summary: 'Returns a random password as hex digits.' },
  'ACL|GETUSER user': {
    summary: 'Describes a user.',
    flags: ['admin'],
    history: [
      ['6.2.0', 'New: rules for channels.'],
      ['7.0.0', 'New: selectors, and separate rights to read and to write keys.'],
    ],
  },
  'ACL|LIST': { summary: 'Returns all users as lines of an ACL file.', flags: ['admin'] },
  'ACL|LOAD': { summary: 'Replaces all users by those of the ACL file.', flags: ['admin'] },
  'ACL|LOG [count|RESET]': {
    summary: 'Returns or forgets the recent denials and failed logins.',
    flags: ['admin'],
  },
  'ACL|SAVE': {
    summary: 'Writes all users to the ACL file.',
    tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
    flags: ['admin'],
  },
  'ACL|SETUSER user [rule...]': {
    summary: 'Creates or changes a user.',
    tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
    flags: ['admin'],
    history: [
      ['6.2.0', 'New: rules for channels.'],
      ['7.0.0', 'New: selectors, and separate rights to read and to write keys.'],
    ],
  },
  'ACL|USERS': { summary: 'Lists the names of the users.', flags: ['admin'] },
  'ACL|WHOAMI': { summary: 'Returns the user of this client.' },
  BGREWRITEAOF: {
    since: '1.0.0',
    summary: 'Starts a snapshot of each shard, which shortens the logs of this peer.',
    flags: ['admin', 'noscript', 'no_async_loading'],
    dispatch: ['ordered'],
  },
  'BGSAVE [SCHEDULE]': {
    since: '1.0.0',
    summary: 'Starts writing dump.rdb.',
    flags: ['admin', 'noscript', 'no_async_loading'],
    dispatch: ['ordered'],
    history: [['3.2.2', 'New: SCHEDULE.']],
  },
  COMMAND: {
    since: '2.8.13',
    helpSince: '5.0.0',
    summary: 'Describes the commands.',
    flags: ['loading', 'stale'],
    categories: ['connection'],
  },
  'COMMAND|COUNT': { summary: 'Counts the commands.' },
  'COMMAND|DOCS [command...]': {
    since: '7.0.0',
    summary: 'Returns summaries and arguments.',
    tips: ['nondeterministic_output_order'],
  },
  'COMMAND|GETKEYS command [argument...]': { summary: 'Returns the keys of a request.' },
  'COMMAND|GETKEYSANDFLAGS command [argument...]': {
    since: '7.0.0',
    summary: 'Returns the keys of a request, and how it uses them.',
  },
  'COMMAND|INFO [command...]': {
    summary: 'Returns arities, flags and the positions of keys.',
    tips: ['nondeterministic_output_order'],
    history: [['7.0.0', 'Needs no argument.']],
  },
  'COMMAND|LIST [FILTERBY <MODULE name|ACLCAT category|PATTERN pattern>]': {
    since: '7.0.0',
    summary: 'Lists the names of commands and subcommands.',
    tips: ['nondeterministic_output_order'],
  },
  CONFIG: {
    since: '2.0.0',
    helpSince: '5.0.0',
    summary: 'Shows and changes settings.',
    flags: ['admin', 'noscript', 'loading', 'stale'],
    dispatch: ['ordered'],
  },
  'CONFIG|GET pattern...': {
    summary: 'Returns the settings with matching names.',
    history: [['7.0.0', 'One call can name several settings.']],
  },
  'CONFIG|RESETSTAT': {
    summary: 'Resets the statistics of INFO.',
    tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
  },
  'CONFIG|REWRITE': {
    since: '2.8.0',
    summary: 'Returns OK if the directory keeps the changed settings.',
    tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
  },
  'CONFIG|SET <name value>...': {
    summary: 'Changes settings.',
    tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
    history: [['7.0.0', 'One call can name several settings.']],
  },
  DBSIZE: { since: '1.0.0', summary: 'Counts the keys of the database.' },
  DEBUG: {
    since: '1.0.0',
    summary: 'Helps to test clients and to compare peers.',
    flags: ['admin', 'noscript', 'loading', 'stale'],
    dispatch: ['ordered'],
  },
  'DEBUG|DIGEST': { summary: 'Returns a digest of all data.' },
  'DEBUG|DIGEST-VALUE [key...]': { summary: 'Returns a digest of each value.' },
  'DEBUG|ERROR text': { summary: 'Returns the text as an error.' },
  'DEBUG|OBJECT key': {
    summary: 'Returns the encoding and the serialized size of a value.',
    keyFlags: ['RO'],
  },
  'DEBUG|POPULATE count [prefix] [size]': { summary: 'Creates numbered strings, and keeps existing keys.' },
  'DEBUG|PROTOCOL type': { summary: 'Returns a fixed reply of a RESP3 type.' },
  'DEBUG|RELOAD': { summary: 'Converts each value to the RDB format and back, in a store without a log.' },
  'DEBUG|SET-ACTIVE-EXPIRE bit': {
    summary: 'Stops or resumes the removal of expired keys in the background.',
  },
  'DEBUG|SLEEP timeout': { summary: 'Delays this connection for a number of seconds.', dispatch: ['waits'] },
  'FLUSHALL [ASYNC|SYNC]': {
    since: '1.0.0',
    summary: 'Empties all databases.',
    history: [
      ['4.0.0', 'New: ASYNC.'],
      ['6.2.0', 'New: SYNC.'],
    ],
  },
  'FLUSHDB [ASYNC|SYNC]': {
    since: '1.0.0',
    summary: 'Empties the selected database.',
    history: [
      ['4.0.0', 'New: ASYNC.'],
      ['6.2.0', 'New: SYNC.'],
    ],
  },
  'INFO [section...]': {
    since: '1.0.0',
    summary: 'Returns the state and the statistics of this process.',
    flags: ['loading', 'stale'],
    categories: ['dangerous'],
    tips: ['nondeterministic_output', 'request_policy:all_shards', 'response_policy:special'],
    dispatch: ['ordered'],
    history: [['7.0.0', 'One call can name several sections.']],
  },
  LASTSAVE: {
    since: '1.0.0',
    summary: 'Returns the Unix second of the last save, or of the start.',
    flags: ['loading', 'stale', 'fast'],
    categories: ['admin', 'dangerous'],
    tips: ['nondeterministic_output'],
  },
  LATENCY: {
    since: '2.8.13',
    summary: 'Shows how long commands take.',
    flags: ['admin', 'noscript', 'loading', 'stale'],
    dispatch: ['ordered'],
  },
  'LATENCY|DOCTOR': {
    summary: 'Summarizes the spikes in words.',
    tips: ['nondeterministic_output', 'request_policy:all_nodes', 'response_policy:special'],
  },
  'LATENCY|GRAPH event': {
    summary: 'Draws the spikes as bars.',
    tips: ['nondeterministic_output', 'request_policy:all_nodes', 'response_policy:special'],
  },
  'LATENCY|HISTOGRAM [command...]': {
    since: '7.0.0',
    summary: 'Counts the calls that took at most 1, 2, 4 and more microseconds.',
    tips: ['nondeterministic_output', 'request_policy:all_nodes', 'response_policy:special'],
  },
  'LATENCY|HISTORY event': {
    summary: 'Lists the recent spikes.',
    tips: ['nondeterministic_output', 'request_policy:all_nodes', 'response_policy:special'],
  },
  'LATENCY|LATEST': {
    summary: 'Returns the last and the longest spike.',
    tips: ['nondeterministic_output', 'request_policy:all_nodes', 'response_policy:special'],
  },
  'LATENCY|RESET [event...]': {
    summary: 'Forgets the spikes.',
    tips: ['request_policy:all_nodes', 'response_policy:agg_sum'],
  },
  'LOLWUT [VERSION count]': {
    since: '5.0.0',
    summary: 'Draws a picture, and names the version.',
    flags: ['readonly', 'fast'],
  },
  MEMORY: { since: '4.0.0', summary: 'Shows memory usage.', dispatch: ['ordered'] },
  'MEMORY|DOCTOR': {
    summary: 'Summarizes memory usage in words.',
    tips: ['nondeterministic_output', 'request_policy:all_shards', 'response_policy:special'],
  },
  'MEMORY|MALLOC-STATS': {
    summary: 'Names the allocator.',
    tips: ['nondeterministic_output', 'request_policy:all_shards', 'response_policy:special'],
  },
  'MEMORY|PURGE': {
    summary: 'Does nothing, because free memory returns to the system every second.',
    tips: ['request_policy:all_shards', 'response_policy:all_succeeded'],
  },
  'MEMORY|STATS': {
    summary: 'Returns the sizes of the data and of the process.',
    tips: ['nondeterministic_output', 'request_policy:all_shards', 'response_policy:special'],
  },
  'MEMORY|USAGE key [SAMPLES count]': { summary: 'Returns the exact size of a key with its value.' },
  MODULE: { since: '4.0.0', helpSince: '5.0.0', summary: 'Shows modules.', flags: ['admin', 'noscript'] },
  'MODULE|LIST': {
    summary: 'Returns an empty list, because modules cannot be loaded.',
    tips: ['nondeterministic_output_order'],
  },
  MONITOR: {
    since: '1.0.0',
    summary: 'Receives the commands of all Redis clients of this process.',
    flags: ['admin', 'noscript', 'loading', 'stale'],
  },
  'HOLDFAST.WAITREPLICAS replicas milliseconds': {
    summary: 'Waits until a number of Redis replicas have all acknowledged writes.',
    flags: ['admin', 'noscript'],
    dispatch: ['ordered', 'waits'],
  },
  'PSYNC replication-id offset [FAILOVER]': {
    since: '2.8.0',
    summary: 'Starts or continues the command stream for a Redis replica.',
    flags: ['admin', 'noscript', 'no_async_loading', 'no_multi'],
    dispatch: ['ordered', 'fromReplicas'],
  },
  'REPLCONF [argument...]': {
    since: '3.0.0',
    summary: 'Declares the properties or the offset of a Redis replica.',
    flags: ['admin', 'noscript', 'loading', 'stale', 'allow_busy'],
    dispatch: ['neverQueued', 'fromReplicas'],
  },
  'REPLICAOF <host|NO> <port|ONE> [REPLACE|FORCE]': {
    since: '5.0.0',
    summary: 'Follows a Redis server, or cuts over from it with NO ONE.',
    flags: ['admin', 'noscript', 'stale', 'no_async_loading'],
  },
  ROLE: {
    since: '2.8.12',
    summary: 'Returns whether this peer leads the first shard.',
    flags: ['noscript', 'loading', 'stale', 'fast'],
    categories: ['admin', 'dangerous'],
  },
  SAVE: {
    since: '1.0.0',
    summary: 'Writes dump.rdb, while other clients continue.',
    flags: ['admin', 'noscript', 'no_async_loading', 'no_multi'],
    dispatch: ['ordered'],
  },
  'SHUTDOWN [NOSAVE|SAVE] [NOW] [FORCE] [ABORT]': {
    since: '1.0.0',
    summary: 'Asks the application to close the store.',
    flags: ['admin', 'noscript', 'loading', 'stale', 'no_multi', 'allow_busy'],
    dispatch: ['ordered'],
    history: [['7.0.0', 'New: NOW, FORCE, ABORT.']],
  },
  'SLAVEOF <host|NO> <port|ONE> [REPLACE|FORCE]': {
    since: '1.0.0',
    summary: 'The older name of REPLICAOF.',
    flags: ['admin', 'noscript', 'stale', 'no_async_loading'],
  },
  SLOWLOG: {
    since: '2.2.12',
    helpSince: '6.2.0',
    summary: 'Shows slow commands.',
    flags: ['admin', 'loading', 'stale'],
    dispatch: ['ordered'],
  },
  'SLOWLOG|GET [count]': {
    summary: 'Returns the newest entries: 10 by default, all for -1.',
    tips: ['request_policy:all_nodes', 'nondeterministic_output'],
    history: [['4.0.0', 'Shows the client of each entry.']],
  },
  'SLOWLOG|LEN': {
    summary: 'Counts the entries.',
    tips: ['request_policy:all_nodes', 'response_policy:agg_sum', 'nondeterministic_output'],
  },
  'SLOWLOG|RESET': {
    summary: 'Removes all entries.',
    tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
  },
  'SWAPDB index index': { since: '4.0.0', summary: 'Exchanges the keys of two databases.' },
  SYNC: {
    since: '1.0.0',
    summary: 'Sends a snapshot, and then all writes.',
    flags: ['admin', 'noscript', 'no_async_loading', 'no_multi'],
    dispatch: ['ordered', 'fromReplicas'],
  },
  TIME: { since: '2.6.0', summary: 'Returns the Unix time as seconds and microseconds.' },
};
