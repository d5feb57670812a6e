/**
 * The thread that writes the log files of all shards of a process. It has no other work, because a sync can
 * block it for a long time. Records that are queued at the same time are written and synced together (group
 * commit). The logs of all shards are synced at the same time.
 */

import {
  type MessagePort,
  parentPort,
  receiveMessageOnPort,
  type TransferListItem,
  workerData,
} from 'node:worker_threads';
import { addDuration, stopwatchMs } from '../base/histogram.js';
import { messageOf } from '../base/kinds.js';
import type { Shortage } from '../base/shortage.js';
import { clearInterval, setInterval } from '../base/timers.js';
import { HoldfastError } from '../errors.js';
import type {
  DiskControl,
  DiskNotice,
  DiskReply,
  DiskRequest,
  DiskThreadData,
  LogLocation,
} from './disk-protocol.js';
import { LogFile } from './log-file.js';
import { SpaceReserve } from './space-reserve.js';
import { syncTogether, type UnsyncedLog } from './sync-together.js';
import { SHORTAGE_RETRY_MS, WaitingDisk } from './waiting-disk.js';

const { fsync, syncMs, blockBytes, segmentBytes, stopWaiting, syncDurations } = workerData as DiskThreadData;
const handlers = new Set<ShardHandler>();
let lacking: Shortage | undefined;

function setLacking(shortage: Shortage | undefined): void {
  if (lacking === shortage) return;
  lacking = shortage;
  const notice: DiskNotice = shortage === undefined ? { full: false } : { full: true, lacks: shortage };
  parentPort?.postMessage(notice);
}

/** Waits before the next attempt of an operation. Returns false if the store is closing. */
function waitFor(shortage: Shortage): boolean {
  setLacking(shortage);
  // This wait blocks the thread, so its timer does not run, and a shortage can last for hours. Earlier writes
  // of all shards have succeeded. They are synced and acknowledged here, or their callers would wait just as
  // long.
  for (const handler of handlers) {
    handler.checkDirectory();
    handler.sync();
    handler.acknowledge();
  }
  return Atomics.wait(stopWaiting, 0, 0, SHORTAGE_RETRY_MS) === 'timed-out';
}

/** Handles the requests of one shard. */
class ShardHandler {
  readonly #port: MessagePort;
  #log: LogFile | undefined;
  #failed = false;
  #closed = false;
  #records: Uint8Array[] = [];
  #recordBytes = 0;
  /**
   * The number of the newest request in `#records`, of the newest written one, and of the newest acknowledged
   * one.
   */
  #queued = 0;
  #written = 0;
  #reported = 0;
  /** Whether records were written since the last sync. */
  #dirty = false;
  /**
   * The number of the newest request with a vote, a no-op entry or a configuration. Such a request is synced
   * before its acknowledgement even with `everysec` (rule P1).
   */
  #mustSync = 0;
  /** Whether anything was written since the last {@link tick}. */
  #busy = false;

  constructor(port: MessagePort) {
    this.#port = port;
    port.on('message', (request: DiskRequest) => {
      this.#accept(request);
      handleAll();
    });
    port.on('close', () => this.close());
  }

