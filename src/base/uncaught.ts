import { queueMicrotask } from './timers.ts';

/** Raises `error` as an uncaught exception on this thread, without interrupting the caller. */
export function throwUncaught(error: unknown): void {
  queueMicrotask(() => {
    throw error;
  });
}
