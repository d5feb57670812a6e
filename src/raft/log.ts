import { type Configuration, ConfigurationHistory, decodeConfiguration } from './configuration.ts';
import { invariant } from './invariant.ts';
import { Field, type NativeEntry, type NativeLog } from './native-log.ts';
import type { Entry, EntryId, EntryKind, LogIndex, Milliseconds, Term } from './types.ts';

/**
 * Wraps a shard's native log and tracks the configurations in it. Native code appends, commits and applies entries
 * without calling into TypeScript. The getters are still always current, because they read an array that native code
 * updates, and because every access ends a loan of the log first (rule G11).
 */
export class Log<Native extends NativeLog = NativeLog> {
  /** Ends the loan, if there is one. */
  readonly reclaim: () => void;
  readonly #native: Native;
  readonly #fields = new Float64Array(Object.keys(Field).length);
  #configurations: ConfigurationHistory;
  #conditions = 0;

  /**
   * @param open - Creates an empty native log after the newest snapshot.
   * @param configuration - The configuration at that snapshot.
   */
  constructor(open: (fields: Float64Array) => Native, configuration: Configuration, reclaim = () => {}) {
    this.reclaim = reclaim;
    this.#native = open(this.#fields);
    this.#configurations = new ConfigurationHistory(this.base.index, configuration);
  }

  /** Must not be kept, because this getter ends a loan. */
  get native(): Native {
    this.reclaim();
    return this.#native;
  }

  get(field: Field): number {
    this.reclaim();
    return this.#fields[field] as number;
  }

  /** Sets or clears one bit of `Condition`. */
  set(condition: number, holds: boolean): void {
    const conditions = holds ? this.#conditions | condition : this.#conditions & ~condition;
    if (conditions !== this.#conditions) this.native.setConditions(conditions);
    this.#conditions = conditions;
  }

  /** The log starts after this entry. All entries up to it are committed and covered by a snapshot. */
  get base(): EntryId {
    return { index: this.get(Field.baseIndex), term: this.get(Field.baseTerm) };
  }

  get last(): EntryId {
    return { index: this.lastIndex, term: this.get(Field.lastTerm) };
  }

  get lastIndex(): LogIndex {
    return this.get(Field.lastIndex);
  }

  /** R7: the highest index on disk. */
  get durable(): LogIndex {
    return this.get(Field.durable);
  }

  /** The last entry that the state machine has finished. */
  get applied(): LogIndex {
    return this.get(Field.applied);
  }

  /**
   * The configurations in the log. Catches up with native appends and truncations first, so that no decision uses a
   * stale membership (rule C1).
   */
  get configurations(): ConfigurationHistory {
    if (this.get(Field.configurationChanges) > 0) {
      for (const { index, data } of this.native.takeConfigurations()) {
        if (data === undefined) this.#configurations.truncate(index);
        else this.#configurations.append(index, decodeConfiguration(data));
      }
    }
    return this.#configurations;
  }

  /** Returns undefined if `index` is compacted or after the end of the log. */
  term(index: LogIndex): Term | undefined {
    if (index === this.applied) return this.get(Field.appliedTerm);
    return this.native.termAt(index) ?? undefined;
  }

  /** Returns a copy of an entry, which must be in memory. */
  entry(index: LogIndex): Entry {
    const entry = this.native.entry(index);
    invariant(entry !== null, 'only entries in memory are read');
    return entryOf(entry);
  }

  /** Appends an entry of the current term, and returns its index. */
  append(now: Milliseconds, kind: EntryKind, data: Uint8Array): LogIndex {
    return this.native.append(now, entryKindCode(kind), data);
  }

  /** Removes the entries up to `index`, which a snapshot covers. */
  compact(index: LogIndex): void {
    if (index <= this.base.index) return;
    this.native.compact(index);
    this.configurations.compact(index);
  }

  /** S3: whether the log contains the last entry of the snapshot. */
  matchTerm(entryId: EntryId): boolean {
    return this.term(entryId.index) === entryId.term;
  }

  /** S3: starts the log after an installed snapshot. `configuration` is the one at `entryId`. */
  restore(entryId: EntryId, configuration: Configuration): void {
    const { configurations } = this;
    if (this.matchTerm(entryId)) configurations.compact(entryId.index);
    else this.#configurations = new ConfigurationHistory(entryId.index, configuration);
    this.native.restore(entryId.index, entryId.term);
  }
}

/** Converts a `NativeEntry` to an `Entry`. */
export function entryOf({ index, term, kind: code, data }: NativeEntry): Entry {
  const kind = entryKindOf(code);
  invariant(kind !== undefined, 'the log has only known kinds of entries');
  return { index, term, kind, data };
}

/** The numeric codes of the entry kinds, as used in log files and native code. */
const codes: { readonly [K in EntryKind]: number } = { noop: 1, normal: 2, configuration: 3 };
const kinds = new Map((Object.entries(codes) as [EntryKind, number][]).map(([kind, code]) => [code, kind]));

/** Returns the numeric code of an entry kind. */
export function entryKindCode(kind: EntryKind): number {
  return codes[kind];
}

/** Returns the entry kind for a numeric code, or `undefined` if the code is unknown. */
export function entryKindOf(code: number): EntryKind | undefined {
  return kinds.get(code);
}
