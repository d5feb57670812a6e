/** An application that runs in all processes of a deployment, and the figures of its slowest process. */

import { until } from '../../../test/support/until.ts';
import type { Tally } from '../../applications/application.ts';
import type { ApplicationName } from '../../applications/index.ts';
import { clockMs, type Load } from '../../applications/load.ts';
import { quantile } from '../../harness/statistics.ts';
import type { ApplicationProcess, Deployment } from '../../systems/deployment.ts';
import { watchCpu, watchMainCpu, watchWakeUps, watchWriteCalls } from '../../systems/usage.ts';

const DELIVERY_POLL_MS = 5;
/**
 * At or above these loads, a process has dozens of calls in flight. With only eight in flight, ioredis is
 * still faster without pipelining.
 */
const [BUSY_PER_SECOND, BUSY_IN_FLIGHT] = [4_000, 32];

/** The unmeasured start of a {@link Workload.resume}. */
const LEAD_IN_SECONDS = 0.1;

/** What one process did under a load. */
interface Share {
  readonly requests: number;
  readonly perSecond: number;
  readonly latenciesMs: Float64Array;
}

/** The result of one load. */
export interface Phase {
  /** One share for each process that had load. */
  readonly shares: readonly Share[];
  /** The CPU time of all application processes and servers, or null if this computer does not report it. */
  readonly cpuMs: number | null;
  /** The part of it that the main threads of the application processes have used. */
  readonly mainCpuMs: number | null;
  /** The voluntary context switches of all threads, or null if this computer does not report them. */
  readonly wakeUps: number | null;
  /** The `write` system calls of the same processes, or null if this computer does not report them. */
  readonly writeCalls: number | null;
  /** Their calls of `fsync` and `fdatasync`, or null if the deployment does not count them. */
  readonly syncs: number | null;
  /** The log entries that all shards have committed, or null for a rival. */
  readonly entries: number | null;
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

/** Returns the highest per-process latency quantile `p`, pooling all `phases`. */
export function slowestMs(phases: readonly Phase[], p: number): number {
  const latenciesOf = (at: number) => phases.flatMap(({ shares }) => [...(shares[at]?.latenciesMs ?? [])]);
  // Queue workers take jobs as they come, so a worker may have no samples.
  const processes = (phases[0]?.shares ?? []).map((_, at) => latenciesOf(at)).filter((all) => all.length > 0);
  return Math.max(...processes.map((latenciesMs) => quantile(latenciesMs, p)));
}

/** Returns the requests per second of the slowest process. */
export const slowestRate = ({ shares }: Phase): number =>
  Math.min(...shares.map(({ perSecond }) => perSecond));

/** Returns the requests per second of all processes together. */
export const totalRate = ({ shares }: Phase): number => sum(shares.map(({ perSecond }) => perSecond));

/** Returns the number of requests of all processes. */
export const requestsIn = (phases: readonly Pick<Phase, 'shares'>[]): number =>
  sum(phases.flatMap(({ shares }) => shares.map((share) => share.requests)));

/** Returns a per-request cost summed over all processes, or null if it was not measured. */
export function perRequest(
  phases: readonly Phase[],
  cost: 'cpuMs' | 'mainCpuMs' | 'wakeUps' | 'writeCalls' | 'syncs' | 'entries',
): number | null {
  if (phases.some((phase) => phase[cost] === null)) return null;
  return sum(phases.map((phase) => phase[cost] ?? 0)) / requestsIn(phases);
}

/** Returns the CPU time per request, summed over all processes, in milliseconds. */
export const cpuPerRequestMs = (phases: readonly Phase[]): number | null => perRequest(phases, 'cpuMs');

/** A started application. */
export class Workload {
  readonly #deployment: Deployment;
  readonly #name: ApplicationName;
  /** The processes that generate requests, by machine: the application processes or their HTTP clients. */
  readonly #callers: readonly ApplicationProcess[];

  private constructor(deployment: Deployment, name: ApplicationName, callers: readonly ApplicationProcess[]) {
    this.#deployment = deployment;
    this.#name = name;
    this.#callers = callers;
  }

  /** Loads the data, and starts the application in each process. */
  static async start(deployment: Deployment, name: ApplicationName): Promise<Workload> {
    const { applications } = deployment;
    await applications[0]?.call('prepare', name);
    const callers = applications.map(async (application, index) => {
      const place = { index, count: applications.length };
      const listener = await application.call('start', name, place);
      if (listener === undefined) return application;
      const visitor = deployment.startVisitor();
      await visitor.call('visit', name, place, listener);
      return visitor;
    });
    return new Workload(deployment, name, await Promise.all(callers));
  }

