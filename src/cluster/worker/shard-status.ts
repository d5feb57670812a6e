/** Fills in the public status of a shard. */
import type { MemberId } from '../../raft/types.ts';
import type { Work } from '../../status/progress.ts';
import type { ShardStatus } from '../../status/status.ts';
import type { DriverStatus, PeerInfo, ShardReport, WorkerSetup } from '../protocol.ts';
import { nameAmong, withoutStandbys } from '../store-status.ts';
import type { OpenedShard } from './open-shard.ts';

/** What the status of a shard needs from outside the shard. */
interface Surroundings {
  /** The last index that each process has fsynced, for `WAITAOF`. */
  readonly synced: DriverStatus['matches'];
  readonly peers: readonly PeerInfo[];
  readonly whyNoCommitPage: string | undefined;
}

/** Builds the public status of a shard. */
export function shardStatusOf(
  { driver, snapshots, logHealth }: OpenedShard,
  state: DriverStatus,
  { synced, peers, whyNoCommitPage }: Surroundings,
): ShardStatus {
  const shown = withoutStandbys(peers);
  // The leader's report can list a process that has since left, or that only the leader is connected to.
  const byName = (indexes: DriverStatus['matches'] = []) =>
    Object.fromEntries(
      indexes.flatMap(([id, index]) => {
        const name = nameAmong(shown, id);
        return name === undefined ? [] : [[name, index] as const];
      }),
    );
  const { isHosted, copies: voters, connectedVoters, usedBytes } = state;
  const damage = snapshots.health.damage ?? logHealth.damage;
  return {
    shard: state.shard,
    role: state.role,
    leader: nameAmong(peers, state.leader),
    term: state.term,
    commit: state.commit,
    applied: state.applied,
    lastIndex: state.lastIndex,
    hasLeaderLease: state.hasLeaderLease,
    hasReadLease: state.hasReadLease,
    hasCommitPage: driver.page.exists,
    ...(whyNoCommitPage !== undefined && { whyNoCommitPage }),
    isReady: state.isReady,
    silentMs: state.silentMs,
    logBytes: state.logBytes,
    snapshotIndex: state.snapshotIndex,
    isCompacting: snapshots.isCompacting,
    snapshots: snapshots.statistics.counts,
    ...(damage !== undefined && { damage }),
    followers: byName(state.matches),
    synced: byName(synced),
    version: state.version.current,
    ...(state.backup && { archivedIndex: state.backup.archived.index }),
    ...(isHosted !== undefined && { isHosted, voters, connectedVoters, usedBytes }),
  };
}

/** After a peer has caught up, only a command that runs this long counts as progress. Shorter ones may never stop coming. */
const LONG_COMMAND_MS = 1_000;

/**
 * Returns how far a shard has come in applying its log, if a start may depend on that (rule S7).
 *
 * A peer becomes ready at a fixed index, so until then each applied entry is progress. To become a voter it must then
 * gain on the leader, so only a shrinking backlog counts.
 */
export function replayOf(
  { driver }: OpenedShard,
  { shard, applied, commit, lastIndex }: DriverStatus,
  { leaderCommit, isOpening }: { readonly leaderCommit: number; readonly isOpening: boolean },
): Work | undefined {
  const end = Math.max(commit, leaderCommit);
  if (applied >= end || lastIndex === 0 || !driver.raft.hosting.hasState) return undefined;
  const start = Math.min(applied, driver.replayStart);
  const amount = { shard, done: applied - start, total: end - start };
  if (!driver.isReady) return { step: 'replay', ...amount, position: applied, endsByItself: driver.applying };
  const endsByItself = driver.applyingMs > LONG_COMMAND_MS;
  return isOpening || endsByItself ? { step: 'catchUp', ...amount, endsByItself } : undefined;
}

/** Whether a process with these options fsyncs each entry before acknowledging it. */
export function syncsFirst({ dir, fsync }: WorkerSetup['settings']): boolean {
  return dir !== undefined && fsync === 'always';
}

/**
 * Returns the last committed index that each process is known to have stored. If {@link syncsFirst} holds for a
 * process, that entry is also fsynced. `report` comes from the current term's leader, and is absent on the leader.
 */
export function storedOf(
  own: Pick<DriverStatus, 'id' | 'leader' | 'applied' | 'durable' | 'matches'>,
  report: ShardReport | undefined,
): [MemberId, number][] {
  const stored = new Map(own.matches);
  if (report?.durable !== undefined) stored.set(own.leader, report.durable);
  stored.set(own.id, Math.min(own.durable ?? 0, own.applied));
  // An uncommitted entry can still be overwritten, so storing it proves nothing about the write that ends up at its
  // index. The leader's commit index can be ahead of what this process has applied.
  const committed = Math.max(own.applied, report?.commit ?? 0);
  return [...stored].map(([id, index]) => [id, Math.min(index, committed)]);
}
