/**
 * Decides which processes vote (rules C4, C8 and C12). The leader of shard 0 asks this before each change. The result
 * depends only on the configuration and on the processes that are connected now.
 *
 * A vote that its process cannot use any more goes to a process of the same name, or else to a spare. With named peers, the
 * operator decides how many members there are. With discovery, the members are simply the `voters` processes that vote.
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
} from '../../raft/configuration.js';
import { majority } from '../../raft/quorum.js';
import type { MemberId } from '../../raft/types.js';
import type { ConnectedPeer, Unlisted } from '../transport.js';
import { diversityOf, filledUp, mostDiverse } from './diversity.js';
import { whyUnlisted } from './listing.js';

/** Departures that stay in the configuration although their processes are not connected. */
const DEPARTURES_KEPT = 16;

/** A running process, without the details of its connection. */
export type RunningProcess = Pick<
  ConnectedPeer,
  'id' | 'name' | 'address' | 'role' | 'runId' | 'zone' | 'listing'
>;

/** What one process sees at one moment, besides the configuration. */
export interface Situation {
  readonly self: RunningProcess;
  readonly connected: Iterable<RunningProcess>;
  /** With discovery, the option `voters`. Undefined for named peers. */
  readonly voters: number | undefined;
  /** Whether a process that closes passes its vote to a spare. Otherwise only a process of its name can take it. */
  readonly passesToSpares: boolean;
  /** Whether the voters have no directories, so that one which is overdue never returns. */
  readonly isVolatile: boolean;
  /** Whether a process has almost the whole log. Only a leader knows it. */
  readonly hasData: (id: MemberId) => boolean;
  /** Whether no process with the name of a member has been connected for so long that it is given up. */
  readonly isOverdue: (member: Member) => boolean;
  /** Whether no removal of a member has begun. */
  readonly stays: (member: Member) => boolean;
}

