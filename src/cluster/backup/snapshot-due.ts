/** Thresholds at which a shard's chain of log objects is long enough to need a new snapshot (rule B2). */
import type { Chain } from '../archive/archive.js';
import { OBJECT_BYTES } from '../archive/layout.js';

/**
 * A snapshot is due when the log after the previous one is larger than both that snapshot and this size, or has this number
 * of objects. So a restore downloads about twice the data at most, and the snapshots at most double the uploads.
 */
export const SNAPSHOT_AFTER = { bytes: 64 * 1024 * 1024, objects: 2_000 } as const;

/**
 * Each timeline that a restore crosses costs a few round trips, about as much as one part of a snapshot. So a snapshot is also
 * due when the chain crosses this many timeline starts, and at least as many as the data has parts.
 */
const SNAPSHOT_AFTER_STARTS = 3;

/** Whether a restore would cross so many timeline starts that a snapshot is cheaper. */
export function crossesManyStarts({ startCount, snapshotBytes, logBytes, logCount }: Chain): boolean {
  const parts = (snapshotBytes + logBytes) / OBJECT_BYTES;
  return logCount > 0 && startCount >= Math.max(SNAPSHOT_AFTER_STARTS, parts);
}