  /** Runs `load` in all processes concurrently, or only on `machine`. */
  async run(load: Load, machine?: string): Promise<Phase> {
    await this.#tuneFor(load);
    const entries = await this.#watchEntries(machine);
    return { ...(await this.#measure(load, machine)), entries: await entries() };
  }

  /**
   * Like {@link run}, after a pause in which other systems had the machine. The load first runs unmeasured for a moment,
   * so that the sample excludes the cost of waking up: cold CPU caches, expired leases and sleeping threads.
   */
  async resume(load: Load, machine?: string): Promise<Phase> {
    await this.#tuneFor(load);
    // Reading the log's length wakes the shard workers, so it must not fall between the lead-in and the sample.
    const entries = await this.#watchEntries(machine);
    const leadIn = await this.#measure({ ...load, seconds: LEAD_IN_SECONDS }, machine);
    const sample = await this.#measure(load, machine);
    const inBoth = await entries();
    return { ...sample, entries: inBoth && (inBoth * requestsIn([sample])) / requestsIn([leadIn, sample]) };
  }

  /** Runs `load` several times. */
  async repeat(times: number, load: Load, machine?: string): Promise<Phase[]> {
    const phases: Phase[] = [];
    while (phases.length < times) phases.push(await this.run(load, machine));
    return phases;
  }

  /**
   * Runs `load` on `machines` in the background. The foreground workload determines the client settings, and
   * its costs include this load.
   */
  async runInBackground(load: Load, machines: readonly string[]): Promise<void> {
    await Promise.all(
      machines.map((machine) => this.#deployment.application(machine).call('run', this.#name, load)),
    );
  }

  /** Rejects unless the data agrees with what the processes have done. */
  async check(): Promise<void> {
    await this.#deployment.applications.at(-1)?.call('check', this.#name, await this.#total());
  }

  async #tuneFor(load: Load): Promise<void> {
    const isBusy = 'perSecond' in load ? load.perSecond >= BUSY_PER_SECOND : load.inFlight >= BUSY_IN_FLIGHT;
    await Promise.all(
      this.#deployment.applications.map((application) => application.call('tuneFor', isBusy)),
    );
  }

  /** Returns a function that gives the log entries since this call, or null for a rival. */
  async #watchEntries(machine: string | undefined): Promise<() => Promise<number | null>> {
    const observer = this.#deployment.application(machine ?? this.#deployment.site.names[0] ?? '');
    const before = await observer.call('entries');
    return async () => {
      const after = await observer.call('entries');
      return before === null || after === null ? null : after - before;
    };
  }

  async #measure(load: Load, machine: string | undefined): Promise<Omit<Phase, 'entries'>> {
    const { pids, site, applications } = this.#deployment;
    const callers = this.#callers.filter((_, at) => machine === undefined || site.names[at] === machine);
    const [cpuMs, wakeUps, writeCalls] = [watchCpu(pids), watchWakeUps(pids), watchWriteCalls(pids)];
    const mainCpuMs = watchMainCpu(applications.flatMap(({ process }) => process.pid ?? []));
    const syncs = site.syncs?.watch();
    const runs = await Promise.all(callers.map((caller) => caller.call('run', this.#name, load)));
    const deliveredMs = await this.#untilDelivered();
    const used = {
      cpuMs: cpuMs(),
      mainCpuMs: mainCpuMs(),
      wakeUps: wakeUps(),
      writeCalls: writeCalls(),
      syncs: syncs?.() ?? null,
    };
    const shares = runs.map(async ({ startMs, endMs, latenciesMs }, at) => ({
      requests: latenciesMs.length,
      perSecond: (1_000 * latenciesMs.length) / ((deliveredMs ?? endMs) - startMs),
      latenciesMs: (deliveredMs && (await callers[at]?.call('takeDeliveries', this.#name))) || latenciesMs,
    }));
    return { shares: await Promise.all(shares), ...used };
  }

  /** Returns when the last message or job was delivered, or undefined for an application without deliveries. */
  async #untilDelivered(): Promise<number | undefined> {
    if ((await this.#total()).due === undefined) return undefined;
    const isDelivered = async () => {
      const { due = 0, delivered = 0 } = await this.#total();
      return delivered >= due;
    };
    await until('each message or job is delivered', isDelivered, DELIVERY_POLL_MS);
    return clockMs();
  }

  async #total(): Promise<Tally> {
    const total: Tally = {};
    for (const tally of await Promise.all(this.#callers.map((caller) => caller.call('tally', this.#name)))) {
      for (const [name, count] of Object.entries(tally)) total[name] = (total[name] ?? 0) + count;
    }
    return total;
  }
}
