/** The question about a cluster that grows from three machines to six and shrinks again, under load. */
import { totalmem } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { clockMs } from '../../applications/load.ts';
import type { Context, Question } from '../../harness/question.ts';
import type { Size, System } from '../../harness/result.ts';
import { quantile } from '../../harness/statistics.ts';
import { Site } from '../../systems/site.ts';
import { residentMb } from '../../systems/usage.ts';
import { bars, cost, latency, rate, table } from '../cluster/figures.ts';
import { type Cluster, COPIES, JOINING, Processes, STAYING } from './cluster.ts';
import { GROUP_KEYS, tagOf, VALUE_BYTES } from './data.ts';
import { holdfast } from './holdfast.ts';
import { redis } from './redis.ts';
import { ARRIVALS_PER_SECOND, CALLERS } from './traffic.ts';

const MACHINES = [...STAYING, ...JOINING];
const MEMORY_POLL_MS = 100;
/** Memory needed per byte of data. Every copy exists twice until the source of a move frees it. */
const MEMORY_FACTOR = 2 * COPIES;

/** The parameters for one run size. `seconds` is how long the load runs between steps. */
interface Extent {
  readonly megabytes: number;
  readonly seconds: number;
}

const EXTENTS: Readonly<Record<Size, Extent>> = {
  tiny: { megabytes: 12, seconds: 0.2 },
  quick: { megabytes: 50, seconds: 1 },
  default: { megabytes: 2_000, seconds: 5 },
  full: { megabytes: 2_000, seconds: 5 },
};

function figuresOf(context: Context, { megabytes }: Extent) {
  return {
    duration: bars(context, {
      id: 'duration',
      title: `Time to rebalance a ${megabytes} MB cluster`,
      note: 'Excludes process startup. Redis runs three migrations at a time; holdfast runs one shard move at a time.',
      quantity: cost('time', 's'),
    }),
    calls: table(context, {
      id: 'calls',
      title: 'Application calls during each step',
      note: 'Throughput is summed across all processes. The 99th percentile is for the fixed-rate calls in the slowest process.',
      columns: [
        cost('duration', 's'),
        rate('calls'),
        latency('99th percentile'),
        latency('longest wait'),
        cost('failed calls'),
      ],
    }),
    memory: table(context, {
      id: 'memory',
      title: 'Data and memory per machine',
      note:
        `The peak covers the preceding step, sampled every ${MEMORY_POLL_MS} ms. For holdfast, the share is by shard count, and ` +
        'memory includes the application. For Redis, the share is by key count, and memory excludes the forked processes that ' +
        'transfer the keys.',
      columns: [cost('share of the data', '%'), cost('resident memory', 'MB'), cost('peak', 'MB')],
    }),
    single: bars(context, {
      id: 'single',
      title: 'Sequential call latency on six otherwise idle machines',
      note: 'Redis data is never local to the application process, so both cases are the same for Redis.',
      quantity: latency('median latency'),
    }),
  };
}

/** The steps of one system. */
class Measurement {
  readonly #context: Context;
  readonly #figures: ReturnType<typeof figuresOf>;
  readonly #system: System;
  readonly #cluster: Cluster;
  readonly #processes: Processes;
  readonly #extent: Extent;
  /** The number of key groups per application process. */
  readonly #groups: number;
  /** Each machine's peak memory since the table was last updated. */
  readonly #peaksMb = new Map<string, number>();
  readonly #errors: string[] = [];

  constructor(
    context: Context,
    figures: ReturnType<typeof figuresOf>,
    running: { system: System; cluster: Cluster; processes: Processes },
  ) {
    this.#context = context;
    this.#figures = figures;
    this.#system = running.system;
    this.#cluster = running.cluster;
    this.#processes = running.processes;
    this.#extent = EXTENTS[context.size];
    this.#groups = Math.ceil((this.#extent.megabytes * 1e6) / (VALUE_BYTES * GROUP_KEYS * STAYING.length));
  }

  /** Returns the messages of the failed calls. */
  async run(): Promise<string[]> {
    const timer = setInterval(() => this.#sampleMemory(), MEMORY_POLL_MS);
    try {
      await this.#steps();
    } finally {
      clearInterval(timer);
    }
    return this.#errors;
  }

  get #applications() {
    return STAYING.map((machine) => this.#processes.on(machine));
  }

  async #steps(): Promise<void> {
    const rest = () => sleep(1_000 * this.#extent.seconds);
    const count = STAYING.length;
    await this.#withoutLoad('writing all keys', () =>
      this.#applications.map((one, index) => one.call('fill', { index, count }, this.#groups)),
    );
    await this.#underLoad('warming up', rest);
    await this.#underLoad('three machines, before', rest);
    await this.#showMemory('before');
    await this.#underLoad('starting three machines', () => this.#cluster.join());
    const growing = await this.#underLoad('growing', () => this.#cluster.grow());
    this.#figures.duration(this.#system, 'from three machines to six', growing);
    await this.#underLoad('six machines', rest);
    await this.#showMemory('grown');
    await this.#timeSingleCalls();
    const shrinking = await this.#underLoad('shrinking', () => this.#cluster.shrink());
    this.#figures.duration(this.#system, 'from six machines to three', shrinking);
    await this.#underLoad('stopping three machines', () => this.#cluster.leave());
    await this.#underLoad('three machines, after', rest);
    await this.#showMemory('shrunk');
    await this.#withoutLoad('verifying all keys', () => this.#applications.map((one) => one.call('verify')));
  }

