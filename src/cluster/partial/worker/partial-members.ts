import type { MemberChange, MemberReply } from '../../../engine/member-requests.ts';
import {
  type Configuration,
  type Member,
  membersOfRow,
  revisionOf,
  rowOf,
} from '../../../raft/configuration.ts';
import type { MemberId } from '../../../raft/types.ts';
import type { LeaderReports } from '../../leader-reports.ts';
import {
  hasReached,
  IS_CHANGING,
  MemberChanges,
  type MemberChangesDeps,
  refused,
  waiting,
} from '../../members/member-changes.ts';
import type { VoteState } from '../../protocol.ts';
import { memoryConflict } from '../budgets.ts';
import { Moves } from '../moves.ts';
import { withRecoveries } from '../recovery-plan.ts';
import { awaitsVoter, nextOfRow } from '../row-members.ts';
import type { PartialModeMachine } from './partial-machine.ts';

interface Deps extends MemberChangesDeps {
  readonly reports: LeaderReports;
  readonly machine: Pick<PartialModeMachine, 'memory'>;
}

/**
 * Membership changes under partial replication. Shard 0 also changes the placement table (rule H5), and every other
 * shard adjusts its voters to match the members that the table assigns to it (H6).
 */
export class PartialModeMembers extends MemberChanges {
  /** Schedules shard moves between members. Used only by shard 0, which stores the placement table. */
  readonly moves: Moves;
  readonly #deps: Deps;
  /** Whether this process has seen a joint configuration as the leader, and has not yet reported its completion. */
  #isCompleting = false;

  constructor(deps: Deps) {
    super(deps);
    this.#deps = deps;
    this.moves = new Moves(deps.reports, () => deps.driver.raft.configurations);
  }

  /** Adds no troubleshooting hint to errors, because they already name the members of the affected shard. */
  override remedy(): undefined {}

