/**
 * Decides, on the leader of shard 0, when to change the placement table (rule H5). The table is in the log and the
 * progress of moves is in the other leaders' reports, so a new leader resumes where its predecessor stopped.
 */

import type { MemberReply } from '../../engine/member-requests.ts';
import {
  type Configuration,
  isNew,
  type Member,
  membersOfRow,
  type PlacementTable,
  rowOf,
} from '../../raft/configuration.ts';
import type { MemberId } from '../../raft/types.ts';
import type { ShardId } from '../../requests/route.ts';
import type { MoveProgress, MoveStatus } from '../../status/partial.ts';
import { activityText, moveText, progressText } from '../../status/partial.ts';
import type { LeaderReports } from '../leader-reports.ts';
import { excessAfter, firstThatFits } from './budgets.ts';
import { movesBetween, movesTo, type PlannedMove, targetOf, withMove } from './placement-table.ts';
import { RowRevisions } from './row-revisions.ts';

/** Whether a member has a running process that votes in shard 0 and is not closing. */
type IsAvailable = (member: Member) => boolean;

/** The cached plan for a configuration. `members` is the cache key: the member fields that the planner depends on. */
interface Plan {
  readonly configuration: Configuration;
  readonly members: string;
  readonly target: PlacementTable;
  readonly moves: readonly PlannedMove[];
}

/** Schedules shard moves between members, and reports their progress. */
export class Moves {
  readonly #reports: LeaderReports;
  readonly #rowRevisions: RowRevisions;
  #plan: Plan | undefined;

  constructor(reports: LeaderReports, logged: () => readonly Configuration[]) {
    this.#reports = reports;
    this.#rowRevisions = new RowRevisions(logged);
  }

  /**
   * Returns the configuration after the next move or member removal, or undefined if none can start now. Only one
   * shard is copied at a time. A stuck move, whose shard has no leader or whose target has failed, does not block
   * other moves. Neither does a move to a member that is being removed, for example because its disk is full.
   */
  next(current: Configuration, isAvailable: IsAvailable): Configuration | undefined {
    const { members, placement = [] } = current;
    this.#rowRevisions.observe(current);
    if (shardsOf(current).some((shard) => this.#isCopying(current, shard, isAvailable))) return undefined;
    const possible = this.#planned(current).filter(
      (one) => this.#obstacle(current, one, isAvailable) === undefined,
    );
    const move = firstThatFits(possible, placement, this.#plan?.target ?? placement);
    if (move !== undefined) return { ...current, placement: withMove(placement, move) };
    const done = members.find((member) => member.isLeaving && this.shardOf(current, member) === undefined);
    return done && { ...current, members: members.filter((member) => member !== done) };
  }

  /**
   * Returns the planned moves. The planner blocks this thread's heartbeats for several milliseconds, too long for every
   * status query. So its result is reused while the members are unchanged and the table changes only as planned.
   */
  #planned(configuration: Configuration): readonly PlannedMove[] {
    const last = this.#plan;
    if (last?.configuration === configuration) return last.moves;
    const members = JSON.stringify(
      configuration.members.map((one) => [one.name, one.zone, one.isLeaving, isNew(one)]),
    );
    const left = last?.members === members ? movesTo(configuration, last.target) : undefined;
    const isOnCourse = left?.every(({ shard, from, to }) => {
      const known = last?.moves.filter((move) => move.shard === shard) ?? [];
      return known.some((move) => move.from === from) && known.some((move) => move.to === to);
    });
    const target = last !== undefined && isOnCourse ? last.target : targetOf(configuration);
    this.#plan = { configuration, members, target, moves: movesTo(configuration, target) };
    return this.#plan.moves;
  }

  /** Returns the running shard moves, followed by the planned ones. */
  status(configuration: Configuration): MoveStatus[] {
    this.#rowRevisions.observe(configuration);
    const running = shardsOf(configuration).flatMap((shard) => {
      const row = rowOf(configuration, shard);
      const copies = this.#reports.get(shard)?.copies ?? row;
      // After a cluster recovery, a member has no vote until its process returns. Do not report that as a shard move.
      const vacant = membersOfRow(configuration, shard).filter(
        ({ id, name }) => id === 0 && !copies.includes(name),
      );
      const moves = movesBetween(shard, copies, row);
      return moves.filter(({ from, to }) => from !== undefined || vacant.every(({ name }) => name !== to));
    });
    return [
      ...running.map((move) => ({
        ...move,
        isRunning: true,
        ...this.#progressOf(configuration, move).progress,
      })),
      ...this.#planned(configuration).map((move) => ({ ...move, isRunning: false })),
    ];
  }

  /**
   * Returns the progress reply for an unfinished membership change of `name`, or undefined if it is complete. The
   * change waits for all moves that can proceed, and for the moves involving `name` even if they are blocked.
   */
  replyWhileMoving(
    configuration: Configuration,
    name: string,
    isAvailable: IsAvailable,
  ): MemberReply | undefined {
    const moves = this.status(configuration);
    const obstacleOf = (move: PlannedMove) => this.#obstacle(configuration, move, isAvailable);
    const move =
      moves.find((one) => obstacleOf(one) === undefined) ??
      moves.find(({ from, to }) => from === name || to === name);
    const refills = this.#refills(configuration, moves, isAvailable);
    const left = moves.length + refills.length;
    const replyOf = (text: string, copy: PlannedMove): MemberReply => {
      const { progress, transfer } = this.#progressOf(configuration, copy);
      const details = [progressText(progress) ?? [], `${left} ${left === 1 ? 'move' : 'moves'} left`].flat();
      const pending = { left, transfer, sentBytes: progress.sentBytes, lag: progress.lag };
      return { done: false, reason: `${text} (${details.join(', ')})`, moves: pending };
    };
    const obstacle = move && obstacleOf(move);
    const refill = refills.find((one) => this.#progressOf(configuration, one).transfer) ?? refills[0];
    if (refill !== undefined && !(move?.isRunning && obstacle === undefined))
      return replyOf(`${refill.to} is copying shard ${refill.shard} again after its restart`, refill);
    if (move === undefined) return undefined;
    if (obstacle === undefined) return replyOf(activityText(move), move);
    return { done: false, reason: `cannot move ${moveText(move)}: ${obstacle}`, moves: { left } };
  }

  /**
   * Returns the shard copies that members are fetching again after losing their data. A member's previous process still
   * holds the vote under the same name, so comparing names shows no move. But {@link next} starts no move until these
   * copies are complete.
   */
  #refills(
    configuration: Configuration,
    moves: readonly MoveStatus[],
    isAvailable: IsAvailable,
  ): PlannedMove[] {
    return shardsOf(configuration).flatMap((shard) => {
      const voters = this.#reports.get(shard)?.voters;
      if (voters === undefined || this.#reports.isSilent(shard)) return [];
      return membersOfRow(configuration, shard)
        .filter((member) => !voters.includes(member.id) && isAvailable(member) && !member.isLeaving)
        .filter(({ name }) => !moves.some((one) => one.isRunning && one.shard === shard && one.to === name))
        .map(({ name }) => ({ shard, from: undefined, to: name }));
    });
  }

  /**
   * Adds a new member's progress on shard 0 to `reason`. It copies that shard before any move is planned, which can
   * take as long as a move.
   */
  replyWhileJoining(reason: string, id: MemberId | undefined): MemberReply {
    const { progress, transfer } = this.#progressOfProcess(0, id);
    const text = progressText(progress);
    if (text === undefined) return { done: false, reason };
    const { sentBytes, lag } = progress;
    return { done: false, reason: `${reason} (${text})`, moves: { transfer, sentBytes, lag } };
  }

  #progressOf({ members }: Configuration, { shard, to }: PlannedMove) {
    return this.#progressOfProcess(shard, members.find(({ name }) => name === to)?.id);
  }

  #progressOfProcess(
    shard: ShardId,
    id: MemberId | undefined,
  ): { progress: MoveProgress; transfer?: string } {
    const report = this.#reports.get(shard);
    const copying = report?.copying?.find((one) => one.id === id);
    if (report === undefined || copying === undefined) return { progress: {} };
    const { id: _, transfer, ...progress } = copying;
    // Transfer numbers are unique only per leader, so qualify them with the shard and term.
    return transfer === undefined
      ? { progress }
      : { progress, transfer: `${shard}.${report.term}.${transfer}` };
  }

