/**
 * Runs the membership changes of one shard, on its leader (rules C2 to C8 and C12). The leader of shard 0 decides: it
 * makes the changes that operators request, and those that `Succession` derives from the running processes. The leaders
 * of the other shards copy the configuration that shard 0 has committed. Each step depends only on the log, so a new
 * leader can resume an interrupted change.
 */

import { isDeepStrictEqual } from 'node:util';
import { HoldfastError } from '../../base/errors.ts';
import type { LeaveRequest, MemberChange, MemberReply, MemberRequest } from '../../engine/member-requests.ts';
import type { LinkPeer } from '../../net/link.ts';
import {
  type Configuration,
  type Departure,
  type Member,
  memberOf,
  quorumOf,
  revisionOf,
  votersOf,
  withOnlyVoter,
  withoutVote,
} from '../../raft/configuration.ts';
import { majority } from '../../raft/quorum.ts';
import type { Debug, MemberId, Milliseconds } from '../../raft/types.ts';
import type { ShardId } from '../../requests/route.ts';
import { diskStallOf } from '../../status/disk-stall.ts';
import type { Clock } from '../clock.ts';
import { isCurrent, readiestOf } from '../followers.ts';
import type { DriverStatus, VoteState } from '../protocol.ts';
import type { ShardDriver } from '../shard/shard-driver.ts';
import type { Network } from '../transport.ts';
import { remedyOf } from './remedy.ts';
import { type RunningProcess, Succession } from './succession.ts';

const DONE: MemberReply = { done: true };
/** C8: election timeouts after which a disconnected voter is presumed dead, if `#passesToSpares` applies. */
const DEAD_AFTER_TIMEOUTS = 4;

/** Dependencies of {@link MemberChanges}. */
export interface MemberChangesDeps {
  readonly shard: ShardId;
  readonly self: RunningProcess;
  /** The option `peers`. */
  readonly peers: readonly LinkPeer[];
  readonly driver: Pick<ShardDriver, 'leads' | 'isReady' | 'change' | 'recover' | 'transfer' | 'raft'>;
  readonly network: Network;
  readonly clock: Clock;
  /** C8: how long a member may be disconnected before a non-member replaces it. Undefined means forever. */
  readonly replaceAfterMs?: number | undefined;
  /** The `voters` option. Undefined for named peers. */
  readonly voters?: number | undefined;
  /** Whether the voters run without directories, so a voter that has exited can never return. Default: false. */
  readonly isVolatile?: boolean;
}

/**
 * Manages the membership of one shard: drives changes while this process leads, and reports whether it is a voter.
 * `PartialModeMembers` extends this class for partial replication (the `copies` option).
 */
export class MemberChanges {
  readonly #deps: MemberChangesDeps;
  /** By member name: when this leader first noticed that no eligible process with that name is connected. */
  #awaySinceMs = new Map<string, number>();
  /** The configuration requested by a recovery, until it has been appended to the log. */
  #recovered: Configuration | undefined;
  /** Shutdown notices that closing processes have sent to this leader, and that are not in the log yet. */
  readonly #departing = new Map<MemberId, Departure>();

  constructor(deps: MemberChangesDeps) {
    this.#deps = deps;
  }

