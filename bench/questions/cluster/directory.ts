/** Benchmarks the cost of `dir`, against in-memory holdfast or against rivals that sync as often. */
import type { Context, Question } from '../../harness/question.js';
import type { Persistence, Quantity, Size } from '../../harness/result.js';
import type { Deployment } from '../../systems/deployment.js';
import type { ContenderName } from '../../systems/index.js';
import { anonymousMb, HAS_USAGE } from '../../systems/usage.js';
import { available, takeTurns } from './contenders.js';
import { bars, cost, rate } from './figures.js';
import { DURATIONS, sampleCores, warmSamples, warmUpEntries, writeCosts } from './measure-writes.js';
import { cpuPerRequestMs, type Phase, totalRate, Workload } from './workload.js';

const CALLERS = 16;
/** The rate of all processes together under light load. */
const LIGHT_PER_SECOND = 100;
/** Arrivals are random, so schedule the light load this much longer to make it outlast the sampling. */
const LIGHT_MARGIN = 1.2;

/** CPU sampling when idle and under light load. Each sample spans a full period of the one-second timers. */
const WATCHES: Readonly<Record<Size, { seconds: number; samples: number }>> = {
  tiny: { seconds: 0.1, samples: 1 },
  quick: { seconds: 1, samples: 3 },
  default: { seconds: 1, samples: 3 },
  full: { seconds: 2, samples: 5 },
};

/** A machine count, and the systems to run in each persistence mode. */
interface Lineup
  extends Readonly<
    Record<Persistence, readonly [holdfast: ContenderName, redis: ContenderName, ...others: ContenderName[]]>
  > {
  readonly machines: number;
}

const ONE_PROCESS: Lineup = {
  machines: 1,
  memory: ['singleHoldfast', 'singleRedis'],
  everysec: ['singleHoldfastEverysec', 'singleRedisEverysec', 'sqliteNormal'],
  always: ['singleHoldfastOnDisk', 'singleRedisOnDisk', 'sqliteFull'],
};

const THREE_PROCESSES: Lineup = {
  machines: 3,
  memory: ['holdfast', 'redis'],
  everysec: ['holdfastEverysec', 'redisEverysec'],
  always: ['holdfastOnDisk', 'redisOnDiskWithoutWait'],
};

/** The wording for each persistence mode in question titles. */
const CONDITIONS: Readonly<Record<Persistence, string>> = {
  memory: 'without dir',
  everysec: "with dir and fsync: 'everysec'",
  always: "with dir and fsync: 'always'",
};

type Measure = (deployment: Deployment) => Promise<void>;

function measureEach(
  context: Context,
  { machines }: Lineup,
  names: readonly ContenderName[],
  measure: Measure,
) {
  if (!HAS_USAGE) context.missing('CPU time and memory', 'requires /proc (Linux only)');
  const turns = available(context, names).map((contender) => ({ contender, needs: { machines }, measure }));
  return takeTurns(context, turns);
}

/** Returns a function that adds samples to a figure, which also appears in the run's closing summary. */
function summarized(context: Context, id: string, title: string, quantity: Quantity) {
  const add = bars(context, { id, title, quantity, summarize: true });
  return ({ system }: Deployment, samples: readonly number[]) => add(system, undefined, ...samples);
}

/** Runs one caller of `SET` in each process. */
async function singleWrites(context: Context, deployment: Deployment): Promise<Phase[]> {
  const { seconds, samples } = DURATIONS[context.size];
  const workload = await Workload.start(deployment, 'sets');
  await warmUpEntries(context, workload);
  const phases = await workload.repeat(samples, { inFlight: 1, seconds });
  await workload.check();
  return phases;
}

/** Runs {@link CALLERS} callers of an application in each process. */
async function concurrentRequests(context: Context, deployment: Deployment, application: 'sets' | 'cart') {
  const workload = await Workload.start(deployment, application);
  const phases = await warmSamples(context, (seconds) => workload.run({ inFlight: CALLERS, seconds }));
  await workload.check();
  return phases;
}

const cpuPerWrite: Question = {
  id: 'dir-cpu',
  title: 'How much CPU time does dir add to a write?',
  method:
    'Three processes each send one SET at a time, so few writes share a log entry or an fsync. CPU time is summed across ' +
    'all processes.',
  seconds: { full: 48 },
  run(context) {
    const add = summarized(context, 'cpu', 'CPU time per write', cost('CPU time per write', 'µs'));
    const addCosts = writeCosts(context);
    const { memory, everysec, always } = THREE_PROCESSES;
    const lists = context.size === 'quick' ? [memory, everysec] : [memory, everysec, always];
    const names = lists.map(([own]) => own);
    return measureEach(context, THREE_PROCESSES, names, async (deployment) => {
      const phases = await singleWrites(context, deployment);
      add(
        deployment,
        phases.map((phase) => 1_000 * (cpuPerRequestMs([phase]) ?? Number.NaN)),
      );
      addCosts(deployment.system, undefined, phases);
    });
  },
};

