import { type Configuration, ConfigurationHistory, decodeConfiguration } from './configuration.js';
import { invariant, LostCommitError } from './invariant.js';
import type { Rules } from './rules.js';
import type { Entry, LogIndex, SnapshotMark, Term } from './types.js';

/** Approximate memory of an entry besides its data. */
export const ENTRY_BYTES = 64;

/** A `Persist` that is not durable yet, with its last entry. Truncation lowers `last`. */
interface InFlight {
  readonly seq: number;
  last: LogIndex;
}

/**
 * The log in memory, and which part of it is on disk.
 *
 *     base.index  <=  durable  <=  submitted  <=  last.index
 */
export class Log {
  readonly #rules: Rules;
  /** The log starts after this entry. All entries up to it are committed and covered by a snapshot. */
  #base: SnapshotMark;
  #entries: Entry[] = [];
  #configurations: ConfigurationHistory;
  /** The highest index passed to the host to be written. Truncation lowers it. */
  #submitted: LogIndex;
  /**
   * The highest index on disk (rule R7). Truncation lowers it, because the disk then has the replaced
   * entries, and not yet their successors.
   */
  #durable: LogIndex;
  readonly #inFlight: InFlight[] = [];

  /** @param configuration - The configuration at `base`. */
  constructor(base: SnapshotMark, configuration: Configuration, entries: readonly Entry[], rules: Rules) {
    this.#rules = rules;
    this.#base = base;
    this.#configurations = new ConfigurationHistory(base.index, configuration);
    for (const entry of entries) this.append(entry);
    this.#submitted = this.lastIndex;
    this.#durable = this.lastIndex;
  }

  get base(): SnapshotMark {
    return this.#base;
  }

  get configurations(): ConfigurationHistory {
    return this.#configurations;
  }

  get lastIndex(): LogIndex {
    return this.#base.index + this.#entries.length;
  }

  get last(): SnapshotMark {
    const entry = this.#entries[this.#entries.length - 1];
    return entry ?? this.#base;
  }

  get durable(): LogIndex {
    return this.#durable;
  }

