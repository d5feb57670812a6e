/**
 * Decides when the placement table changes, on the leader of shard 0 (rule H5). The
 * table is in the log, and the progress in the reports of the other leaders, so the next leader continues where this one ends.
 */

import type { MemberReply } from '../../engine/member-requests.js';
import type { ShardId } from '../../engine/router.js';
import {
  type Configuration,
  isNew,
  type Member,
  membersOfRow,
  type PlacementTable,
  rowOf,
} from '../../raft/configuration.js';
import type { MemberId } from '../../raft/types.js';
import type { MoveProgress, MoveStatus } from '../../status/spread.js';
import { activityText, moveText, progressText } from '../../status/spread.js';
import type { LeaderReports } from '../leader-reports.js';
import { excessAfter, firstThatFits } from './budgets.js';
import { movesBetween, movesTo, type PlannedMove, targetOf, withMove } from './placement-table.js';
import { RowRevisions } from './row-revisions.js';

/** Whether a member has a running process that votes in shard 0 and does not close. */
type IsAvailable = (member: Member) => boolean;

/** The moves for a configuration. `members` describes what the planner has used of them. */
interface Plan {
  readonly configuration: Configuration;
  readonly members: string;
  readonly target: PlacementTable;
  readonly moves: readonly PlannedMove[];
}

/** The moves of a cluster with spread data. */
export class Moves {
  readonly #reports: LeaderReports;
  readonly #rowRevisions: RowRevisions;
  #plan: Plan | undefined;

  constructor(reports: LeaderReports, logged: () => readonly Configuration[]) {
    this.#reports = reports;
    this.#rowRevisions = new RowRevisions(logged);
  }

  /**
   * Returns the configuration after the next move or removal, or undefined if none is due. Only one shard is copied at a
   * time. A move that cannot continue does not count, because its shard has no leader or its target has failed. Nor does
   * a move to a member that is being removed, for example because its disk is full.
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
   * Returns the planned moves. The planner would stop the heartbeats of this thread for some milliseconds at each status. So its
   * result is kept while the members stay the same, and the table only changes by the planned moves.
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

  /** Returns the moves that run, followed by the planned ones. */
  status(configuration: Configuration): MoveStatus[] {
    this.#rowRevisions.observe(configuration);
    const running = shardsOf(configuration).flatMap((shard) => {
      const row = rowOf(configuration, shard);
      const copies = this.#reports.get(shard)?.copies ?? row;
      // After the recovery of a cluster, a member has no vote until its process returns. That is no move.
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
   * Returns the reply to a change of the member `name` that is not complete, or undefined. It waits for all moves
   * that can be made, and for those of this member in any case.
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
   * Returns the copies that members fetch again after they have lost their data. Their previous process still has the
   * vote, so the names show no move. But {@link next} starts no move until they are complete.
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

  /** A new member copies shard 0 before any move is planned, which can take as long as a move. Adds that progress to `reason`. */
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
    // Each leader numbers its own transfers.
    return transfer === undefined
      ? { progress }
      : { progress, transfer: `${shard}.${report.term}.${transfer}` };
  }

  /** Returns why a move cannot be made now, or undefined. */
  #obstacle(configuration: Configuration, move: PlannedMove, isAvailable: IsAvailable): string | undefined {
    const { members } = configuration;
    const { shard, from, to } = move;
    if (this.#reports.isSilent(shard)) return 'the shard has no leader';
    const isAbsent = members.some((member) => member.name === to && !isAvailable(member));
    if (isAbsent) return `${to} is not connected. Start it, or remove it`;
    // H10: a lost copy is restored in any case, because refused writes do less harm than lost data.
    const source = members.find(({ name }) => name === from);
    const isLost = source === undefined || (source.isLeaving && !isAvailable(source));
    return isLost ? undefined : excessAfter(configuration, move, this.#reports);
  }

  /** Whether the voters of a shard differ from its row, and the shard can be expected to change that. */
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
   * Returns a shard in which a member has a row or a vote, or could still get one, because its leader follows an older row.
   * A shard without a leader thus delays only the removal of members that it can concern, if this process has a report of it.
   */
  shardOf(configuration: Configuration, { name }: Member): ShardId | undefined {
    return shardsOf(configuration).find((shard) => {
      const { revision = -1, copies = [] } = this.#reports.get(shard) ?? {};
      const isOutdated = revision < this.#rowRevisions.of(configuration, shard);
      return isOutdated || [...rowOf(configuration, shard), ...copies].includes(name);
    });
  }
}

/** Returns the shards that have a row. */
function shardsOf({ placement = [] }: Configuration): ShardId[] {
  return [...placement.keys()].slice(1);
}
