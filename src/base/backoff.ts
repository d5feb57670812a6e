/** Pauses between attempts, which grow so that a server that fails is not flooded with requests. */
import { sleep } from './timers.ts';

/** The first pause of a series, and the longest one. */
export interface PauseRange {
  readonly minMs: number;
  readonly maxMs: number;
}

/** The maximum is short, because a waiting call notices `close()` and its signal only after the pause. */
const CALL_PAUSES: PauseRange = { minMs: 1, maxMs: 100 };

/** Returns `minMs` for the first pause, and twice as much for each of the `earlierPauses`, up to `maxMs`. */
export function backoffMs(earlierPauses: number, { minMs, maxMs }: PauseRange): number {
  return Math.min(minMs * 2 ** earlierPauses, maxMs);
}

/**
 * Waits before a call of the application is repeated. The time is random, so that calls that compete for a lock or a key
 * do not collide again.
 */
export function backOff(failures: number, atMostMs = CALL_PAUSES.maxMs): Promise<void> {
  return sleep(Math.min(Math.random() * backoffMs(failures, CALL_PAUSES), atMostMs));
}
