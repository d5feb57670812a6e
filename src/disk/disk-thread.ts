/**
 * The shard worker's side of the native disk thread (`native/src/disk/`). Ordinary entries, terms and votes go from the native
 * log to that thread and back without this module. It opens and closes logs, stores the entry ids of snapshots, and reports failures.
 */

import { HoldfastError } from '../base/errors.ts';
import { addDuration, type Durations } from '../base/histogram.ts';
import { limits } from '../base/limits.ts';
import type { Shortage } from '../base/shortage.ts';
import { type Deferred, deferred } from '../base/wait.ts';
import {
  type NativeDisk,
  type NativeDiskEvent,
  type NativeLogContent,
  type NativeLogQueue,
  native,
} from '../native/addon.ts';
import { listenForWakeUps } from '../native/wake-up-socket.ts';
import type { EntryId, LogIndex } from '../raft/types.ts';
import { diskError, onLogFiles } from './disk-errors.ts';
import {
  contentOf,
  hasSnapshot,
  type LogContent,
  type LogLocation,
  type LogRecord,
  nativeOptions,
  nativeRecord,
  type WriteOptions,
} from './log-content.ts';

/** A longer gap between two checks of the progress means that the process was paused, including its disk thread. */
const CHECK_GAP_MS_MAX = 500;

/** Options of a {@link DiskThread}. */
export interface DiskThreadOptions extends WriteOptions {
  /** The first shard of the store. Its native logs are woken when writes have finished. */
  readonly keyspace?: number | undefined;
  /** The time between two periodic syncs and checks of the logs. Default: `everysecSyncMs` or `logCheckMs`. */
  readonly tickMs?: number;
  /** Default: `logQueueBytesMax`. */
  readonly queueBytesMax?: number;
  /** Receives the latency of the syncs. */
  readonly syncDurations?: Durations | undefined;
  /** Called when writes begin to wait for a resource, and with undefined when they continue. */
  readonly onShortage?: (shortage: Shortage | undefined) => void;
}

/** A running native thread, and a function that stops it. */
export interface Running {
  readonly disk: NativeDisk;
  stop(): void;
}

/**
 * The thread that writes the logs of all shards of a process. It runs while any log is open, and for a lane. It does not belong to the thread
 * pool of libuv, which the application needs. A slow disk only delays acknowledgements.
 */
export class DiskThread {
  protected readonly options: DiskThreadOptions;
  readonly #logs = new Map<number, LogWriter>();
  #running: Running | undefined;
  #isKept = false;
  #lastId = 0;
  #waitsForResources = true;
  #shortage: Shortage | undefined;
  #checked = { atMs: 0, finished: 0, isPending: false, stuckMs: 0 };

  constructor(options: DiskThreadOptions) {
    this.options = options;
  }

