/** The functions of the addon for the console. They read the memory of this process, and change no access time. */

/** Selects keys. */
export interface KeyQuery {
  readonly database: number;
  readonly prefix: Buffer;
  /** A glob pattern for the whole name. */
  readonly pattern?: Buffer;
  /** Glob patterns of which one must match, from the ACL. Default: all keys are allowed. */
  readonly allowed?: readonly Buffer[];
  /** The results of `TYPE` that are wanted. */
  readonly types: readonly string[];
  /** The approximate number of keys to look at, including those that do not match. */
  readonly count: number;
  /** Longer names are cut. */
  readonly nameBytesMax: number;
}

/** Some keys. They are packed, because an object for each key would take longer than reading it. */
export interface KeyBatch {
  /** The names, without separators. */
  readonly names: Buffer;
  /** Four numbers for each key: the whole length of its name, its index in `types`, its memory, and its `PTTL`. */
  readonly facts: Float64Array;
  /** The cursor for the next call, or 0 after the last key. */
  readonly cursor: number;
  /** The part of the shard that has been read, from 0 to 1. */
  readonly done: number;
}

/** Selects a part of a value. Hashes and sets are in the order of insertion. */
export interface ValueWindow {
  /** For a stream, the smallest id, such as `0-0`. */
  readonly fromId: string;
  /** The number of elements to skip. */
  readonly skip: number;
  /** The greatest number of elements. There are fewer if their cells are long. */
  readonly rows: number;
  /** The first byte of each cell, and the greatest number of its bytes. */
  readonly offset: number;
  readonly cellBytes: number;
}

/** An element, such as a field and its value. A string has one row with one cell. */
export interface ValueRow {
  readonly cells: readonly (readonly [selected: Buffer, wholeLength: number])[];
  /** The number of further cells of a stream entry. */
  readonly omitted: number;
}

/** A key with a part of its value. */
export interface ValuePart {
  readonly typeName: string;
  readonly encoding: string;
  readonly memory: number;
  /** -1 without an expiry. */
  readonly ttlMs: number;
  /** The bytes of a string, or the number of elements. */
  readonly length: number;
  readonly rows: readonly ValueRow[];
  readonly hasMore: boolean;
}

/** `id` is the keyspace of a shard. */
export interface NativeBrowse {
  /** Returns the next keys. The first cursor is 0. Throws `ERR` if the pattern needs too many steps. */
  browseKeys(id: number, cursor: number, query: KeyQuery): KeyBatch;
  /** Returns `null` if the shard does not have the key. */
  browseValue(id: number, database: number, key: Buffer, window: ValueWindow): ValuePart | null;
}
