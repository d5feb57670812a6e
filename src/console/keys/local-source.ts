/** Reads keys from the memory of this process. That needs no majority, so the data can be as old as that of `store.local`. */

import { HoldfastError } from '../../base/errors.ts';
import { stopwatchMs } from '../../base/histogram.ts';
import { nextTurn } from '../../base/timers.ts';
import {
  type KeyBatch,
  type KeyQuery,
  native,
  type ValuePart,
  type ValueWindow,
} from '../../native/addon.ts';
import { inspectWhenUnlocked } from '../../native/inspection.ts';
import { shardOfSlot } from '../../requests/route.ts';
import { type Database, KEY_TYPES, type KeyType, PAGE_ROWS } from '../protocol.ts';
import { entriesBackward, membersBackward, type PartReader } from './backward.ts';
import type { KeyRules } from './key-rules.ts';
import {
  type Key,
  type KeySource,
  missingKey,
  NAME_BYTES_MAX,
  type Rows,
  type RowWindow,
  type Selection,
  type Visit,
} from './source.ts';

/**
 * The time after which a scan lets the application continue. It is half as long as the application's last turn, within
 * these limits. With a fixed slice of 1 ms, an application with turns of 10 ms would make the scan eleven times slower.
 */
const SLICE_MS = { min: 1, max: 3 } as const;
const KEYS_PER_CALL = 256;
const FACTS_PER_KEY = 4;
/** Selects only the facts about a key. */
export const NO_ROWS: ValueWindow = { fromId: '0-0', skip: 0, rows: 0, offset: 0, cellBytes: 0 };

let lastTurn: Promise<void> = Promise.resolve();

/** Resolves in a turn of the event loop in which no other scan runs. Otherwise the slices of several scans would add up. */
export function ownTurn(): Promise<void> {
  lastTurn = lastTurn.then(() => nextTurn());
  return lastTurn;
}

/** Waits for a turn, and returns the time at which its slice ends. */
async function nextSlice(): Promise<number> {
  const pausedAtMs = stopwatchMs();
  await ownTurn();
  const nowMs = stopwatchMs();
  return nowMs + Math.min(Math.max((nowMs - pausedAtMs) / 2, SLICE_MS.min), SLICE_MS.max);
}

function visitBatch({ names, facts }: KeyBatch, types: readonly string[], visit: Visit): void {
  const text = names.toString('latin1');
  for (let at = 0, start = 0; at < facts.length; at += FACTS_PER_KEY) {
    const length = facts[at] ?? 0;
    const end = start + Math.min(length, NAME_BYTES_MAX);
    visit(text.slice(start, end), length, facts[at + 2] ?? 0, types[facts[at + 1] ?? 0], facts[at + 3] ?? -1);
    start = end;
  }
}

/** Returns a part of a value from its shard, without a check of the ACL, or `null` if the key does not exist. */
export function partOf(
  keyspaces: readonly number[],
  { db, name }: Key,
  window: ValueWindow,
): ValuePart | null {
  return native.browseValue(
    keyspaces[shardOfSlot(native.slotOf(name), keyspaces.length)] ?? 0,
    db,
    name,
    window,
  );
}

/** The keys in this process, if it holds all shards. */
export class LocalSource implements KeySource {
  readonly #keyspaces: readonly number[];
  readonly #rules: KeyRules;

  constructor(keyspaces: readonly number[], rules: KeyRules) {
    this.#keyspaces = keyspaces;
    this.#rules = rules;
  }

  async databases(): Promise<Database[]> {
    const shards = this.#keyspaces.map((id) => native.databaseSizes(id));
    const keysOf = (db: number) => shards.reduce((sum, sizes) => sum + (sizes[db]?.[0] ?? 0), 0);
    return this.#rules.databasesOf((shards[0] ?? []).map((_, db) => keysOf(db)));
  }

  async *scan({ db, prefix, pattern, type }: Selection, visit: Visit): AsyncIterable<number> {
    this.#rules.requireScan(db);
    const allowed = this.#rules.listedPatterns;
    const query: KeyQuery = {
      database: db,
      prefix,
      ...(pattern && { pattern }),
      ...(!allowed.includes('*') && { allowed: allowed.map((one) => Buffer.from(one, 'latin1')) }),
      types: type === undefined ? KEY_TYPES : [type],
      count: KEYS_PER_CALL,
      nameBytesMax: NAME_BYTES_MAX,
    };
    for (const [shard, id] of this.#keyspaces.entries()) {
      let batch: KeyBatch | undefined;
      while (batch?.cursor !== 0) {
        const endMs = await nextSlice();
        do {
          const cursor: number = batch?.cursor ?? 0;
          batch = await inspectWhenUnlocked(() => native.browseKeys(id, cursor, query));
          visitBatch(batch, query.types, visit);
        } while (batch.cursor !== 0 && stopwatchMs() < endMs);
        yield (shard + batch.done) / this.#keyspaces.length;
      }
    }
  }

  async describe(names: readonly Buffer[]): Promise<[]> {
    if (names.length > 0)
      throw new HoldfastError('INTERNAL', 'a scan of the memory reports the type of each key');
    return [];
  }

  async details(key: Key): ReturnType<KeySource['details']> {
    const part = await inspectWhenUnlocked(() => this.#read(key, NO_ROWS));
    const { typeName: type, memory: bytes, ttlMs, encoding, length } = part;
    return { type, bytes, ttlMs, encoding, length };
  }

  rows(key: Key, type: KeyType, window: RowWindow): Promise<Rows> {
    return inspectWhenUnlocked(() => this.#rows(key, type, window));
  }

  #rows(key: Key, type: KeyType, { cursor, isReversed, row, offset, bytes }: RowWindow): Rows {
    const read: PartReader = (window) => {
      const part = this.#read(key, { ...NO_ROWS, offset, cellBytes: bytes, ...window });
      if (part.typeName !== type) throw missingKey();
      return part;
    };
    if (isReversed && type === 'stream') return entriesBackward(read, cursor);
    // The cursor of a stream is the id of the first entry of a page. For other types it is its position.
    const first = type === 'stream' ? 0 : Number(cursor ?? 0);
    const fromId = (type === 'stream' && cursor) || NO_ROWS.fromId;
    const rowsMax = row === undefined ? PAGE_ROWS : 1;
    const skip = first + (row ?? 0);
    if (isReversed) return membersBackward(read, skip, rowsMax);
    const { rows, hasMore } = read({ fromId, skip, rows: rowsMax });
    if (!hasMore || row !== undefined) return { rows, next: undefined };
    if (type !== 'stream') return { rows, next: String(first + rows.length) };
    const following = read({ fromId, skip: rows.length, rows: 1 });
    return { rows, next: following.rows[0]?.cells[0]?.[0].toString() };
  }

  #read(key: Key, window: ValueWindow): ValuePart {
    this.#rules.requireKey(key);
    const part = partOf(this.#keyspaces, key, window);
    if (part === null) throw missingKey();
    this.#rules.requireContent(key, part.typeName as KeyType);
    return part;
  }
}
