/** The one classification of system errors that pass by themselves. All other errors of a disk are final. */

import { attempt, isFailedAllocation } from './bugs.ts';
import { isError } from './kinds.ts';
import { systemCodeOf } from './system-error.ts';

/** What the process or the machine lacks for the moment. */
export type Shortage = 'space' | 'descriptors' | 'memory';

const SHORTAGES: ReadonlyMap<string | undefined, Shortage> = new Map([
  ['ENOSPC', 'space'],
  ['EDQUOT', 'space'],
  ['EMFILE', 'descriptors'],
  ['ENFILE', 'descriptors'],
  // Node reports this code if a new thread gets no descriptors for its event loop.
  ['ERR_WORKER_INIT_FAILED', 'descriptors'],
  ['ENOMEM', 'memory'],
  ['ENOBUFS', 'memory'],
]);
/** The causes of errors can form a cycle. */
const CAUSES_MAX = 8;

/**
 * Returns what was lacking if `error`, or one of its causes, reports a shortage. The operation has then lost nothing,
 * and can be repeated. A store shares its descriptors with the application, so a peak of sockets is no fault.
 *
 * A failed sync is never a shortage, whatever its code is. The kernel may have dropped the data, and would report
 * success for a second sync.
 */
export function shortageOf(error: unknown): Shortage | undefined {
  let cause = error;
  for (let depth = 0; depth < CAUSES_MAX && isError(cause); depth++) {
    if ('syscall' in cause && (cause.syscall === 'fsync' || cause.syscall === 'fdatasync')) return undefined;
    const shortage = isFailedAllocation(cause) ? 'memory' : SHORTAGES.get(systemCodeOf(cause));
    if (shortage !== undefined) return shortage;
    cause = cause.cause;
  }
  return undefined;
}

/** How often an operation is retried during a shortage. */
export const SHORTAGE_RETRY_MS = 200;

/**
 * Runs `operation` again after each shortage.
 *
 * @param wait - Resolves after some time, to whether to try again.
 */
export async function retryDuringShortage<T>(
  operation: () => Promise<T>,
  wait: () => Promise<boolean>,
): Promise<T> {
  for (;;) {
    try {
      return await operation();
    } catch (error) {
      if (shortageOf(error) === undefined || !(await wait())) throw error;
    }
  }
}

/** Returns an error that {@link shortageOf} recognizes. Errors lose their causes on the way to another thread. */
export function shortageError(shortage: Shortage): Error {
  const [code] = [...SHORTAGES].find(([, each]) => each === shortage) ?? [];
  return Object.assign(new Error(`a shortage of ${shortage}`), { code });
}

/** Returns the resident memory of the process, or `undefined` during a shortage: on Linux, reading it needs a descriptor. */
export function residentBytes(): number | undefined {
  return attempt(() => process.memoryUsage.rss());
}
