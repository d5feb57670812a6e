import type { MessagePort } from 'node:worker_threads';
import { type Deferred, deferred } from '../base/wait.js';
import { HoldfastError } from '../errors.js';
import { limits } from '../limits.js';
import type { LogIndex, SnapshotMark } from '../raft/types.js';
import {
  DISK_THREAD_ENDED,
  type DiskReply,
  type DiskRequest,
  type LogLocation,
  type RecoveredShard,
} from './disk-protocol.js';
import { encodeRecords, type LogRecord } from './log-records.js';

/** Options of a {@link LogWriter}. */
export interface LogWriterOptions extends LogLocation {
  /** The result of `DiskThread.connect()`. */
  readonly port: MessagePort;
  /** All records up to `seq` are durable. Not called for each number. */
  readonly onDurable: (seq: number) => void;
  /** A write or sync failed, or the disk thread ended. No more records become durable. Called once. */
  readonly onError: (error: HoldfastError) => void;
  /** Default: `logQueueBytesMax`. */
  readonly queueBytesMax?: number;
}

/** Sends the records of one shard to the disk thread. */
export class LogWriter {
  readonly #options: LogWriterOptions;
  /** Requests that are not durable yet. */
  #queue: { seq: number; bytes: number }[] = [];
  #queuedBytes = 0;
  #lastSeq = 0;
  #failure: HoldfastError | undefined;
  #isClosing = false;
  /** Resolves when the disk thread has closed the log, or has ended. */
  readonly #closed = deferred();
  /** Set until the log is open. */
  #opened: Deferred<RecoveredShard> | undefined;

  private constructor(options: LogWriterOptions) {
    this.#options = options;
    options.port.on('message', (reply: DiskReply) => this.#receive(reply));
    options.port.on('close', () => {
      this.#fail(new HoldfastError('FAULTED', DISK_THREAD_ENDED));
      this.#closed.resolve();
    });
  }

  /**
   * Opens the existing log of the shard in `dir`.
   *
   * Rejects with the errors of `LogFile.open`. `onError` is not called for them.
   */
  static async open(options: LogWriterOptions): Promise<{ writer: LogWriter; recovered: RecoveredShard }> {
    const writer = new LogWriter(options);
    const { dir, shard, clusterId, versions } = options;
    writer.#opened = deferred();
    writer.#send({ type: 'open', dir, shard, clusterId, versions });
    return { writer, recovered: await writer.#opened.promise };
  }

  /** Bytes that are not durable yet. */
  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** Whether at least `queueBytesMax` bytes are queued. Checked before the shard accepts more work. */
  get full(): boolean {
    return this.#queuedBytes >= (this.#options.queueBytesMax ?? limits.logQueueBytesMax);
  }

  /**
   * Queues records that become durable together. `seq` must increase with each call. The data are copied.
   *
   * Accepts records even if the queue is full, because the Raft core has already decided to store them.
   * Callers check {@link full} before they accept requests, and the leader limits what it sends to a
   * follower.
   *
   * @throws HoldfastError `CLOSED`, or the error of `onError`.
   */
  append(seq: number, records: readonly LogRecord[]): void {
    this.#accept(seq);
    const encoded = encodeRecords(records);
    this.#queued(seq, encoded.length);
    // With `everysec`, a power failure may remove commands, but no vote, start of a term or change of the
    // members. A peer that forgot its vote, for example, could help to elect a second leader in the same
    // term (rule P1).
    const sync = records.some((record) => record.type !== 'entry' || record.entry.kind !== 'normal');
    this.#send({ type: 'append', seq, records: encoded, sync }, [encoded.buffer as ArrayBuffer]);
  }

  /** Queues the mark of the newest snapshot. Its file must already be durable. See `LogFile.setMark`. */
  setMark(seq: number, mark: SnapshotMark): void {
    this.#accept(seq);
    this.#queued(seq, 0);
    this.#send({ type: 'mark', seq, mark });
  }

  /** Calls `LogFile.compact` after all queued records are durable. */
  compact(index: LogIndex): void {
    if (this.#failure === undefined && !this.#isClosing) this.#send({ type: 'compact', index });
  }

  /**
   * Resolves when all queued records are durable and the log is closed, or when that has failed. Idempotent.
   */
  close(): Promise<void> {
    if (!this.#isClosing) this.#send({ type: 'close' });
    this.#isClosing = true;
    return this.#closed.promise;
  }

  #accept(seq: number): void {
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#isClosing) throw new HoldfastError('CLOSED', 'the log is closed');
    if (seq <= this.#lastSeq) throw new RangeError(`sequence ${seq} follows ${this.#lastSeq}`);
  }

  #queued(seq: number, bytes: number): void {
    this.#lastSeq = seq;
    this.#queue.push({ seq, bytes });
    this.#queuedBytes += bytes;
  }

  #send(request: DiskRequest, transfer: readonly ArrayBuffer[] = []): void {
    this.#options.port.postMessage(request, transfer);
  }

  #receive(reply: DiskReply): void {
    switch (reply.type) {
      case 'opened':
        this.#opened?.resolve(reply.recovered);
        this.#opened = undefined;
        return;
      case 'durable':
        this.#removeDurable(reply.seq);
        this.#options.onDurable(reply.seq);
        return;
      case 'failed':
        this.#fail(new HoldfastError(reply.code, reply.message));
        return;
      case 'closed':
        if (!this.#isClosing) this.#fail(new HoldfastError('CLOSED', 'the disk thread was closed'));
        this.#closed.resolve();
        this.#options.port.close();
    }
  }

  #removeDurable(seq: number): void {
    const first = this.#queue.findIndex((waiting) => waiting.seq > seq);
    const done = this.#queue.splice(0, first < 0 ? this.#queue.length : first);
    for (const { bytes } of done) this.#queuedBytes -= bytes;
  }

  #fail(error: HoldfastError): void {
    if (this.#failure !== undefined) return;
    this.#failure = error;
    const opened = this.#opened;
    this.#opened = undefined;
    if (opened !== undefined) opened.reject(error);
    // While the log closes, an error matters only if queued records have not become durable.
    else if (!this.#isClosing || this.#queue.length > 0) this.#options.onError(error);
    if (opened !== undefined) void this.close();
  }
}
