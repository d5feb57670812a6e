/** Jobs on native threads: saves, loads and digests. The calling thread polls their progress. */

import { systemError } from '../base/system-error.ts';
import { sleep } from '../base/timers.ts';
import type { NativeJob } from '../native/addon.ts';
import { asFailure, step } from './corrupt.ts';
import { threadsMax } from './pool.ts';
import type { Watched } from './watched.ts';

/** Interval for polling the native threads. */
const LOOK_EVERY_MS = 2;

/** Number of running jobs of this thread. */
let running = 0;

/** Converts native errors to those of this library. `path`: the file concerned. */
export function translated<T>(call: () => T, path = ''): T {
  return step(path, undefined, call);
}

/** Waits for the next look at native threads. */
export async function pause(signal: AbortSignal | undefined): Promise<void> {
  await sleep(LOOK_EVERY_MS);
  signal?.throwIfAborted();
}

/** Runs `work`, which starts a job, when fewer than {@link threadsMax} are running and `isReady` returns true. */
export async function whenFree<T>(
  signal: AbortSignal | undefined,
  work: () => Promise<T>,
  isReady: () => boolean = () => true,
): Promise<T> {
  signal?.throwIfAborted();
  while (running >= threadsMax || !isReady()) await pause(signal);
  running++;
  return work().finally(() => running--);
}

/** Returns the result of a job when no thread works for it any more. `path`: the file concerned. */
export async function resultOf<T extends object | string>(
  job: NativeJob<T>,
  path: string,
  { onProgress, signal }: Watched = {},
): Promise<T> {
  let thrown: { readonly error: unknown } | undefined;
  while (job.isRunning) {
    await sleep(LOOK_EVERY_MS);
    if (signal?.aborted) job.cancel();
    try {
      if (thrown === undefined) onProgress?.(...job.progress);
    } catch (error) {
      // Catch-all: it is rethrown when the job has ended.
      thrown = { error };
      job.cancel();
    }
  }
  if (thrown !== undefined) throw thrown.error;
  const result = step(path, job, () => job.result());
  if (result === null) throw signal?.reason;
  if (typeof result === 'object' && 'errno' in result)
    throw asFailure(systemError(result.errno, result.syscall), path);
  return result;
}

/** The saves and loads of a keyspace or store. They are aborted when it is closed. */
export class Jobs {
  readonly #running = new Map<AbortController, Promise<unknown>>();

  /** Calls `start` with a signal that also aborts when the keyspace or store is closed. */
  run<O extends Pick<Watched, 'signal'>, T>(options: O, start: (options: O) => Promise<T>): Promise<T> {
    const ending = new AbortController();
    const signals = options.signal === undefined ? [ending.signal] : [ending.signal, options.signal];
    const job = start({ ...options, signal: AbortSignal.any(signals) });
    const ended = job.finally(() => this.#running.delete(ending));
    this.#running.set(ending, ended);
    return ended;
  }

  /** Aborts all jobs with this reason. Resolves when they have ended. */
  async close(reason: unknown): Promise<void> {
    for (const ending of this.#running.keys()) ending.abort(reason);
    // Catch-all: `run` has returned the same promises.
    await Promise.allSettled(this.#running.values());
  }
}
