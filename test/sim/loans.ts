/** The loans and lanes of a schedule (rules G11 to G13). `borrowers.ts` has the native threads of each process. */
import { HoldfastError } from '../../src/base/errors.ts';
import { type NativeLaneSocket, native } from '../../src/native/addon.ts';
import { Borrowers } from './borrowers.ts';
import type { Process } from './process.ts';
import { Random } from './random.ts';
import type { Swarm } from './swarm.ts';
import type { World } from './world.ts';

/** How the processes of a schedule lend their logs, and what happens to their lanes. */
export interface LoanSwarm {
  /** The share of the processes that lend their logs. The others still have lanes. */
  readonly share: number;
  /** Mean time that the disk thread takes to wake up. */
  readonly wakeMs: number;
  /** The chance that a loan is interrupted by one read of the worker, as a status request would cause it. */
  readonly accessChance: number;
  /** The share of the pauses in which the native threads continue. */
  readonly stallShare: number;
  /** How many bytes a lane buffers in each direction. */
  readonly laneBytes: number;
  /** The chance that one end of a lane cannot be opened. */
  readonly failureChance: number;
  /** The chance that a process closes its lanes instead of reading what has arrived. */
  readonly cutChance: number;
  /** The chance that a process sends fences after a lane event, as a change of its subscribers would make it do. */
  readonly fenceChance: number;
}

/** Every process lends its logs, and nothing disturbs a loan or a lane. */
export const RELIABLE_LOANS: LoanSwarm = {
  share: 1,
  wakeMs: 0.02,
  accessChance: 0,
  stallShare: 0,
  laneBytes: 200_000,
  failureChance: 0,
  cutChance: 0,
  fenceChance: 0,
};

/** Adds loans and lanes to most schedules. As in production, partial replication has none. */
export function withLoans(swarm: Swarm, random: Random): Swarm {
  if ((swarm.partialMode ?? swarm.lists)?.copies !== undefined || random.chance(0.15)) return swarm;
  const loans = {
    share: random.pick([0.6, 1, 1, 1]),
    wakeMs: random.pick([0.02, 0.02, 0.5]),
    accessChance: random.pick([0, 0.1, 0.5]),
    stallShare: random.pick([0, 0.5, 1]),
    laneBytes: random.pick([500, 4_000, 200_000]),
    failureChance: random.pick([0, 0, 0, 0.2]),
    cutChance: random.pick([0, 0, 0.001, 0.01]),
    fenceChance: random.pick([0, 0.01, 0.1]),
  };
  return { ...swarm, loans };
}

/** One end of a connection that can become a lane. */
export interface LaneEnd {
  /** Returns the socket, whose events wake the disk thread from now on. Throws `IO`. */
  take(): NativeLaneSocket;
  /** Closes this end, unless it has become a lane. */
  close(): void;
}

/** The borrowers of all processes. */
export class Loans {
  readonly swarm: LoanSwarm;
  /** A separate generator, so that a schedule in which no process can lend its logs is the same as without loans. */
  readonly random: Random;
  /** The entries that borrowers have appended and applied, and how often a lane has woken a disk thread. */
  readonly counts = { appended: 0, applied: 0, laneEvents: 0 };
  readonly #world: World;
  readonly #all = new Set<Borrowers>();

  constructor(world: World, swarm: LoanSwarm, seed: number) {
    this.#world = world;
    this.swarm = swarm;
    this.random = new Random(seed ^ 0x27d4eb2f);
  }

  /** Returns the borrowers of a new process. */
  add(process: Process): Borrowers {
    const borrowers = new Borrowers(this, process);
    this.#all.add(borrowers);
    return borrowers;
  }

  remove(borrowers: Borrowers): void {
    this.#all.delete(borrowers);
  }

  /** Draws whether something goes wrong. Nothing does once the schedule is calm. */
  disturbs(chance: number): boolean {
    return !this.#world.isCalm && this.random.chance(chance);
  }

  /** See {@link World.peek}. */
  peek<T>(read: () => T): T {
    const lending = [...this.#all].filter((borrowers) => borrowers.beginPeek());
    try {
      return read();
    } finally {
      for (const borrowers of lending) borrowers.endPeek();
    }
  }

  /** Called between two events. Any step of one process can have written or closed the lane of another. */
  poll(): void {
    for (const borrowers of this.#all) borrowers.poll();
  }

  /** Returns the voter's end of a new connection, and the standby's. */
  connect(voter: Process, standby: Process): [LaneEnd, LaneEnd] {
    const [first, second] = native.laneSocketsSimulated(this.swarm.laneBytes);
    return [this.#endOf(voter, first), this.#endOf(standby, second)];
  }

  #endOf({ borrowers, hasEnded }: Process, socket: NativeLaneSocket): LaneEnd {
    if (hasEnded) socket.close();
    borrowers?.sockets.set(socket, { isPolled: false });
    return {
      take: () => {
        if (this.disturbs(this.swarm.failureChance)) throw new HoldfastError('IO', 'too many open files');
        borrowers?.sockets.set(socket, { isPolled: true });
        return socket;
      },
      close: () => socket.close(),
    };
  }
}
