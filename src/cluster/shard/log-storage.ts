/** The log of a shard: in a directory, or only in memory. */
import type { HoldfastError } from '../../errors.js';
import type { RecoveredShard } from '../../log/disk-protocol.js';
import type { LogRecord } from '../../log/log-records.js';
import { LogWriter, type LogWriterOptions } from '../../log/log-writer.js';
import type { LogIndex, Persist, SnapshotMark } from '../../raft/types.js';

/** Returns the size of the entries in memory after `index`. */
export type BytesAfter = (index: LogIndex) => number;

/** Where the log of one shard is stored. */
export abstract class LogStorage {
  /** Called for each {@link append}, in order, when it is durable. Set by the host. */
  onDurable: (persist: Persist) => void = () => {};
  /** The newest snapshot that the log refers to. Its index is 0 if there is none. */
  mark: SnapshotMark = { index: 0, term: 0 };
  readonly #bytesAfter: BytesAfter;

  constructor(bytesAfter: BytesAfter) {
    this.#bytesAfter = bytesAfter;
  }

  /** Size of the log after the last snapshot. */
  get bytes(): number {
    return this.#bytesAfter(this.mark.index);
  }

  /** Whether the disk queue is full, so that the host should start no further work. */
  abstract readonly full: boolean;
  /** Makes these changes durable after all earlier ones. */
  abstract append(persist: Persist): void;
  /** Resolves when all earlier changes are durable. */
  abstract drained(): Promise<void>;
  /**
   * Records a durable snapshot, and resolves when the mark is durable. If the log does not continue the
   * snapshot, its entries are removed in the same step (rule S3).
   */
  abstract setMark(mark: SnapshotMark): Promise<void>;
  /** Entries up to `index` are no longer needed. Those in the newest file stay, unless `index` is Infinity. */
  abstract compact(index: LogIndex): void;
  abstract close(): Promise<void>;
}

/** An open log with its content: the term and vote, the newest snapshot, and the entries after it. */
export interface StoredLog extends Omit<RecoveredShard, 'droppedBytes'> {
  readonly log: LogStorage;
}

/** The log of a peer without a directory. The native log keeps all entries in memory, so only terms and votes arrive here. */
export class MemoryLog extends LogStorage {
  readonly full: boolean = false;

  append(persist: Persist): void {
    this.onDurable(persist);
  }

  async drained(): Promise<void> {}

  async setMark(mark: SnapshotMark): Promise<void> {
    this.mark = mark;
  }

  compact(): void {}

  async close(): Promise<void> {}
}

/** A callback that waits until all changes up to `seq` are durable. */
interface Waiting {
  readonly seq: number;
  readonly done: () => void;
  readonly failed: ((error: HoldfastError) => void) | undefined;
}

/** A log in a directory, written by the disk thread. */
export class DiskLog extends LogStorage {
  readonly #writer: LogWriter;
  #seq = 0;
  #durableSeq = 0;
  #waiting: Waiting[] = [];
  #failure: HoldfastError | undefined;

  private constructor(writer: LogWriter, mark: SnapshotMark, bytesAfter: BytesAfter) {
    super(bytesAfter);
    this.#writer = writer;
    this.mark = mark;
  }

  /** Opens the log and returns its content. */
  static async open(
    options: Omit<LogWriterOptions, 'onDurable' | 'onError'>,
    bytesAfter: BytesAfter,
    onError: (error: HoldfastError) => void,
  ): Promise<{ log: DiskLog; recovered: RecoveredShard }> {
    let log: DiskLog | undefined;
    const onDurable = (seq: number) => log?.durable(seq);
    const failed = (error: HoldfastError) => {
      log?.failed(error);
      onError(error);
    };
    const { writer, recovered } = await LogWriter.open({ ...options, onDurable, onError: failed });
    log = new DiskLog(writer, recovered.mark, bytesAfter);
    return { log, recovered };
  }

  get full(): boolean {
    return this.#writer.full;
  }

  append(persist: Persist): void {
    const { hardState, entries } = persist;
    const records: LogRecord[] = entries.map((entry) => ({ type: 'entry', entry }));
    // The term comes first, and both share a block. A log must never contain an entry of a higher term than
    // the stored one.
    if (hardState !== undefined) records.unshift({ type: 'hardState', hardState });
    if (records.length > 0) this.#writer.append(++this.#seq, records);
    this.#wait(() => this.onDurable(persist));
  }

  drained(): Promise<void> {
    return new Promise((resolve, reject) => this.#wait(resolve, reject));
  }

  setMark(mark: SnapshotMark): Promise<void> {
    this.#writer.setMark(++this.#seq, mark);
    return new Promise((resolve, reject) =>
      this.#wait(() => {
        this.mark = mark;
        resolve();
      }, reject),
    );
  }

  compact(index: LogIndex): void {
    this.#writer.compact(index);
  }

  close(): Promise<void> {
    return this.#writer.close();
  }

  /** All changes up to `seq` are durable. */
  durable(seq: number): void {
    this.#durableSeq = seq;
    const first = this.#waiting.findIndex((waiting) => waiting.seq > seq);
    const done = this.#waiting.splice(0, first < 0 ? this.#waiting.length : first);
    for (const waiting of done) waiting.done();
  }

  /** No further changes will become durable. Informs all waiting callers. */
  failed(error: HoldfastError): void {
    this.#failure = error;
    for (const waiting of this.#waiting.splice(0)) waiting.failed?.(error);
  }

  /** Calls `done` when everything that was queued until now is durable, which may be at once. */
  #wait(done: () => void, failed?: (error: HoldfastError) => void): void {
    if (this.#durableSeq === this.#seq) done();
    else if (this.#failure === undefined) this.#waiting.push({ seq: this.#seq, done, failed });
    else failed?.(this.#failure);
  }
}
