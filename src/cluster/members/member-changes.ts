/**
 * Changes the members of one shard, on its leader (rules C2 to C8 and C12). Shard 0 decides: its leader makes the changes
 * that operators request, and those that `Succession` derives from the running processes. The leaders of the other shards
 * follow its committed members. Each step only depends on the log, so the next leader can repeat it.
 */

import { isDeepStrictEqual } from 'node:util';
import type { LeaveRequest, MemberChange, MemberReply, MemberRequest } from '../../engine/member-requests.js';
import type { ShardId } from '../../engine/router.js';
import { HoldfastError } from '../../errors.js';
import type { LinkPeer } from '../../net/link.js';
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
} from '../../raft/configuration.js';
import { majority } from '../../raft/quorum.js';
import type { MemberId, Milliseconds } from '../../raft/types.js';
import type { Clock } from '../clock.js';
import { isCurrent, readiestOf } from '../followers.js';
import type { HostStatus, Standing } from '../protocol.js';
import type { ShardHost } from '../shard/shard-host.js';
import type { Network } from '../transport.js';
import { remedyOf } from './remedy.js';
import { type RunningProcess, Succession } from './succession.js';

const DONE: MemberReply = { done: true };
/** C8: after this number of election timeouts without a connection, a voter is given up, unless its vote is kept for its name. */
const DEAD_AFTER_TIMEOUTS = 4;

/** Dependencies of {@link MemberChanges}. */
export interface MemberChangesDeps {
  readonly shard: ShardId;
  readonly self: RunningProcess;
  /** The option `peers`. */
  readonly peers: readonly LinkPeer[];
  readonly host: Pick<ShardHost, 'leads' | 'ready' | 'change' | 'recover' | 'transfer' | 'raft'>;
  readonly network: Network;
  readonly clock: Clock;
  /** Rule C8: how long a member may be away before a spare replaces it. Undefined: for ever. */
  readonly replaceAfterMs?: number | undefined;
  /** With discovery, the option `voters`. */
  readonly voters?: number | undefined;
  /** Whether the voters have no directories, so that one which has ended never returns. Default: false. */
  readonly isVolatile?: boolean;
}

/**
 * The members of one shard: changes them while this process leads, and reports whether this process has a vote.
 * With the option `copies`, `SpreadMembers` extends it.
 */
export class MemberChanges {
  readonly #deps: MemberChangesDeps;
  /** Since when this leader has had no connection to a process with the name of a member. */
  #awaySinceMs = new Map<string, number>();
  /** The members after a recovery, until they are in the log. */
  #recovered: Configuration | undefined;
  /** The departures that this leader has been asked for, and has not logged yet. */
  readonly #departing = new Map<MemberId, Departure>();

  constructor(deps: MemberChangesDeps) {
    this.#deps = deps;
  }

