/**
 * How a shard's leader brings its voters in line with the shard's row: the members that the placement table assigns to
 * it (rule H6).
 */

import {
  type Configuration,
  type Member,
  membersOfRow,
  revisionOf,
  rowOf,
  votersOf,
  withoutVote,
} from '../../raft/configuration.ts';
import type { Electorate } from '../../raft/quorum.ts';
import type { MemberId } from '../../raft/types.ts';
import type { ShardId } from '../../requests/route.ts';
import type { ShardReport } from '../protocol.ts';

/** What the leader of a shard knows about the processes. */
export interface LeaderView {
  /** Whether a follower is caught up, and can store entries (rule C20). */
  isReadyToVote(id: MemberId): boolean;
  isRunning(id: MemberId): boolean;
}

/**
 * Returns the members that a shard should have next, on its way from `current` to the members that shard 0's
 * configuration `decided` assigns to it.
 *
 * A process becomes a voter as soon as it has caught up. Until then, the voter it replaces stays, so a move never
 * reduces the number of copies. Each member is handled independently, so one failed process does not delay another's
 * promotion.
 *
 * A member that has no vote in shard 0 keeps its vote in this shard. After a recovery of shard 0 (rule H13), the
 * process that restarted it is briefly its only voter. A healthy shard that followed suit would acknowledge writes
 * stored on a single disk.
 */
export function nextOfRow(
  current: Configuration,
  decided: Configuration,
  shard: ShardId,
  view: LeaderView,
): readonly Member[] {
  const voters = votersOf(current);
  const staying = current.members.filter(({ id }) => id !== 0);
  const row = membersOfRow(decided, shard).map((member) => {
    if (member.id !== 0 && (voters.includes(member.id) || view.isReadyToVote(member.id))) return member;
    return staying.find(({ name }) => name === member.name) ?? withoutVote(member);
  });
  const missing =
    Math.min(rowOf(decided, shard).length, staying.length) - row.filter(({ id }) => id !== 0).length;
  const sources = staying
    .filter(({ id, name }) => row.every((member) => member.id !== id && member.name !== name))
    .sort((a, b) => Number(view.isRunning(b.id)) - Number(view.isRunning(a.id)));
  const members = [...row, ...sources.slice(0, Math.max(0, missing))];
  const isCopyLeft = members.some(({ id }) => id !== 0 && view.isRunning(id));
  return isCopyLeft ? members : current.members;
}

/**
 * Whether a running process assigned to the shard is not a voter yet. Also true if the placement table is too old to
 * tell.
 */
export function awaitsVoter(
  committed: Configuration,
  decided: Configuration | undefined,
  shard: ShardId,
  isRunning: (id: MemberId) => boolean,
): boolean {
  if (decided === undefined || revisionOf(decided) < revisionOf(committed)) return true;
  return membersOfRow(decided, shard).some(
    ({ id }) => id !== 0 && isRunning(id) && !votersOf(committed).includes(id),
  );
}

/**
 * Whether a shard that is moving away from this member still counts the vote of the member's previous process, which
 * lost its data (C13). The new process `self` does not take over that vote, because the shard is no longer assigned to
 * it. The shard is thus one copy short until the move finishes, and would lose its majority if a rollout stopped the
 * next member. Returns false if the move's target is not running, because then the move cannot finish.
 *
 * @param report - The latest report from the shard's leader, or undefined if none has arrived yet.
 */
export function countsPredecessor(
  decided: Configuration,
  shard: ShardId,
  self: Pick<Member, 'id' | 'name'>,
  report: Pick<ShardReport, 'copies' | 'voters' | 'copying'> | undefined,
  isRunning: (id: MemberId) => boolean,
): boolean {
  // The revision counts membership changes. At 0, no process has been replaced yet, so no leader's report is needed.
  if (revisionOf(decided) === 0 || rowOf(decided, shard).includes(self.name)) return false;
  if (report === undefined) return true;
  const isListed = report.copies?.includes(self.name) === true && !report.voters.includes(self.id);
  // The leader may reach a target that this process does not.
  const takesPart = ({ id }: Member) => isRunning(id) || report.copying?.some((one) => one.id === id);
  const targets = membersOfRow(decided, shard).filter(({ id }) => !report.voters.includes(id));
  return isListed && targets.every(takesPart);
}

/**
 * Whether a shard is in a joint configuration that replaces a process which is no longer a voter of shard 0 (C13). That
 * could be any member's previous process, because outgoing voters are recorded without names. Its vote is needed until
 * the joint phase ends, and is restored if the change is aborted (rule C11).
 */
export function replacesLostVote(decided: Configuration, { voters, joint }: Electorate): boolean {
  return joint !== undefined && voters.some((id) => !votersOf(decided).includes(id));
}
