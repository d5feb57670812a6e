/** Questions that a leader asks about its followers. */
import { electorateOf, votersOf } from '../raft/configuration.js';
import type { Electorate } from '../raft/quorum.js';
import type { Raft } from '../raft/raft.js';
import type { MemberId } from '../raft/types.js';
import type { ShardTransport } from './transport.js';

/** C3: a follower is current if it lacks at most this number of committed bytes. */
const BEHIND_BYTES_MAX = 1024 * 1024;

type View = Pick<Raft, 'followers' | 'bytesAfter' | 'members' | 'status'>;

/**
 * Whether a follower has almost all committed entries (rule C3). Uncommitted entries do not count. Under load
 * on a slow network, more than the limit is always in flight, so no follower would ever be current.
 */
export function isCurrent(raft: View, id: MemberId): boolean {
  const follower = raft.followers().find((other) => other.id === id);
  if (follower?.state !== 'replicate' || follower.lostState) return false;
  return raft.bytesAfter(follower.match) - raft.bytesAfter(raft.status().commit) <= BEHIND_BYTES_MAX;
}

/**
 * Returns a view of `raft` without the replicas. The log is kept, and writes slow down, only for members and
 * for processes that may become members. Any number of replicas can connect, and a slow one must not delay
 * the cluster (rule C9).
 *
 * @param except - Replicas that stay in the view. The log is kept for those that were sent a snapshot.
 * They would otherwise need the next one as soon as they have loaded it.
 */
export function withoutReplicas(
  raft: Raft,
  transport: Pick<ShardTransport, 'isReplica'>,
  except?: ReadonlyMap<MemberId, unknown>,
): Pick<Raft, 'followers' | 'lowestIndexWithin' | 'bytesAfter'> {
  return {
    followers: () => raft.followers().filter(({ id }) => !transport.isReplica(id) || except?.has(id)),
    lowestIndexWithin: (index, bytes) => raft.lowestIndexWithin(index, bytes),
    bytesAfter: (index) => raft.bytesAfter(index),
  };
}

/** Returns the voters, and those of them that are current or replay. Without the leadership or during a change, none is current. */
export function votersStatus(raft: View): Electorate & Record<'current' | 'replaying', readonly MemberId[]> {
  const { id, role } = raft.status();
  const { configuration, committed } = raft.members;
  const voters = electorateOf(configuration);
  const joint =
    configuration.outgoing.length > 0
      ? ([votersOf(configuration), configuration.outgoing] as const)
      : undefined;
  const isSettled = role === 'leader' && committed && joint === undefined;
  const current = isSettled ? voters.filter((voter) => voter === id || isCurrent(raft, voter)) : [];
  return { voters, joint, current, replaying: voters.filter((voter) => isReplaying(raft, voter)) };
}

/**
 * G9: whether a follower would keep the calls of its shard waiting if it became the leader now.
 *
 * A new member can receive a log of many megabytes much faster than it applies the entries. It then has the whole log, and
 * wins an election. But it serves nothing until it has applied the first entry of its own term.
 */
function isReplaying(raft: View, id: MemberId): boolean {
  return raft.followers().some((follower) => follower.id === id && follower.isReplaying);
}

/** Returns the first of `ids` that can lead at once. Without one, returns the first that is current (rule G9). */
export function readiestOf(raft: View, ids: readonly MemberId[]): MemberId | undefined {
  const current = ids.filter((id) => isCurrent(raft, id));
  return current.find((id) => !isReplaying(raft, id)) ?? current[0];
}

/** Returns the voter that can take over the leadership soonest. Among equals, it is the one with the longest log. */
export function heirOf(raft: View, isEligible = (_: MemberId) => true): MemberId | undefined {
  const voters = votersOf(raft.members.configuration).filter(isEligible);
  const candidates = raft
    .followers()
    .filter(({ id, state, lostState }) => state === 'replicate' && voters.includes(id) && !lostState)
    .sort((a, b) => b.match - a.match)
    .map(({ id }) => id);
  return readiestOf(raft, candidates) ?? candidates[0];
}
