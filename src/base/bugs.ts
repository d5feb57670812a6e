/**
 * Keeps error handlers from hiding bugs. A handler deals with the errors that it expects, and passes anything else on:
 *
 * | Where the bug is | What happens |
 * |---|---|
 * | the store's own background work | it faults the store |
 * | a request | only that call fails, with `INTERNAL` (`internalError` in `errors.ts`) |
 * | a clean-up | {@link logBug} reports it, and the clean-up goes on |
 *
 * `test/repo/tidy/handlers.ts` rejects any other handler, unless a comment that starts with `Catch-all:` gives the reason.
 */
import { inspect } from 'node:util';
import { printable } from './printable.ts';

/** The codes with which Node.js and Node-API reject a wrong argument. */
const MISUSE_CODE =
  /^(ERR_(INVALID_ARG_TYPE|INVALID_THIS|MISSING_ARGS|OUT_OF_RANGE|BUFFER_OUT_OF_BOUNDS|ASSERTION)|InvalidArg|[A-Z][a-z]+Expected)$/;
/** V8 and Bun report a lack of memory for a buffer as a `RangeError` without a code. */
const NO_MEMORY: readonly unknown[] = ['Array buffer allocation failed', 'Out of memory'];
/** How many different bugs {@link logBug} reports on one thread. */
const LOGGED_MAX = 100;

/**
 * Whether no correct program would have thrown this. Every expected error has a `code`: those of the system and of Node.js, an
 * abort, and a `HoldfastError`. A `TypeError` or a broken invariant has none.
 *
 * A library or an application's callback can throw anything, so catch its errors right at the call.
 */
export function isBug(thrown: unknown): boolean {
  const { code, name, cause } = Object(thrown) as Partial<NodeJS.ErrnoException>;
  // Without a cause, this is the reply of another process, whose bug must not fault this one.
  if (code === 'INTERNAL') return cause !== undefined;
  if (code === undefined) return !isFailedAllocation(thrown);
  // A script or a server can choose any code.
  if (name === 'HoldfastError') return false;
  return MISUSE_CODE.test(code) || name === 'DataCloneError';
}

/** Whether there was no memory for a buffer. Only some functions of `Buffer` give that error a code. */
export function isFailedAllocation(thrown: unknown): boolean {
  const { code, name, message } = Object(thrown) as Partial<NodeJS.ErrnoException>;
  return name === 'RangeError' && (code === 'ERR_MEMORY_ALLOCATION_FAILED' || NO_MEMORY.includes(message));
}

/** Starts a handler that expects any error with a code. As in `.catch(rethrowBug)`, it can also be the whole handler. */
export function rethrowBug(thrown: unknown): undefined {
  if (isBug(thrown)) throw thrown;
}

/** Returns the result of the synchronous `work`, or undefined if it fails as a correct program can. Rethrows a bug. */
export function attempt<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch (error) {
    return rethrowBug(error);
  }
}

const logged = new Set<string>();

/** Reports each bug once, as a process warning. The simulator replaces `write`, so that a logged bug fails its schedule. */
export const bugLog = {
  write(bug: unknown): void {
    if (logged.size >= LOGGED_MAX) return;
    const detail = inspect(bug).split('\n').map(printable).join('\n');
    if (logged.has(detail)) return;
    logged.add(detail);
    process.emitWarning('holdfast has hit a bug and carried on; please report it', {
      code: 'HOLDFAST_BUG',
      detail,
    });
  },
};

/** The handler of a clean-up, which must go on after any error. Logs a bug, and ignores an expected error. */
export function logBug(thrown: unknown): undefined {
  if (isBug(thrown)) bugLog.write(thrown);
}
