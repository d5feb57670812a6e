/** What the keys screen needs from the memory of this process, or from the server that has the data. */
import { HoldfastError } from '../../base/errors.ts';
import type { ValueRow } from '../../native/addon.ts';
import type { Database, KeyType } from '../protocol.ts';

/** Longer names are cut, so that a page of a folder has a limited size. */
export const NAME_BYTES_MAX = 4_096;

export interface Key {
  readonly db: number;
  readonly name: Buffer;
}

/** The keys of a folder. */
export interface Selection {
  readonly db: number;
  readonly prefix: Buffer;
  readonly pattern: Buffer | undefined;
  readonly type: KeyType | undefined;
}

export interface KeyFacts {
  readonly type: string;
  readonly bytes: number;
  /** Negative without an expiry. */
  readonly ttlMs: number;
}

/** Receives a key. `name` has one character for each byte, and `length` is that of the whole name. */
export type Visit = (
  name: string,
  length: number,
  bytes: number,
  type: string | undefined,
  ttlMs: number,
) => void;

/** Selects a page of a collection, or with `row` one of its rows. Each cell is cut to `bytes` from `offset` on. */
export interface RowWindow {
  readonly cursor: string | undefined;
  /** Only for a sorted set and a stream: reads from the end. The cursor of a sorted set then also counts from there. */
  readonly isReversed?: boolean;
  readonly row?: number;
  readonly offset: number;
  readonly bytes: number;
}

export interface Rows {
  readonly rows: readonly ValueRow[];
  readonly next: string | undefined;
}

/** The methods reject with `NOPERM` for what the user may not read, and with `NOT_FOUND` for a missing key. */
export interface KeySource {
  databases(): Promise<Database[]>;
  /** Passes each key that the user may read to `visit`. Yields the progress, from 0 to 1, after each slice of the work. */
  scan(selection: Selection, visit: Visit): AsyncIterable<number>;
  /** Returns the type and the expiry of keys that `scan` has visited without a type. */
  describe(names: readonly Buffer[]): Promise<Omit<KeyFacts, 'bytes'>[]>;
  details(key: Key): Promise<KeyFacts & { readonly encoding: string; readonly length: number }>;
  /** A string has one row with one cell. */
  rows(key: Key, type: KeyType, window: RowWindow): Promise<Rows>;
}

/** For each type: the command that returns its length, and a request that reads its content. */
export const READS: Readonly<Record<KeyType, { length: string; content: readonly [string, ...string[]] }>> = {
  string: { length: 'STRLEN', content: ['GETRANGE', '0', '0'] },
  list: { length: 'LLEN', content: ['LRANGE', '0', '0'] },
  set: { length: 'SCARD', content: ['SSCAN', '0'] },
  zset: { length: 'ZCARD', content: ['ZRANGE', '0', '0'] },
  hash: { length: 'HLEN', content: ['HSCAN', '0'] },
  stream: { length: 'XLEN', content: ['XRANGE', '-', '+'] },
};

export const missingKey = () => new HoldfastError('NOT_FOUND', 'the key does not exist');
