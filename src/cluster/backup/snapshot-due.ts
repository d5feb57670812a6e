/** Thresholds at which a shard's archived log is long enough to need a new snapshot (rule B2). */
import type { Chain } from '../archive/archive.ts';
import { OBJECT_BYTES } from '../archive/layout.ts';
import { replayMsMax } from '../snapshot/replay-cost.ts';

/**
 * A snapshot is due when the log after the previous one is larger than both that snapshot and this size, or has at least this
 * number of objects. So a restore downloads about twice the data at most, and snapshots that are due by size at most
 * double the uploads.
 */
const SNAPSHOT_AFTER = { bytes: 64 * 1024 * 1024, objects: 2_000 } as const;

/**
 * The request for a log object delays a restore about as much as this many bytes of a snapshot do. So a large snapshot
 * justifies more objects, and a trickle of writes does not upload all data several times a day.
 */
const SNAPSHOT_BYTES_PER_OBJECT = 128 * 1024;

/** A log that is only slow to replay (rule S5) is replaced at most this often, because uploads cost more than files. */
const SLOW_LOG_EVERY_MS = 3_600_000;

/** Whether the log after the chain's snapshot, which took `workMs` to execute, should be replaced by a snapshot. */
export function isLogLong(
  { snapshotBytes, logBytes, logCount }: Pick<Chain, 'snapshotBytes' | 'logBytes' | 'logCount'>,
  workMs: number,
  ageMs: number,
): boolean {
  return (
    logCount >= Math.max(SNAPSHOT_AFTER.objects, snapshotBytes / SNAPSHOT_BYTES_PER_OBJECT) ||
    logBytes >= Math.max(snapshotBytes, SNAPSHOT_AFTER.bytes) ||
    (ageMs >= SLOW_LOG_EVERY_MS && workMs >= replayMsMax(snapshotBytes))
  );
}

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
