/** What the faults and a run need from the system under test. */
import type { PeerProcess } from '../support/processes.ts';
import type { Placement } from './placement.ts';

/** The three machines. Each one runs a part of the system, and callers. */
export const NAMES = ['a', 'b', 'c'];
/** The machines of a round with moves. They are more than the copies of a shard. */
export const PARTIAL_MODE_NAMES = [...NAMES, 'd', 'e'];
/** The processes of a round with workers. All of them run on machine a, and open the same directory. */
export const WORKER_NAMES = [...NAMES, 'd'];

/** Peers on separate machines need a secret, and encrypted sockets have their own code for reads and writes. */
export const SECRET = 'the secret of the torture test, which protects nothing';

/** The callers use a key for this time, and then a new one. */
export const PERIOD_MS = 1_000;

/** Options of the callers on one machine; see `clients.mjs`. */
export interface ClientOptions {
  /** The name of the machine, and its position among the machines. */
  readonly peer: string;
  readonly place: number;
  /** Unique for each process. The ids of its writes start with it. */
  readonly tag: string;
  readonly periodMs: number;
  /** The time between two groups of calls. */
  readonly tickMs: number;
  /** Whether some reads use `store.local`, which is not linearizable. */
  readonly localReads?: boolean;
  /** Whether the callers use only the methods of the store, and not ioredis. */
  readonly onlyMethods?: boolean;
  /** Whether the callers leave out the slow scripts. */
  readonly onlyFastCalls?: boolean;
  /** With partial replication, the only hash tags that `store.local` serves in this process. */
  readonly hold?: readonly string[] | undefined;
}

/** holdfast, or Redis with Sentinel. */
export interface System extends AsyncDisposable {
  /** Its settings, in words. */
  readonly setup: string;
  /** Whether the data of a machine survives the end of its processes. */
  readonly durable: boolean;
  /** The reads that followers have served under a read lease, if the system has them. A lower bound. */
  readonly leaseReads?: number;
  /** The reads that standbys have served through a commit page, if the system should have one. A lower bound. */
  readonly pageReads?: number | undefined;
  /** Only with partial replication. */
  readonly placement?: Placement | undefined;
  /** The process of the callers on a machine. */
  application(name: string): PeerProcess;
  startClients(options: ClientOptions): Promise<void>;
  /** Starts the processes of a machine again. */
  start(name: string): Promise<void>;
  /** Ends all processes of a machine with SIGKILL. */
  kill(name: string): Promise<void>;
  /** Ends them as a deployment does. */
  close(name: string): Promise<void>;
  signal(name: string, signal: NodeJS.Signals): void;
  /** If the machine leads, passes the leadership to another one. Returns whether it did. */
  transfer(name: string): Promise<boolean>;
  /** Kills a machine and removes its data, as soon as the others can do without it. Redis has no such check. */
  destroy?(name: string): Promise<void>;
  /** Returns a number that grows by one with each election. */
  terms(): Promise<number>;
  /** Resolves when the system serves calls again after the last fault. */
  heal(): Promise<void>;
  /** Returns the values of `keys`, after the callers have stopped. */
  read(keys: readonly string[]): Promise<(string | null)[]>;
  /** Checks promises that a history does not show, after the callers have stopped. Describes the broken ones. */
  inspect?(): Promise<string[]>;
}