/** A load whose throughput is measured in each persistence mode. */
interface Throughput extends Omit<Question, 'run'> {
  readonly lineup: Lineup;
  /** What the rate counts. */
  readonly things: 'writes' | 'requests';
  /** Whether the question also reports the memory after the load. */
  readonly withMemory?: boolean;
  load(context: Context, deployment: Deployment): Promise<Phase[]>;
}

/** Returns one question per persistence mode, so that each can be run on its own in seconds. */
function forEachPersistence({ lineup, things, withMemory, load, ...question }: Throughput): Question[] {
  return (Object.keys(CONDITIONS) as Persistence[]).map((persistence) => ({
    ...question,
    id: `${question.id}-${persistence}`,
    title: `${question.title} ${CONDITIONS[persistence]}?`,
    run(context) {
      const addRate = summarized(context, 'total', 'Total throughput', rate(things));
      const addMemory = summarized(
        context,
        'memory',
        'Memory per machine after the workload',
        cost('anonymous memory', 'MB'),
      );
      const addCosts = writeCosts(context);
      return measureEach(context, lineup, lineup[persistence], async (deployment) => {
        const phases = await load(context, deployment);
        addRate(deployment, phases.map(totalRate));
        if (withMemory)
          addMemory(deployment, [(anonymousMb(deployment.pids) ?? Number.NaN) / lineup.machines]);
        addCosts(deployment.system, undefined, phases);
      });
    },
  }));
}

const THROUGHPUTS: readonly Throughput[] = [
  {
    id: 'dir-single',
    title: 'How fast does one caller write in a single process',
    method:
      'One caller writes 100-byte values to 1,000 keys, awaiting each reply. None of the systems is replicated.',
    seconds: { full: 18 },
    lineup: ONE_PROCESS,
    things: 'writes',
    load: singleWrites,
  },
  {
    id: 'dir-sets',
    title: 'How fast do three processes write',
    method:
      `Three processes each keep ${CALLERS} SETs in flight, writing 100-byte values to 1,000 keys. Redis does not wait for a ` +
      'replica. Memory is the mean per machine, including its application process and servers.',
    seconds: { full: 19 },
    lineup: THREE_PROCESSES,
    things: 'writes',
    withMemory: true,
    load: (context, deployment) => concurrentRequests(context, deployment, 'sets'),
  },
  {
    id: 'dir-cart',
    title: 'How fast is the shop',
    method: `Three processes each run the app-cart shop with ${CALLERS} concurrent callers. Redis does not wait for a replica.`,
    seconds: { full: 19 },
    lineup: THREE_PROCESSES,
    things: 'requests',
    load: (context, deployment) => concurrentRequests(context, deployment, 'cart'),
  },
];

/** Measures CPU usage per machine. `watch` samples the total number of cores in use across all machines. */
function measureFootprint(
  context: Context,
  lineup: Lineup,
  watch: (deployment: Deployment) => Promise<number[]>,
) {
  const add = summarized(
    context,
    'cpu',
    'CPU usage per machine',
    cost('CPU time per machine', '% of a core'),
  );
  const [[inMemory], [onDisk, redis]] = [lineup.memory, lineup.always];
  const names =
    context.size === 'quick' || context.size === 'default' ? [inMemory, onDisk] : [inMemory, onDisk, redis];
  return measureEach(context, lineup, names, async (deployment) => {
    add(
      deployment,
      (await watch(deployment)).map((cores) => (100 * cores) / lineup.machines),
    );
  });
}

const idle: Question = {
  id: 'dir-idle',
  title: 'How much CPU time does an idle process with dir use?',
  method: 'A single process opens a store and sits idle. The Redis result includes both server and client.',
  seconds: { full: 38 },
  run: (context) =>
    measureFootprint(context, ONE_PROCESS, (deployment) => sampleCores(deployment, WATCHES[context.size])),
};

const lightLoad: Question = {
  id: 'dir-light',
  title: 'How much CPU time does a machine with dir use under light load?',
  method:
    `Three fresh processes send a total of ${LIGHT_PER_SECOND} SETs per second at random intervals. The result is the mean ` +
    'per machine, including its application process and servers.',
  seconds: { full: 47 },
  run: (context) =>
    measureFootprint(context, THREE_PROCESSES, async (deployment) => {
      const watch = WATCHES[context.size];
      const perSecond = LIGHT_PER_SECOND / THREE_PROCESSES.machines;
      const seconds = LIGHT_MARGIN * watch.seconds * (watch.samples + 1);
      const workload = await Workload.start(deployment, 'sets');
      const [cores] = await Promise.all([
        sampleCores(deployment, watch),
        workload.run({ perSecond, seconds }),
      ]);
      await workload.check();
      return cores;
    }),
};

/** The name `dir` selects all of these questions. */
export const directoryQuestions: readonly Question[] = [
  cpuPerWrite,
  ...THROUGHPUTS.flatMap(forEachPersistence),
  idle,
  lightLoad,
];
