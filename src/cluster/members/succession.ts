/**
 * Decides which processes should be voters (rules C4, C8 and C12). The leader of shard 0 consults it before each
 * membership change. The result depends only on the configuration and on the currently connected processes.
 *
 * When a voter exits or disconnects, its vote goes to a process with the same name. A spare (a non-member that is
 * eligible to vote) gets the vote only if the voter has been disconnected for too long, or is closing and
 * `passesToSpares` is set. With named peers, the operator decides how many members there are. With discovery, the
 * `voters` option does, and the members are simply the processes that vote.
 */
import {
  type Configuration,
  type Departure,
  inPlaceOf,
  isNew,
  type Member,
  memberOf,
  votersOf,
  withoutVote,
} from '../../raft/configuration.ts';
import { majority } from '../../raft/quorum.ts';
import type { MemberId } from '../../raft/types.ts';
import type { ConnectedPeer, Unlisted } from '../transport.ts';
import { diversityOf, filledUp, mostDiverse } from './diversity.ts';
import { whyUnlisted } from './listing.ts';

/** How many of the newest shutdown notices stay in the configuration even if their processes are disconnected. */
const DEPARTURES_KEPT = 16;

/** A running process, without the details of its connection. */
export type RunningProcess = Pick<
  ConnectedPeer,
  'id' | 'name' | 'address' | 'peerKind' | 'runId' | 'zone' | 'listing'
>;

/** The inputs of {@link Succession} besides the configuration: this process's current view of the cluster. */
export interface Situation {
  readonly self: RunningProcess;
  readonly connected: Iterable<RunningProcess>;
  /** The `voters` option. Undefined for named peers. */
  readonly voters: number | undefined;
  /** Whether any eligible non-member may replace a closing voter. Otherwise only a process with the same name may. */
  readonly passesToSpares: boolean;
  /** Whether the voters run without directories, so a long-disconnected voter is not expected to return. */
  readonly isVolatile: boolean;
  /** Whether a process has nearly caught up on the log. Only the leader knows this. */
  readonly isReadyToVote: (id: MemberId) => boolean;
  /**
   * Whether the member has been without a connected process for so long that a non-member may replace it.
   */
  readonly isOverdue: (member: Member) => boolean;
  /** Whether a member is not being removed. */
  readonly stays: (member: Member) => boolean;
}

/** Matches the members of a configuration against the processes that are running at one moment. */
export class Succession {
  readonly #configuration: Configuration;
  readonly #situation: Situation;
  readonly #processes: readonly RunningProcess[];

  constructor(configuration: Configuration, situation: Situation) {
    this.#configuration = configuration;
    this.#situation = situation;
    this.#processes = [situation.self, ...situation.connected];
  }

  isRunning(id: MemberId): boolean {
    return this.#processes.some((process) => process.id === id);
  }

