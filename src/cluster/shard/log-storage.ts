/** The log of a shard: in a directory, or only in memory. */
import type { LogWriter } from '../../disk/disk-thread.ts';
import type { LogContent, LogRecord } from '../../disk/log-content.ts';
import type { NativeLogQueue } from '../../native/addon.ts';
import type { EntryId, LogIndex } from '../../raft/types.ts';

/** Returns the size of the entries after `index`, whether they are in memory or not. */
export type BytesAfter = (index: LogIndex) => number;

/** Where the log of one shard is stored. */
export abstract class LogStorage {
  /** The newest snapshot that the log refers to. Its index is 0 if there is none. */
  base: EntryId = { index: 0, term: 0 };
  readonly #bytesAfter: BytesAfter;

  constructor(bytesAfter: BytesAfter) {
    this.#bytesAfter = bytesAfter;
  }

  /** Size of the log since the last snapshot. */
  get bytes(): number {
    return this.#bytesAfter(this.base.index);
  }

  /** Whether the disk queue is full, in which case the driver should start no new work. */
  abstract readonly full: boolean;
  /** The queue to which the native log submits entries, terms and votes. Undefined for an in-memory log. */
  abstract readonly queue: NativeLogQueue | undefined;
  /** Queues records to be persisted after all earlier changes. Only for use before the native log is opened. */
  abstract append(records: readonly LogRecord[]): void;
  /** Resolves when all earlier changes are durable. */
  abstract drained(): Promise<void>;
  /**
   * Records a durable snapshot, and resolves when the log's reference to it is durable too. If the log does not connect
   * to the snapshot, its entries are discarded in the same step (rule S3).
   */
  abstract setBase(base: EntryId): Promise<void>;
  /** Discards the entries up to `index`. Entries in the newest segment file are kept, unless `index` is Infinity. */
  abstract compact(index: LogIndex): void;
  abstract close(): Promise<void>;
}

/** An open log with its content: the term and vote, the newest snapshot, and the entries after it. */
export interface StoredLog extends Pick<LogContent, 'hardState' | 'base'> {
  /** Undefined without a directory. If `base` has been replaced since they were read, only those that continue it count. */
  readonly entries: LogContent['entries'] | undefined;
  readonly log: LogStorage;
}

/** The log of a peer without a directory. The native log keeps all entries in memory. */
export class MemoryLog extends LogStorage {
  readonly full: boolean = false;
  readonly queue = undefined;

  append(): void {}

  async drained(): Promise<void> {}

  async setBase(base: EntryId): Promise<void> {
    this.base = base;
  }

  compact(): void {}

  async close(): Promise<void> {}
}

/** A log in a directory, written by the disk thread. */
export class DiskLog extends LogStorage {
  readonly queue: NativeLogQueue;
  readonly #writer: LogWriter;

  constructor(writer: LogWriter, base: EntryId, bytesAfter: BytesAfter) {
    super(bytesAfter);
    this.#writer = writer;
    this.queue = writer.queue;
    this.base = base;
  }

  get full(): boolean {
    return this.queue.isFull();
  }

  append(records: readonly LogRecord[]): void {
    this.#writer.append(records);
  }

  drained(): Promise<void> {
    return this.#writer.drained();
  }

  async setBase(base: EntryId): Promise<void> {
    this.#writer.setBase(base);
    await this.#writer.drained();
    this.base = base;
  }

  compact(index: LogIndex): void {
    this.#writer.compact(index);
  }

  close(): Promise<void> {
    return this.#writer.close();
  }
}