/** The members of a configuration and the running processes, as one process sees them at one moment. */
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
   * Returns the departure of a process. A process with a directory keeps its id when it starts again, so the
   * departure applies only to the run that has requested it.
   */
  departureOf(id: MemberId): Departure | undefined {
    const running = this.#processes.find((process) => process.id === id);
    return this.#configuration.departures?.find((departure) => {
      return departure.id === id && departure.runId === (running ?? departure).runId;
    });
  }

  /**
   * Returns the departures with new ones, and without those that are no longer needed. A departure must stay
   * for as long as its process runs, or that process could receive a vote just before it ends. A new leader
   * may not be connected to it yet, so the newest departures stay in any case.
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
   * Returns the process with this name that has the vote or may get it. During a deployment there can be
   * several (rule C14). The voter is preferred, and then one that has the data.
   */
  processOf(name: string): Member | undefined {
    const candidates = this.#candidates().filter((process) => process.name === name);
    const voter = this.#configuration.members.find((member) => member.name === name);
    return (
      candidates.find(({ id }) => id === voter?.id) ??
      candidates.find(({ id }) => this.#situation.hasData(id)) ??
      candidates[0]
    );
  }

  /** Whether the vote of a member waits for a successor, because its process is gone or closes. */
  isVacant({ id }: Member): boolean {
    return !this.isRunning(id) || this.departureOf(id) !== undefined;
  }

  /** C8: returns why the list of peers keeps a process that `matches` from voting, or undefined if there is none. */
  whyUnlisted(matches: (process: RunningProcess) => boolean): Unlisted | undefined {
    return this.#willing()
      .filter(matches)
      .flatMap((process) => this.#whyUnlisted(process) ?? [])[0];
  }

  /**
   * With discovery, the number of votes that the cluster should have. While a deployment changes the option `voters`, the
   * lowest value among the voters counts. So all processes agree, and none waits for a vote that the leader does not give.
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
   * I9: whether this process will get a vote as soon as the leader finds it current.
   *
   * A voter that is not connected counts, although the leader gives up on it only a moment later. If its successor reported
   * ready meanwhile, a rollout would stop the next voter, and the cluster would lose its majority.
   */
  get isVoteDue(): boolean {
    const { self, passesToSpares, isOverdue, stays } = this.#situation;
    const { members } = this.#configuration;
    if (self.role === 'replica' || this.#whyUnlisted(self) !== undefined) return false;
    const own = members.find(({ name }) => name === self.name);
    if (own !== undefined) return this.isVacant(own);
    const vacant = members.filter((member) => this.isVacant(member));
    const wanted = this.#wantedVotes;
    if (wanted !== undefined) return members.length - vacant.length < wanted;
    const isForSpares = (member: Member) => !isNew(member) && stays(member) && !this.processOf(member.name);
    return vacant.some((member) => isForSpares(member) && (passesToSpares || isOverdue(member)));
  }

  /** Whether `group` has a majority without the vacant members, or does not have the process `id`. */
  keepsMajority(group: readonly Member[], id: MemberId): boolean {
    const voters = group.filter((member) => member.id !== 0);
    const staying = voters.filter((member) => !this.isVacant(member));
    return voters.every((member) => member.id !== id) || staying.length >= majority(voters.length);
  }

  /** Returns the processes that can take the vote of a member as soon as they have the data, those of its name first. */
  successorsOf(member: Member): Member[] {
    const namesakes = this.#candidates().filter(({ name, id }) => name === member.name && id !== member.id);
    const isGivenUp =
      !isNew(member) &&
      this.#situation.stays(member) &&
      (this.#passesOn(member.id) || this.#situation.isOverdue(member));
    return isGivenUp ? [...namesakes, ...this.#spares()] : namesakes;
  }

  /** Returns the members after all steps that are possible now. */
  next(): readonly Member[] {
    const voters = this.#wantedVotes;
    const { members } = this.#configuration;
    const filled = members.reduce((before, _, at) => this.#withVoterAt(before, at), members);
    const staying = this.#withoutDeparted(filled);
    return voters === undefined ? staying : this.#withVoterCount(staying, voters);
  }

  /** The processes that would take a vote. */
  #willing(): RunningProcess[] {
    return this.#processes.filter(({ id, role }) => role !== 'replica' && this.departureOf(id) === undefined);
  }

  /** The processes that have a vote or may get one. */
  #candidates(): Member[] {
    return this.#willing()
      .filter((process) => this.#whyUnlisted(process) === undefined)
      .map(memberOf);
  }

  /** The candidates with a name that no member has. */
  #spares(): Member[] {
    const { members } = this.#configuration;
    return this.#candidates().filter(({ name }) => members.every((member) => member.name !== name));
  }

  /** A voter keeps its vote whatever the list answers later, so that a failing name server changes no working cluster. */
  #whyUnlisted(process: RunningProcess): Unlisted | undefined {
    const voters = this.#voters();
    return voters.includes(process) ? undefined : whyUnlisted(process, voters);
  }

  /** C12: whether a process closes and offers its vote to any spare. */
  #passesOn(id: MemberId): boolean {
    return this.#situation.passesToSpares && this.departureOf(id) !== undefined;
  }

  /** C4: returns the members with the process that should vote at position `at`, under its present name and address. */
  #withVoterAt(members: readonly Member[], at: number): readonly Member[] {
    const member = members[at] as Member;
    const withVoter = (voter: Member) => members.with(at, inPlaceOf(member, voter));
    if (!this.isVacant(member))
      return withVoter(this.#candidates().find(({ id }) => id === member.id) ?? member);
    const ready = this.successorsOf(member).filter(({ id }) => this.#situation.hasData(id));
    const namesake = ready.find(({ name }) => name === member.name);
    if (namesake !== undefined) return withVoter(namesake);
    const unused = ready.filter(({ name }) => members.every((other) => other.name !== name));
    return mostDiverse(unused.map(withVoter)) ?? members;
  }

  /**
   * Returns the members without the votes of closing processes that have no directory (rule C12). Their logs
   * end with them, so each later majority would otherwise have to do without a voter that never returns.
   *
   * If all running voters close, the leader stays the last voter.
   */
  #withoutDeparted(members: readonly Member[]): readonly Member[] {
    const leaves = (id: MemberId) => this.departureOf(id)?.isDurable === false;
    const hasHeir = votersOf({ members }).some((id) => this.isRunning(id) && !leaves(id));
    const leaving = members.filter(({ id }) => leaves(id) && (hasHeir || id !== this.#situation.self.id));
    if (leaving.length === 0) return members;
    const staying = members.filter((member) => member.id !== 0 && !leaving.includes(member));
    const absent = staying.filter(({ id }) => !this.isRunning(id));
    // Of three voters, one has crashed and another one closes. The two that stay would have no majority, so the absent
    // one loses its vote in the same change. It gets the vote back when it returns.
    if (staying.length - absent.length < majority(staying.length)) leaving.push(...absent);
    return members.map((member) => (leaving.includes(member) ? withoutVote(member) : member));
  }

  /**
   * C8: returns members of a discovered cluster that are closer to `count` votes in different zones and on different hosts.
   * A member that no process can return to goes. A directory can return, so it keeps its vote until a spare takes it.
   */
  #withVoterCount(all: readonly Member[], count: number): readonly Member[] {
    const { self, hasData, isOverdue, isVolatile } = this.#situation;
    const members = all.filter((member) => member.id !== 0 && !(isVolatile && isOverdue(member)));
    const spares = this.#spares().filter(({ id }) => hasData(id));
    if (members.length < count) return filledUp(members, spares, count);
    // Among equal choices the first one is taken, so the leader comes last.
    const order = members.toSorted((one, other) => Number(one.id === self.id) - Number(other.id === self.id));
    const vacant = order.filter((member) => this.isVacant(member));
    const fewer = (vacant.length > 0 ? vacant : order).map((gone) =>
      members.filter((member) => member !== gone),
    );
    if (members.length > count) return mostDiverse(fewer) ?? members;
    // Each exchange must increase the diversity, or the votes would move for ever.
    const exchanged =
      vacant.length > 0 ? undefined : mostDiverse(fewer.map((rest) => filledUp(rest, spares, count)));
    return exchanged?.length === count && diversityOf(exchanged) > diversityOf(members) ? exchanged : members;
  }
}
