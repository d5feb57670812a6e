/**
 * Decides which process votes for each member (rules C4, C8 and C12). The leader of shard 0 asks this before each
 * change. The results depend only on the configuration and on the processes that are connected now.
 */
import {
  type Configuration,
  type Departure,
  isNew,
  type Member,
  memberOf,
  votersOf,
  withoutVote,
} from '../../raft/configuration.js';
import { majority } from '../../raft/quorum.js';
import type { MemberId } from '../../raft/types.js';
import { membersOfRow } from '../spread/placement-table.js';
import type { ConnectedPeer } from '../transport.js';

/** Departures that stay in the configuration although their processes are not connected. */
const DEPARTURES_KEPT = 16;

/** A running process, without the details of its connection. */
export type RunningProcess = Pick<ConnectedPeer, 'id' | 'name' | 'address' | 'role' | 'runId' | 'zone'>;

/** The members of a configuration and the running processes, as one process sees them at one moment. */
export class Succession {
  readonly #configuration: Configuration;
  readonly #self: RunningProcess;
  readonly #processes: readonly RunningProcess[];
  readonly #hasData: (id: MemberId) => boolean;

  /** @param hasData - Whether a process has almost the whole log. Only a leader knows it. */
  constructor(
    configuration: Configuration,
    self: RunningProcess,
    connected: Iterable<RunningProcess>,
    hasData: (id: MemberId) => boolean,
  ) {
    this.#configuration = configuration;
    this.#self = self;
    this.#processes = [self, ...connected];
    this.#hasData = hasData;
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
   * Returns the departures with a new one, and without those that are no longer needed. A departure must stay
   * for as long as its process runs, or that process could receive a vote just before it ends. A new leader
   * may not be connected to it yet, so the newest departures stay in any case.
   */
  withDeparture(added: Departure): Departure[] {
    const { departures = [] } = this.#configuration;
    const kept = departures.filter(({ id }, at) => {
      return id !== added.id && (at >= departures.length - DEPARTURES_KEPT || this.isRunning(id));
    });
    return [...kept, added];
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
      candidates.find(({ id }) => this.#hasData(id)) ??
      candidates[0]
    );
  }

  /** Whether the vote of a member waits for a successor, because its process is gone or closes. */
  isVacant({ id }: Member): boolean {
    return !this.isRunning(id) || this.departureOf(id) !== undefined;
  }

  /**
   * Whether each row with the process `id` has a majority without the vacant members. With spread data, shard 0 is
   * no measure for the others: it can spare one of five members, although that one has the only copy of another shard.
   */
  keepsMajorities(id: MemberId): boolean {
    const { placement = [[]] } = this.#configuration;
    return [...placement.keys()].every((shard) => {
      const voters = membersOfRow(this.#configuration, shard).filter((member) => member.id !== 0);
      const staying = voters.filter((member) => !this.isVacant(member));
      return voters.every((member) => member.id !== id) || staying.length >= majority(voters.length);
    });
  }

  /** Returns the processes that can take the vote of a member as soon as they have the data. */
  successorsOf(member: Member): Member[] {
    return this.#candidates().filter((process) => {
      return process.name === member.name && process.id !== member.id;
    });
  }

  /**
   * Returns the members after all steps that are possible now. `isOverdue` returns whether a spare should replace a
   * member.
   */
  next(isOverdue: (member: Member) => boolean): readonly Member[] {
    const filled = this.#configuration.members.map(
      (member): Member => ({
        ...this.#voterOf(member),
        ...(member.isLeaving && { isLeaving: true }),
      }),
    );
    return this.#withoutDeparted(this.#withSpare(filled, isOverdue));
  }

  /** The processes that may get a vote. */
  #candidates(): Member[] {
    return this.#processes
      .filter(({ id, role }) => role !== 'replica' && this.departureOf(id) === undefined)
      .map(memberOf);
  }

  /** C4: returns the process that should vote for a member, with its present name and address. */
  #voterOf(member: Member): Member {
    if (!this.isVacant(member)) return this.#candidates().find(({ id }) => id === member.id) ?? member;
    return this.successorsOf(member).find(({ id }) => this.#hasData(id)) ?? member;
  }

  /** C8: returns the members, where a spare takes the place of one that is overdue. */
  #withSpare(members: readonly Member[], isOverdue: (member: Member) => boolean): readonly Member[] {
    const spare = this.#candidates().find(({ id, name }) => {
      return members.every((member) => member.name !== name) && this.#hasData(id);
    });
    const at = members.findIndex((member) => !isNew(member) && !member.isLeaving && isOverdue(member));
    return spare === undefined || at < 0 ? members : members.with(at, spare);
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
    const leaving = members.filter(({ id }) => leaves(id) && (hasHeir || id !== this.#self.id));
    if (leaving.length === 0) return members;
    const staying = members.filter((member) => member.id !== 0 && !leaving.includes(member));
    const absent = staying.filter(({ id }) => !this.isRunning(id));
    // Of three voters, one has crashed and another one closes. The two that stay would have no majority, so the absent
    // one loses its vote in the same change. It gets the vote back when it returns.
    if (staying.length - absent.length < majority(staying.length)) leaving.push(...absent);
    return members.map((member) => (leaving.includes(member) ? withoutVote(member) : member));
  }
}
