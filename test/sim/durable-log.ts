import type { LogContent } from '../../src/disk/log-content.ts';
import type { EntryId, HardState, LogIndex, Term } from '../../src/raft/types.ts';
import { recordsOf, type WrittenRecord } from '../support/devices.ts';
import { check } from './checkers/violation.ts';

/** What the log of one shard holds on a disk, for the checkers. Writes count after {@link synced}. */
export class DurableLog {
  hardState: HardState = { term: 0, vote: 0 };
  base: EntryId = { index: 0, term: 0 };
  readonly #terms = new Map<LogIndex, Term>();
  #lastIndex: LogIndex = 0;
  /** The blocks from the first unsynced one on. */
  #written: { records: WrittenRecord[]; path: string; serial: number; isSynced?: boolean }[] = [];

  /** A process has opened the log. */
  recover(recovered: LogContent): void {
    this.hardState = recovered.hardState;
    this.base = recovered.base;
    this.#written = [];
    this.#terms.clear();
    this.#lastIndex = recovered.base.index;
    let before = recovered.base.term;
    for (const { index, term } of recovered.entries) {
      check(term >= before, 'ascending terms', () => `entry ${index} of term ${term} follows term ${before}`);
      check(
        recovered.entries.termAt(index) === term,
        'log on disk',
        () => `recovery misses the term of entry ${index}`,
      );
      before = term;
      this.#put(index, term);
    }
  }

  /** A block was written to the segment at `path`, as the disk's write number `serial`. */
  append(block: Buffer, path: string, serial: number): void {
    this.#written.push({ records: recordsOf(block), path, serial });
  }

  /** Whether a term or a vote is written but not synced. */
  get hasUnsyncedHardState(): boolean {
    return this.#written.some(({ records }) => records.some((record) => 'hardState' in record));
  }

  /** The segment at `path` is durable up to the write number `upTo`. */
  synced(path: string, upTo: number): void {
    for (const block of this.#written) block.isSynced ||= block.path === path && block.serial <= upTo;
    while (this.#written[0]?.isSynced) this.#apply(this.#written.shift()?.records ?? []);
  }

  #apply(records: readonly WrittenRecord[]): void {
    for (const record of records) {
      if ('entry' in record) this.#put(record.entry.index, record.entry.term);
      else if ('hardState' in record) this.hardState = record.hardState;
      else this.#setBase(record.snapshot, record.keepsLog);
    }
  }

  /** Rule S3: a log that does not contain the last entry of the snapshot is dropped. */
  #setBase(base: EntryId, keepsLog: boolean): void {
    const term = base.index === this.base.index ? this.base.term : this.termAt(base.index);
    const describe = () =>
      `a snapshot at ${base.index}/${base.term} meets term ${term}, and keepsLog is ${keepsLog}`;
    check(keepsLog === (term === base.term), 'log on disk', describe);
    if (!keepsLog) {
      this.#terms.clear();
      this.#lastIndex = base.index;
    }
    this.base = base;
  }

  get lastIndex(): LogIndex {
    return this.#lastIndex;
  }

  /** The term of an entry after the base; undefined if the log does not contain it. */
  termAt(index: LogIndex): Term | undefined {
    return this.#terms.get(index);
  }

  holds(index: LogIndex, term: Term): boolean {
    return index <= this.base.index || this.termAt(index) === term;
  }

  #put(index: LogIndex, term: Term): void {
    for (let later = index + 1; later <= this.#lastIndex; later++) this.#terms.delete(later);
    this.#terms.set(index, term);
    this.#lastIndex = index;
  }
}
