/** What the questions about writes share: their durations, the warm-up, and the table of costs. */
import { setTimeout as sleep } from 'node:timers/promises';
import { clockMs } from '../../applications/load.js';
import type { Context } from '../../harness/question.js';
import type { Size, System } from '../../harness/result.js';
import type { Deployment } from '../../systems/deployment.js';
import { watchCpu } from '../../systems/usage.js';
import { cost, table } from './figures.js';
import { type Phase, perRequest, requestsIn, type Workload } from './workload.js';

/** The writes that each process has at a time, where throughput is measured. */
export const MANY_CALLERS = 64;
/** V8 has optimized the code that runs once for each log entry when each process has made this many single writes. */
const WARM_UP_WRITES = 10_000;

/** How long a run of one size measures. */
export interface Durations {
  /** The time for which a load runs before its samples. */
  readonly warmUpSeconds: number;
  /** The time after which a slow system ends {@link warmUpEntries}. */
  readonly entriesSecondsMax: number;
  /** The duration of each sample. */
  readonly seconds: number;
  readonly samples: number;
}

/** A quick run saves time by fewer systems. With a shorter warm-up, it would measure the compiler of V8. */
const SHORT: Durations = { warmUpSeconds: 3, entriesSecondsMax: 7, seconds: 0.4, samples: 3 };

/** The durations for each size of a run. */
export const DURATIONS: Readonly<Record<Size, Durations>> = {
  tiny: { warmUpSeconds: 0.1, entriesSecondsMax: 0.1, seconds: 0.1, samples: 1 },
  quick: SHORT,
  default: SHORT,
  full: { warmUpSeconds: 5, entriesSecondsMax: 12, seconds: 0.6, samples: 5 },
};

/** Calls `run` once as a warm-up, and returns the results of the calls that follow. */
export async function warmSamples<T>(context: Context, run: (seconds: number) => Promise<T>): Promise<T[]> {
  const { warmUpSeconds, seconds, samples } = DURATIONS[context.size];
  await run(warmUpSeconds);
  const results: T[] = [];
  while (results.length < samples) results.push(await run(seconds));
  return results;
}

/**
 * Prepares a measurement of single writes, and returns the number of writes that it has made. Each process has only one
 * caller, because many callers would share few log entries, and leave the code for an entry cold.
 */
export async function warmUpEntries(context: Context, workload: Workload): Promise<number> {
  const seconds = DURATIONS[context.size].entriesSecondsMax;
  return requestsIn([await workload.run({ inFlight: 1, requests: WARM_UP_WRITES, seconds })]);
}

/** Returns samples of the cores that all processes use. It skips the duration of one sample first. */
export async function sampleCores(
  { pids }: Deployment,
  { seconds, samples }: Pick<Durations, 'seconds' | 'samples'>,
): Promise<number[]> {
  const cores: number[] = [];
  // The compiler and the collector of V8 continue for a moment after a start or a load.
  await sleep(1_000 * seconds);
  while (cores.length < samples) {
    const [cpuMs, startMs] = [watchCpu(pids), clockMs()];
    await sleep(1_000 * seconds);
    cores.push((cpuMs() ?? Number.NaN) / (clockMs() - startMs));
  }
  return cores;
}

/** Returns a function that adds a row to the table of what a write costs. */
export function writeCosts(context: Context) {
  const add = table(context, {
    id: 'costs',
    title: 'Cost per request, across all processes',
    note:
      'Write syscalls are write and writev, on both sockets and files. The Linux counter excludes send, which holdfast uses ' +
      'to wake its worker and then the caller. That adds two syscalls per batch, even a batch of one write.',
    columns: [
      cost('CPU time per request', 'µs'),
      cost('write syscalls per request'),
      { name: 'requests per log entry', unit: '', better: 'higher' },
    ],
  });
  return (system: System, group: string | undefined, phases: readonly Phase[]): void => {
    const [cpuMs, entries] = [perRequest(phases, 'cpuMs'), perRequest(phases, 'entries')];
    add(system, group, [cpuMs && 1_000 * cpuMs, perRequest(phases, 'writeCalls'), entries && 1 / entries]);
  };
}