  /** Makes the next step, if there is one. */
  tick(): void {
    const { shard, host, network, clock } = this.#deps;
    // The Raft core refuses a recovery while it loads a snapshot, so each tick tries again.
    if (this.#recovered !== undefined && !host.recover(this.#recovered)) return;
    this.#recovered = undefined;
    if (!host.leads) this.#departing.clear();
    const { configuration, committed } = host.raft.members;
    if (shard === 0 && host.ready) network.expectMembers?.(configuration);
    if (!committed) return;
    // A peer that replays its log passes through old configurations, so it publishes its members only when it
    // has caught up. Published members replace the option `peers`, which may have the only current addresses.
    if (shard === 0 && host.ready && configuration.outgoing.length === 0) network.setMembers(configuration);
    this.#noteAbsent(host.leads ? configuration.members : [], clock.now());
    if (!host.leads) return;
    this.lead(configuration);
  }

  /** Makes the next step on the leader, whose members are committed. */
  protected lead(current: Configuration): void {
    const { shard, network } = this.#deps;
    // A committed joint configuration is always completed first, whichever leader has begun it (rule C1).
    if (current.outgoing.length > 0) this.change(current, { ...current, outgoing: [] });
    else if (shard === 0) this.decide(current);
    else this.#follow(current, network.members);
  }

  /** Makes the next change of shard 0, and returns whether one has begun. Departures come first, so that no vote goes to a process that closes. */
  protected decide(current: Configuration): boolean {
    return this.#logDepartures(current) || this.start(current, this.#nextMembers(current))?.done === false;
  }

  /** Section 2.17: replaces the members without a majority. All shards get the same configuration. */
  recover(configuration: Configuration): void {
    this.#recovered = configuration;
    this.tick();
  }

  /**
   * L5: continues as the only voter, after all listed processes have voted for this one.
   *
   * The lost entries of shard 0 can contain decisions that other shards have followed. Those shards would ignore each new
   * decision until it has a higher revision (rule C7). The term of a roll call is above all revisions before it.
   */
  winRollCall(): void {
    const { shard, host } = this.#deps;
    const { configuration } = host.raft.members;
    const members = withOnlyVoter(configuration.members, memberOf(this.#self));
    host.recover({
      ...configuration,
      members,
      outgoing: [],
      ...(shard === 0 && { revision: host.raft.term }),
    });
  }

  /** Returns what brings the majority of this shard back, or undefined if it is connected. */
  remedy(): string | undefined {
    const { host, self, network, isVolatile } = this.#deps;
    return remedyOf(host.raft.members.configuration, self.id, network, !isVolatile);
  }

  /** This process, with the address that it may have found only after its start. */
  get #self(): RunningProcess {
    const { self, network } = this.#deps;
    const { listing } = network;
    return listing === undefined ? self : { ...self, address: listing.address, listing };
  }

  /** Returns what `open()` and `close()` wait for. */
  status(): Pick<
    HostStatus,
    'standing' | 'unlisted' | 'givenUp' | 'revision' | 'hasMajority' | 'awaitsVoter'
  > {
    const { host, self, network } = this.#deps;
    const { commit, leader } = host.raft.status();
    const committed = host.raft.configurationAt(commit);
    const isConnected = (id: MemberId) => Number(id === self.id || network.isUp(id));
    const standing = this.standingIn(committed);
    const givenUp = host.leads ? this.#givenUp : [];
    const unlisted =
      standing === 'spare' && this.succession(committed).whyUnlisted(({ id }) => id === self.id);
    return {
      ...(unlisted && { unlisted }),
      ...(givenUp.length > 0 && { givenUp }),
      standing,
      revision: committed.outgoing.length === 0 ? revisionOf(committed) : 0,
      hasMajority: network.isUp(leader) || quorumOf(host.raft.members.configuration, isConnected) === 1,
    };
  }

  protected standingIn(committed: Configuration): Standing {
    const { self, host, network } = this.#deps;
    if (!host.ready) return 'joining';
    const { outgoing, members } = committed;
    const member = members.find(({ name }) => name === self.name);
    // I6: the only voter needs nobody else to serve, so each copy of its directory would open too.
    const isOnlyVoter = isDeepStrictEqual(votersOf(committed), [self.id]);
    if (isOnlyVoter && !this.#deps.isVolatile && network.isCheckingForClones) return 'joining';
    // A new voter counts only after the second entry of its change, so `open()` does not resolve on a joint
    // one (rule C13).
    if (member?.id === self.id)
      return outgoing.length === 0 || outgoing.includes(self.id) ? 'voter' : 'joining';
    // A single store that was opened under a new name is a voter, but its member has the old name for a moment.
    if (votersOf(committed).includes(self.id)) return 'joining';
    return network.awaitsListing || this.succession(committed).isVoteDue ? 'joining' : 'spare';
  }

  /**
   * Starts a requested change, on the leader of shard 0. Returns whether it is complete in this shard.
   *
   * @throws HoldfastError `NOT_ALLOWED` or `NOT_FOUND` if it can never be made; `ABORTED` if it was cancelled.
   */
  request(request: Exclude<MemberRequest, { action: 'upgrade' | 'transfer' }>): MemberReply {
    if (request.action !== 'leave' && !('name' in request))
      throw refused('a recovery cannot be forwarded to another peer');
    const { host } = this.#deps;
    const { configuration, committed } = host.raft.members;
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

  /** Only committed members show that a change has begun, because a change of the leader can discard newer ones. */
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
   * C12: logs all requested departures in one entry, and returns whether there were any. So the processes that an
   * autoscaler stops together do not wait for each other. A process without a vote is logged as well. Otherwise it could
   * catch up and receive a vote in the moment in which it ends.
   */
  #logDepartures(current: Configuration): boolean {
    // A request stays until it is seen in the log, because a new leader refuses changes before its first commit.
    for (const { id, runId } of current.departures ?? [])
      if (this.#departing.get(id)?.runId === runId) this.#departing.delete(id);
    if (this.#departing.size === 0) return false;
    const departures = this.succession(current).withDepartures([...this.#departing.values()]);
    this.change(current, { ...current, departures, revision: revisionOf(current) + 1 });
    return true;
  }

  /** C12: returns whether a process may end. After its departure is logged, {@link tick} passes its vote on. */
  #leave(configuration: Configuration, { id, isDurable, connected }: LeaveRequest): MemberReply {
    if (this.#logDepartures(configuration)) return waiting('a majority has not confirmed its exit yet');
    const succession = this.succession(configuration);
    const { members } = configuration;
    if (!votersOf(configuration).includes(id)) return DONE;
    if (!isDeepStrictEqual(this.#nextMembers(configuration), members))
      return waiting('the other voters have not taken over yet');
    // A new process is open as soon as the leader has given it the data. If that leader closes next, the following
    // one may not be connected to the new process yet. It would find no successor, and let the vote go.
    if (!connected.every((other) => succession.isRunning(other)))
      return waiting('the leader is not connected to all processes yet');
    // No change is due, so the process keeps its vote: on its disk, or as the last copy. If the others have
    // no majority without it, no vote can be replaced after its end. So it waits for all new processes that
    // still copy the data. It always waits for its own successor, because a deployment stops the next voter
    // right afterwards, and that one may not know yet that a vote is vacant.
    const isDispensable =
      isDurable && this.groupsOf(configuration).every((group) => succession.keepsMajority(group, id));
    const [successor] = members
      .filter((member) => (isDispensable ? member.id === id : succession.isVacant(member)))
      .flatMap((member) => succession.successorsOf(member));
    if (successor !== undefined) return waiting(`the new process of ${successor.name} is copying the data`);
    // The last copy takes the only vote with it, although other processes have the data. Its application must learn that.
    const unlisted = isDurable ? undefined : succession.whyUnlisted(() => true);
    return unlisted === undefined ? DONE : waiting(unlisted.reason);
  }

  #validate(configuration: Configuration, request: MemberChange): MemberReply {
    const member = configuration.members.find(({ name }) => name === request.name);
    if (this.#deps.voters !== undefined && request.action !== 'replace')
      throw refused(
        'the peers have no names, so the leader chooses the members. Change the option voters instead',
      );
    if (request.action !== 'remove')
      this.#refuseReplica(request.action === 'replace' ? request.by : request.name);
    return this.carryOut(configuration, request, member);
  }

  /** Makes the next step of a valid request about `member`. */
  protected carryOut(
    configuration: Configuration,
    request: MemberChange,
    member: Member | undefined,
  ): MemberReply {
    if (request.action === 'add') return this.#add(configuration, request, member);
    if (request.action === 'promote') return this.#promote(configuration, request.name, member);
    if (request.action === 'replace') return this.#replace(configuration, request, member);
    // A peer with a later release may request an action that this one lacks. It must not be taken for a
    // removal (rule V3).
    if (request.action !== 'remove')
      throw new HoldfastError('VERSION', `the release of the leader does not support ${request.action}`);
    if (member === undefined) return DONE;
    if (configuration.members.length === 1) throw refused(`${member.name} is the only member`);
    return this.remove(configuration, member);
  }

  /** Removes `member`. The process `heir` takes its place. */
  protected remove(configuration: Configuration, member: Member, heir?: Member): MemberReply {
    return this.startWhenConnected(
      configuration,
      configuration.members.flatMap((other) => (other === member ? (heir ?? []) : other)),
    );
  }

  #add(
    configuration: Configuration,
    { name, address }: Extract<MemberRequest, { action: 'add' }>,
    member: Member | undefined,
  ): MemberReply {
    const process = this.processOf(name);
    // The member is added without a vote, which needs no joint configuration. Its process receives the vote
    // in a later tick, when it has the data (rule C3).
    if (member === undefined) {
      const added = { name, address: address ?? process?.address ?? '', id: 0 };
      this.start(configuration, [...configuration.members, added]);
    } else if (member.id !== 0 && (process === undefined || process.id === member.id)) return DONE;
    return this.awaitProcess(name);
  }

  /** Returns the reply while the member `name` waits for its vote. */
  protected awaitProcess(name: string): MemberReply {
    return waiting(
      this.processOf(name) === undefined ? this.#whyMissing(name) : `${name} is copying the data`,
    );
  }

  #promote(configuration: Configuration, name: string, member: Member | undefined): MemberReply {
    if (member !== undefined) return this.#add(configuration, { action: 'add', name }, member);
    const process = this.processOf(name);
    if (process === undefined) return waiting(this.#whyMissing(name));
    if (!isCurrent(this.#deps.host.raft, process.id)) return waiting(`${name} is copying the data`);
    return this.startWhenConnected(configuration, [...configuration.members, process]);
  }

  #refuseReplica(name: string): void {
    const processes = [...this.#deps.network.connected.values()];
    if (!processes.some((peer) => peer.name === name && peer.role === 'replica')) return;
    throw refused(
      `${name} has replica: true and never votes. Start it without this option, and with its address in peers`,
    );
  }

  #replace(
    configuration: Configuration,
    { name, by }: Extract<MemberRequest, { action: 'replace' }>,
    member: Member | undefined,
  ): MemberReply {
    const heir = configuration.members.find((other) => other.name === by);
    // The caller repeats its request until it is done. If `name` is gone and `by` votes, an earlier call has
    // made the change.
    if (member === undefined && heir !== undefined && heir.id !== 0) return DONE;
    if (member === undefined) throw new HoldfastError('NOT_FOUND', `${name} is not a member`);
    if (heir !== undefined) throw refused(`${by} is a member already`);
    const process = this.processOf(by);
    if (process === undefined) return waiting(this.#whyMissing(by));
    if (!isCurrent(this.#deps.host.raft, process.id)) return waiting(`${by} is copying the data`);
    return this.remove(configuration, member, process);
  }

  /** Returns why no process of this name can get a vote. */
  #whyMissing(name: string): string {
    const unlisted = this.succession().whyUnlisted((process) => process.name === name);
    return unlisted?.reason ?? `${name} is not connected. Start it with the addresses of the members`;
  }

  /** Whether no removal of a member has begun. Here a removal takes a single change, after which the member is gone. */
  protected stays(this: void, _member: Member): boolean {
    return true;
  }

  /** Returns the groups of members that each need a majority. */
  protected groupsOf({ members }: Configuration): readonly (readonly Member[])[] {
    return [members];
  }

  protected succession(configuration = this.#deps.host.raft.members.configuration): Succession {
    const { network, host, voters, isVolatile = false } = this.#deps;
    return new Succession(configuration, {
      self: this.#self,
      stays: this.stays,
      connected: network.connected.values(),
      voters,
      isVolatile,
      passesToSpares: this.#givesUpTheDead,
      hasData: (id) => isCurrent(host.raft, id),
      isOverdue: ({ name }) => this.#givenUp.includes(name),
    });
  }

  /** C8: the names of the members that have been away for too long. A follower hears them from its leader. */
  get #givenUp(): readonly string[] {
    const { host, network, clock } = this.#deps;
    if (!host.leads) return network.connected.get(host.raft.leader)?.givenUp ?? [];
    const overdue = [...this.#awaySinceMs].filter(([, sinceMs]) => clock.now() - sinceMs >= this.#patienceMs);
    return overdue.map(([name]) => name);
  }

  /**
   * C8: whether the vote of a process that has exited goes to any spare. Named peers keep it for the name instead if they have
   * `dir` or `recovery: 'manual'`. A discovered directory may die with its pod, so it is not waited for.
   */
  get #givesUpTheDead(): boolean {
    const { isVolatile = false, voters, network } = this.#deps;
    return voters !== undefined || (isVolatile && network.listing?.isTrusted === true);
  }

  /** C8: how long a member may be away before it is given up. */
  get #patienceMs(): Milliseconds {
    const { host, replaceAfterMs = Number.POSITIVE_INFINITY } = this.#deps;
    return this.#givesUpTheDead ? DEAD_AFTER_TIMEOUTS * host.raft.electionTimeoutMs : replaceAfterMs;
  }

  /** Returns the members that shard 0 should have now. */
  #nextMembers(configuration: Configuration): readonly Member[] {
    const { self, peers } = this.#deps;
    const [first, second] = configuration.members;
    // A store that has never had an address is opened with peers. Its user expects a cluster of all of them. Later, the
    // option must not add members, because it would undo a removal.
    if (second === undefined && first?.address === '' && self.address !== '')
      return peers.map(({ name, address }) => ({ name, address, id: name === self.name ? self.id : 0 }));
    return this.succession(configuration).next();
  }

  /**
   * Makes the change that shard 0 has committed, unless it is older than this shard's members (rule C7).
   *
   * `decided` comes from the copy of shard 0 in this process, which can lag. A previous leader of this shard
   * may already have followed a newer decision. Without the comparison of revisions, this shard would return
   * the vote to a process that has left and ended.
   */
  #follow(current: Configuration, decided: Configuration | undefined): void {
    if (decided === undefined || revisionOf(decided) < revisionOf(current)) return;
    const { version: _, ...next } = decided;
    this.adopt(current, next);
  }

  /** Begins the change from `current` to the members that shard 0 has decided. */
  protected adopt(current: Configuration, next: Configuration): void {
    if (hasReached(current, next) || this.begin(current, next)) return;
    // A new voter has the data of shard 0, but still copies this shard, which can take minutes. A process without a
    // directory cannot wait that long to end. So it leaves first, and the new voter follows in a second step.
    const voters = votersOf(current);
    const leaves = ({ id, isDurable }: Departure) =>
      !isDurable && voters.includes(id) && !votersOf(next).includes(id);
    const members = next.members.map((member) => (voters.includes(member.id) ? member : withoutVote(member)));
    if (next.departures?.some(leaves) && votersOf({ members }).length > 0)
      this.begin(current, { ...next, members });
  }

  #noteAbsent(members: readonly Member[], now: number): void {
    const absent = members.filter(({ name }) => this.processOf(name) === undefined);
    this.#awaySinceMs = new Map(absent.map(({ name }) => [name, this.#awaySinceMs.get(name) ?? now]));
  }

  protected processOf(name: string): Member | undefined {
    return this.succession().processOf(name);
  }

  /** Starts a change of shard 0 if it is safe. Returns undefined if it is not, or not yet. */
  protected start(current: Configuration, members: readonly Member[]): MemberReply | undefined {
    if (isDeepStrictEqual(members, current.members)) return DONE;
    const hasBegun = this.begin(current, { ...current, members, revision: revisionOf(current) + 1 });
    return hasBegun ? waiting('the members are being changed') : undefined;
  }

  /** Appends `next`, as a joint configuration if it has other voters. Returns false if this is not safe. */
  protected begin(current: Configuration, next: Configuration): boolean {
    const [before, after] = [votersOf(current), votersOf(next)];
    const isEqual = before.length === after.length && before.every((id) => after.includes(id));
    if (!isEqual && !this.#isSafe(before, after)) return false;
    this.change(current, { ...next, outgoing: isEqual ? [] : before });
    return true;
  }

  /**
   * Whether the new voters have the data, and a majority of all voters after the change is current (rule C3).
   * A change takes effect when it is appended. If the new majority needed a process that still copies a
   * snapshot, no write could commit until it has finished.
   */
  #isSafe(before: readonly MemberId[], after: readonly MemberId[]): boolean {
    const { host, self } = this.#deps;
    const hasData = (id: MemberId) => id === self.id || isCurrent(host.raft, id);
    const added = after.filter((id) => !before.includes(id));
    return added.every(hasData) && after.filter(hasData).length >= majority(after.length);
  }

  /**
   * Appends `next`. If it removes this leader, the leadership is transferred to a member that stays, and that
   * member makes the change. Otherwise the shard would have no leader from the commit until the next election
   * timeout (rule C6). Without such a member, this leader appends only the joint configuration, in which a
   * new voter can then take over.
   */
  protected change(current: Configuration, next: Configuration): void {
    const { host, network, self } = this.#deps;
    const staying = votersOf(next);
    const heirs = votersOf(current).filter((id) => staying.includes(id) && network.isUp(id));
    const heir = readiestOf(host.raft, heirs) ?? heirs[0];
    if (!staying.includes(self.id) && heir !== undefined) host.transfer(heir);
    else if (staying.includes(self.id) || next.outgoing.length > 0) host.change(next);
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

/** Whether `members` contain the change, although votes and shards may still have to follow. */
function isRecorded(change: MemberChange, members: readonly Member[]): boolean {
  const stays = (name: string) => members.some((member) => member.name === name);
  if (change.action === 'replace') return !stays(change.name) && stays(change.by);
  return change.action === 'remove' ? !stays(change.name) : stays(change.name);
}

export const waiting = (reason: string): MemberReply => ({ done: false, reason });
export const IS_CHANGING = waiting('another change is in progress');
/** The reply to a recovery while the archive is read, which may have newer writes. */
export const READING_ARCHIVE = waiting('the archive has not replied yet');
export const refused = (message: string): HoldfastError => new HoldfastError('NOT_ALLOWED', message);
