/** Reads keys from the memory of this process. That needs no majority, so the data can be as old as that of `store.local`. */
import { shardOfSlot } from '../../engine/router.js';
import { HoldfastError } from '../../errors.js';
import { stopwatchMs } from '../../histogram.js';
import { limits } from '../../limits.js';
import { native } from '../../native/addon.js';
import type { KeyBatch, KeyQuery, ValuePart, ValueWindow } from '../../native/addon-browse.js';
import { describeDenial } from '../../resp/acl/gate.js';
import type { Permissions } from '../../resp/acl/permissions.js';
import { nextTurn } from '../../timers.js';
import { badRequest } from '../input.js';
import { type Database, KEY_TYPES, type KeyType } from '../protocol.js';
import {
  type Key,
  type KeySource,
  missingKey,
  NAME_BYTES_MAX,
  PAGE_ROWS,
  READS,
  type Rows,
  type RowWindow,
  type Selection,
  type Visit,
} from './source.js';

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
function ownTurn(): Promise<void> {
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

/** The keys in this process. Its reads bypass the commands, so it asks the ACL about a command with the same result. */
export class LocalSource implements KeySource {
  readonly #keyspaces: readonly number[];
  readonly #permissions: Permissions;
  readonly #username: string;

  constructor(keyspaces: readonly number[], permissions: Permissions, username: string) {
    this.#keyspaces = keyspaces;
    this.#permissions = permissions;
    this.#username = username;
  }

  async databases(): Promise<Database[]> {
    const shards = this.#keyspaces.map((id) => native.databaseSizes(id));
    const isCounted = this.#permissions.readablePatterns.includes('*');
    return (shards[0] ?? []).flatMap((_, db) => {
      const keys = shards.reduce((sum, sizes) => sum + (sizes[db]?.[0] ?? 0), 0);
      if (db !== 0 && (keys === 0 || this.#denialOf('SELECT', String(db)))) return [];
      return isCounted ? { db, keys } : { db };
    });
  }

  async *scan({ db, prefix, pattern, type }: Selection, visit: Visit): AsyncIterable<number> {
    this.#require(db, 'SCAN', '0');
    const allowed = this.#permissions.readablePatterns;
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
          batch = native.browseKeys(id, batch?.cursor ?? 0, query);
          visitBatch(batch, query.types, visit);
        } while (batch.cursor !== 0 && stopwatchMs() < endMs);
        yield (shard + batch.done) / this.#keyspaces.length;
      }
    }
  }

  async describe(names: readonly Buffer[]): Promise<[]> {
    if (names.length > 0) throw new Error('a scan of the memory reports the type of each key');
    return [];
  }

  async details(key: Key): ReturnType<KeySource['details']> {
    const { typeName: type, memory: bytes, ttlMs, encoding, length } = this.#read(key, NO_ROWS);
    return { type, bytes, ttlMs, encoding, length };
  }

  async rows(key: Key, type: KeyType, { cursor, row, offset, bytes }: RowWindow): Promise<Rows> {
    // The cursor of a stream is the id of the first entry of a page. For other types it is its position.
    const first = type === 'stream' ? 0 : Number(cursor ?? 0);
    const fromId = (type === 'stream' && cursor) || NO_ROWS.fromId;
    const rowsMax = row === undefined ? PAGE_ROWS : 1;
    const window = { fromId, skip: first + (row ?? 0), rows: rowsMax, offset, cellBytes: bytes };
    const { rows, hasMore, typeName } = this.#read(key, window);
    if (typeName !== type) throw missingKey();
    if (!hasMore || row !== undefined) return { rows, next: undefined };
    if (type !== 'stream') return { rows, next: String(first + rows.length) };
    const following = this.#read(key, { ...window, skip: rows.length, rows: 1 });
    return { rows, next: following.rows[0]?.cells[0]?.[0].toString() };
  }

  #read({ db, name }: Key, window: ValueWindow): ValuePart {
    // The second check needs the type. Without the first one, `NOT_FOUND` would reveal which foreign keys exist.
    this.#require(db, 'TYPE', name);
    const part = partOf(this.#keyspaces, { db, name }, window);
    if (part === null) throw missingKey();
    const [command, ...rest] = READS[part.typeName as KeyType].content;
    this.#require(db, command, name, ...rest);
    return part;
  }

  #denialOf(...argv: readonly (string | Buffer)[]) {
    return this.#permissions.denialOf(argv.map((word) => Buffer.from(word)));
  }

  #require(db: number, ...argv: readonly (string | Buffer)[]): void {
    const denial = (db !== 0 && this.#denialOf('SELECT', String(db))) || this.#denialOf(...argv);
    if (denial) throw new HoldfastError('NOPERM', `NOPERM ${describeDenial(denial, this.#username)}`);
    if (db >= limits.databases) throw badRequest(`db must be below ${limits.databases}`);
  }
}
