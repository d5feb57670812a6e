import { MessageChannel, type MessagePort, type Worker } from 'node:worker_threads';
import type { Durations } from '../base/histogram.js';
import { firstEvent } from '../base/wait.js';
import { HoldfastError } from '../errors.js';
import { limits } from '../limits.js';
import { startThread } from '../native/threads.js';
import type { DiskControl, DiskNotice, DiskThreadData, FsyncMode } from './disk-protocol.js';

/** Options of a {@link DiskThread}. */
export interface DiskThreadOptions {
  readonly fsync: FsyncMode;
  /** Default: `everysecSyncMs`. */
  readonly syncMs?: number;
  /** Default: `logSegmentBytes`. */
  readonly segmentBytes?: number;
  /** Receives the time of each sync. */
  readonly syncDurations?: Durations;
  /** Called when writes begin to wait for a resource, and when they continue. */
  readonly onFull?: (notice: DiskNotice) => void;
  /** The thread ended unexpectedly. The log writers receive an error as well. */
  readonly onError?: (error: HoldfastError) => void;
}

/**
 * The thread that writes the logs of all shards of a process. It does not use the thread pool of libuv, which
 * belongs to the application. A slow disk only delays acknowledgements.
 */
export class DiskThread {
  /** Why the thread has ended unexpectedly. Final when {@link close} has resolved. */
  failure: HoldfastError | undefined;
  readonly #worker: Worker;
  readonly #ended: Promise<void>;
  readonly #stopWaiting = new Int32Array(new SharedArrayBuffer(4));
  #closing = false;

  constructor({ fsync, syncMs, segmentBytes, syncDurations, onFull, onError }: DiskThreadOptions) {
    const workerData: DiskThreadData = {
      fsync,
      syncMs: syncMs ?? limits.everysecSyncMs,
      blockBytes: limits.logBlockBytes,
      segmentBytes: segmentBytes ?? limits.logSegmentBytes,
      syncDurations,
      stopWaiting: this.#stopWaiting,
    };
    this.#worker = startThread(new URL('./disk-worker.js', import.meta.url), {
      workerData,
      name: 'holdfast-disk',
    });
    this.#ended = firstEvent(this.#worker, 'exit');
    this.#worker.on('message', (notice: DiskNotice) => onFull?.(notice));
    this.#worker.on('error', (error) => {
      this.failure = new HoldfastError('FAULTED', `the disk thread failed: ${error}`, { cause: error });
      onError?.(this.failure);
    });
  }

  /** Whether {@link connect} can still be used. */
  get isUsable(): boolean {
    return !this.#closing && this.failure === undefined;
  }

  /** Returns a port for the `LogWriter` of one shard. It can be transferred to another thread. */
  connect(): MessagePort {
    if (this.#closing) throw new HoldfastError('CLOSED', 'the disk thread is closed');
    const { port1, port2 } = new MessageChannel();
    const serve: DiskControl = { type: 'serve', port: port2 };
    this.#worker.postMessage(serve, [port2]);
    return port1;
  }

  /**
   * Makes writes fail during a shortage, instead of waiting. On a full disk, closing the logs would otherwise
   * never end.
   */
  stopWaiting(): void {
    Atomics.store(this.#stopWaiting, 0, 1);
    Atomics.notify(this.#stopWaiting, 0);
  }

  /** Writes and syncs all queued records, closes the logs and ends the thread. Idempotent. */
  close(): Promise<void> {
    if (!this.#closing) {
      this.#closing = true;
      this.stopWaiting();
      const end: DiskControl = { type: 'end' };
      this.#worker.postMessage(end);
    }
    return this.#ended;
  }
}
