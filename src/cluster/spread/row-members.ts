/** How the leader of a shard follows its row of the placement table (rule H6). */
import type { ShardId } from '../../engine/router.js';
import {
  type Configuration,
  type Member,
  membersOfRow,
  revisionOf,
  rowOf,
  votersOf,
  withoutVote,
} from '../../raft/configuration.js';
import type { Electorate } from '../../raft/quorum.js';
import type { MemberId } from '../../raft/types.js';
import type { ShardReport } from '../protocol.js';

/** What the leader of a shard knows about the processes. */
export interface LeaderView {
  /** Whether a follower has almost the whole log. */
  hasData(id: MemberId): boolean;
  isRunning(id: MemberId): boolean;
}

/**
 * Returns the members that a shard should have now, on its way from `current` to its row in `decided`.
 *
 * A process gets its vote as soon as it has the data. Until then, the voter that it replaces stays, so a move never lowers the
 * number of copies. Each member is decided by itself, so that one failed process does not keep another one from its vote.
 *
 * A member without a vote in shard 0 keeps the one that it has here. After a recovery of shard 0 (rule H13), only the survivor
 * votes there for a moment. A working shard that followed would acknowledge writes that only one disk has.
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
    if (member.id !== 0 && (voters.includes(member.id) || view.hasData(member.id))) return member;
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

/** Whether a running process is due a vote in a shard and does not have it yet, or this process cannot know that yet. */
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
 * C13: whether a shard that moves away from a member still counts the vote of its previous process, which has lost its data.
 * The new process `self` does not take that vote, because it is not in the row. So the shard has a copy less until the move
 * ends, and would lose its majority if a deployment stopped the next member. A move without a running target cannot end.
 *
 * @param report - The newest one of the shard's leader. Undefined if the first one has not arrived yet.
 */
export function countsPredecessor(
  decided: Configuration,
  shard: ShardId,
  self: Pick<Member, 'id' | 'name'>,
  report: Pick<ShardReport, 'copies' | 'voters' | 'copying'> | undefined,
  isRunning: (id: MemberId) => boolean,
): boolean {
  // A replacement raises the revision, so the founders need not wait for the first reports.
  if (revisionOf(decided) === 0 || rowOf(decided, shard).includes(self.name)) return false;
  if (report === undefined) return true;
  const isListed = report.copies?.includes(self.name) === true && !report.voters.includes(self.id);
  // A process that has just started may not be connected to the target yet, although the leader is.
  const takesPart = ({ id }: Member) => isRunning(id) || report.copying?.some((one) => one.id === id);
  const targets = membersOfRow(decided, shard).filter(({ id }) => !report.voters.includes(id));
  return isListed && targets.every(takesPart);
}

/**
 * C13: whether a shard is in the last step of a change, which replaces a process that is no longer a voter of shard 0. That can
 * be the previous process of any member, because outgoing voters have no names. Its vote is needed until the step has ended, and
 * returns if the change is aborted (rule C11).
 */
export function replacesLostVote(decided: Configuration, { voters, joint }: Electorate): boolean {
  return joint !== undefined && voters.some((id) => !votersOf(decided).includes(id));
}
