/** Rule S6: how long new processes keep replaying the log for the consumers of change feeds. */

/** The time is rounded to this step, because each change of it is reported and stored. */
const STEP_MS = 3_600_000;
/** A consumer that returns within this time finds the entries after its position, unless a compaction has removed them. */
const EXPIRY_MS = 24 * STEP_MS;

/**
 * Returns when a process last had a change feed, or undefined if that has expired. All times are Unix times. A time from a
 * clock that is far ahead is ignored as well, because it would never expire.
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
