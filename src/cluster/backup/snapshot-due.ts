/** Thresholds at which a shard's archived log is long enough to need a new snapshot (rule B2). */
import type { Chain } from '../archive/archive.js';
import { OBJECT_BYTES } from '../archive/layout.js';

/**
 * A snapshot is due when the log after the previous one is larger than both that snapshot and this size, or has this number
 * of objects. So a restore downloads about twice the data at most, and the snapshots at most double the uploads.
 */
export const SNAPSHOT_AFTER = { bytes: 64 * 1024 * 1024, objects: 2_000 } as const;

/**
 * Each restore starts a new timeline on top of the previous one. Every such timeline costs later restores a few round
 * trips, about as much as one snapshot part. So a snapshot is also due after this many restores without one, or after
 * as many as the data has parts if that is more.
 */
const SNAPSHOT_AFTER_STARTS = 3;

/** Whether a restore would replay the logs of so many successive clusters that loading a snapshot is cheaper. */
export function crossesManyStarts({ startCount, snapshotBytes, logBytes, logCount }: Chain): boolean {
  const parts = (snapshotBytes + logBytes) / OBJECT_BYTES;
  return logCount > 0 && startCount >= Math.max(SNAPSHOT_AFTER_STARTS, parts);
}
