import type { HardState, LogIndex, SnapshotMark, Term } from '../raft/types.js';

/** Consecutive entries of one term, from the index `first` to the next range. */
interface TermRange {
  readonly first: LogIndex;
  readonly term: Term;
}

/**
 * The state that results from the records of a log, without the data of entries. It is updated when records
 * are read and before they are written. So the log never contains records that recovery would refuse.
 */
export class LogState {
  #hardState: HardState;
  #mark: SnapshotMark;
  #lastIndex: LogIndex;
  /** The first index of each term, in ascending order. The terms of earlier entries are unknown. */
  #terms: TermRange[] = [];

  constructor(hardState: HardState, mark: SnapshotMark, lastIndex: LogIndex) {
    this.#hardState = hardState;
    this.#mark = mark;
    this.#lastIndex = lastIndex;
  }

  get hardState(): HardState {
    return this.#hardState;
  }

  get mark(): SnapshotMark {
    return this.#mark;
  }

  /** At least the index of the mark. */
  get lastIndex(): LogIndex {
    return this.#lastIndex;
  }

  setHardState(hardState: HardState): void {
    if (hardState.term < this.#hardState.term) {
      throw new RangeError(`term ${hardState.term} follows term ${this.#hardState.term}`);
    }
    this.#hardState = hardState;
  }

  /** Adds an entry at `index`, and removes all entries from this index on (rule R1). */
  append(index: LogIndex, term: Term): void {
    if (index > this.#lastIndex + 1) throw new RangeError(`entry ${index} follows entry ${this.#lastIndex}`);
    if (index <= this.#mark.index)
      throw new RangeError(`entry ${index} is in the snapshot up to ${this.#mark.index}`);
    while ((this.#terms.at(-1)?.first ?? 0) >= index) this.#terms.pop();
    if (this.#terms.at(-1)?.term !== term) this.#terms.push({ first: index, term });
    this.#lastIndex = index;
  }

  /** Rule S3: whether the log contains the last entry of a snapshot, so that later entries stay. */
  matchTerm(mark: SnapshotMark): boolean {
    if (mark.index > this.#lastIndex) return false;
    if (mark.index === this.#mark.index) return mark.term === this.#mark.term;
    return this.#terms.findLast(({ first }) => first <= mark.index)?.term === mark.term;
  }

  /** Records a snapshot. Unless `keepsLog` is true, the log is empty after `mark` (rule S3). */
  setMark(mark: SnapshotMark, keepsLog: boolean): void {
    if (mark.index < this.#mark.index) {
      throw new RangeError(`a snapshot at ${mark.index} follows one at ${this.#mark.index}`);
    }
    if (keepsLog && mark.index > this.#lastIndex)
      throw new RangeError(`a snapshot at ${mark.index} keeps no entries`);
    this.#mark = mark;
    if (keepsLog) {
      const kept = this.#terms.findLastIndex(({ first }) => first <= mark.index);
      this.#terms.splice(0, Math.max(0, kept));
    } else {
      this.#terms = [];
      this.#lastIndex = mark.index;
    }
  }
}
