/**
 * Changes the members of one shard, on its leader (rules C2 to C8). Shard 0 decides: when the process of a
 * member is gone, its leader passes the vote to a new process with the same name. The leaders of the other
 * shards follow its committed members. Each step only depends on the log, so the next leader can repeat it.
 */
import { isDeepStrictEqual } from 'node:util';
import { HoldfastError } from '../errors.js';
import { type Configuration, copiesOf, type Member, votersOf, witnessOf } from '../raft/configuration.js';
import { majority } from '../raft/quorum.js';
import type { LogIndex, MemberId } from '../raft/types.js';
import type { Clock } from './clock.js';
import { isCurrent } from './followers.js';
import type { ShardId } from './protocol.js';
import type { ShardHost } from './shard-host.js';
import type { ConnectedPeer, Network } from './transport.js';
import type { UpgradeRequest } from './version-changes.js';
import { memberOf, witnessConflict } from './witness-members.js';

/** A request to the leader of shard 0. */
export type MemberRequest = MemberChange | UpgradeRequest | TransferRequest;

/** Transfers the leadership of shard 0 to the member `name`. It is done when the transfer has begun. */
interface TransferRequest {
  readonly action: 'transfer';
  readonly name: string;
}

/** A change that an operator requests. It can be repeated. */
export type MemberChange =
  /** Adds a member. The process with this name gets the vote as soon as it has the data. */
  | { readonly action: 'add'; readonly name: string; readonly address?: string | undefined }
  /** Like `add`, but changes nothing until the process is connected and has the data. */
  | { readonly action: 'promote'; readonly name: string }
  /** Removes a member. If its process runs, it continues as a replica. */
  | { readonly action: 'remove'; readonly name: string }
  /** Passes the vote of a member to the replica with another name, in a single step. */
  | { readonly action: 'replace'; readonly name: string; readonly by: string }
  /** Changes nothing: asks whether all shards keep a majority when the peer stops. */
  | { readonly action: 'stop'; readonly name: string };

/**
 * The state of a requested change. `reason`: why it has not been made yet. `version`: the result of an upgrade.
 * `voters`: the result of another change.
 */
export type MemberReply =
  | { readonly done: true; readonly version?: number; readonly voters?: readonly MemberId[] }
  | { readonly done: false; readonly reason: string };

const DONE: MemberReply = { done: true };

/** Dependencies of {@link MemberChanges}. */
export interface MemberChangesDeps {
  readonly shard: ShardId;
  readonly self: Member;
  readonly host: Pick<ShardHost, 'leads' | 'ready' | 'change' | 'transfer' | 'raft'>;
  readonly network: Network;
  readonly clock: Clock;
  /** Rule C8: how long a member may be away before a spare replaces it. Undefined: for ever. */
  readonly replaceAfterMs?: number | undefined;
}

/** See the comment at the top of the file. */
export class MemberChanges {
  readonly #deps: MemberChangesDeps;
  /** Since when this leader has had no connection to a process with the name of a member. */
  #awaySinceMs = new Map<string, number>();

  constructor(deps: MemberChangesDeps) {
    this.#deps = deps;
  }

  /** Makes the next step, if there is one. */
  tick(): void {
    const { shard, host, network, clock } = this.#deps;
    const now = clock.now();
    const { configuration, committed } = host.raft.members;
    if (!committed) return;
    // Before that, the members in the options can be newer.
    if (shard === 0 && host.ready && configuration.outgoing.length === 0) network.setMembers(configuration);
    this.#noteAbsent(host.leads ? configuration.members : [], now);
    if (!host.leads) return;
    if (configuration.outgoing.length > 0) this.#change(configuration, { ...configuration, outgoing: [] });
    else {
      const target =
        shard === 0 ? this.#withSpare(this.#filled(configuration.members), now) : network.members?.members;
      if (target !== undefined) this.#start(configuration, target);
    }
  }

  /**
   * Starts a requested change, on the leader of shard 0. Returns whether it is complete in this shard.
   *
   * @throws HoldfastError `ERR` if it can never be made.
   */
  request(request: MemberChange): MemberReply {
    const { configuration, committed } = this.#deps.host.raft.members;
    if (!committed || configuration.outgoing.length > 0) return waiting('another change is in progress');
    const reply = this.#request(configuration, request);
    return reply.done ? { done: true, voters: votersOf(configuration) } : reply;
  }

