/** Which entries the processes have synced to their disks. The option `fsync` can differ between them, so each reports its own. */
import type { FsyncMode } from '../../log/disk-protocol.js';
import type { MemberId } from '../../raft/types.js';
import type { DiskReport, HostStatus } from '../protocol.js';

type Progress = Pick<HostStatus, 'id' | 'shard' | 'applied' | 'syncedIndex' | 'matches'>;

/** An entry that is not committed can still be replaced, so it proves nothing about the write with the same index. */
const committedPart = ({ syncedIndex = 0, applied }: Progress): number => Math.min(syncedIndex, applied);

/** Returns the report of a process with a directory. */
export function diskReportOf(fsync: FsyncMode, statuses: readonly HostStatus[]): DiskReport {
  // The leader already reports what a follower has acknowledged. Without the indexes, an unchanged report is not repeated.
  const syncsFirst = fsync === 'always';
  const needed = statuses.filter(({ role }) => !syncsFirst || role === 'leader');
  return {
    syncsFirst,
    indexes: Object.fromEntries(needed.map((status) => [status.shard, committedPart(status)])),
  };
}

/**
 * Returns {@link HostStatus.synced}. `disks` are the reports of the connected processes. `reportedCommit` is the
 * commit index from the same report as the matches.
 */
export function syncedOf(
  own: Progress,
  disks: ReadonlyMap<MemberId, DiskReport>,
  reportedCommit = 0,
): [MemberId, number][] {
  const committed = Math.max(own.applied, reportedCommit);
  const matches = new Map(own.matches);
  const synced = [...disks].map(([id, { syncsFirst, indexes }]): [MemberId, number] => [
    id,
    Math.max(indexes[own.shard] ?? 0, syncsFirst ? Math.min(matches.get(id) ?? 0, committed) : 0),
  ]);
  return own.syncedIndex === undefined ? synced : [[own.id, committedPart(own)], ...synced];
}