  /**
   * Writes the requests that wait in the port. It stops after one block, because a shard that never stops
   * sending would otherwise get no acknowledgement, and keep the other shards waiting.
   */
  write(): void {
    while (!this.#closed && this.#recordBytes < blockBytes) {
      const received = receiveMessageOnPort(this.#port);
      if (received === undefined) break;
      this.#accept(received.message as DiskRequest);
    }
    this.#try(() => this.#flush());
  }

  /** Whether the written records must be synced before their acknowledgement. With `everysec`, most need not. */
  get awaitsSync(): boolean {
    return fsync === 'always' || this.#mustSync > this.#reported;
  }

  /** Returns the log for {@link syncTogether}, or undefined if it has nothing to sync. */
  get unsynced(): UnsyncedLog | undefined {
    const fd = this.#dirty && !this.#failed ? this.#log?.unsyncedFd : undefined;
    if (fd === undefined) return undefined;
    const finish = (datasync: () => void): void => {
      this.#dirty = false;
      this.#try(() => this.#log?.sync(datasync));
    };
    return { fd, finish };
  }

  /** Acknowledges the written records, after their sync if they need one. */
  acknowledge(): void {
    if (this.awaitsSync) this.sync();
    if (this.#failed || this.#written === this.#reported) return;
    this.#reported = this.#written;
    this.#reply({ type: 'durable', seq: this.#written });
  }

  sync(): void {
    if (!this.#dirty) return;
    this.#dirty = false;
    timeSync(() => this.#try(() => this.#log?.sync()));
  }

  /**
   * Fails the log if it was removed from its directory. Writes to the open file would still succeed and be
   * acknowledged, but the next start would not find them.
   */
  checkDirectory(): void {
    this.#try(() => this.#log?.checkDirectory());
  }

  /**
   * The periodic work, every `syncMs`: checks the directory, and makes durable what has not been synced yet.
   */
  tick(): void {
    this.checkDirectory();
    if (fsync === 'everysec') this.sync();
    // Syncing the watermark of a busy log would cost a further sync, so it waits for a whole interval without
    // writes.
    if (!this.#busy) this.#try(() => this.#log?.syncWatermark());
    this.#busy = false;
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    handlers.delete(this);
    this.#try(() => this.#flush());
    this.acknowledge();
    try {
      this.#log?.close();
    } catch (error) {
      this.#fail(error);
    }
    this.#reply({ type: 'closed' });
    this.#port.close();
  }

  #accept(request: DiskRequest): void {
    if (request.type === 'close') this.close();
    else this.#try(() => this.#handle(request));
  }

  #handle(request: Exclude<DiskRequest, { type: 'close' }>): void {
    if (request.type === 'open') {
      this.#open(request);
      return;
    }
    if (request.type === 'append') {
      this.#records.push(request.records);
      this.#recordBytes += request.records.length;
      this.#queued = request.seq;
      if (request.sync) this.#mustSync = request.seq;
      return;
    }
    this.#flush();
    // A block is written only when the previous one is durable. Recovery can then distinguish an incomplete
    // write from damage.
    if (fsync === 'always') this.sync();
    if (request.type === 'compact') {
      this.#log?.compact(request.index);
      return;
    }
    this.#log?.setMark(request.mark);
    // The mark is synced even with `everysec`, because the caller removes the previous snapshot next. After a
    // power failure, a log with the previous mark would refer to a file that no longer exists (rule S2).
    this.#log?.sync();
    this.#busy = true;
    this.#written = request.seq;
  }

  #open({ dir, shard, clusterId, versions }: LogLocation): void {
    const reserve = new SpaceReserve(dir);
    const { log, ...recovered } = LogFile.open(dir, {
      shard,
      clusterId,
      versions,
      segmentBytes,
      fsync,
      disk: new WaitingDisk({
        // On a full disk, the first remedy is this run's part of the reserve. Only a log that is open waits
        // after that: a start reports the shortage instead of hanging.
        wait: (shortage) =>
          (shortage === 'space' && reserve.release()) || (this.#log !== undefined && waitFor(shortage)),
        resumed: () => setLacking(undefined),
      }),
    });
    this.#log = log;
    reserve.fill();
    // The entries are views of the segment files in memory, which are transferred without a copy.
    const files = new Set<TransferListItem>(recovered.entries.map(({ data }) => data.buffer as ArrayBuffer));
    this.#reply({ type: 'opened', recovered }, [...files]);
  }

  #flush(): void {
    if (this.#records.length === 0) return;
    const records = this.#records;
    this.#records = [];
    this.#recordBytes = 0;
    // As in `#handle`, the previous block must be durable before the next one is written.
    if (fsync === 'always') this.sync();
    const seq = this.#queued;
    this.#log?.appendEncoded(records);
    this.#written = seq;
    this.#dirty = true;
    this.#busy = true;
  }

  /**
   * Runs an operation on the log, unless an earlier one has failed. Only the first error is reported, and
   * nothing is acknowledged after it.
   */
  #try(run: () => void): void {
    if (this.#failed) return;
    try {
      run();
    } catch (error) {
      this.#fail(error);
    }
  }

  #fail(error: unknown): void {
    if (this.#failed) return;
    this.#failed = true;
    const code = error instanceof HoldfastError ? error.code : 'FAULTED';
    this.#reply({ type: 'failed', code, message: messageOf(error) });
  }

  #reply(reply: DiskReply, transfer: readonly TransferListItem[] = []): void {
    this.#port.postMessage(reply, transfer);
  }
}

function timeSync(sync: () => void): void {
  const startedAtMs = stopwatchMs();
  sync();
  if (syncDurations !== undefined) addDuration(syncDurations, stopwatchMs() - startedAtMs);
}

/** Syncs the logs of `shards` at the same time. A single log is left to its handler, which needs no further thread. */
function syncSeveral(shards: readonly ShardHandler[]): void {
  const logs = shards.flatMap(({ unsynced }) => unsynced ?? []);
  if (logs.length > 1) timeSync(() => syncTogether(logs));
}

/** Writes the waiting requests of all shards, and then syncs and acknowledges them. */
function handleAll(): void {
  for (const handler of handlers) handler.write();
  if (handlers.size > 1) syncSeveral([...handlers].filter(({ awaitsSync }) => awaitsSync));
  for (const handler of handlers) handler.acknowledge();
}

const interval = setInterval(() => {
  syncSeveral([...handlers]);
  for (const handler of handlers) handler.tick();
}, syncMs);

parentPort?.on('message', (control: DiskControl) => {
  if (control.type === 'serve') {
    handlers.add(new ShardHandler(control.port));
    return;
  }
  handleAll();
  for (const handler of [...handlers]) handler.close();
  clearInterval(interval);
  parentPort?.close();
});
