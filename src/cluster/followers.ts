/** Helpers that inspect the replication progress of a leader's followers. */
import { electorateOf, votersOf } from '../raft/configuration.ts';
import type { Electorate } from '../raft/quorum.ts';
import type { Raft } from '../raft/raft.ts';
import type { MemberId, Milliseconds } from '../raft/types.ts';
import type { ShardTransport } from './transport.ts';

/** A follower counts as caught up if it is missing at most this many bytes of committed entries (rule C3). */
const BEHIND_BYTES_MAX = 1024 * 1024;

type View = Pick<Raft, 'followers' | 'bytesAfter' | 'members' | 'status' | 'durable' | 'dueIndex'>;

/**
 * Whether a follower has nearly all committed entries (rule C3). Uncommitted entries are ignored: under load on a slow
 * network, more than the limit is always in flight, so no follower would ever qualify.
 */
export function isCloseBehind(
  raft: Pick<View, 'followers' | 'bytesAfter' | 'status'>,
  id: MemberId,
): boolean {
  const follower = raft.followers().find((other) => other.id === id);
  if (follower?.state !== 'replicate' || follower.lostState) return false;
  return raft.bytesAfter(follower.match) - raft.bytesAfter(raft.status().commit) <= BEHIND_BYTES_MAX;
}

/**
 * Whether a follower, or the leader itself, is caught up (rule C20). Being close behind is not enough: with small writes,
 * a member whose disk is stuck stays close for hours. The leader is no exception, because its followers can commit without it.
 */
export function isCurrent(raft: View, id: MemberId, now?: Milliseconds): boolean {
  const due = raft.dueIndex(now);
  if (id === raft.status().id) return raft.durable >= due;
  return isCloseBehind(raft, id) && raft.followers().some((other) => other.id === id && other.match >= due);
}

/**
 * Returns a view of `raft` that hides replicas. The leader retains log entries and throttles writes only for members
 * and for processes that may become members. Any number of replicas can connect, and a slow replica must not slow down
 * the cluster (rule C9).
 *
 * @param except - Replicas to keep in the view. A joining replica needs the entries after its snapshot, or it
 * would need another snapshot as soon as it has loaded the first.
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

/**
 * Returns the voters, and which of them are caught up (`current`) or still applying a backlog (`replaying`). `current`
 * is empty unless this peer is the leader and no membership change is in progress.
 */
export function votersStatus(
  raft: View,
  now?: Milliseconds,
): Electorate & Record<'current' | 'replaying', readonly MemberId[]> {
  const { role } = raft.status();
  const { configuration, committed } = raft.members;
  const voters = electorateOf(configuration);
  const joint =
    configuration.outgoing.length > 0
      ? ([votersOf(configuration), configuration.outgoing] as const)
      : undefined;
  const isSettled = role === 'leader' && committed && joint === undefined;
  const current = isSettled ? voters.filter((voter) => isCurrent(raft, voter, now)) : [];
  return { voters, joint, current, replaying: voters.filter((voter) => isReplaying(raft, voter)) };
}

/**
 * Whether a follower has a large backlog of unapplied entries, and would stall the shard as its leader (rule G9).
 *
 * A new member can receive megabytes of log much faster than it can apply them. With a complete log it can win an
 * election, but it serves no requests until it has applied the first entry of its own term.
 */
function isReplaying(raft: View, id: MemberId): boolean {
  return raft.followers().some((follower) => follower.id === id && follower.isReplaying);
}

/**
 * Returns the first of `ids` that is caught up and has no apply backlog. Falls back to the first that is caught up
 * (rule G9).
 */
export function readiestOf(raft: View, ids: readonly MemberId[]): MemberId | undefined {
  const current = ids.filter((id) => isCurrent(raft, id));
  return current.find((id) => !isReplaying(raft, id)) ?? current[0];
}

/** Picks the target of a leadership transfer: the voter that could serve soonest. The longest log breaks ties. */
export function transfereeOf(raft: View, isEligible = (_: MemberId) => true): MemberId | undefined {
  const voters = votersOf(raft.members.configuration).filter(isEligible);
  const candidates = raft
    .followers()
    .filter(({ id, state, lostState }) => state === 'replicate' && voters.includes(id) && !lostState)
    .sort((a, b) => b.match - a.match)
    .map(({ id }) => id);
  return readiestOf(raft, candidates) ?? candidates[0];
}
