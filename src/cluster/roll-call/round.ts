/** One round of questions to all listed processes, and what their answers allow (rules L1 and L2). */
import type { MemberId, Milliseconds, Position } from '../../raft/types.js';
import type { ListAnswer } from '../discovery/peer-list.js';
import type { Answer, Subject } from './messages.js';

/** Returns the running processes at an address: this one, or those that are connected. */
export type ProcessesAt = (address: string) => readonly MemberId[];

/** The answers of all listed processes, by their ids in ascending order. */
export type Roll = ReadonlyMap<MemberId, Answer>;

/** The answers to one question. */
export class Round {
  readonly number: number;
  /** The list, which was read before any process was asked. */
  readonly list: ListAnswer;
  readonly answers = new Map<MemberId, Answer>();
  /** When each process was last asked. */
  readonly askedAtMs = new Map<MemberId, Milliseconds>();
  readonly beganAtMs: Milliseconds;
  /** Who runs at an address now. The owner renews it before each use of the round. */
  processesAt: ProcessesAt = () => [];

  constructor(number: number, list: ListAnswer, beganAtMs: Milliseconds) {
    this.number = number;
    this.list = list;
    this.beganAtMs = beganAtMs;
  }

  /**
   * The addresses that must answer. Fixed lists differ while a cluster grows. A process with a short list must not
   * continue without a voter that only the longer lists have, so the lists of all that have answered count.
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
   * The addresses without an answer. Neither silence nor a closed port shows that no process is there: it may be cut off,
   * and still serve with a majority that this process cannot see.
   */
  get missing(): string[] {
    return this.addresses.filter((address) => {
      const ids = this.processesAt(address);
      return ids.length === 0 || ids.some((id) => !this.answers.has(id));
    });
  }

  /** Returns the answers, or undefined while one is missing. */
  roll(): Roll | undefined {
    if (this.missing.length > 0) return undefined;
    const answered = this.processes.flatMap((id) => {
      const answer = this.answers.get(id);
      return answer === undefined ? [] : [[id, answer] as const];
    });
    return new Map(answered);
  }
}

/** The positions of all listed processes in one subject, by their ids in ascending order. */
export type Positions = ReadonlyMap<MemberId, Position>;

/** Returns the positions in a subject, or undefined if a process takes no part in it. */
export function positionsIn(roll: Roll, subject: Subject): Positions | undefined {
  const positions = new Map<MemberId, Position>();
  for (const [id, answer] of roll) {
    const position = subject === 'founding' ? answer.founding : answer.shards[subject];
    if (position === null || position === undefined) return undefined;
    positions.set(id, position);
  }
  return positions;
}

/** Whether two positions have the same term and the same end of the log. */
export function isSamePosition(one: Position, other: Position | undefined): boolean {
  return one.term === other?.term && one.last.term === other.last.term && one.last.index === other.last.index;
}
