/** Which entries the processes have synced to their disks, for `WAITAOF`. */
import type { MemberId } from '../../raft/types.js';
import type { HostStatus, ShardReport, WorkerSetup } from '../protocol.js';

/** Whether a process with these options syncs each entry before it acknowledges the entry. */
export function syncsFirst({ dir, fsync }: WorkerSetup['settings']): boolean {
  return dir !== undefined && fsync === 'always';
}

/**
 * Returns the last committed entry that each process is known to have stored. If {@link syncsFirst} holds for a process, it
 * has also synced that entry. `report` is from the leader of the present term, and is missing on the leader itself.
 */
export function storedOf(
  own: Pick<HostStatus, 'id' | 'leader' | 'applied' | 'durable' | 'matches'>,
  report: ShardReport | undefined,
): [MemberId, number][] {
  const stored = new Map(own.matches);
  if (report?.durable !== undefined) stored.set(own.leader, report.durable);
  stored.set(own.id, Math.min(own.durable ?? 0, own.applied));
  // An entry that is not committed can still be replaced, so it proves nothing about the write with the same index.
  // A process that lacks the shard applies nothing, so it takes the commit index from the leader.
  const committed = Math.max(own.applied, report?.commit ?? 0);
  return [...stored].map(([id, index]) => [id, Math.min(index, committed)]);
}