  #request(configuration: Configuration, request: MemberChange): MemberReply {
    const { members } = configuration;
    const member = members.find(({ name }) => name === request.name);
    if (request.action !== 'remove')
      this.#refuseReplica(request.action === 'replace' ? request.by : request.name);
    const conflict = witnessConflict(this.#requested(members, request));
    if (conflict !== undefined) throw refused(conflict);
    if (request.action === 'add') return this.#add(configuration, request, member);
    if (request.action === 'promote') return this.#promote(configuration, request.name, member);
    if (request.action === 'replace') return this.#replace(configuration, request, member);
    // A later release may request more (rule V3).
    if (request.action !== 'remove')
      throw new HoldfastError('VERSION', `the leader's release has no action ${request.action}`);
    if (member === undefined) return DONE;
    if (members.length === 1) throw refused(`${member.name} is the only member`);
    const others = members.filter((other) => other !== member);
    return this.#start(configuration, others) ?? waiting(`${this.#absent(others)} must be connected first`);
  }

  /** Returns the members that would result from a request, as far as their processes are connected. */
  #requested(members: readonly Member[], request: MemberChange): readonly Member[] {
    const others = members.filter(({ name }) => name !== request.name);
    if (request.action === 'remove') return others;
    const process = this.#processOf(request.action === 'replace' ? request.by : request.name);
    return process === undefined ? members : [...others.filter(({ name }) => name !== process.name), process];
  }

  #add(
    configuration: Configuration,
    { name, address }: Extract<MemberRequest, { action: 'add' }>,
    member: Member | undefined,
  ): MemberReply {
    const process = this.#processOf(name);
    if (member === undefined) {
      const added = { name, address: address ?? process?.address ?? '', id: 0 };
      this.#start(configuration, [...configuration.members, added]);
    } else if (member.id !== 0) {
      if (process === undefined || process.id === member.id) return DONE;
      if (process.isWitness && !member.isWitness)
        throw refused(`${name} runs as a witness, but the member is a copy. Remove it, then add it`);
    }
    return waiting(process === undefined ? notStarted(name) : `${name} copies the data`);
  }

  #promote(configuration: Configuration, name: string, member: Member | undefined): MemberReply {
    if (member !== undefined) return this.#add(configuration, { action: 'add', name }, member);
    const process = this.#processOf(name);
    if (process === undefined) return waiting(notStarted(name));
    if (!isCurrent(this.#deps.host.raft, process.id)) return waiting(`${name} copies the data`);
    const target = [...configuration.members, process];
    return this.#start(configuration, target) ?? waiting(`${this.#absent(target)} must be connected first`);
  }

  #refuseReplica(name: string): void {
    const processes = [...this.#deps.network.connected.values()];
    if (!processes.some((peer) => peer.name === name && peer.role === 'replica')) return;
    throw refused(
      `${name} has role: 'replica' and never votes. Start it without this option, and with its address in peers`,
    );
  }

  #replace(
    configuration: Configuration,
    { name, by }: Extract<MemberRequest, { action: 'replace' }>,
    member: Member | undefined,
  ): MemberReply {
    const { members } = configuration;
    const heir = members.find((other) => other.name === by);
    if (member === undefined && heir !== undefined && heir.id !== 0) return DONE;
    if (member === undefined) throw refused(`${name} is not a member`);
    if (heir !== undefined) throw refused(`${by} is a member already`);
    const process = this.#processOf(by);
    if (process === undefined) return waiting(notStarted(by));
    if (!isCurrent(this.#deps.host.raft, process.id)) return waiting(`${by} copies the data`);
    const target = members.map((other) => (other === member ? process : other));
    return this.#start(configuration, target) ?? waiting(`${this.#absent(target)} must be connected first`);
  }

  /** The members, where processes that have caught up take the places of former ones (rule C4). */
  #filled(members: readonly Member[]): readonly Member[] {
    return members.reduce((filled, member, at) => {
      const next = filled.with(at, this.#successorOf(member));
      return witnessConflict(next) === undefined ? next : filled;
    }, members);
  }

  /** Returns the process that should vote for a member. W5: a witness never replaces a copy by itself. */
  #successorOf(member: Member): Member {
    const { host, network, self } = this.#deps;
    const process = this.#processOf(member.name);
    if (process === undefined || (process.isWitness && !member.isWitness && member.id !== 0)) return member;
    const isFree = !network.isUp(member.id) && member.id !== self.id;
    return process.id === member.id || (isFree && isCurrent(host.raft, process.id)) ? process : member;
  }

  #noteAbsent(members: readonly Member[], now: number): void {
    const absent = members.filter(({ name }) => this.#processOf(name) === undefined);
    this.#awaySinceMs = new Map(absent.map(({ name }) => [name, this.#awaySinceMs.get(name) ?? now]));
  }

  /** C8: the members, where a spare takes the place of a voter that has been away for `replaceAfterMs`. */
  #withSpare(members: readonly Member[], now: number): readonly Member[] {
    const { host, network, replaceAfterMs = Number.POSITIVE_INFINITY } = this.#deps;
    const awayMs = ({ name }: Member) => now - (this.#awaySinceMs.get(name) ?? now);
    const isSpare = ({ id, name }: ConnectedPeer) =>
      members.every((member) => member.name !== name) && isCurrent(host.raft, id);
    for (const [at, member] of members.entries()) {
      if (member.id === 0 || awayMs(member) < replaceAfterMs) continue;
      const role = member.isWitness ? 'witness' : 'member';
      const spare = [...network.connected.values()].find((peer) => peer.role === role && isSpare(peer));
      if (spare !== undefined) return members.with(at, memberOf(spare, role));
    }
    return members;
  }

  /** Returns the process with this name that may vote, if it is connected. */
  #processOf(name: string): Member | undefined {
    const { self, network } = this.#deps;
    if (name === self.name) return self;
    const found = [...network.connected.values()].find(
      (peer) => peer.name === name && peer.role !== 'replica',
    );
    return found && memberOf(found, found.role);
  }

  /** Starts a change if it is safe. Returns undefined if it is not, or not yet. */
  #start(current: Configuration, members: readonly Member[]): MemberReply | undefined {
    if (isDeepStrictEqual(members, current.members)) return DONE;
    const next = { members, outgoing: [] };
    const [before, after] = [votersOf(current), votersOf(next)];
    const isEqual = before.length === after.length && before.every((id) => after.includes(id));
    if (!isEqual && !(this.#isSafe(before, after) && this.#keepsEntries(current, next))) return undefined;
    this.#change(current, isEqual ? next : { members, outgoing: before });
    return waiting('the members are being changed');
  }

  /** C3: new voters have the data, and a majority of the voters is connected. */
  #isSafe(before: readonly MemberId[], after: readonly MemberId[]): boolean {
    const { host, self } = this.#deps;
    const hasData = (id: MemberId) => id === self.id || isCurrent(host.raft, id);
    const added = after.filter((id) => !before.includes(id));
    return added.every(hasData) && after.filter(hasData).length >= majority(after.length);
  }

  /** W5: a new witness may lack older entries, so the copies must not need those of the previous one. */
  #keepsEntries(current: Configuration, next: Configuration): boolean {
    if (witnessOf(current) === witnessOf(next)) return true;
    const { host, self } = this.#deps;
    const copies = copiesOf(next);
    return (
      copies.filter((id) => id === self.id || isCurrent(host.raft, id)).length >= majority(copies.length)
    );
  }

  /** C6: a leader that leaves first transfers the leadership to a member that stays. */
  #change(current: Configuration, next: Configuration): LogIndex | undefined {
    const { host, network, self } = this.#deps;
    const staying = votersOf(next);
    const heirs = copiesOf(current).filter((id) => staying.includes(id) && network.isUp(id));
    const heir = heirs.find((id) => isCurrent(host.raft, id)) ?? heirs[0];
    if (!staying.includes(self.id) && heir !== undefined) host.transfer(heir);
    else if (staying.includes(self.id) || next.outgoing.length > 0) host.change(next);
    return undefined;
  }

  #absent(members: readonly Member[]): string {
    const absent = members.filter(({ id }) => id !== this.#deps.self.id && !this.#deps.network.isUp(id));
    return absent.map(({ name }) => name).join(', ') || 'a majority';
  }
}

const waiting = (reason: string): MemberReply => ({ done: false, reason });
const notStarted = (name: string): string =>
  `${name} is not connected. Start it with the addresses of the members`;
const refused = (message: string): HoldfastError => new HoldfastError('ERR', message);
