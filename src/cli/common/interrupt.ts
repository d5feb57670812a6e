import { constants } from 'node:os';
import { END_SIGNALS } from '../../platform/processes.ts';

/** One Ctrl-C can arrive twice within this time: from the terminal, and forwarded by `npx`. */
export const DUPLICATE_MS = 500;
/** A signal that ends a process. */
export type EndSignal = (typeof END_SIGNALS)[number];

/** Returns the exit code that shells report for a process that `signal` has ended. */
export function exitCodeAfter(signal: NodeJS.Signals): number {
  return 128 + constants.signals[signal];
}

/** The command was interrupted by a signal. */
export class Interrupted extends Error {
  override readonly name = 'Interrupted';
  /** The exit code that shells expect after a signal. */
  readonly exitCode: number;

  constructor(signal: EndSignal) {
    super(`interrupted by ${signal}`);
    this.exitCode = exitCodeAfter(signal);
  }
}

/**
 * Calls the listener for each signal, with the number of signals received. Duplicates of the first one are
 * ignored. The process does not end by itself.
 */
export function onInterrupt(listener: (signal: EndSignal, times: number) => void): { stop(): void } {
  let times = 0;
  let firstAtMs: number | undefined;
  const handle = (signal: NodeJS.Signals) => {
    if (firstAtMs !== undefined && performance.now() - firstAtMs < DUPLICATE_MS) return;
    firstAtMs ??= performance.now();
    times++;
    listener(signal as EndSignal, times);
  };
  for (const signal of END_SIGNALS) process.on(signal, handle);
  return {
    stop() {
      for (const signal of END_SIGNALS) process.off(signal, handle);
    },
  };
}

/** Aborts `ending` at the first signal. The second one ends the process at once. */
export function abortOnInterrupt(ending: AbortController): { stop(): void } {
  return onInterrupt((signal, times) => {
    if (times > 1) process.exit(exitCodeAfter(signal));
    ending.abort(new Interrupted(signal));
  });
}