  /** Returns how long `work` takes, in seconds. */
  async #time(step: string, work: () => Promise<unknown>): Promise<number> {
    this.#context.progress(`${this.#system.name}, ${step}`);
    const startMs = clockMs();
    await work();
    return (clockMs() - startMs) / 1_000;
  }

  async #withoutLoad(step: string, calls: () => Promise<unknown>[]): Promise<void> {
    const seconds = await this.#time(step, () => Promise.all(calls()));
    this.#figures.calls(this.#system, step, [seconds, null, null, null, null]);
  }

  /** Returns how long `work` takes, in seconds. */
  async #underLoad(step: string, work: () => Promise<unknown>): Promise<number> {
    await Promise.all(this.#applications.map((one) => one.call('startTraffic')));
    const seconds = await this.#time(step, work);
    const all = await Promise.all(this.#applications.map((one) => one.call('stopTraffic')));
    const errors = all.flatMap((one) => one.errors);
    this.#errors.push(...new Set(errors.map((message) => `${step}: ${message}`)));
    this.#figures.calls(this.#system, step, [
      seconds,
      all.reduce((sum, { perSecond }) => sum + perSecond, 0),
      Math.max(...all.map(({ latenciesMs }) => quantile(latenciesMs, 0.99))),
      Math.max(...all.map(({ longestMs }) => longestMs)),
      errors.length,
    ]);
    return seconds;
  }

  #sampleMemory(): void {
    for (const machine of MACHINES) {
      const megabytes = residentMb(this.#cluster.pids(machine)) ?? 0;
      if (megabytes > (this.#peaksMb.get(machine) ?? 0)) this.#peaksMb.set(machine, megabytes);
    }
  }

  /** For a machine that has left the cluster, only peak memory is shown. */
  async #showMemory(state: string): Promise<void> {
    this.#sampleMemory();
    for (const machine of MACHINES) {
      const [pids, peakMb = null] = [this.#cluster.pids(machine), this.#peaksMb.get(machine)];
      const add = (...cells: (number | null)[]) =>
        this.#figures.memory(this.#system, `${state}, machine ${machine}`, [...cells, peakMb]);
      if (pids.length > 0) add(100 * (await this.#cluster.shareOf(machine)), residentMb(pids));
      else if (peakMb !== null) add(null, null);
    }
    this.#peaksMb.clear();
  }

  async #timeSingleCalls(): Promise<void> {
    const holds = await this.#cluster.holds?.('a');
    const all = Array.from({ length: this.#groups }, (_, group) => group);
    for (const kind of ['read', 'write'] as const) {
      for (const isHosted of [true, false]) {
        const groups = all.filter((group) => holds === undefined || holds(tagOf(0, group)) === isHosted);
        const ms = await this.#processes.on('a').call('timeCalls', kind, groups, this.#extent.seconds / 5);
        this.#figures.single(this.#system, `${kind}, ${isHosted ? 'local' : 'remote'} shard`, ms);
      }
    }
  }
}

/** Durations, waits and memory while the data moves to more machines and back. */
export const resharding: Question = {
  id: 'resharding',
  title: 'What happens when my cluster grows from three machines to six, and shrinks again?',
  method:
    `Both systems keep ${COPIES} copies of each value (${VALUE_BYTES} random characters). Three machines join and then ` +
    'leave, while the applications on the other three run an even mix of reads and writes on random keys. Each application ' +
    `runs ${CALLERS} callers at full speed, plus a fixed ${ARRIVALS_PER_SECOND} calls/s. Every read is checked against the ` +
    'latest write, as is every key at the end. The machines are simulated by processes on one host, so adding machines adds ' +
    'no cores and cannot show a throughput gain.',
  seconds: { full: 810 },
  async run(context) {
    const extent = EXTENTS[context.size];
    const neededGb = (MEMORY_FACTOR * extent.megabytes) / 1_000;
    if (totalmem() < neededGb * 1e9)
      return context.missing(
        'this size',
        `requires ${neededGb} GB of memory; add --quick for a small cluster`,
      );
    const figures = figuresOf(context, extent);
    for (const contender of [holdfast, redis]) {
      const [system, reason] = [contender.describe(), contender.unavailable()];
      if (reason !== undefined) {
        context.missing(system.name, reason);
        continue;
      }
      await context.attempt(system.name, async () => {
        await using site = await Site.open(context.scratch, { machines: MACHINES.length });
        await using processes = new Processes(context.scratch);
        const cluster = await contender.start(site, processes);
        const errors = await new Measurement(context, figures, { system, cluster, processes }).run();
        // holdfast guarantees that moving shards never fails a call, so any error fails the run.
        if (contender === holdfast && errors.length > 0)
          throw new Error(`calls failed: ${errors.slice(0, 3).join('; ')}`);
      });
    }
  },
};
