/** Benchmarks CPU usage at the load of a typical service, and when that load has stopped. */
import type { Context, Question } from '../../harness/question.js';
import type { Size } from '../../harness/result.js';
import type { Deployment } from '../../systems/deployment.js';
import { type ContenderName, SINGLE_PAIR, SYNCED_PAIR } from '../../systems/index.js';
import { anonymousMb, HAS_USAGE } from '../../systems/usage.js';
import { available, takeTurns } from './contenders.js';
import { bars, cost } from './figures.js';
import { sampleCores } from './measure-writes.js';
import { Workload } from './workload.js';

/** The rate of all processes together. */
const PER_SECOND = 100;
/** Arrivals are random, so schedule the load this much longer to make it outlast the sampling. */
const MARGIN = 1.1;

/** Samples span whole periods of the one-second timers. The warm-up has the same low rate, so V8 optimizes little. */
const USUAL_PLAN = { warmUpSeconds: 15, restSeconds: 8, seconds: 1, samples: 5 };
const PLANS: Readonly<Record<Size, typeof USUAL_PLAN>> = {
  tiny: { warmUpSeconds: 0.1, restSeconds: 0.1, seconds: 0.1, samples: 1 },
  quick: { warmUpSeconds: 5, restSeconds: 3, seconds: 1, samples: 3 },
  default: USUAL_PLAN,
  full: USUAL_PLAN,
};

const METHOD =
  `Together they receive ${PER_SECOND} requests per second at random intervals, and then sit idle. Each request is a GET and ` +
  'a synced SET through ioredis. CPU time and memory are summed across all application processes and servers.';

/** The systems to compare, by the number of application processes. */
type Setups = Readonly<Record<number, readonly ContenderName[]>>;

const labelOf = (processes: number): string => (processes === 1 ? '1 process' : `${processes} processes`);

async function measureCpu(context: Context, setups: Setups) {
  if (!HAS_USAGE) return context.missing('CPU time', 'requires /proc (Linux only)');
  const plan = PLANS[context.size];
  const quantity = cost('CPU time', '% of a core');
  const add = bars(context, { id: 'cpu', title: 'Total CPU usage', quantity, summarize: true });
  const addMemory = bars(context, {
    id: 'memory',
    title: 'Total memory, with almost no data',
    quantity: cost('anonymous memory', 'MB'),
    summarize: true,
  });
  const seconds = MARGIN * (plan.warmUpSeconds + plan.samples * plan.seconds);
  const measure = async (deployment: Deployment): Promise<void> => {
    const { system, site, pids } = deployment;
    const processes = site.names.length;
    const workload = await Workload.start(deployment, 'sessionUpdates');
    const [loaded] = await Promise.all([
      sampleCores(deployment, plan, plan.warmUpSeconds),
      workload.run({ perSecond: PER_SECOND / processes, seconds }),
    ]);
    const idle = await sampleCores(deployment, plan, plan.restSeconds);
    const label = labelOf(processes);
    add(system, `${label}, ${PER_SECOND} requests/s`, ...loaded.map((cores) => 100 * cores));
    add(system, `${label}, idle`, ...idle.map((cores) => 100 * cores));
    addMemory(system, label, anonymousMb(pids) ?? Number.NaN);
  };
  const turns = Object.entries(setups).flatMap(([processes, names]) => {
    const machines = Number(processes);
    const turn = { needs: { machines }, label: labelOf(machines), measure };
    return available(context, names).map((contender) => ({ ...turn, contender }));
  });
  await takeTurns(context, turns);
}

/** The name `cpu` selects both questions. */
export const cpuQuestions: readonly Question[] = [
  {
    id: 'cpu-workers',
    title: 'How much CPU and memory do workers on one directory use?',
    method: `One, two or four processes share a directory, or one server. ${METHOD}`,
    seconds: { full: 265 },
    run: (context) =>
      measureCpu(context, { 1: SINGLE_PAIR, 2: SINGLE_PAIR, 4: [...SINGLE_PAIR, 'servedHoldfast'] }),
  },
  {
    id: 'cpu-peers',
    title: 'How much CPU do three peers use?',
    method: `Three processes are peers with dir and secret, or clients of Redis with Sentinel. ${METHOD}`,
    seconds: { full: 75 },
    run: (context) => measureCpu(context, { 3: SYNCED_PAIR }),
  },
];
