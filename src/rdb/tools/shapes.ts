/** Types for the keys and values of an RDB file. */
import type { RdbType } from '../filter.ts';

/** A string, or a Buffer, depending on the `strings` option. */
export type RdbBytes = Buffer | string;

/** A 64-bit integer: a number, or a bigint above 2^53. */
export type RdbCount = number | bigint;

/** A field of a hash. */
export interface RdbField<B extends RdbBytes = RdbBytes> {
  field: B;
  value: B;
  /** Unix time in milliseconds. */
  expireAtMs?: number;
}

/** A member of a sorted set. */
export interface RdbMember<B extends RdbBytes = RdbBytes> {
  member: B;
  score: number;
}

/** An entry of a stream. */
export interface RdbStreamEntry<B extends RdbBytes = RdbBytes> {
  /** Unix time in milliseconds and a sequence number, such as `'1700000000000-0'`. */
  id: string;
  fields: [field: B, value: B][];
}

/** An entry that was delivered but not acknowledged. */
export interface RdbPending {
  id: string;
  /** Unix time in milliseconds. */
  deliveredAtMs: number;
  deliveries: RdbCount;
}

/** A consumer of a group. */
export interface RdbConsumer<B extends RdbBytes = RdbBytes> {
  name: B;
  /** Unix time in milliseconds of its last attempt to read. */
  seenAtMs: number;
  /**
   * Unix time in milliseconds at which it last received an entry; -1: never. Equal to `seenAtMs` in files
   * before Redis 7.2.
   */
  activeAtMs: number;
  /** Ids of its pending entries. They are also in the group's `pending`. */
  pending: string[];
}

/** A consumer group. */
export interface RdbGroup<B extends RdbBytes = RdbBytes> {
  name: B;
  /** Id of the last delivered entry. */
  lastId: string;
  /** Number of entries read; -1: unknown. */
  entriesRead: RdbCount;
  /** Each entry belongs to exactly one consumer. */
  pending: RdbPending[];
  consumers: RdbConsumer<B>[];
}

/** A stream. */
export interface RdbStream<B extends RdbBytes = RdbBytes> {
  entries: RdbStreamEntry<B>[];
  /** Greatest id ever added. */
  lastId: string;
  /** Greatest id that was deleted. Not in files before Redis 7.0. */
  maxDeletedId?: string;
  /** Number of entries ever added. Not in files before Redis 7.0. */
  entriesAdded?: RdbCount;
  groups: RdbGroup<B>[];
}

/** A module value. Only the module can interpret it. */
export interface RdbModule {
  /** Name of the module, nine characters. */
  name: string;
  /** Version of the module's encoding. */
  version: number;
  /** The bytes in the file, including the module id. */
  raw: Buffer;
}

/** Properties of every key. */
export interface RdbKeyHead<B extends RdbBytes = RdbBytes> {
  /** Database number. */
  db: number;
  key: B;
  /** Unix time in milliseconds. */
  expireAtMs?: number;
  /** Seconds since the last access. Only in files from servers with an LRU policy. */
  idleS?: RdbCount;
  /** Access frequency on a logarithmic scale, 0 to 255. Only in files from servers with an LFU policy. */
  freq?: number;
}

/** A value and its type. */
export type RdbTyped<B extends RdbBytes = RdbBytes> =
  | { type: 'string'; value: B }
  /** From head to tail. */
  | { type: 'list'; value: B[] }
  | { type: 'set'; value: B[] }
  | { type: 'hash'; value: RdbField<B>[] }
  | { type: 'zset'; value: RdbMember<B>[] }
  | { type: 'stream'; value: RdbStream<B> }
  | { type: 'module'; value: RdbModule };

/** How the value is stored in the file. */
export interface RdbStorage {
  /** Name of the encoding, such as `listpack`, `intset` or `plain`. */
  encoding: string;
  /** The numeric RDB type code. */
  rdbType: number;
  /** Offset of the record, after its expiry. */
  offset: number;
  /** With `oversized: 'parts'`: number of the part, starting at 0. Only if there are several. */
  part?: number;
  /** With `oversized: 'parts'`: whether another part follows. */
  more?: boolean;
}

/** A key read from an RDB file. */
export type RdbKey<B extends RdbBytes = Buffer> = RdbKeyHead<B> & RdbTyped<B> & RdbStorage;

/** A key without its value, which exceeded the limit (`oversized: 'omit'`). */
export type RdbOmittedKey<B extends RdbBytes = Buffer> = RdbKeyHead<B> &
  RdbStorage & { type: RdbType; value?: undefined; omitted: true };

/** Values for {@link writeRdb}. */
export type RdbWritten =
  | { type: 'string'; value: string | Uint8Array | number | bigint }
  | { type: 'list'; value: Iterable<string | Uint8Array> }
  | { type: 'set'; value: Iterable<string | Uint8Array> }
  | {
      type: 'hash';
      value:
        | Iterable<RdbWrittenField>
        | ReadonlyMap<string | Uint8Array, string | Uint8Array>
        | Readonly<Record<string, string | Uint8Array>>;
    }
  | {
      type: 'zset';
      value:
        | Iterable<{ member: string | Uint8Array; score: number }>
        | ReadonlyMap<string | Uint8Array, number>
        | Readonly<Record<string, number>>;
    }
  | { type: 'stream'; value: RdbStream }
  | { type: 'module'; value: { raw: Uint8Array } };

/** A hash field for {@link writeRdb}. */
export interface RdbWrittenField {
  field: string | Uint8Array;
  value: string | Uint8Array;
  /** Unix time in milliseconds. Requires RDB version 12. */
  expireAtMs?: number;
}

/** A key for {@link writeRdb}. Keys returned by `readRdb` are accepted. */
export type RdbWrittenKey = {
  /** Default: 0. */
  db?: number;
  key: string | Uint8Array;
  /** Unix time in milliseconds. Default: no expiry. */
  expireAtMs?: number;
  /** Seconds since the last access. */
  idleS?: RdbCount;
  /** Access frequency, 0 to 255. */
  freq?: number;
  /** Whether another part of this key follows. See `oversized: 'parts'` of `readRdb`. */
  more?: boolean;
} & RdbWritten;
