/** What an application implements. The same code runs on each system, in each of its processes. */
import type { Client, DataTypes } from '../systems/clients/client.js';

/** Counts of what a process has done, by name. The sums over all processes are compared with the data in the end. */
export type Tally = Record<string, number>;

/** The position of a process among those of the application. */
export interface Place {
  readonly index: number;
  readonly count: number;
}

/** An application in one process. */
export interface Instance {
  /** Serves one request, and throws if a reply is wrong. `arrivalMs` is a time of `clockMs`. */
  request(arrivalMs: number): Promise<void>;
  /**
   * If requests end in another process, `due` counts the deliveries that this process has caused. `delivered` then
   * counts those that it has received.
   */
  readonly tally?: Tally;
  /** The milliseconds from the arrival of each request to its delivery here. They replace the latencies of `request`. */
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
  /** Returns the requests to a {@link Listener}. They run in a process of their own, which is not measured. */
  visit?(listener: Listener, place: Place): Instance;
  /** Throws unless the data agrees with the sums of all tallies. It runs in one process, when no request is pending. */
  check?(client: Client, total: Tally): Promise<void>;
}

/** Returns the data types of a client, for an application that cannot run without them. */
export function dataTypesOf({ dataTypes }: Client): DataTypes {
  if (dataTypes === undefined) throw new TypeError('this application requires Redis data types');
  return dataTypes;
}

/** Throws unless a result of the store is the expected one. */
export function expectEqual(what: string, actual: unknown, expected: unknown): void {
  if (actual !== expected) throw new Error(`wrong result: ${what} is ${actual} instead of ${expected}`);
}
