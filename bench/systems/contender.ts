/** What the cluster questions need to know about a system. holdfast and each rival implement it. */
import type { ChildProcess } from 'node:child_process';
import type { Address } from '../../test/support/rivals/hosts.ts';
import type { Persistence, System } from '../harness/result.ts';
import type { Connection } from './clients/client.ts';
import type { Site } from './site.ts';

export type { Address };

/** A system's server processes. holdfast has none, so it only supplies configuration. */
export interface Servers {
  /** Returns how the application process on `machine` reaches the data. */
  connection(machine: string): Connection;
  /** Returns the client-facing address of the server on `machine`. */
  address(machine: string): Address;
  /** Returns the server processes on `machine`. */
  processes(machine: string): readonly ChildProcess[];
  /** Returns the machine that accepts writes. Omitted if the client implements `Client.leads`. */
  primary?(): Promise<string>;
  /** Brings back the full set of servers after a fault on `machine`. The data may be lost. */
  restore(machine: string): Promise<void>;
}

/** A contender must state its persistence, so that the report never compares a synced write with one in memory. */
export type Description = System & { readonly persistence: Persistence };

/** The wording for each persistence mode in system names and durability descriptions. */
export const STORED: Readonly<Record<Persistence, string>> = {
  memory: 'in memory',
  everysec: 'synced within a second',
  always: 'synced to disk',
};

/** A system in one configuration. */
export interface Contender {
  /** The URL of holdfast's main module, if the application processes use another checkout's build. */
  readonly build?: string;
  /** Whether the data is in the application processes, so that a fault of the store is a fault of the application. */
  readonly isEmbedded: boolean;
  /** Whether the system has the data types, scripts and channels of Redis. */
  readonly hasDataTypes: boolean;
  /** The interval between leader liveness checks. The pause after a fault depends on this timer's phase. */
  readonly heartbeatMs: number;
  /** Returns the description for the rows of a cluster on `machines` machines. */
  describe(machines: number): Description;
  /** Returns why the system cannot run here, or undefined if it can. */
  unavailable(): string | undefined;
  /** Starts the servers with {@link Site.spawn}, and resolves when they could survive a fault. */
  start(site: Site): Promise<Servers>;
}

/** Returns the number of copies that is a majority. */
export const majorityOf = (machines: number): number => Math.floor(machines / 2) + 1;
