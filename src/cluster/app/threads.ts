/** Starts and stops the shard worker of a peer, which starts all further threads. */

import { MessageChannel, type MessagePort, type Transferable, type Worker } from 'node:worker_threads';
import { isBug, logBug } from '../../base/bugs.ts';
import { postableBug } from '../../base/errors.ts';
import { newDurations } from '../../base/histogram.ts';
import { messageOf } from '../../base/kinds.ts';
import { limits } from '../../base/limits.ts';
import { deferred, firstEvent, within } from '../../base/wait.ts';
import type { CheckedOptions } from '../../options/open.ts';
import { failureOf } from '../failure.ts';
import type { FromWorker, WorkerSetup } from '../protocol.ts';
import type { PeerPlatform } from './platform.ts';
import type { WorkerLink } from './worker-link.ts';

/** How long the worker gets to exit, and its grace period for replying after a step of `close()` times out. */
const STOP_MS = 5_000;

/** The threads of one peer. */
export class Threads {
  /** The shared memory in which the worker records fsync latency. */
  readonly syncDurations = newDurations();
  /** The message port through which the RESP worker talks to the shard worker. */
  shardPort: MessagePort | undefined;
  readonly #options: CheckedOptions;
  readonly #link: WorkerLink;
  readonly #platform: PeerPlatform;
  #worker: Worker | undefined;
  /** Resolves when the worker no longer uses the directory or the keys. */
  readonly #stopped = deferred();

  constructor(options: CheckedOptions, link: WorkerLink, platform: PeerPlatform) {
    this.#platform = platform;
    this.#options = options;
    this.#link = link;
  }

  /**
   * Starts the worker. Any exit is reported to `onNotice` as a fault, so the caller must expect one after `close()`.
   */
  startWorker(setup: WorkerSetup, onNotice: (notice: FromWorker) => void): void {
    const channel = this.#options.resp && new MessageChannel();
    this.shardPort = channel?.port1;
    const workerData: WorkerSetup = { ...setup, respWorkerPort: channel?.port2 };
    const worker = this.#platform.startThread(new URL('../worker/worker.js', import.meta.url), {
      name: `holdfast-${this.#options.self.name}-shards`,
      workerData,
      transferList: portsOf(workerData),
    });
    const fault = (message: string, cause?: Error) =>
      onNotice({ type: 'fault', failure: { code: 'FAULTED', message, cause } });
    const receive = (notice: FromWorker): void => {
      if (notice.type === 'stopped') this.#stopped.resolve();
      onNotice(notice);
    };
    this.#link.connect(worker, receive, (error) => onNotice({ type: 'fault', failure: failureOf(error) }));
    worker.on('error', (error) =>
      fault(`a worker failed: ${messageOf(error)}`, isBug(error) ? postableBug(error) : undefined),
    );
    worker.on('exit', () => {
      this.#stopped.resolve();
      fault('a worker exited');
    });
    this.#worker = worker;
  }

  /** Waits for a step of `close()` that enforces `timeoutMs` itself. Resolves to a message if the worker hangs. */
  unlessHung<T>(step: Promise<T>, timeoutMs: number): Promise<T | string | undefined> {
    const onLate = () => 'its worker threads are not responding';
    const limitMs = Math.min(timeoutMs + STOP_MS, limits.timerMsMax);
    // A rejection means that the store has faulted, which is already reported. To its peers, that looks like a crash.
    return within(step, limitMs, { clock: this.#platform.clock, onLate }).catch(logBug);
  }

  /** Resolves when no thread uses the directory or the keys any more. */
  async stop(): Promise<void> {
    if (this.#worker !== undefined && this.#worker.threadId !== -1) await this.#stopWorker(this.#worker);
  }

  /**
   * A worker cannot exit before its child threads, and the archive thread cannot exit during a system call. On a hung
   * mount, that call blocks until the mount recovers, and even `terminate` waits for it. So after {@link STOP_MS}, this
   * settles for the worker's `stopped` message instead of its exit.
   */
  async #stopWorker(worker: Worker): Promise<void> {
    this.#link.tell('stopWaiting');
    this.#link.tell('stop');
    const { clock } = this.#platform;
    await within(firstEvent(worker, 'exit'), STOP_MS, { clock, onLate: () => void worker.terminate() });
    await this.#stopped.promise;
  }
}

/** Returns the ports that have to be transferred with `setup`. */
export function portsOf({ respWorkerPort, listPort }: WorkerSetup): Transferable[] {
  return [respWorkerPort, listPort].filter((port) => port !== undefined);
}
