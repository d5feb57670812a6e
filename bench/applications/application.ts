/** The interface for benchmark applications. The same code runs in every process, against every system. */
import type { Client, DataTypes } from '../systems/clients/client.ts';

/** Named counters for one process. After a run, the totals across processes are checked against the data. */
export type Tally = Record<string, number>;

/** A process's index among the application's processes. */
export interface Place {
  readonly index: number;
  readonly count: number;
}

/** An application in one process. */
export interface Instance {
  /** Serves one request, and throws if a reply is wrong. `arrivalMs` is a `clockMs` timestamp. */
  request(arrivalMs: number): Promise<void>;
  /**
   * For requests that complete in another process, `due` counts the deliveries that this process triggered,
   * and `delivered` counts those that it received.
   */
  readonly tally?: Tally;
  /** Milliseconds from each request's arrival to its delivery here. Reported instead of `request` latency. */
  readonly deliveries?: number[];
}

/** An application in one process that receives its requests over HTTP. */
export interface Listener {
  readonly port: number;
}

/** A workload with its data and its checks. */
export interface Application {
  /** Loads the initial data. It runs in one process, with few calls, so that the processes stay cold. */
  prepare?(client: Client): Promise<void>;
  start(client: Client, place: Place): Promise<Instance | Listener>;
  /**
   * Creates a load generator ("visitor") for a {@link Listener}. It runs in a separate, unmeasured process.
   */
  visit?(listener: Listener, place: Place): Instance;
  /** Throws unless the data agrees with the sums of all tallies. It runs in one process, when no request is pending. */
  check?(client: Client, total: Tally): Promise<void>;
}

/** Returns the client's Redis data type commands, or throws if the system has none. */
export function dataTypesOf({ dataTypes }: Client): DataTypes {
  if (dataTypes === undefined) throw new TypeError('this application requires Redis data types');
  return dataTypes;
}

/** Opens an ioredis connection without auto-pipelining, as most applications do. Throws if the system has none. */
export function ioredisOf({ ioredis }: Client) {
  if (ioredis === undefined) throw new TypeError('this application requires ioredis');
  return ioredis();
}

/** Throws unless the store returned the expected result. */
export function expectEqual(what: string, actual: unknown, expected: unknown): void {
  if (actual !== expected) throw new Error(`wrong result: ${what} is ${actual} instead of ${expected}`);
}