  override status(): ReturnType<MemberChanges['status']> {
    const { shard, driver, network } = this.#deps;
    if (shard === 0) return super.status();
    const committed = driver.raft.configurationAt(driver.raft.status().commit);
    return {
      ...super.status(),
      awaitsVoter: awaitsVoter(committed, network.members, shard, this.#isRunning),
    };
  }

  protected override voteStateIn(committed: Configuration): VoteState {
    const { shard, self, network } = this.#deps;
    if (shard === 0) return super.voteStateIn(committed);
    if (network.members === undefined) return 'joining';
    return rowOf(network.members, shard).includes(self.name) ? super.voteStateIn(committed) : 'nonHost';
  }

  /** Tells the peers the new voters as soon as a joint change completes: no other shard is relocated until then. */
  protected override lead(current: Configuration): void {
    const isJoint = current.outgoing.length > 0;
    if (this.#isCompleting && !isJoint && this.#deps.shard !== 0) this.#deps.network.changed?.();
    this.#isCompleting = isJoint;
    super.lead(current);
  }

  /** Voter changes take priority over shard moves, because a rollout waits for them. */
  protected override decide(current: Configuration): boolean {
    if (super.decide(current)) return true;
    const next = this.moves.next(current, this.#isAvailable(current));
    return next !== undefined && this.appendIfSafe(current, { ...next, revision: revisionOf(current) + 1 });
  }

  /**
   * Moves this shard's voters towards the members that shard 0's configuration `decided` assigns to it. The fields
   * that only shard 0 stores are left out.
   */
  protected override adopt(current: Configuration, decided: Configuration): void {
    const { shard } = this.#deps;
    const { copies: _, placement: __, recoveries: ___, ...shared } = decided;
    const view = { isReadyToVote: this.isReadyToVote, isRunning: this.#isRunning };
    const next = { ...shared, members: nextOfRow(current, decided, shard, view) };
    if (!hasReached(current, next)) this.appendIfSafe(current, next);
  }

  protected override stays(this: void, member: Member): boolean {
    return !member.isLeaving;
  }

  /**
   * Returns each shard's members separately. Shard 0 is not representative: it can tolerate losing one of five members
   * even if that member has the only copy of another shard.
   */
  protected override groupsOf(configuration: Configuration): Member[][] {
    return (configuration.placement ?? [[]]).map((_, shard) => membersOfRow(configuration, shard));
  }

  /**
   * Records planned shard recoveries in the log (H11). The reply lists the recoveries actually in effect, because
   * another operator may have been faster.
   */
  override request(request: Parameters<MemberChanges['request']>[0]): MemberReply {
    if (request.action !== 'recoverShards') return super.request(request);
    const { configuration, committed } = this.#deps.driver.raft.members;
    if (!committed || configuration.outgoing.length > 0) return IS_CHANGING;
    const { plan } = request;
    const next = withRecoveries(configuration, plan);
    if (next === undefined) {
      const { recoveries = [] } = configuration;
      return {
        done: true,
        recorded: recoveries.filter(({ shard }) => plan.some((one) => one.shard === shard)),
      };
    }
    this.change(configuration, next);
    return waiting('a majority has not confirmed the recovery yet');
  }

  /** A membership change that is complete in shard 0 also waits for the shard moves that it causes (H5). */
  protected override carryOut(
    configuration: Configuration,
    request: MemberChange,
    member: Member | undefined,
  ): MemberReply {
    const name = request.action === 'replace' ? request.by : request.name;
    const reply =
      this.#checkMemory(configuration, request, member) ??
      (member?.isLeaving ? this.#whileLeaving(configuration, request, member) : undefined) ??
      super.carryOut(configuration, request, member);
    if (reply.done)
      return this.moves.replyWhileMoving(configuration, name, this.#isAvailable(configuration)) ?? reply;
    return reply.moves === undefined
      ? this.moves.replyWhileJoining(reply.reason, this.processOf(name)?.id)
      : reply;
  }

  /**
   * Throws if the shards would exceed their memory shares after the change (H10). Returns a waiting reply while that is
   * unknown.
   */
  #checkMemory(
    current: Configuration,
    request: MemberChange,
    member: Member | undefined,
  ): MemberReply | undefined {
    const requested = this.#requested(current.members, request);
    // The caller resends its request until all shards have moved, so do not reject a change that has already started.
    const hasBegun = request.action === 'add' || request.action === 'promote' ? member : member?.isLeaving;
    if (hasBegun || requested === current.members) return undefined;
    const conflict = memoryConflict(current, requested, this.#deps.machine.memory(), this.#deps.reports);
    if (conflict !== undefined && !conflict.isPending) throw refused(conflict.reason);
    return conflict && waiting(conflict.reason);
  }

  /**
   * Returns the members that would result from a request. A new member is only known while its process is connected.
   */
  #requested(members: readonly Member[], request: MemberChange): readonly Member[] {
    const others = members.filter(({ name }) => name !== request.name);
    if (request.action === 'remove') return others;
    const process = this.processOf(request.action === 'replace' ? request.by : request.name);
    return process === undefined ? members : [...others.filter(({ name }) => name !== process.name), process];
  }

  /**
   * Handles a request about a member whose shards are still moving away: a retried `replace`, or an `add` or `promote`
   * that cancels the removal.
   */
  #whileLeaving(
    configuration: Configuration,
    request: MemberChange,
    member: Member,
  ): MemberReply | undefined {
    const { members } = configuration;
    if (request.action === 'replace')
      return members.some(({ name }) => name === request.by) ? this.remove(configuration, member) : undefined;
    if (request.action !== 'add' && request.action !== 'promote') return undefined;
    const { isLeaving: _, ...staying } = member;
    this.start(configuration, members.with(members.indexOf(member), staying));
    return this.awaitProcess(member.name);
  }

  /** Only marks the member as leaving. Its shards then move away, after which {@link Moves} removes it (H5). */
  protected override remove(configuration: Configuration, member: Member, successor?: Member): MemberReply {
    const marked = configuration.members.map(
      (other): Member => (other === member ? { ...member, isLeaving: true } : other),
    );
    const target = successor === undefined ? marked : [...marked, successor];
    if (target.every((other) => other.isLeaving || other.id === 0))
      throw refused(`no other member with a vote could take the shards of ${member.name}`);
    const reply = this.startWhenConnected(configuration, target);
    if (!reply.done) return reply;
    const moving = this.moves.replyWhileMoving(configuration, member.name, this.#isAvailable(configuration));
    const shard = this.moves.shardOf(configuration, member);
    const last = shard === undefined ? 'is being removed' : `waits for the leader of shard ${shard}`;
    return moving ?? waiting(`${member.name} has no shard left, and ${last}`);
  }

  /** Returns a predicate: does a member have a running process that votes and is not closing? */
  #isAvailable(configuration: Configuration): (member: Member) => boolean {
    const succession = this.succession(configuration);
    return (member) => !succession.isVacant(member);
  }

  readonly #isRunning = (id: MemberId): boolean => id === this.#deps.self.id || this.#deps.network.isUp(id);
}
