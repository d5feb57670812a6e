/**
 * One page of a folder of the prefix tree. Each request reads all keys, and keeps only the entries of its page. So the
 * counts are complete, and the memory does not depend on the number of keys, even if each has a folder of its own.
 */
import { stopwatchMs } from '../../base/histogram.ts';
import { toBytes, wholeCharacters } from '../bytes.ts';
import type { Input } from '../input.ts';
import { compareNames } from '../natural-order.ts';
import { DELIMITER, type Folder, KEY_TYPES, type KeyEntry, type TreeProgress } from '../protocol.ts';
import { type KeySource, NAME_BYTES_MAX, type Selection, type Visit } from './source.ts';

const ENTRIES_MAX = 500;
/** A page ends early when its names have this length together. */
const PAGE_BYTES_MAX = 128 * 1024;
const PATTERN_BYTES_MAX = 256;
const PROGRESS_EVERY_MS = 100;
/** The kind of the last entry of the previous page, `f` for a folder or `k` for a key, and its name in hex digits. */
const CURSOR = new RegExp(`^[fk](?:[\\da-f]{2}){0,${NAME_BYTES_MAX}}$`);

/** A subfolder or a key. */
interface Entry {
  /** The whole name, with one character for each byte, so that strings compare like the bytes. */
  readonly name: string;
  count: number;
  bytes: number;
  key?: { readonly length: number; readonly type: string | undefined; readonly ttlMs: number };
}

const bufferOf = (name: string): Buffer => Buffer.from(name, 'latin1');

/** Collects the entries with the smallest names after a cursor. */
class FirstEntries {
  readonly #after: string | undefined;
  #entries = new Map<string, Entry>();
  /** Greater names have been dropped. It only falls, so each entry that remains has received all of its keys. */
  #ceiling: string | undefined;

  constructor(after: string | undefined) {
    this.#after = after;
  }

  /** Counts a key for the entry `name`. Returns the entry, unless it belongs to another page. */
  add(name: string, bytes: number): Entry | undefined {
    if (this.#ceiling !== undefined && compareNames(name, this.#ceiling) > 0) return undefined;
    if (this.#after !== undefined && compareNames(name, this.#after) <= 0) return undefined;
    let entry = this.#entries.get(name);
    if (entry === undefined) {
      // A slice of a string keeps the whole string in memory, which here has the names of many other keys.
      entry = { name: bufferOf(name).toString('latin1'), count: 0, bytes: 0 };
      this.#entries.set(entry.name, entry);
    }
    entry.count++;
    entry.bytes += bytes;
    if (this.#entries.size > 2 * ENTRIES_MAX) {
      const kept = this.sorted();
      this.#entries = new Map(kept.map((one) => [one.name, one]));
      this.#ceiling = kept.at(-1)?.name;
    }
    return entry;
  }

  /** Returns one entry more than a page has, which shows whether another page follows. */
  sorted(): Entry[] {
    return [...this.#entries.values()].sort((a, b) => compareNames(a.name, b.name)).slice(0, ENTRIES_MAX + 1);
  }
}

/** Returns the entries of a page, and the cursor of the next one. */
function pageOf(candidates: readonly Entry[]): { entries: Entry[]; next: string | undefined } {
  let bytes = 0;
  const entries = candidates.slice(0, ENTRIES_MAX).filter(({ name }) => {
    bytes += name.length;
    return bytes <= PAGE_BYTES_MAX;
  });
  const last = entries.length < candidates.length ? entries.at(-1) : undefined;
  return { entries, next: last && `${last.key ? 'k' : 'f'}${bufferOf(last.name).toString('hex')}` };
}

async function keysOf(entries: readonly Entry[], source: KeySource): Promise<KeyEntry[]> {
  const untyped = entries.filter(({ key }) => key && key.type === undefined);
  const described = await source.describe(untyped.map(({ name }) => bufferOf(name)));
  const facts = new Map(untyped.map((entry, at) => [entry, described[at]]));
  return entries.flatMap((entry) => {
    const { name, bytes, key } = entry;
    if (key === undefined) return [];
    const { type = 'none', ttlMs } = facts.get(entry) ?? key;
    const isCut = key.length > name.length;
    return {
      key: toBytes(isCut ? wholeCharacters(bufferOf(name)) : bufferOf(name)),
      ...(isCut && { keyLength: key.length }),
      type,
      bytes,
      ...(ttlMs >= 0 && { ttlMs }),
    };
  });
}

function selectionOf(input: Input): Selection {
  const pattern = input.has('match') ? input.bytes('match', PATTERN_BYTES_MAX) : undefined;
  return {
    db: input.db,
    prefix: input.has('prefix') ? input.bytes('prefix', NAME_BYTES_MAX) : Buffer.alloc(0),
    pattern: pattern?.length ? pattern : undefined,
    type: input.has('type') ? input.oneOf('type', KEY_TYPES) : undefined,
  };
}

/** The stream `tree`. */
export async function* tree(
  input: Input,
  source: KeySource,
  signal: AbortSignal,
): AsyncIterable<TreeProgress | Folder> {
  const selection = selectionOf(input);
  const start = selection.prefix.length;
  const isFlat = input.isSet('isFlat');
  const cursor = input.has('cursor') ? input.text('cursor', CURSOR) : undefined;
  const after = cursor && Buffer.from(cursor.slice(1), 'hex').toString('latin1');
  const isInKeys = cursor?.startsWith('k');
  const folders = isInKeys ? undefined : new FirstEntries(after);
  const keys = new FirstEntries(isInKeys ? after : undefined);
  const total = { count: 0, bytes: 0 };
  const visit: Visit = (name, length, bytes, type, ttlMs) => {
    total.count++;
    total.bytes += bytes;
    const end = isFlat ? 0 : name.indexOf(DELIMITER, start) + 1;
    if (end > 0) return void folders?.add(name.slice(0, end), bytes);
    const entry = keys.add(name, bytes);
    if (entry !== undefined) entry.key = { length, type, ttlMs };
  };
  let reportedAtMs = Number.NEGATIVE_INFINITY;
  for await (const done of source.scan(selection, visit)) {
    signal.throwIfAborted();
    if (stopwatchMs() - reportedAtMs < PROGRESS_EVERY_MS) continue;
    reportedAtMs = stopwatchMs();
    yield { type: 'progress', done };
  }
  const { entries, next } = pageOf([...(folders?.sorted() ?? []), ...keys.sorted()]);
  yield {
    type: 'folder',
    ...total,
    folders: entries.flatMap(({ name, count, bytes, key }) => {
      return key ? [] : { prefix: toBytes(bufferOf(name)), count, bytes };
    }),
    keys: await keysOf(entries, source),
    ...(next && { next }),
  };
}
