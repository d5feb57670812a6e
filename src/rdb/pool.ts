/**
 * The worker pool for RDB files. Threads start with the first job, and end when there is none for a while.
 */

import { createRequire } from 'node:module';
import { availableParallelism } from 'node:os';
import { MessageChannel, type MessagePort } from 'node:worker_threads';
import type { Piscina } from 'piscina';
import { detached } from '../base/async-context.ts';
import { attempt } from '../base/bugs.ts';
import { HoldfastError, internalError } from '../base/errors.ts';
import { messageOf } from '../base/kinds.ts';
import { checkPathPermission, checkPermission } from '../base/permissions.ts';
import { shortageError } from '../base/shortage.ts';
import { clearTimeout, nextTurn, setTimeout } from '../base/timers.ts';
import { deferred } from '../base/wait.ts';
import { ThreadLink } from '../native/thread-link.ts';
import { withoutPreloads } from '../native/threads.ts';
import { CorruptRdbError } from './corrupt.ts';
import {
  CANCELLED,
  type CallerCalls,
  type Job,
  type JobCalls,
  type Outcome,
  WAITING,
  type Work,
} from './jobs.ts';

/** More threads would compete for the disk and the segment locks. */
const THREADS_MAX = 4;
/** How long the threads of an idle pool wait for a job. */
const IDLE_MS = 1_000;

/** Maximum number of threads in the pool, of native jobs at a time, and of threads that encode a save. */
export const threadsMax = Math.min(availableParallelism(), THREADS_MAX);

/** The pool that takes new jobs. */
let current: ThreadPool | undefined;

/**
 * A job that waits for its caller continues on its thread after Piscina's task has ended (see `serve`). Piscina considers
 * that thread idle, so this class decides when the threads exit.
 */
class ThreadPool {
  readonly #piscina: Piscina<Job, void>;
  readonly #tasks = new Set<Promise<void>>();
  #jobs = 0;
  #idleTimer: NodeJS.Timeout | undefined;
  /** The error that ended the pool. */
  #failure: unknown;

