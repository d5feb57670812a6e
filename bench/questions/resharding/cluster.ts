/** What the `resharding` question needs from a system that can grow and shrink. */

import { Script } from '../../../test/support/script.ts';
import { until } from '../../../test/support/until.ts';
import { compiled } from '../../harness/compile.ts';
import type { System } from '../../harness/result.ts';
import type { Connection } from '../../systems/clients/client.ts';
import type { Site } from '../../systems/site.ts';
import type { ProcessFunctions } from './process.ts';

/** The machines that stay, and run the applications. */
export const STAYING = ['a', 'b', 'c'];
/** The machines that join and leave again. */
export const JOINING = ['d', 'e', 'f'];
/** Both systems keep each key on this number of machines. */
export const COPIES = 3;

const STEP_POLL_MS = 200;
const STEP_LIMIT_MS = 600_000;

/** Polls for the end of a step that can take minutes. */
export const untilStepEnds = (what: string, probe: () => Promise<boolean>): Promise<void> =>
  until(what, probe, STEP_POLL_MS, STEP_LIMIT_MS);

/** The processes that run `process.ts`, by machine. Disposing of it kills them. */
export class Processes implements AsyncDisposable {
  readonly #scratch: string;
  readonly #scripts = new Map<string, Script<ProcessFunctions>>();

  constructor(scratch: string) {
    this.#scratch = scratch;
  }

  /** Resolves when the process is connected. */
  async start(machine: string, connection: Connection): Promise<void> {
    const program = await compiled(new URL('./process.ts', import.meta.url), this.#scratch);
    this.#scripts.set(machine, new Script(program));
    await this.on(machine).call('connect', connection);
  }

  on(machine: string): Script<ProcessFunctions> {
    const script = this.#scripts.get(machine);
    if (script === undefined) throw new RangeError(`machine ${machine} has no process`);
    return script;
  }

  /** Returns the id of the process on `machine`, or no id if there is none. */
  pids(machine: string): number[] {
    return [this.#scripts.get(machine)?.process.pid ?? []].flat();
  }

  /** Closes the connection and stops the process. */
  async close(machine: string): Promise<void> {
    const script = this.on(machine);
    await script.call('close');
    this.#scripts.delete(machine);
    await script.stop();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#scripts.values()].map((script) => script.stop()));
  }
}

/** A running cluster. */
export interface Cluster {
  /** Starts the processes on the {@link JOINING} machines, without assigning them shards yet. */
  join(): Promise<void>;
  /**
   * Resolves once the new machines hold every copy of their share of the data, and the original machines
   * have dropped theirs.
   */
  grow(): Promise<void>;
  /** Moves the data back. */
  shrink(): Promise<void>;
  /** Stops the processes on the {@link JOINING} machines. */
  leave(): Promise<void>;
  /** Returns the ids of the processes that hold the data of a machine. */
  pids(machine: string): number[];
  /** Returns the fraction of the data stored on a machine, from 0 to 1. */
  shareOf(machine: string): Promise<number>;
  /**
   * Returns a predicate for whether the application on `machine` hosts a hash tag. Redis clients never do.
   */
  holds?(machine: string): Promise<(tag: string) => boolean>;
}

/** A system that can change its number of machines. */
export interface Resizable {
  describe(): System;
  /** Returns why the system cannot run here, or undefined if it can. */
  unavailable(): string | undefined;
  /** Starts the servers and the application processes of {@link STAYING}. */
  start(site: Site, processes: Processes): Promise<Cluster>;
}
