import { limits } from '../../limits.js';
import type { DiskThreadOptions } from '../../log/disk-thread.js';
import type { PostFromShard, WorkerSetup } from '../protocol.js';

/** Returns the options of the disk thread. They are the same in all runs of a process. */
export function diskOptionsOf(
  { settings, shards, syncDurations }: WorkerSetup,
  post: PostFromShard,
): DiskThreadOptions {
  // Compaction removes only whole files. If they were much larger than a shard's part of `snapshotLogBytes`, most snapshots
  // would free no space.
  const partBytes = Math.ceil((settings.snapshotLogBytes ?? limits.snapshotLogBytes) / shards.length);
  return {
    keyspace: shards[0]?.keyspace,
    fsync: settings.fsync,
    segmentBytes: Math.min(limits.logSegmentBytes, Math.max(limits.logSegmentBytesMin, partBytes)),
    syncDurations,
    onShortage: (lacks) =>
      post({ type: 'event', event: { event: 'disk', full: lacks !== undefined, ...(lacks && { lacks }) } }),
  };
}
