/** The questions of the application's thread to the shard worker that have no reply yet. */

import type { Worker } from 'node:worker_threads';
import { clearTimeout, setTimeout } from '../../base/timers.js';
import { within } from '../../base/wait.js';
import { copyError, type HoldfastError } from '../../errors.js';
import { limits } from '../../limits.js';
import type { FromWorker, ToWorker } from '../protocol.js';

/** How long the worker may take to stop, or to reply after the time limit of a step. */
const STOP_MS = 5_000;

/** Matches replies to their queries by an id. */
export class Queries {
  readonly #pending = new Map<
    number,
    { resolve(value: unknown): void; reject(error: HoldfastError): void }
  >();
  #lastId = 0;
  #refusal: HoldfastError | undefined;

  /** Calls `post` with a new id, and resolves to the reply that has this id. */
  ask<T>(post: (id: number) => void): Promise<T> {
    if (this.#refusal !== undefined) return Promise.reject(copyError(this.#refusal));
    const id = ++this.#lastId;
    return new Promise<T>((resolve, reject) => {
      this.#pending.set(id, { resolve, reject });
      post(id);
    });
  }

  resolve(id: number, value: unknown): void {
    this.#pending.get(id)?.resolve(value);
    this.#pending.delete(id);
  }

  reject(id: number, error: HoldfastError): void {
    this.#pending.get(id)?.reject(error);
    this.#pending.delete(id);
  }

  /** Rejects all pending and further queries. The first error stays, so a fault is still reported after `close()`. */
  refuse(error: HoldfastError): void {
    this.#refusal ??= error;
    for (const id of [...this.#pending.keys()]) this.reject(id, error);
  }
}

/** Waits for a step of `close()` that ends after `timeoutMs` by itself, and resolves to why it has failed. */
export function unlessHung(
  step: Promise<string | undefined>,
  timeoutMs: number,
): Promise<string | undefined> {
  const onLate = () => 'its worker threads do not reply';
  // A faulted store has closed its connections, and has reported the fault. For the others it has crashed.
  return within(
    step.catch(() => undefined),
    Math.min(timeoutMs + STOP_MS, limits.timerMsMax),
    { onLate },
  );
}

/**
 * Stops the shard worker. Resolves when it no longer uses the directory or the keys, which is normally when it has ended.
 *
 * A thread cannot end before its own threads, and that of the archive not before its system calls. On a hanging mount, those
 * return only with the mount, and even `terminate` waits for them. So after {@link STOP_MS}, the reply `stopped` is sufficient.
 */
export async function stopWorker(worker: Worker): Promise<void> {
  if (worker.threadId === -1) return;
  let timer: NodeJS.Timeout | undefined;
  const exited = new Promise((resolve) => worker.once('exit', resolve));
  const stopped = new Promise<void>((resolve) => {
    worker.on('message', ({ type }: FromWorker) => type === 'stopped' && resolve());
  });
  const overdue = new Promise<void>((resolve) => {
    timer = setTimeout(resolve, STOP_MS);
  }).then(() => void worker.terminate());
  worker.postMessage({ type: 'stop' } satisfies ToWorker);
  await Promise.race([exited, Promise.all([stopped, overdue])]);
  clearTimeout(timer);
}