  /** Publishes the current members and, on the leader, advances any membership change by one step. */
  tick(): void {
    const { shard, driver, network, clock } = this.#deps;
    // The Raft core refuses a forced configuration while it loads a snapshot, so each tick tries again.
    if (this.#recovered !== undefined && !driver.recover(this.#recovered)) return;
    this.#recovered = undefined;
    if (!driver.leads) this.#departing.clear();
    const { configuration, committed } = driver.raft.members;
    if (shard === 0 && driver.isReady) network.expectMembers?.(configuration);
    if (!committed) return;
    // A peer that is replaying its log passes through old configurations, so it publishes members only once it has
    // caught up. Published members supersede the `peers` option, which may hold the only current addresses.
    if (shard === 0 && driver.isReady && configuration.outgoing.length === 0)
      network.setMembers(configuration);
    this.#noteAbsent(driver.leads ? configuration.members : [], clock.now());
    if (!driver.leads) return;
    if (shard === 0 && driver.raft.debug !== undefined)
      this.#debugWithheldVotes(driver.raft.debug, configuration);
    this.lead(configuration);
  }

  /** Advances membership by one step. Called only on the leader, and only when `current` is committed. */
  protected lead(current: Configuration): void {
    const { shard, network } = this.#deps;
    // C1: always complete a committed joint configuration first, even if a previous leader started it.
    if (current.outgoing.length > 0) this.change(current, { ...current, outgoing: [] });
    else if (shard === 0) this.decide(current);
    else this.#follow(current, network.members);
  }

  /** Prints why the processes that are in line for a member's vote do not have it yet. */
  #debugWithheldVotes(debug: Debug, current: Configuration): void {
    const succession = this.succession(current);
    for (const { id, name } of this.#deps.network.connected.values()) {
      const member = current.members.find((one) => one.name === name);
      const isWanted =
        member === undefined
          ? current.members.some((one) => succession.successorsOf(one).some((next) => next.id === id))
          : member.id !== id;
      if (!isWanted) continue;
      const reason = this.#whyNoVote(succession, id, member);
      if (reason !== undefined) debug(`does not make ${name} a voter yet: ${reason}`);
    }
  }

  #whyNoVote(succession: Succession, id: MemberId, member: Member | undefined): string | undefined {
    if (succession.departureOf(id) !== undefined) return 'it is closing (C12)';
    if (member !== undefined && !succession.isVacant(member))
      return 'the voter with its name is still running (C14)';
    const unlisted = succession.whyUnlisted((process) => process.id === id);
    if (unlisted !== undefined) return `${unlisted.reason} (C8)`;
    if (this.#isStalled(id)) return 'its log cannot be written (C20)';
    return this.isReadyToVote(id) ? undefined : 'it does not have the data yet (C3)';
  }

