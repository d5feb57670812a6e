/**
 * Tracks recent use of change feeds. While feeds are in use, a new process replays the retained log even if a fresh
 * snapshot would be faster (rule S6).
 */

/** Timestamps are rounded down to this step, because every change is reported to peers and persisted. */
const STEP_MS = 3_600_000;
/**
 * How long change feeds count as in use after the last reader closes. Meanwhile new processes catch up by log replay
 * where possible, so that a restarted consumer can resume from its cursor.
 */
const EXPIRY_MS = 24 * STEP_MS;

/**
 * Returns when any process last had a change feed, or undefined if that was over `EXPIRY_MS` ago. All times are Unix
 * times. Timestamps far in the future are ignored too, because they would never expire.
 */
export function lastFeedRead(
  known: readonly (number | undefined)[],
  hasReaders: boolean,
  nowMs: number,
): number | undefined {
  const times = hasReaders ? [...known, nowMs - (nowMs % STEP_MS)] : known;
  const recent = times.filter((ms): ms is number => ms !== undefined && Math.abs(nowMs - ms) < EXPIRY_MS);
  return recent.length === 0 ? undefined : Math.max(...recent);
}
