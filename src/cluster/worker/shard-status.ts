/** Fills in the public status of a shard. */
import type { MemberId } from '../../raft/types.js';
import type { ShardStatus } from '../../status/status.js';
import type { HostStatus, PeerInfo, ShardReport, WorkerSetup } from '../protocol.js';
import { nameAmong, withoutWaiting } from '../store-status.js';
import type { OpenedShard } from './open-shard.js';

/** Returns the status of a shard in the state `state`. `synced`: the last entry that each process has synced, for `WAITAOF`. */
export function shardStatusOf(
  { snapshots }: OpenedShard,
  state: HostStatus,
  synced: HostStatus['matches'],
  peers: readonly PeerInfo[],
): ShardStatus {
  const shown = withoutWaiting(peers);
  // The report of a leader can list a process that has gone since, or that only the leader is connected to.
  const byName = (indexes: HostStatus['matches'] = []) =>
    Object.fromEntries(
      indexes.flatMap(([id, index]) => {
        const name = nameAmong(shown, id);
        return name === undefined ? [] : [[name, index] as const];
      }),
    );
  const { isHeld, copies: voters, connectedVoters, usedBytes } = state;
  return {
    shard: state.shard,
    role: state.role,
    leader: nameAmong(peers, state.leader),
    term: state.term,
    commit: state.commit,
    applied: state.applied,
    lastIndex: state.lastIndex,
    leased: state.leased,
    hasReadLease: state.hasReadLease,
    ready: state.ready,
    silentMs: state.silentMs,
    logBytes: state.logBytes,
    snapshotIndex: state.snapshotIndex,
    isCompacting: snapshots.isCompacting,
    snapshots: snapshots.statistics.counts,
    followers: byName(state.matches),
    synced: byName(synced),
    version: state.version.current,
    ...(state.backup && { archivedIndex: state.backup.archived.index }),
    ...(isHeld !== undefined && { isHeld, voters, connectedVoters, usedBytes }),
  };
}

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
  // The leader can know of later commits than this process has applied.
  const committed = Math.max(own.applied, report?.commit ?? 0);
  return [...stored].map(([id, index]) => [id, Math.min(index, committed)]);
}
