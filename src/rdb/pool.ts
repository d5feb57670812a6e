/**
 * The worker pool for RDB files. Threads start with the first job, and end when there is none for a while.
 */

import { createRequire } from 'node:module';
import { availableParallelism } from 'node:os';
import { MessageChannel } from 'node:worker_threads';
import type { Piscina } from 'piscina';
import { detached } from '../base/async-context.ts';
import { attempt } from '../base/bugs.ts';
import { HoldfastError, internalError } from '../base/errors.ts';
import { messageOf } from '../base/kinds.ts';
import { shortageError } from '../base/shortage.ts';
import { nextTurn } from '../base/timers.ts';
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
/** How long an idle thread waits for a job. */
const IDLE_MS = 1_000;

/** Maximum number of threads in the pool, of native jobs at a time, and of threads that encode a save. */
export const threadsMax = Math.min(availableParallelism(), THREADS_MAX);

let pool: Piscina<Job, void> | undefined;

function create(Pool: typeof Piscina): Piscina<Job, void> {
  const created = new Pool<Job, void>({
    minThreads: 0,
    maxThreads: threadsMax,
    ...withoutPreloads(),
    idleTimeout: IDLE_MS,
    // An idle thread then sleeps in its event loop, and can be ended at once.
    atomics: 'disabled',
    // A descriptor that is passed to a socket is closed by the socket. Node would report it as leaked.
    trackUnmanagedFds: false,
  });
  // A thread can fail before it has a job, for example if it cannot load the addon. Without a listener, that
  // would end the process. The pool is destroyed, its waiting jobs fail, and the next job creates a new pool.
  created.on('error', (error: unknown) => {
    if (pool === created) pool = undefined;
    failures.set(created, error);
    void created.destroy();
  });
  return created;
}

/** The error that ended a pool. */
const failures = new WeakMap<Piscina<Job, void>, unknown>();

/** A running job. */
export interface Running extends JobCalls {
  /**
   * The result. Rejects with a `HoldfastError` (`IO` if the thread fails), or with the reason of the signal.
   */
  readonly result: Promise<unknown>;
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
    signal?.addEventListener('abort', cancel, { once: true });
    detached(() => run(work.module, { order: work.order, port: there, state })).catch(reject);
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
  return { result, more: () => link.tell('more'), cancel };
}

/**
 * Runs a job on a thread of the pool. Rejects with `IO` if the thread cannot start, or ends early.
 *
 * Creating the pool and its first thread blocks the event loop for several milliseconds, so other events are
 * processed in between.
 */
async function run(module: string, job: Job): Promise<void> {
  const { Piscina: Pool } = loadPiscina();
  if (pool === undefined) {
    await nextTurn();
    pool ??= create(Pool);
    await nextTurn();
  }
  pool ??= create(Pool);
  const runner = pool;
  try {
    // @ts-expect-error Piscina infers this type from the last overload of `postMessage`, but passes a list.
    await runner.run(job, { transferList: [job.port], filename: module });
  } catch (error) {
    // Catch-all: Piscina's errors have no code. A job reports its own bug as an outcome.
    throw poolError(failures.get(runner) ?? error);
  }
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

/** Ends the idle threads at once. Running jobs are completed first. */
export async function closePool(): Promise<void> {
  const closing = pool;
  pool = undefined;
  await closing?.close();
}
