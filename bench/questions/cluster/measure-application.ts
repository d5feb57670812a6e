/** The measurement that all applications share: cold, at full speed, warm, and at rising rates. */
import type { ApplicationName } from '../../applications/index.ts';
import { EARLY_MS } from '../../applications/load.ts';
import type { Context } from '../../harness/question.ts';
import type { Curve, Point, System } from '../../harness/result.ts';
import type { Deployment } from '../../systems/deployment.ts';
import { HAS_USAGE, residentMb } from '../../systems/usage.ts';
import { bars, cost, latency, rate, table } from './figures.ts';
import { cpuPerRequestMs, slowestMs, slowestRate, totalRate, Workload } from './workload.ts';

/** In-flight requests per process at full speed. */
const IN_FLIGHT = 8;
/** Each step of a latency curve multiplies the arrival rate by this factor. */
const STEP_FACTOR = 2.5;
/** A median latency above this means that the system is not keeping up. */
const OVERLOAD_MS = 30;

/** The part of the method that is the same for all applications. */
export const COMMON_METHOD =
  'The application runs in three processes, and results are for the slowest. Requests arrive at random intervals with a ' +
  'fixed mean rate. Latency is measured from the scheduled arrival, so it includes queueing. Because timers are coarse, a ' +
  `request may start up to ${EARLY_MS} ms early, in which case it is timed from its actual start. Cold results come from ` +
  'freshly started processes; warm results are taken after the full-speed run.';

/** The durations of one measurement. */
export interface Plan {
  /** How long to run at full speed before sampling. Default: `seconds`. */
  readonly warmUpSeconds?: number;
  /** The duration of the cold run, and of each sample. */
  readonly seconds: number;
  readonly samples: number;
  /** The duration of each step in the latency-versus-load curve. Omit it to skip the curve. */
  readonly stepSeconds?: number;
}

/** An application with its load. */
export interface Subject {
  readonly application: ApplicationName;
  /** The fixed arrival rate in each process. */
  readonly perSecond: number;
  /** The heading of its rows, if the question has several applications. */
  readonly group?: string;
}

/** The figures of a question about applications. */
export class ApplicationFigures {
  readonly #context: Context;
  readonly #plan: Plan;
  readonly #latency;
  readonly #throughput;
  readonly #details;
  readonly #curves = new Map<string, Curve[]>();

  /** `rates` describes the fixed arrival rates, such as "170 requests/s". */
  constructor(context: Context, plan: Plan, rates: string) {
    this.#context = context;
    this.#plan = plan;
    if (!HAS_USAGE) context.missing('CPU time and memory', 'requires /proc (Linux only)');
    this.#latency = bars(context, {
      id: 'latency',
      title: 'Median latency in the slowest process',
      note: `Each process receives ${rates}.`,
      quantity: latency('median latency'),
    });
    this.#throughput = bars(context, {
      id: 'throughput',
      title: 'Throughput in the slowest process',
      note: `All processes run at full speed, each with ${IN_FLIGHT} requests in flight.`,
      quantity: rate('requests'),
    });
    this.#details = table(context, {
      id: 'details',
      title: 'Tail latency, CPU time and memory',
      note: `Each process receives ${rates}. CPU time and memory are summed across all application processes and servers.`,
      columns: [
        latency('99th percentile, cold'),
        latency('99th percentile, warm'),
        cost('CPU time per request, cold', 'ms'),
        cost('CPU time per request, warm', 'ms'),
        cost('resident memory, cold', 'MB'),
        cost('resident memory, warm', 'MB'),
        { ...rate('requests'), name: 'total throughput at full speed' },
      ],
    });
  }

  /** Measures an application. `isCold` is false if the processes have already run another one. */
  async measure(
    deployment: Deployment,
    { application, perSecond, group }: Subject,
    isCold = true,
  ): Promise<void> {
    const { seconds, warmUpSeconds = seconds, samples, stepSeconds } = this.#plan;
    const workload = await Workload.start(deployment, application);
    const cold = isCold ? [await workload.run({ perSecond, seconds })] : undefined;
    const coldMb = isCold ? residentMb(deployment.pids) : null;
    const fullSpeed = { inFlight: IN_FLIGHT, seconds };
    await workload.run({ ...fullSpeed, seconds: warmUpSeconds });
    const fast = await workload.repeat(samples, fullSpeed);
    const warm = await workload.repeat(samples, { perSecond, seconds });
    const memory = [coldMb, residentMb(deployment.pids)];
    const rates = { first: perSecond, sustained: Math.min(...fast.map(slowestRate)) };
    const steps = stepSeconds === undefined ? [] : await climb(workload, rates, stepSeconds);
    // A system with wrong results gets no figures.
    await workload.check();

    const { system } = deployment;
    const heading = (state: string) => (group === undefined ? state : `${group}, ${state}`);
    this.#latency(system, heading('warm'), ...warm.map((phase) => slowestMs([phase], 0.5)));
    if (cold) this.#latency(system, heading('cold'), slowestMs(cold, 0.5));
    this.#throughput(system, group, ...fast.map(slowestRate));
    for (const phase of fast) {
      const p99 = [cold ? slowestMs(cold, 0.99) : null, slowestMs(warm, 0.99)];
      const cpu = [cold ? cpuPerRequestMs(cold) : null, cpuPerRequestMs(warm)];
      this.#details(system, group, [...p99, ...cpu, ...memory, totalRate(phase)]);
    }
    if (steps.length > 0) this.#showCurves(system, steps);
  }

  /** Shows a system's curves, replacing any from an earlier round. */
  #showCurves(system: System, steps: readonly Step[]): void {
    const points = (y: 'medianMs' | 'p99Ms') => steps.map((step): Point => [step.perSecond, step[y]]);
    this.#curves.set(system.name, [
      { system, group: 'median', points: points('medianMs') },
      { system, group: '99th percentile', points: points('p99Ms') },
    ]);
    this.#context.show({
      kind: 'curves',
      id: 'load',
      title: 'Latency vs. load in the slowest process',
      note: `Each curve stops once the system is overloaded (median above ${OVERLOAD_MS} ms).`,
      x: { name: 'offered load per process', unit: 'requests/s', log: true },
      y: latency('latency'),
      rows: [...this.#curves.values()].flat(),
    });
  }
}

/** The latencies at one arrival rate. */
interface Step {
  readonly perSecond: number;
  readonly medianMs: number;
  readonly p99Ms: number;
}

/**
 * Raises the arrival rate from `first` until the system is overloaded. Below half the rate `sustained` at
 * full speed, high latency is treated as a transient stall and the curve continues.
 */
async function climb(
  workload: Workload,
  rates: { first: number; sustained: number },
  seconds: number,
): Promise<Step[]> {
  const steps: Step[] = [];
  for (;;) {
    const perSecond = Math.round(rates.first * STEP_FACTOR ** steps.length);
    const phases = [await workload.run({ perSecond, seconds })];
    const medianMs = slowestMs(phases, 0.5);
    steps.push({ perSecond, medianMs, p99Ms: slowestMs(phases, 0.99) });
    if (medianMs > OVERLOAD_MS && perSecond > rates.sustained / 2) return steps;
  }
}
