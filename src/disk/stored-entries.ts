import type { NativeLogEntries } from '../native/addon.ts';
import { entryOf } from '../raft/log.ts';
import type { Entry, LogIndex, Term } from '../raft/types.ts';
import { onLogFiles } from './disk-errors.ts';

/**
 * The entries after the base of a log that was just read. They stay on disk, because there can be millions (rule R11).
 * The iterators are for tools that work on a stopped store: they block, and throw `CORRUPT` or `IO`.
 */
export class StoredEntries {
  readonly native: NativeLogEntries;
  readonly #baseIndex: LogIndex;

  constructor(native: NativeLogEntries, baseIndex: LogIndex) {
    this.native = native;
    this.#baseIndex = baseIndex;
  }

  /** The index of the last entry, or that of the base. */
  get lastIndex(): LogIndex {
    return this.native.lastIndex();
  }

  get length(): number {
    return this.lastIndex - this.#baseIndex;
  }

  /** Returns undefined if `index` is before the base or after the end. */
  termAt(index: LogIndex): Term | undefined {
    return this.native.termAt(index) ?? undefined;
  }

  /** Returns all configurations, and one payload header for each run of entries with the same term and cluster version. */
  samples(): Entry[] {
    return onLogFiles(() => this.native.samples()).map(entryOf);
  }

  /** Yields the entries after `index`, in ascending order. */
  *after(index: LogIndex): Generator<Entry> {
    for (let next = index + 1; next <= this.lastIndex;) {
      const page = this.#page(next).filter((entry) => entry.index >= next);
      next += page.length;
      yield* page;
    }
  }

  /** Yields the entries up to `index`, in descending order. */
  *backFrom(index: LogIndex): Generator<Entry> {
    for (let next = index; next > this.#baseIndex;) {
      const page = this.#page(next).filter((entry) => entry.index <= next && entry.index > this.#baseIndex);
      next -= page.length;
      yield* page.reverse();
    }
  }

  [Symbol.iterator](): Generator<Entry> {
    return this.after(this.#baseIndex);
  }

  #page(index: LogIndex): Entry[] {
    return onLogFiles(() => this.native.page(index)).map(entryOf);
  }
}
