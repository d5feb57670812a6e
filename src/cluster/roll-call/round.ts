/**
 * Collects the answers of all processes in the peer list, in one polling round before a unanimous election (rules L1
 * and L2).
 */
import type { MemberId, Milliseconds, Position } from '../../raft/types.ts';
import type { ListAnswer } from '../discovery/peer-list.ts';
import type { Answer, Subject } from './messages.ts';

/** Returns the processes known to run at an address: this process or connected ones. */
export type ProcessesAt = (address: string) => readonly MemberId[];

/** The answers of all processes in the peer list, keyed by id in ascending order. */
export type Roll = ReadonlyMap<MemberId, Answer>;

/** The state of one polling round. */
export class Round {
  readonly number: number;
  /** The peer list, as read before any process was polled. */
  readonly list: ListAnswer;
  readonly answers = new Map<MemberId, Answer>();
  /** When each process was last asked. */
  readonly askedAtMs = new Map<MemberId, Milliseconds>();
  readonly beganAtMs: Milliseconds;
  /** Resolves addresses to running processes. `RollCall` refreshes it before each use of the round. */
  processesAt: ProcessesAt = () => [];

  constructor(number: number, list: ListAnswer, beganAtMs: Milliseconds) {
    this.number = number;
    this.list = list;
    this.beganAtMs = beganAtMs;
  }

  /**
   * The addresses that must answer: our peer list, plus the addresses in every answer. Fixed lists differ while a
   * cluster grows, and a process with a short list must not continue without a voter that only the longer lists
   * contain.
   */
  get addresses(): string[] {
    const others = [...this.answers.values()].flatMap(({ addresses }) => addresses);
    return [...new Set([...this.list.addresses, ...others])];
  }

  /** The running processes at these addresses. */
  get processes(): MemberId[] {
    return [...new Set(this.addresses.flatMap(this.processesAt))].sort((a, b) => a - b);
  }

  /**
   * The addresses that have not answered. Neither silence nor a closed port proves that a process is dead: it may be
   * partitioned from us, and still be serving with a majority that we cannot see.
   */
  get missing(): string[] {
    return this.addresses.filter((address) => {
      const ids = this.processesAt(address);
      return ids.length === 0 || ids.some((id) => !this.answers.has(id));
    });
  }

  /** Returns every polled process's answer by id, or undefined while a required address has not answered. */
  roll(): Roll | undefined {
    if (this.missing.length > 0) return undefined;
    const answered = this.processes.flatMap((id) => {
      const answer = this.answers.get(id);
      return answer === undefined ? [] : [[id, answer] as const];
    });
    return new Map(answered);
  }
}

/** Each polled process's term and log end, for one shard or the bootstrap, keyed by id in ascending order. */
export type Positions = ReadonlyMap<MemberId, Position>;

/** Returns each process's term and log end for a shard or the bootstrap, or undefined if any process abstains. */
export function positionsIn(roll: Roll, subject: Subject): Positions | undefined {
  const positions = new Map<MemberId, Position>();
  for (const [id, answer] of roll) {
    const position = subject === 'bootstrap' ? answer.bootstrap : answer.shards[subject];
    if (position === null || position === undefined) return undefined;
    positions.set(id, position);
  }
  return positions;
}

/** Whether two positions have the same current term and the same last log index and term. */
export function isSamePosition(one: Position, other: Position | undefined): boolean {
  return one.term === other?.term && one.last.term === other.last.term && one.last.index === other.last.index;
}