  /** Returns why a shard cannot be moved now, or undefined. */
  #obstacle(configuration: Configuration, move: PlannedMove, isAvailable: IsAvailable): string | undefined {
    const { members } = configuration;
    const { shard, from, to } = move;
    if (this.#reports.isSilent(shard)) return 'the shard has no leader';
    const isAbsent = members.some((member) => member.name === to && !isAvailable(member));
    if (isAbsent) return `${to} is not connected. Start it, or remove it`;
    // Replace a lost copy even if that puts a shard over its share of `maxMemory`. Rejecting client writes does less
    // harm than losing data (H10).
    const source = members.find(({ name }) => name === from);
    const isLost = source === undefined || (source.isLeaving && !isAvailable(source));
    return isLost ? undefined : excessAfter(configuration, move, this.#reports);
  }

  /**
   * Whether a shard's voters differ from the members that the placement table assigns to it, and the shard can be
   * expected to converge.
   */
  #isCopying(configuration: Configuration, shard: ShardId, isAvailable: IsAvailable): boolean {
    if (this.#reports.isSilent(shard)) return false;
    const report = this.#reports.get(shard);
    if (report === undefined) return true;
    const row = membersOfRow(configuration, shard);
    const missing = row.filter(({ id }) => !report.voters.includes(id));
    if (missing.length > 0) return missing.some((member) => isAvailable(member) && !member.isLeaving);
    const isChanging = report.current.length === 0;
    return isChanging && report.voters.length > row.length && row.every(isAvailable);
  }

  /**
   * Returns a shard that blocks the member's removal: the member is assigned to it, votes in it, or could still become
   * a voter because the shard's leader follows an older placement table. A leaderless shard therefore blocks only the
   * removal of members it may involve, provided that this process has a report from it.
   */
  shardOf(configuration: Configuration, { name }: Member): ShardId | undefined {
    return shardsOf(configuration).find((shard) => {
      const { revision = -1, copies = [] } = this.#reports.get(shard) ?? {};
      const isOutdated = revision < this.#rowRevisions.of(configuration, shard);
      return isOutdated || [...rowOf(configuration, shard), ...copies].includes(name);
    });
  }
}

/** Returns the shards that the placement table assigns to members: all except shard 0. */
function shardsOf({ placement = [] }: Configuration): ShardId[] {
  return [...placement.keys()].slice(1);
}
