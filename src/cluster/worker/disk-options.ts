import { limits } from '../../base/limits.ts';
import type { DiskThreadOptions } from '../../disk/disk-thread.ts';
import type { PostFromShard, WorkerSetup } from '../protocol.ts';

/** Returns the options of the disk thread. They stay the same when the directory lock changes hands. */
export function diskOptionsOf(
  { settings, shards, syncDurations }: WorkerSetup,
  post: PostFromShard,
): DiskThreadOptions {
  // Compaction deletes only whole segment files. If a segment were much larger than a shard's share of
  // `snapshotLogBytes`, most snapshots would free no space.
  const partBytes = Math.ceil((settings.snapshotLogBytes ?? limits.snapshotLogBytes) / shards.length);
  return {
    keyspace: shards[0]?.keyspace,
    fsync: settings.fsync,
    segmentBytes: Math.min(limits.logSegmentBytes, Math.max(limits.logSegmentBytesMin, partBytes)),
    pageBytes: Math.max(limits.logPageBytesMin, limits.logPageBytes / shards.length),
    syncDurations,
    onShortage: (shortage) =>
      post({
        type: 'event',
        event: { event: 'disk', isFull: shortage !== undefined, ...(shortage && { shortage }) },
      }),
  };
}