  /**
   * Returns the log's record that a process is closing, if any. A process with a directory keeps its id across
   * restarts, so the record only applies while its `runId` matches.
   */
  departureOf(id: MemberId): Departure | undefined {
    const running = this.#processes.find((process) => process.id === id);
    return this.#configuration.departures?.find((departure) => {
      return departure.id === id && departure.runId === (running ?? departure).runId;
    });
  }

  /**
   * Returns the logged departures (notices that a process is closing) plus `added`, pruning obsolete ones. A departure
   * must stay while its process is running, or that process could be made a voter just before it exits. A new leader
   * may not be connected to the process yet, so the newest departures are always kept.
   */
  withDepartures(added: readonly Departure[]): Departure[] {
    const { departures = [] } = this.#configuration;
    const kept = departures.filter(({ id }, at) => {
      const isNeeded = at >= departures.length - DEPARTURES_KEPT || this.isRunning(id);
      return isNeeded && added.every((other) => other.id !== id);
    });
    return [...kept, ...added];
  }

  /**
   * Returns the process with this name that is a voter or may become one. During a rollout there can be several (rule
   * C14). Prefers the current voter, and then a process that has caught up.
   */
  processOf(name: string): Member | undefined {
    const candidates = this.#candidates().filter((process) => process.name === name);
    const voter = this.#configuration.members.find((member) => member.name === name);
    return (
      candidates.find(({ id }) => id === voter?.id) ??
      candidates.find(({ id }) => this.#situation.isReadyToVote(id)) ??
      candidates[0]
    );
  }

  /** Whether a member needs a replacement, because its process is disconnected or closing. */
  isVacant({ id }: Member): boolean {
    return !this.isRunning(id) || this.departureOf(id) !== undefined;
  }

  /** C8: returns why the peer list keeps a matching process from becoming a voter, or undefined if it does not. */
  whyUnlisted(matches: (process: RunningProcess) => boolean): Unlisted | undefined {
    return this.#willing()
      .filter(matches)
      .flatMap((process) => this.#whyUnlisted(process) ?? [])[0];
  }

  /**
   * With discovery, the target number of voters. While a rollout changes the `voters` option, the lowest value among
   * this process and the voters wins. That way no process waits for a promotion that the leader will not make.
   */
  get #wantedVotes(): number | undefined {
    const { voters } = this.#situation;
    return voters && Math.min(voters, ...this.#voters().map(({ listing }) => listing?.voters ?? voters));
  }

  #voters(): RunningProcess[] {
    const ids = votersOf(this.#configuration);
    return this.#processes.filter(({ id }) => ids.includes(id));
  }

  /**
   * I9: whether the leader will make this process a voter as soon as it has caught up.
   *
   * A disconnected voter already counts as vacant, although the leader only gives up on it a moment later. If its
   * successor reported ready in between, a rollout would stop the next voter, and the cluster would lose its majority.
   */
  get isVoteDue(): boolean {
    const { self, passesToSpares, isOverdue, stays } = this.#situation;
    const { members } = this.#configuration;
    if (self.peerKind === 'replica' || this.#whyUnlisted(self) !== undefined) return false;
    const own = members.find(({ name }) => name === self.name);
    if (own !== undefined) return this.isVacant(own);
    const vacant = members.filter((member) => this.isVacant(member));
    const wanted = this.#wantedVotes;
    if (wanted !== undefined) return members.length - vacant.length < wanted;
    const isForSpares = (member: Member) => !isNew(member) && stays(member) && !this.processOf(member.name);
    return vacant.some((member) => isForSpares(member) && (passesToSpares || isOverdue(member)));
  }

  /**
   * Whether `group` keeps a majority without its disconnected, closing or lagging members. Trivially true if `id` is not
   * a voter in it.
   */
  keepsMajority(group: readonly Member[], id: MemberId): boolean {
    const voters = group.filter((member) => member.id !== 0);
    const staying = voters.filter(
      (member) => !this.isVacant(member) && this.#situation.isReadyToVote(member.id),
    );
    return voters.every((member) => member.id !== id) || staying.length >= majority(voters.length);
  }

  /** Returns the processes that can replace `member` once they have caught up, those with the same name first. */
  successorsOf(member: Member): Member[] {
    const namesakes = this.#candidates().filter(({ name, id }) => name === member.name && id !== member.id);
    const isGivenUp =
      !isNew(member) &&
      this.#situation.stays(member) &&
      (this.#passesOn(member.id) || this.#situation.isOverdue(member));
    return isGivenUp ? [...namesakes, ...this.#spares()] : namesakes;
  }

  /** Returns the members after applying every change that is currently possible. */
  next(): readonly Member[] {
    const voters = this.#wantedVotes;
    const { members } = this.#configuration;
    const filled = members.reduce((before, _, at) => this.#withVoterAt(before, at), members);
    const staying = this.#withoutDeparted(filled);
    return voters === undefined ? staying : this.#withVoterCount(staying, voters);
  }

  /** The processes that are neither replicas nor closing. */
  #willing(): RunningProcess[] {
    return this.#processes.filter(
      ({ id, peerKind }) => peerKind !== 'replica' && this.departureOf(id) === undefined,
    );
  }

  /** The processes that are voters or may become voters. */
  #candidates(): Member[] {
    return this.#willing()
      .filter((process) => this.#whyUnlisted(process) === undefined)
      .map(memberOf);
  }

  /** The running processes that are eligible to vote and do not share a name with any member. */
  #spares(): Member[] {
    const { members } = this.#configuration;
    return this.#candidates().filter(({ name }) => members.every((member) => member.name !== name));
  }

  /** Existing voters are exempt from the peer list check, so that a DNS failure cannot change a working cluster. */
  #whyUnlisted(process: RunningProcess): Unlisted | undefined {
    const voters = this.#voters();
    return voters.includes(process) ? undefined : whyUnlisted(process, voters);
  }

  /** C12: whether a process is closing and any eligible non-member may take over its vote. */
  #passesOn(id: MemberId): boolean {
    return this.#situation.passesToSpares && this.departureOf(id) !== undefined;
  }

  /** C4: returns `members` with position `at` set to the process that should vote, by current name and address. */
  #withVoterAt(members: readonly Member[], at: number): readonly Member[] {
    const member = members[at] as Member;
    const withVoter = (voter: Member) => members.with(at, inPlaceOf(member, voter));
    if (!this.isVacant(member))
      return withVoter(this.#candidates().find(({ id }) => id === member.id) ?? member);
    const ready = this.successorsOf(member).filter(({ id }) => this.#situation.isReadyToVote(id));
    const namesake = ready.find(({ name }) => name === member.name);
    if (namesake !== undefined) return withVoter(namesake);
    const unused = ready.filter(({ name }) => members.every((other) => other.name !== name));
    return mostDiverse(unused.map(withVoter)) ?? members;
  }

  /**
   * C12: returns `members` with the votes of closing processes without a directory removed. Their logs vanish when they
   * exit, so every later quorum would otherwise count a voter that can never return.
   *
   * If all running voters are closing, the leader remains as the last voter.
   */
  #withoutDeparted(members: readonly Member[]): readonly Member[] {
    const leaves = (id: MemberId) => this.departureOf(id)?.isDurable === false;
    const anyStays = votersOf({ members }).some((id) => this.isRunning(id) && !leaves(id));
    const leaving = members.filter(({ id }) => leaves(id) && (anyStays || id !== this.#situation.self.id));
    if (leaving.length === 0) return members;
    const staying = members.filter((member) => member.id !== 0 && !leaving.includes(member));
    const absent = staying.filter(({ id }) => !this.isRunning(id));
    // Suppose that one of three voters has crashed and another is closing. The two remaining voters would have no
    // majority, so the crashed one is demoted in the same change. It becomes a voter again when it returns.
    if (staying.length - absent.length < majority(staying.length)) leaving.push(...absent);
    return members.map((member) => (leaving.includes(member) ? withoutVote(member) : member));
  }

  /**
   * C8: moves a discovered cluster toward `count` voters, spread over as many zones and hosts as possible. A
   * long-disconnected member without a directory is dropped. One with a directory may return, so it stays until another
   * process replaces it.
   */
  #withVoterCount(all: readonly Member[], count: number): readonly Member[] {
    const { self, isReadyToVote, isOverdue, isVolatile } = this.#situation;
    const members = all.filter((member) => member.id !== 0 && !(isVolatile && isOverdue(member)));
    const spares = this.#spares().filter(({ id }) => isReadyToVote(id));
    if (members.length < count) return filledUp(members, spares, count);
    // Ties go to the first choice, so sort the leader last to avoid removing it.
    const order = members.toSorted((one, other) => Number(one.id === self.id) - Number(other.id === self.id));
    const vacant = order.filter((member) => this.isVacant(member));
    const fewer = (vacant.length > 0 ? vacant : order).map((gone) =>
      members.filter((member) => member !== gone),
    );
    if (members.length > count) return mostDiverse(fewer) ?? members;
    // Only swap a healthy voter if that strictly increases the spread over zones and hosts, or votes would keep moving
    // forever.
    const exchanged =
      vacant.length > 0 ? undefined : mostDiverse(fewer.map((rest) => filledUp(rest, spares, count)));
    return exchanged?.length === count && diversityOf(exchanged) > diversityOf(members) ? exchanged : members;
  }
}
