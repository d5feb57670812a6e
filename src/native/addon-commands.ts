/**
 * The types of the native command table. `native/src/command/flags.rs` and `key_use.rs` explain each name. The names
 * are also values, so that `test/commands/table.test.ts` can find one that only Rust knows.
 */

/** The flags of Redis that a row or an entry can have. */
export const COMMAND_FLAGS = [
  'admin',
  'allow_busy',
  'blocking',
  'denyoom',
  'fast',
  'loading',
  'movablekeys',
  'no_async_loading',
  'no_auth',
  'no_mandatory_keys',
  'no_multi',
  'noscript',
  'pubsub',
  'readonly',
  'skip_monitor',
  'stale',
  'write',
] as const;

/** A flag of Redis, as `COMMAND INFO` reports it. */
export type CommandFlag = (typeof COMMAND_FLAGS)[number];

/** The ACL categories without their `@`, in the order of Redis. */
export const CATEGORIES = [
  'keyspace',
  'read',
  'write',
  'set',
  'sortedset',
  'list',
  'hash',
  'string',
  'bitmap',
  'hyperloglog',
  'geo',
  'stream',
  'pubsub',
  'admin',
  'fast',
  'slow',
  'blocking',
  'dangerous',
  'connection',
  'transaction',
  'scripting',
] as const;

/** An ACL category without its `@`. */
export type Category = (typeof CATEGORIES)[number];

/** The command tips of Redis that a row or an entry can have. */
export const COMMAND_TIPS = [
  'nondeterministic_output',
  'nondeterministic_output_order',
  'request_policy:all_nodes',
  'request_policy:all_shards',
  'request_policy:multi_shard',
  'request_policy:special',
  'response_policy:all_succeeded',
  'response_policy:one_succeeded',
  'response_policy:agg_logical_and',
  'response_policy:agg_min',
  'response_policy:agg_sum',
  'response_policy:special',
] as const;

/** A hint for clients: whether the reply can vary, and how a client of Redis Cluster combines several nodes. */
export type CommandTip = (typeof COMMAND_TIPS)[number];

/** The flags that a {@link KeyUse} can have. */
export const KEY_FLAGS = [
  'RO',
  'RW',
  'OW',
  'RM',
  'access',
  'insert',
  'update',
  'delete',
  'not_key',
  'variable_flags',
] as const;

/** A flag of a key specification of Redis. */
export type KeyFlag = (typeof KEY_FLAGS)[number];

/** How a command uses one of its keys. Only the keys of a row with `keys: 'found'` have a position here. */
export interface KeyUse {
  readonly flags: readonly KeyFlag[];
  /** The position of the key. With `counted` it is that of `numkeys`, and with `keyword` the first possible one. */
  readonly index?: number;
  /** Whether the keys follow their number. */
  readonly counted?: boolean;
  /** With `counted`: the distance between the keys. Default: 1. */
  readonly step?: number;
  /** The word before the key, such as `STORE`. */
  readonly keyword?: string;
}

/** The elements that a write can add to a list or a sorted set. */
export interface PushFact {
  /** The position of the destination in `argv`, or `option` if an option such as `STORE` names it. */
  readonly key: number | 'option';
  /** With `step`, each group of that many arguments after the key adds at most one element. */
  readonly count: 'one' | 'many' | { readonly step: number };
}

/** A row of the native command table. */
export interface CommandFact {
  /** In lower case. */
  readonly name: string;
  /** The length of `argv`. If negative, its absolute value is the minimum. */
  readonly arity: number;
  /** Whether the command goes through the log. */
  readonly write: boolean;
  /** Whether the command may need memory, as the flag `denyoom` in Redis. */
  readonly grows: boolean;
  /**
   * The positions of the keys among the arguments, as in Redis. `all`: the command may access any key.
   * `none`: it has no keys. `found`: they depend on the arguments, use `native.keysOf`.
   */
  readonly keys:
    | { first: number; last: number; step: number }
    | { counted: number }
    | 'all'
    | 'none'
    | 'found';
  /** The use of the first key, the second key, and so on. The last item applies to all further keys. */
  readonly keyUses: readonly KeyUse[];
  /** The flags that do not follow from `write`, `grows` and `keys`. */
  readonly flags: readonly CommandFlag[];
  /** The categories that do not follow from the flags. */
  readonly categories: readonly Category[];
  readonly tips: readonly CommandTip[];
  /** Whether a cluster client sends the command to each master, which runs it only on its own shards. */
  readonly isPerNode: boolean;
  /** `null` if the command cannot serve a blocked client. */
  readonly push: PushFact | null;
  readonly subcommands: readonly CommandFact[];
}