  /** Returns undefined if `index` is compacted or after the end of the log. */
  term(index: LogIndex): Term | undefined {
    if (index === this.#base.index) return this.#base.term;
    return this.#entries[index - this.#base.index - 1]?.term;
  }

  entry(index: LogIndex): Entry | undefined {
    return this.#entries[index - this.#base.index - 1];
  }

  append(entry: Entry): void {
    const { index, kind, data } = entry;
    invariant(index === this.lastIndex + 1, 'R1: entries are appended in order');
    this.#entries.push(entry);
    if (kind === 'configuration') this.#configurations.append(index, decodeConfiguration(data));
  }

  /** Returns entries from `first` to `last` with at most `bytesMax` bytes, but at least one entry. */
  slice(first: LogIndex, last: LogIndex, bytesMax: number): Entry[] {
    const found: Entry[] = [];
    let bytes = 0;
    for (let index = first; index <= last; index++) {
      const entry = this.entry(index);
      if (entry === undefined) break;
      bytes += entry.data.length;
      if (found.length > 0 && bytes > bytesMax) break;
      found.push(entry);
    }
    return found;
  }

  /**
   * R1: appends entries that the leader sent after a matching one. Equal entries are kept, so a delayed or
   * repeated message removes nothing. Only a conflict truncates the log, and never at or below the commit
   * index.
   */
  merge(entries: readonly Entry[], commit: LogIndex): void {
    for (const entry of entries) {
      this.checkCommitted(entry.index, entry.term, commit);
      if (entry.index <= this.#base.index) continue;
      if (entry.index <= this.lastIndex) {
        if (this.#rules.sameEntry(this.term(entry.index), entry.term)) continue;
        invariant(entry.index > commit, 'R1: a committed entry is never replaced');
        this.#truncate(entry.index);
      }
      this.append(entry);
    }
  }

  /**
   * Throws a `LostCommitError` if the leader's entry at `index` contradicts the committed part of this log
   * (rule P4). This happens if a majority has lost entries in a power failure, and this peer has already
   * applied them. The terms of compacted entries are unknown, but none of them can be higher than the term of
   * the base.
   */
  checkCommitted(index: LogIndex, term: Term, commit: LogIndex): void {
    if (index > commit) return;
    const agrees = index < this.#base.index ? term <= this.#base.term : term === this.term(index);
    if (!agrees) throw new LostCommitError('R1: a committed entry is never replaced');
  }

  #truncate(from: LogIndex): void {
    this.#entries.length = from - this.#base.index - 1;
    this.#configurations.truncate(from);
    this.#submitted = Math.min(this.#submitted, from - 1);
    this.#durable = Math.min(this.#durable, from - 1);
    // Suppose that entry 7 is being written when a new leader replaces it. The end of that write must not
    // make index 7 count as durable, because the disk has the old entry (rule R7).
    for (const write of this.#inFlight) write.last = Math.min(write.last, from - 1);
  }

  /**
   * Returns the last entry at or before `index` with a term of at most `term`, or else the base (rule R2).
   * Terms never fall within a log. So if another log has `term` at `index`, the skipped entries cannot match
   * it, and need no probes.
   */
  findConflictByTerm(index: LogIndex, term: Term): SnapshotMark {
    for (let at = Math.min(index, this.lastIndex); at > this.#base.index; at--) {
      const own = this.term(at) ?? 0;
      if (own <= term) return { index: at, term: own };
    }
    return this.#base;
  }

  /**
   * Returns the entries that are not submitted yet, to be written as part of the `Persist` with number `seq`.
   */
  takeUnsubmitted(seq: number): Entry[] {
    const entries = this.#entries.slice(this.#submitted - this.#base.index);
    this.#submitted = this.lastIndex;
    if (entries.length > 0) this.#inFlight.push({ seq, last: this.lastIndex });
    return entries;
  }

  get hasUnsubmitted(): boolean {
    return this.#submitted < this.lastIndex;
  }

  /**
   * Returns the `seq` of the `Persist` that makes `index` durable: 0 if it is durable, `next` if it is not
   * submitted.
   */
  seqOf(index: LogIndex, next: number): number {
    if (index <= this.#durable) return 0;
    if (index > this.#submitted) return next;
    return this.#inFlight.find((write) => write.last >= index)?.seq ?? next;
  }

  /** All writes up to `seq` are durable. */
  persisted(seq: number): void {
    for (;;) {
      const write = this.#inFlight[0];
      if (write === undefined || write.seq > seq) return;
      this.#inFlight.shift();
      this.#durable = Math.max(this.#durable, write.last);
    }
  }

  /** Returns the lowest index after which the entries up to `index` hold at most `bytes`. */
  lowestIndexWithin(index: LogIndex, bytes: number): LogIndex {
    let left = bytes;
    for (let at = index; at > this.#base.index; at--) {
      left -= ENTRY_BYTES + (this.entry(at)?.data.length ?? 0);
      if (left < 0) return at;
    }
    return this.#base.index;
  }

  /** Returns the size of all entries after `index`. */
  bytesAfter(index: LogIndex): number {
    const first = Math.max(0, index - this.#base.index);
    let bytes = 0;
    for (let at = first; at < this.#entries.length; at++) {
      bytes += ENTRY_BYTES + (this.#entries[at]?.data.length ?? 0);
    }
    return bytes;
  }

  /** Removes the entries up to `index`, which a snapshot covers. */
  compact(index: LogIndex): void {
    const term = this.term(index);
    if (index <= this.#base.index) return;
    invariant(term !== undefined, 'compaction stays within the log');
    this.#entries = this.#entries.slice(index - this.#base.index);
    this.#configurations.compact(index);
    this.#base = { index, term };
    this.#submitted = Math.max(this.#submitted, index);
    this.#durable = Math.max(this.#durable, index);
  }

  /** S3: whether the log contains the last entry of the snapshot. */
  matchTerm(mark: SnapshotMark): boolean {
    return this.term(mark.index) === mark.term;
  }

  /**
   * S3: starts the log after an installed snapshot. Later entries stay if the log contains the snapshot's
   * last entry. `configuration`: the one at `mark`.
   */
  restore(mark: SnapshotMark, configuration: Configuration): void {
    if (this.matchTerm(mark)) {
      this.compact(mark.index);
      return;
    }
    this.#entries = [];
    this.#configurations = new ConfigurationHistory(mark.index, configuration);
    this.#base = mark;
    this.#submitted = mark.index;
    this.#durable = mark.index;
    // Unfinished writes contain entries of the dropped log. Their end must not raise `#durable` above the
    // snapshot.
    for (const write of this.#inFlight) write.last = mark.index;
  }
}