  /**
   * Opens an existing log. Rejects with the errors of `LogFile.open`.
   *
   * @param onError - Called once if a later write or sync fails. No further record becomes durable then.
   * @param applied - In a promotion, the last entry that the standby has applied. Earlier ones may be skipped (rule W3).
   */
  async open(
    location: LogLocation,
    onError: (error: HoldfastError) => void,
    applied?: LogIndex,
  ): Promise<{ writer: LogWriter; content: LogContent }> {
    const { queueBytesMax = limits.logQueueBytesMax } = this.options;
    const id = ++this.#lastId;
    const options = { ...nativeOptions(this.options), ...(applied !== undefined && { applied }) };
    this.#running ??= this.start();
    const { disk } = this.#running;
    if (!this.#waitsForResources) disk.stopWaiting();
    const writer = new LogWriter(disk.open(id, location, options, queueBytesMax), () => this.requested());
    this.#logs.set(id, writer);
    this.requested();
    return { writer, content: await writer.start(location, onError) };
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  /** Sets whether the thread runs even without a log, as a standby's lane needs (rule G13). Throws `IO`. */
  keepRunning(isKept: boolean): void {
    this.#isKept = isKept;
    if (isKept) this.#running ??= this.start();
    else this.#stopIfUnused();
  }

  #stopIfUnused(): void {
    if (this.#logs.size === 0 && !this.#isKept) this.#stop();
  }

  /** The resource that a write is waiting for, if any. */
  get shortage(): Shortage | undefined {
    return this.#shortage;
  }

  /**
   * Returns how long requests have been pending without any of them finishing. Must be called regularly, because a thread
   * that hangs in a system call cannot report that itself.
   */
  checkProgress(nowMs: number): number {
    const queues = [...this.#logs.values()].map(({ queue }) => queue);
    const finished = queues.reduce((sum, queue) => sum + queue.finished(), 0);
    const isPending = queues.reduce((sum, queue) => sum + queue.added(), 0) > finished;
    const last = this.#checked;
    const isStuck = isPending && last.isPending && finished === last.finished;
    const stuckMs = isStuck ? last.stuckMs + Math.min(nowMs - last.atMs, CHECK_GAP_MS_MAX) : 0;
    this.#checked = { atMs: nowMs, finished, isPending, stuckMs };
    return stuckMs;
  }

  /** Makes writes fail during a shortage, instead of waiting. On a full disk, closing the logs would otherwise never end. */
  stopWaiting(): void {
    this.#waitsForResources = false;
    this.#running?.disk.stopWaiting();
  }

  /** Closes all logs without waiting for the end of a shortage. Logs can be opened again afterwards. */
  async closeLogs(): Promise<void> {
    this.#running?.disk.stopWaiting();
    await Promise.all([...this.#logs.values()].map((writer) => writer.close()));
    // Only a new thread waits for resources again, so a lane must not keep this one.
    this.keepRunning(false);
  }

  /** Moves the latencies of the recent syncs into the metrics. */
  recordSyncs(): void {
    const { syncDurations } = this.options;
    for (const ms of this.#running?.disk.takeSyncDurations() ?? [])
      if (syncDurations) addDuration(syncDurations, ms);
  }

  protected get tickMs(): number {
    const { tickMs, fsync } = this.options;
    return tickMs ?? (fsync === 'everysec' ? limits.everysecSyncMs : limits.logCheckMs);
  }

  /** Starts the native thread. The simulator replaces this method and the next one. */
  protected start(): Running {
    const disk = onLogFiles(() => native.diskOpen(this.options.keyspace, this.tickMs));
    let failure: HoldfastError | undefined;
    const stopListening = listenForWakeUps(
      () => disk.listen(),
      () => this.takeEvents(),
      (error) => {
        failure = error;
        this.#abort(error);
      },
    );
    const stop = () => {
      stopListening();
      disk.close();
    };
    if (failure === undefined) return { disk, stop };
    stop();
    throw failure;
  }

  /** Called after each request from JavaScript, which has already woken the real thread. */
  protected requested(): void {}

  protected takeEvents(): void {
    let events: NativeDiskEvent[] = [];
    try {
      events = onLogFiles(() => this.#running?.disk.takeEvents() ?? []);
    } catch (error) {
      // Catch-all: each log reports the error, which faults the store.
      this.#abort(error as HoldfastError);
    }
    for (const event of events) this.#dispatch(event);
    this.#stopIfUnused();
  }

  #dispatch(event: NativeDiskEvent): void {
    const { log = 0 } = event;
    if (event.event === 'shortage') this.#setShortage(event.shortage);
    else if (event.event === 'crashed')
      this.#abort(
        new HoldfastError('FAULTED', 'the disk thread has run out of memory or hit an internal error'),
      );
    else this.#logs.get(log)?.receive(event);
    if (event.event === 'closed') this.#logs.delete(log);
  }

  /** No further event will arrive. The thread has exited before any log counts as closed, so the lock can be released then. */
  #abort(error: HoldfastError): void {
    const writers = [...this.#logs.values()];
    this.#logs.clear();
    for (const writer of writers) writer.fail(error);
    this.#stop();
    for (const writer of writers) writer.receive({ event: 'closed' });
  }

  #stop(): void {
    this.recordSyncs();
    this.#running?.stop();
    this.#running = undefined;
    this.#setShortage(undefined);
  }

  #setShortage(shortage: Shortage | undefined): void {
    if (shortage !== this.#shortage) this.options.onShortage?.(shortage);
    this.#shortage = shortage;
  }
}

/** The log of one shard on the disk thread. All requests take effect in their order, together with those of the native log. */
export class LogWriter {
  /** For the native log, which adds its own records. */
  readonly queue: NativeLogQueue;
  readonly #requested: () => void;
  /** Cleared when the content has arrived. */
  #opened: Deferred<NativeLogContent> | undefined;
  readonly #closed = deferred();
  /** The callers of {@link drained}, in order. */
  readonly #waiting: Deferred[] = [];
  #onError: ((error: HoldfastError) => void) | undefined;
  #failure: HoldfastError | undefined;
  #isClosing = false;
  /** With `everysec`, the queue counts a base as finished before its sync. Only a report proves that it is durable. */
  #hasUnreportedBase = false;

  constructor(queue: NativeLogQueue, requested: () => void) {
    this.queue = queue;
    this.#requested = requested;
  }

  /** Checks the content before any file changes, and resolves when all of it is durable. After an error, the log is closed. */
  async start(location: LogLocation, onError: (error: HoldfastError) => void): Promise<LogContent> {
    try {
      this.#opened = deferred();
      const content = contentOf(await this.#opened.promise, location);
      this.#opened = undefined;
      this.#request((queue) => queue.start(hasSnapshot(location.dir, content.base)));
      await this.drained();
      // A failure can arrive together with the reply, and so before this function continues.
      if (this.#failure !== undefined) throw this.#failure;
      this.#onError = onError;
      return content;
    } catch (error) {
      await this.close();
      throw error;
    }
  }

  /**
   * Queues copies of records.
   *
   * @throws HoldfastError `CLOSED`, or the failure of this log.
   */
  append(records: readonly LogRecord[]): void {
    this.#request((queue) => queue.append(records.map(nativeRecord)));
  }

  /** Queues a new log base: the entry id of the newest snapshot, which must be durable. Throws like {@link append}. */
  setBase(base: EntryId): void {
    this.#request((queue) => queue.setBase(base));
    this.#hasUnreportedBase = true;
  }

  /** Queues a call of `LogFile.compact`. */
  compact(index: LogIndex): void {
    if (this.#failure === undefined && !this.#isClosing) this.#request((queue) => queue.compact(index));
  }

  /** Resolves when all earlier requests are durable, and rejects if they never will be. */
  async drained(): Promise<void> {
    if (!this.#hasUnreportedBase && this.queue.finished() === this.queue.added())
      return this.#waiting.at(-1)?.promise;
    const done = deferred();
    this.#request((queue) => queue.report());
    this.#hasUnreportedBase = false;
    this.#waiting.push(done);
    return done.promise;
  }

  /** Resolves when all queued records are durable and the log is closed, or when that has failed. Idempotent. */
  close(): Promise<void> {
    if (!this.#isClosing) {
      this.#isClosing = true;
      this.queue.close();
      this.#requested();
    }
    return this.#closed.promise;
  }

  /** Handles an event of this log. */
  receive({ event, content, failure }: NativeDiskEvent): void {
    if (content !== undefined) this.#opened?.resolve(content);
    else if (failure !== undefined) this.fail(diskError(failure));
    else if (event === 'finished') this.#waiting.shift()?.resolve();
    else if (event === 'closed') this.#closed.resolve();
  }

  /** No further request will finish. */
  fail(error: HoldfastError): void {
    if (this.#failure !== undefined) return;
    this.#failure = error;
    this.#opened?.reject(error);
    // While the log closes, an error matters only if records or a new base are not durable yet.
    const isLoss = this.queue.queuedBytes() > 0 || this.#waiting.length > 0;
    for (const waiting of this.#waiting.splice(0)) waiting.reject(error);
    if (!this.#isClosing || isLoss) this.#onError?.(error);
  }

  #request(add: (queue: NativeLogQueue) => void): void {
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#isClosing) throw new HoldfastError('CLOSED', 'the log is closed');
    add(this.queue);
    this.#requested();
  }
}