  constructor(Pool: typeof Piscina) {
    this.#piscina = new Pool<Job, void>({
      minThreads: 0,
      maxThreads: threadsMax,
      ...withoutPreloads(),
      idleTimeout: Number.POSITIVE_INFINITY,
      // An idle thread then sleeps in its event loop, and can be ended at once.
      atomics: 'disabled',
      // A descriptor that is passed to a socket is closed by the socket. Node would report it as leaked.
      trackUnmanagedFds: false,
    });
    // A thread can fail without a task, for example if it cannot load the addon. Without a listener, that
    // would end the process. The pool is destroyed, its waiting jobs fail, and the next job creates a new pool.
    this.#piscina.on('error', (error: unknown) => {
      this.#failure = error;
      this.#destroy();
    });
  }

  /** Runs a job until its port has `closed`. Returns the error for a job that has sent no outcome by then. */
  async run(module: string, job: Job, closed: Promise<void>): Promise<HoldfastError> {
    this.#jobs++;
    clearTimeout(this.#idleTimer);
    try {
      // @ts-expect-error Piscina infers this type from the last overload of `postMessage`, but passes a list.
      const task = this.#piscina.run(job, { transferList: [job.port], filename: module });
      this.#tasks.add(task);
      await task.finally(() => this.#tasks.delete(task));
      await closed;
      return poolError(this.#failure ?? 'it has exited');
    } catch (error) {
      // Catch-all: Piscina's errors have no code. A job reports its own bug as an outcome.
      return poolError(this.#failure ?? error);
    } finally {
      if (--this.#jobs === 0) this.#idleTimer = setTimeout(() => this.#destroy(), IDLE_MS).unref();
    }
  }

  /** Piscina's own `close` never resolves if its last task fails before it reaches a thread, as one with a closed port does. */
  async close(): Promise<void> {
    // Catch-all: `run` awaits the same promises.
    await Promise.allSettled(this.#tasks);
    await this.#piscina.destroy();
  }

  #destroy(): void {
    if (current === this) current = undefined;
    void this.#piscina.destroy();
  }
}

/** A running job. */
export interface Running extends JobCalls {
  /**
   * The result. Rejects with a `HoldfastError` (`IO` if the thread fails), or with the reason of the signal.
   */
  readonly result: Promise<unknown>;
  /** Sets whether the job keeps the process alive while it waits for its caller. At first, it does. */
  setKeepsAlive(keepsAlive: boolean): void;
}

/** Starts a job. If `onProgress` throws, the job is cancelled, and its result rejects with the exception. */
export function start(
  work: Work,
  signal: AbortSignal | undefined,
  onProgress: CallerCalls['progress'],
  piece: CallerCalls['piece'] = () => {},
): Running {
  const { port1: here, port2: there } = new MessageChannel();
  const state = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  const { promise: ended, resolve: end, reject } = deferred<Outcome>();
  // An exception in a port listener is uncaught and would end the process.
  let thrown: { readonly error: unknown } | undefined;
  const link = ThreadLink.over<CallerCalls, JobCalls>(here, {
    progress(done, total, note) {
      try {
        if (thrown === undefined) onProgress(done, total, note);
      } catch (error) {
        // Catch-all: the result rejects with it.
        thrown = { error };
        cancel();
      }
    },
    piece: (bytes) => thrown === undefined && piece(bytes),
    end,
  });
  const cancel = (): void => {
    // A job that waits for a thread ends at once, however long the jobs before it take.
    if (Atomics.compareExchange(state, 0, WAITING, CANCELLED) === WAITING) end({ kind: 'cancelled' });
    else link.tell('cancel');
  };
  const settle = async (): Promise<unknown> => {
    signal?.throwIfAborted();
    checkPermissions(work);
    signal?.addEventListener('abort', cancel, { once: true });
    detached(() => run(work.module, { order: work.order, port: there, state }, here)).then(reject, reject);
    const outcome = await ended;
    if (outcome.kind === 'failed') throw failureOf(outcome);
    if (outcome.kind === 'bug') throw internalError(outcome.bug);
    if (outcome.kind === 'cancelled') signal?.throwIfAborted();
    if (thrown !== undefined) throw thrown.error;
    return outcome.kind === 'done' ? outcome.value : undefined;
  };
  const result = settle().finally(() => {
    signal?.removeEventListener('abort', cancel);
    here.close();
  });
  const setKeepsAlive = (keepsAlive: boolean) => (keepsAlive ? here.ref() : here.unref());
  return { result, more: () => link.tell('more'), cancel, setKeepsAlive };
}

function checkPermissions({ reads, writes }: Work): void {
  checkPermission('worker', 'the threads that read RDB files');
  for (const path of reads) checkPathPermission('read', path);
  for (const path of writes) checkPathPermission('write', path);
}

/**
 * Runs a job on a thread of the pool, like {@link ThreadPool.run}. `here` is the caller's end of the job's port.
 *
 * Creating the pool and its first thread blocks the event loop for several milliseconds, so other events are
 * processed in between.
 */
async function run(module: string, job: Job, here: MessagePort): Promise<HoldfastError> {
  const closed = new Promise<void>((resolve) => here.once('close', resolve));
  const { Piscina: Pool } = loadPiscina();
  if (current === undefined) {
    await nextTurn();
    current ??= new ThreadPool(Pool);
    await nextTurn();
  }
  current ??= new ThreadPool(Pool);
  return current.run(module, job, closed);
}

/** The pool or its thread has failed, which proves nothing about the file of the job. */
function poolError(cause: unknown): HoldfastError {
  return new HoldfastError('IO', `a worker thread for RDB files failed: ${messageOf(cause)}`, { cause });
}

/**
 * Piscina is loaded with the first job, perhaps while the process has no free descriptor. Node would remember a failed
 * `import()`, and also a `package.json` that it could not open, so all later jobs would fail. Only `require` of a path
 * that was resolved before can be repeated.
 */
const require = createRequire(import.meta.url);
const piscinaPath = resolved('piscina');

function resolved(name: string): string {
  // A missing package must fail the first job, not the import of holdfast.
  return attempt(() => require.resolve(name)) ?? name;
}

function loadPiscina(): { Piscina: typeof Piscina } {
  try {
    return require(piscinaPath);
  } catch (cause) {
    // Catch-all: a broken package can throw anything.
    throw poolError(cause);
  }
}

function failureOf({ code, message, fault, shortage }: Outcome & { kind: 'failed' }): Error {
  if (fault !== undefined) return new CorruptRdbError(fault.path, fault.reason, fault.offset);
  return new HoldfastError(code, message, { cause: shortage && shortageError(shortage) });
}

/** Ends the threads. Running jobs are completed first, but those whose reader has stalled fail. */
export async function closePool(): Promise<void> {
  const closing = current;
  current = undefined;
  await closing?.close();
}