  /**
   * Starts the next membership change of shard 0, and returns whether one was started. Shutdown notices are logged
   * first, so that a closing process is never made a voter.
   */
  protected decide(current: Configuration): boolean {
    if (this.#logDepartures(current)) return true;
    const reply = this.start(current, this.#nextMembers(current));
    return reply !== undefined && !reply.done;
  }

  /** Section 2.17: forces a new configuration after the majority is lost. All shards get the same one. */
  recover(configuration: Configuration): void {
    this.#recovered = configuration;
    this.tick();
  }

  /**
   * L5: makes this process the only voter, after every process in `peers` has voted for it in a roll call (the election
   * after a majority loss).
   *
   * Shard 0 may have lost entries with configurations that other shards have already adopted. Those shards would ignore
   * new configurations until shard 0's revision (its membership sequence number) overtook theirs (rule C7). So the
   * revision jumps to the roll call's term, which is higher than every earlier revision.
   */
  winRollCall(): void {
    const { shard, driver } = this.#deps;
    const { configuration } = driver.raft.members;
    const members = withOnlyVoter(configuration.members, memberOf(this.#self));
    driver.recover({
      ...configuration,
      members,
      outgoing: [],
      ...(shard === 0 && { revision: driver.raft.term }),
    });
  }

  /** Returns advice on how to restore this shard's majority, or undefined if a majority is connected. */
  remedy(): string | undefined {
    const { driver, self, network, isVolatile } = this.#deps;
    return remedyOf(driver.raft.members.configuration, self.id, network, !isVolatile);
  }

  /** This process with its current address, which a discovered process only learns after startup. */
  get #self(): RunningProcess {
    const { self, network } = this.#deps;
    const listing = network.listed?.listing;
    return listing === undefined ? self : { ...self, address: listing.address, listing };
  }

  /** Returns the membership state that `open()` and `close()` poll. */
  status(): Pick<
    DriverStatus,
    'voteState' | 'unlisted' | 'givenUp' | 'revision' | 'hasMajority' | 'awaitsVoter'
  > {
    const { driver, self, network } = this.#deps;
    const { commit, leader } = driver.raft.status();
    const committed = driver.raft.configurationAt(commit);
    const isConnected = (id: MemberId) => Number(id === self.id || network.isUp(id));
    const voteState = this.voteStateIn(committed);
    const givenUp = driver.leads ? this.#givenUp : [];
    const unlisted =
      voteState === 'spare' && this.succession(committed).whyUnlisted(({ id }) => id === self.id);
    return {
      ...(unlisted && { unlisted }),
      ...(givenUp.length > 0 && { givenUp }),
      voteState,
      revision: committed.outgoing.length === 0 ? revisionOf(committed) : 0,
      hasMajority: network.isUp(leader) || quorumOf(driver.raft.members.configuration, isConnected) === 1,
    };
  }

  protected voteStateIn(committed: Configuration): VoteState {
    const { self, driver, network } = this.#deps;
    if (!driver.isReady) return 'joining';
    const { outgoing, members } = committed;
    const member = members.find(({ name }) => name === self.name);
    // I6: a sole voter can serve on its own, and so could every copy of its directory. Check for copies first.
    const isOnlyVoter = isDeepStrictEqual(votersOf(committed), [self.id]);
    if (isOnlyVoter && !this.#deps.isVolatile && network.listed?.isCheckingForClones) return 'joining';
    // C13: a new voter counts only once the joint configuration has been left, so `open()` must wait until then.
    if (member?.id === self.id)
      return outgoing.length === 0 || outgoing.includes(self.id) ? 'voter' : 'joining';
    // A standalone store that was reopened under a new name is a voter, but the log briefly still has its old name.
    if (votersOf(committed).includes(self.id)) return 'joining';
    const succession = this.succession(committed);
    if (network.listed?.awaitsListing || succession.isVoteDue) return 'joining';
    return succession.whyUnlisted(({ id }) => id === self.id)?.isPending ? 'joining' : 'spare';
  }

  /**
   * Starts or advances a requested change, on the leader of shard 0. The reply says whether it is complete in shard 0.
   *
   * @throws HoldfastError `NOT_ALLOWED` or `NOT_FOUND` if the change is impossible; `ABORTED` if it was cancelled.
   */
  request(request: Exclude<MemberRequest, { action: 'upgrade' | 'transfer' }>): MemberReply {
    if (request.action !== 'leave' && !('name' in request))
      throw refused('a recovery cannot be forwarded to another peer');
    const { driver } = this.#deps;
    const { configuration, committed } = driver.raft.members;
    if (request.action === 'leave') {
      const { id, runId, isDurable } = request;
      this.#departing.set(id, { id, runId, isDurable });
    }
    if (!committed || configuration.outgoing.length > 0) return IS_CHANGING;
    const reply =
      request.action === 'leave'
        ? this.#leave(configuration, request)
        : this.#advance(configuration, request);
    return reply.done ? { done: true, revision: revisionOf(configuration) } : reply;
  }

  /**
   * Handles one attempt at a membership request. The reply sets `hasBegun` once the change shows in the committed
   * members; an uncommitted change does not count, because a new leader can discard it. If a retry carries that flag
   * but the change is gone, another request has undone it, so this throws `ABORTED`.
   */
  #advance(committed: Configuration, request: MemberChange): MemberReply {
    const hasBegun = isRecorded(request, committed.members.filter(this.stays));
    if (request.hasBegun && !hasBegun)
      throw new HoldfastError(
        'ABORTED',
        `the request to ${request.action} ${request.name} was cancelled by another change`,
      );
    const reply = this.#validate(committed, request);
    return reply.done || !hasBegun ? reply : { ...reply, hasBegun };
  }

  /**
   * C12: logs all pending departures (notices that a process is closing) in one entry, and returns whether there were
   * any. Batching means that processes which an autoscaler stops together do not queue behind each other. Non-voters
   * are logged too, because one could otherwise catch up and be made a voter just as it exits.
   */
  #logDepartures(current: Configuration): boolean {
    // Keep each request until it appears in the log, because a new leader refuses changes before its first commit.
    for (const { id, runId } of current.departures ?? [])
      if (this.#departing.get(id)?.runId === runId) this.#departing.delete(id);
    if (this.#departing.size === 0) return false;
    const departures = this.succession(current).withDepartures([...this.#departing.values()]);
    this.change(current, { ...current, departures, revision: revisionOf(current) + 1 });
    return true;
  }

  /**
   * C12: replies whether a closing process may exit. Once its shutdown notice is in the log, {@link tick} moves its
   * vote.
   */
  #leave(configuration: Configuration, { id, isDurable, connected }: LeaveRequest): MemberReply {
    if (this.#logDepartures(configuration)) return waiting('a majority has not confirmed its exit yet');
    const succession = this.succession(configuration);
    const { members } = configuration;
    if (!votersOf(configuration).includes(id)) return DONE;
    if (!isDeepStrictEqual(this.#nextMembers(configuration), members))
      return waiting('the other voters have not taken over yet');
    // A new process is ready as soon as it has the leader's data. If that leader closes next, the next leader may not
    // be connected to the new process yet. It would find no replacement, and drop the closing leader's vote instead of
    // moving it.
    if (!connected.every((other) => succession.isRunning(other)))
      return waiting('the leader is not connected to all processes yet');
    // No membership change is pending, so the closing process keeps its vote: it has a directory, or is the last voter.
    // If the other voters have no majority without it, no voter can be replaced after it exits, so it waits for every
    // replacement process that is still copying data. It always waits for its own replacement, because a rollout stops
    // the next voter right afterwards, and that voter may not know yet that this one has gone.
    const isDispensable =
      isDurable && this.groupsOf(configuration).every((group) => succession.keepsMajority(group, id));
    const [successor] = members
      .filter((member) => (isDispensable ? member.id === id : succession.isVacant(member)))
      .flatMap((member) => succession.successorsOf(member));
    if (successor !== undefined) return waiting(`the new process of ${successor.name} is copying the data`);
    // Without a directory, the last voter's vote dies with it. If other processes have the data but cannot take over
    // because they are not in the peer list, the application must be told.
    const unlisted = isDurable ? undefined : succession.whyUnlisted(() => true);
    return unlisted === undefined ? DONE : waiting(unlisted.reason);
  }

  #validate(configuration: Configuration, request: MemberChange): MemberReply {
    const member = configuration.members.find(({ name }) => name === request.name);
    if (this.#deps.voters !== undefined && request.action !== 'replace')
      throw refused(
        'the peers have no names, so the leader chooses the members. Change the voters option instead',
      );
    if (request.action !== 'remove')
      this.#refuseReplica(request.action === 'replace' ? request.by : request.name);
    return this.carryOut(configuration, request, member);
  }

  /** Performs the next step of a validated request. `member` is the member that it names, if one exists. */
  protected carryOut(
    configuration: Configuration,
    request: MemberChange,
    member: Member | undefined,
  ): MemberReply {
    if (request.action === 'add') return this.#add(configuration, request, member);
    if (request.action === 'promote') return this.#promote(configuration, request.name, member);
    if (request.action === 'replace') return this.#replace(configuration, request, member);
    // V3: a peer on a newer release may request an action that we do not know. It must not be mistaken for a removal.
    if (request.action !== 'remove')
      throw new HoldfastError('VERSION', `the release of the leader does not support ${request.action}`);
    if (member === undefined) return DONE;
    if (configuration.members.length === 1) throw refused(`${member.name} is the only member`);
    return this.remove(configuration, member);
  }

  /** Starts removing `member`. If `successor` is given, that process replaces it in the same change. */
  protected remove(configuration: Configuration, member: Member, successor?: Member): MemberReply {
    return this.startWhenConnected(
      configuration,
      configuration.members.flatMap((other) => (other === member ? (successor ?? []) : other)),
    );
  }

  #add(
    configuration: Configuration,
    { name, address }: Extract<MemberRequest, { action: 'add' }>,
    member: Member | undefined,
  ): MemberReply {
    const process = this.processOf(name);
    // Add the member without a vote, which needs no joint configuration. A later tick makes its process a voter once it
    // has caught up (rule C3).
    if (member === undefined) {
      const added = { name, address: address ?? process?.address ?? '', id: 0 };
      this.start(configuration, [...configuration.members, added]);
    } else if (member.id !== 0 && (process === undefined || process.id === member.id)) return DONE;
    return this.awaitProcess(name);
  }

  /** Returns a reply that explains why the member `name` is not a voter yet. */
  protected awaitProcess(name: string): MemberReply {
    const process = this.processOf(name);
    if (process === undefined) return waiting(this.#whyMissing(name));
    return waiting(
      this.#isStalled(process.id) ? `the log of ${name} cannot be written` : `${name} is copying the data`,
    );
  }

  #promote(configuration: Configuration, name: string, member: Member | undefined): MemberReply {
    if (member !== undefined) return this.#add(configuration, { action: 'add', name }, member);
    const process = this.processOf(name);
    if (process === undefined) return waiting(this.#whyMissing(name));
    if (!this.isReadyToVote(process.id)) return this.awaitProcess(name);
    return this.startWhenConnected(configuration, [...configuration.members, process]);
  }

  #refuseReplica(name: string): void {
    const processes = [...this.#deps.network.connected.values()];
    if (!processes.some((peer) => peer.name === name && peer.peerKind === 'replica')) return;
    throw refused(
      `${name} has replica: true and never votes. Start it without this option, and with its address in peers`,
    );
  }

  #replace(
    configuration: Configuration,
    { name, by }: Extract<MemberRequest, { action: 'replace' }>,
    member: Member | undefined,
  ): MemberReply {
    const successor = configuration.members.find((other) => other.name === by);
    // The caller retries until the reply is `done`. If `name` is gone and `by` is a voter, an earlier attempt has
    // already made the change.
    if (member === undefined && successor !== undefined && successor.id !== 0) return DONE;
    if (member === undefined) throw new HoldfastError('NOT_FOUND', `${name} is not a member`);
    if (successor !== undefined) throw refused(`${by} is already a member`);
    const process = this.processOf(by);
    if (process === undefined) return waiting(this.#whyMissing(by));
    if (!this.isReadyToVote(process.id)) return this.awaitProcess(by);
    return this.remove(configuration, member, process);
  }

  /** Returns why no process with this name is available to become a voter. */
  #whyMissing(name: string): string {
    const unlisted = this.succession().whyUnlisted((process) => process.name === name);
    return unlisted?.reason ?? `${name} is not connected. Start it with the addresses of the members`;
  }

  /** Whether a member is not being removed. Always true here, because a removal is a single change. */
  protected stays(this: void, _member: Member): boolean {
    return true;
  }

  /** Returns the groups of members that must each keep a majority. With full replication there is only one. */
  protected groupsOf({ members }: Configuration): readonly (readonly Member[])[] {
    return [members];
  }

  /** C20: whether a process is caught up and can stay so. In an idle shard, only its report reveals a bad disk. */
  protected readonly isReadyToVote = (id: MemberId): boolean => {
    return isCurrent(this.#deps.driver.raft, id) && !this.#isStalled(id);
  };

  #isStalled(id: MemberId): boolean {
    const { self, network } = this.#deps;
    const reported = id === self.id ? network.roster : network.connected.get(id)?.report;
    return diskStallOf(reported?.diskWait) !== undefined;
  }

  protected succession(configuration = this.#deps.driver.raft.members.configuration): Succession {
    const { network, voters, isVolatile = false } = this.#deps;
    return new Succession(configuration, {
      self: this.#self,
      stays: this.stays,
      connected: network.connected.values(),
      voters,
      isVolatile,
      passesToSpares: this.#passesToSpares,
      isReadyToVote: this.isReadyToVote,
      isOverdue: ({ name }) => this.#givenUp.includes(name),
    });
  }

  /** C8: names of the members that have been disconnected for too long. Followers get them from the leader. */
  get #givenUp(): readonly string[] {
    const { driver, network, clock } = this.#deps;
    if (!driver.leads) return network.connected.get(driver.raft.leader)?.report?.givenUp ?? [];
    const overdue = [...this.#awaySinceMs].filter(([, sinceMs]) => clock.now() - sinceMs >= this.#patienceMs);
    return overdue.map(([name]) => name);
  }

  /**
   * C8: whether any eligible non-member may take over the vote of a process that has exited. Named peers reserve the
   * vote for the same name instead if they have `dir` or `autoHeal: false`. Discovered peers never reserve it, even
   * with `dir`, because a directory may be deleted together with its pod.
   */
  get #passesToSpares(): boolean {
    const { isVolatile = false, voters, network } = this.#deps;
    return voters !== undefined || (isVolatile && network.listed?.listing.isTrusted === true);
  }

  /** C8: how long a member may be disconnected before a non-member may replace it. */
  get #patienceMs(): Milliseconds {
    const { driver, replaceAfterMs = Number.POSITIVE_INFINITY } = this.#deps;
    return this.#passesToSpares ? DEAD_AFTER_TIMEOUTS * driver.raft.electionTimeoutMs : replaceAfterMs;
  }

  /** Returns the members that shard 0 should have now. */
  #nextMembers(configuration: Configuration): readonly Member[] {
    const { self, peers } = this.#deps;
    const [first, second] = configuration.members;
    // A standalone store has been reopened with `peers` for the first time, so its user expects a cluster of all of
    // them. At any later time the option must not add members, because that would undo a removal.
    if (second === undefined && first?.address === '' && self.address !== '')
      return peers.map(({ name, address }) => ({ name, address, id: name === self.name ? self.id : 0 }));
    return this.succession(configuration).next();
  }

  /**
   * Adopts the configuration that shard 0 has committed, unless it is older than this shard's own (rule C7).
   *
   * `decided` comes from the local copy of shard 0, which can lag, and a previous leader of this shard may already have
   * adopted a newer one. Without the revision check, this shard could restore the vote of a process that has exited.
   */
  #follow(current: Configuration, decided: Configuration | undefined): void {
    if (decided === undefined || revisionOf(decided) < revisionOf(current)) return;
    const { version: _, ...next } = decided;
    this.adopt(current, next);
  }

  /** Starts the change from `current` to `next`, the configuration that shard 0 has decided on. */
  protected adopt(current: Configuration, next: Configuration): void {
    if (hasReached(current, next) || this.appendIfSafe(current, next)) return;
    // A new voter has caught up on shard 0 but is still copying this shard, which can take minutes. A closing process
    // without a directory cannot wait that long. So remove it now, and add the new voter in a second change.
    const voters = votersOf(current);
    const leaves = ({ id, isDurable }: Departure) =>
      !isDurable && voters.includes(id) && !votersOf(next).includes(id);
    const members = next.members.map((member) => (voters.includes(member.id) ? member : withoutVote(member)));
    if (next.departures?.some(leaves) && votersOf({ members }).length > 0)
      this.appendIfSafe(current, { ...next, members });
  }

  #noteAbsent(members: readonly Member[], now: number): void {
    const absent = members.filter(({ name }) => this.processOf(name) === undefined);
    this.#awaySinceMs = new Map(absent.map(({ name }) => [name, this.#awaySinceMs.get(name) ?? now]));
  }

  protected processOf(name: string): Member | undefined {
    return this.succession().processOf(name);
  }

  /** Starts a membership change in shard 0. Returns undefined if the change is not safe yet. */
  protected start(current: Configuration, members: readonly Member[]): MemberReply | undefined {
    if (isDeepStrictEqual(members, current.members)) return DONE;
    const hasBegun = this.appendIfSafe(current, { ...current, members, revision: revisionOf(current) + 1 });
    return hasBegun ? waiting('a membership change is in progress') : undefined;
  }

  /** Appends `next`, as a joint configuration if the voters differ. Returns false if the change is not safe. */
  protected appendIfSafe(current: Configuration, next: Configuration): boolean {
    const before = votersOf(current);
    const after = votersOf(next);
    const isEqual = before.length === after.length && before.every((id) => after.includes(id));
    const { raft } = this.#deps.driver;
    if (!isEqual && !this.#isSafe(before, after)) {
      const behind = () => after.filter((id) => !this.isReadyToVote(id)).map((id) => raft.nameOf(id));
      raft.debug?.(`postpones a change of the voters: these have not caught up: ${behind().join(', ')} (C3)`);
      return false;
    }
    this.change(current, { ...next, outgoing: isEqual ? [] : before });
    return true;
  }

  /**
   * Whether every added voter, and a majority of the resulting voters, has caught up (rule C3). A configuration takes
   * effect as soon as it is appended. If the new majority needed a process that is still receiving a snapshot, no write
   * could commit until that transfer finished.
   */
  #isSafe(before: readonly MemberId[], after: readonly MemberId[]): boolean {
    const { isReadyToVote } = this;
    const added = after.filter((id) => !before.includes(id));
    return added.every(isReadyToVote) && after.filter(isReadyToVote).length >= majority(after.length);
  }

  /**
   * Appends `next`. If `next` removes this leader, transfers leadership to a remaining voter instead, which then makes
   * the change. Otherwise the shard would be leaderless from the commit until the next election timeout (rule C6). If
   * no such voter is connected, this leader appends only the joint configuration, in which a new voter can take over.
   */
  protected change(current: Configuration, next: Configuration): void {
    const { driver, network, self } = this.#deps;
    const staying = votersOf(next);
    const candidates = votersOf(current).filter((id) => staying.includes(id) && network.isUp(id));
    const transferee = readiestOf(driver.raft, candidates.filter(this.isReadyToVote)) ?? candidates[0];
    if (!staying.includes(self.id) && transferee !== undefined)
      driver.transfer(transferee, 'this peer is losing its vote (C6)');
    else if (staying.includes(self.id) || next.outgoing.length > 0) driver.change(next);
  }

  /** Like {@link start}, and names the missing processes if the change is not safe yet. */
  protected startWhenConnected(current: Configuration, members: readonly Member[]): MemberReply {
    const absent = members.filter(({ id }) => id !== this.#deps.self.id && !this.#deps.network.isUp(id));
    const names = absent.map(({ name }) => name).join(', ') || 'a majority';
    return this.start(current, members) ?? waiting(`${names} must be connected first`);
  }
}

/** Whether a shard has the members and the revision of `next`. */
export function hasReached(current: Configuration, next: Configuration): boolean {
  return revisionOf(next) === revisionOf(current) && isDeepStrictEqual(next.members, current.members);
}

/** Whether `members` reflect the change, even if votes and other shards have not caught up with it yet. */
function isRecorded(change: MemberChange, members: readonly Member[]): boolean {
  const stays = (name: string) => members.some((member) => member.name === name);
  if (change.action === 'replace') return !stays(change.name) && stays(change.by);
  return change.action === 'remove' ? !stays(change.name) : stays(change.name);
}

export const waiting = (reason: string): MemberReply => ({ done: false, reason });
export const IS_CHANGING = waiting('another change is in progress');
/** The reply to a recovery request while the backup archive, which may have newer writes, is being read. */
export const READING_ARCHIVE = waiting('the archive has not replied yet');
export const refused = (message: string): HoldfastError => new HoldfastError('NOT_ALLOWED', message);
