/** Shared by the write benchmarks: durations, warm-up and the cost table. */
import { setTimeout as sleep } from 'node:timers/promises';
import { clockMs } from '../../applications/load.ts';
import type { Context } from '../../harness/question.ts';
import type { Size, System } from '../../harness/result.ts';
import type { Deployment } from '../../systems/deployment.ts';
import { watchCpu, watchWakeUps } from '../../systems/usage.ts';
import { cost, table } from './figures.ts';
import { type Phase, perRequest, requestsIn, type Workload } from './workload.ts';

/** In-flight writes per process in throughput benchmarks. */
export const MANY_CALLERS = 64;
/** The sequential writes that each process needs before V8 has optimized the per-log-entry code. */
const WARM_UP_WRITES = 10_000;

/** How long a run of one size measures. */
export interface Durations {
  /** The time for which a load runs before its samples. */
  readonly warmUpSeconds: number;
  /** The time limit for {@link warmUpEntries} on slow systems. */
  readonly entriesSecondsMax: number;
  /** The duration of each sample. */
  readonly seconds: number;
  readonly samples: number;
}

/** Quick runs save time by covering fewer systems. A shorter warm-up would end up measuring V8's JIT. */
const SHORT: Durations = { warmUpSeconds: 3, entriesSecondsMax: 7, seconds: 0.4, samples: 3 };

/** The durations for each size of a run. */
export const DURATIONS: Readonly<Record<Size, Durations>> = {
  tiny: { warmUpSeconds: 0.1, entriesSecondsMax: 0.1, seconds: 0.1, samples: 1 },
  quick: SHORT,
  default: SHORT,
  full: { warmUpSeconds: 5, entriesSecondsMax: 12, seconds: 0.6, samples: 5 },
};

/** How often the systems start with new processes in a question whose result is the ratio between them. */
export const ROUNDS: Readonly<Record<Size, number>> = { tiny: 1, quick: 1, default: 2, full: 2 };

/** Defines the unit for the notes of figures. */
export const WAKE_UPS =
  'Wake-ups are the voluntary context switches of all threads, including those of servers.';

/** Calls `run` once as a warm-up, and returns the results of the calls that follow. */
export async function warmSamples<T>(context: Context, run: (seconds: number) => Promise<T>): Promise<T[]> {
  const { warmUpSeconds, seconds, samples } = DURATIONS[context.size];
  await run(warmUpSeconds);
  const results: T[] = [];
  while (results.length < samples) results.push(await run(seconds));
  return results;
}

/**
 * Warms up for a single-write benchmark, and returns the number of writes made. Uses one caller per process,
 * because concurrent writes would be batched into few log entries and leave the per-entry code cold.
 */
export async function warmUpEntries(context: Context, workload: Workload): Promise<number> {
  const seconds = DURATIONS[context.size].entriesSecondsMax;
  return requestsIn([await workload.run({ inFlight: 1, requests: WARM_UP_WRITES, seconds })]);
}

/** What all processes of a deployment use together. */
export interface Usage {
  readonly cores: number;
  readonly wakeUpsPerSecond: number;
}

/** Samples the usage, after waiting for `settleSeconds`. */
export async function sampleUsage(
  { pids }: Deployment,
  { seconds, samples }: Pick<Durations, 'seconds' | 'samples'>,
  settleSeconds = seconds,
): Promise<Usage[]> {
  const usages: Usage[] = [];
  // V8's JIT and garbage collector stay busy for a moment after startup or load.
  await sleep(1_000 * settleSeconds);
  while (usages.length < samples) {
    const [cpuMs, wakeUps, startMs] = [watchCpu(pids), watchWakeUps(pids), clockMs()];
    await sleep(1_000 * seconds);
    const perMs = (used: number | null) => (used ?? Number.NaN) / (clockMs() - startMs);
    usages.push({ cores: perMs(cpuMs()), wakeUpsPerSecond: 1_000 * perMs(wakeUps()) });
  }
  return usages;
}

/** Returns a function that adds a row to the table of syncs, if they were counted and the system syncs each write. */
function syncCounts(context: Context) {
  const add = table(context, {
    id: 'syncs',
    title: 'Syncs per request, across all processes',
    note: 'A preloaded library counts the calls of fsync and fdatasync in all application processes and servers.',
    columns: [cost('syncs per request')],
  });
  return (system: System, group: string | undefined, phases: readonly Phase[]): void => {
    // With `everysec`, a sample spans about one sync or none, so the count would depend on when the timer fires.
    if (system.persistence !== 'always') return;
    const syncs = perRequest(phases, 'syncs');
    // A system that synced in another way, such as O_DSYNC, would also escape the delay and win unfairly.
    if (syncs === 0)
      throw new Error('the system must sync each write, but called neither fsync nor fdatasync');
    if (syncs !== null) add(system, group, [syncs]);
  };
}

/** Returns a function that adds a row to the tables of what a write costs. */
export function writeCosts(context: Context) {
  const addSyncs = syncCounts(context);
  const add = table(context, {
    id: 'costs',
    title: 'Cost per request, across all processes',
    note:
      `${WAKE_UPS} ` +
      'Write syscalls are write and writev, on both sockets and files. The Linux counter excludes send, which holdfast uses ' +
      'to wake its worker and then the caller. That adds two syscalls per batch, even a batch of one write.',
    columns: [
      cost('CPU time per request', 'µs'),
      cost('of that, in application threads', 'µs'),
      cost('wake-ups per request'),
      cost('write syscalls per request'),
      { name: 'requests per log entry', unit: '', better: 'higher' },
    ],
  });
  return (system: System, group: string | undefined, phases: readonly Phase[]): void => {
    const entries = perRequest(phases, 'entries');
    const times = [perRequest(phases, 'cpuMs'), perRequest(phases, 'mainCpuMs')].map(
      (ms) => ms && 1_000 * ms,
    );
    const counts = [perRequest(phases, 'wakeUps'), perRequest(phases, 'writeCalls')];
    addSyncs(system, group, phases);
    add(system, group, [...times, ...counts, entries && 1 / entries]);
  };
}
