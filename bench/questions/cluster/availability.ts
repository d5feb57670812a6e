/** Fault benchmarks: how long writes pause, and what is lost, duplicated or stale. */
import { Machines } from '../../../test/chaos/machines.ts';
import { STEP_MS } from '../../applications/probe.ts';
import type { Context, Question } from '../../harness/question.ts';
import type { Size, System } from '../../harness/result.ts';
import type { Contender } from '../../systems/contender.ts';
import { Deployment } from '../../systems/deployment.ts';
import { type ContenderName, MAIN_PAIR, USUAL, USUAL_AND_VALKEY } from '../../systems/index.ts';
import { available, nameOf } from './contenders.ts';
import { type Fault, type Outcome, runFault } from './faults.ts';
import { cost, latency } from './figures.ts';
import type { Verdict } from './verdict.ts';

const SYSTEMS: Readonly<Record<Size, readonly ContenderName[]>> = {
  tiny: USUAL_AND_VALKEY,
  quick: MAIN_PAIR,
  default: USUAL,
  full: USUAL_AND_VALKEY,
};
const FAULTS: Readonly<Record<Size, number>> = { tiny: 1, quick: 1, default: 5, full: 5 };
/** A full run kills and partitions holdfast this many times, as five samples could miss a rare long pause. */
const MANY_FAULTS = 100;
/** Systems with a heartbeat at least this slow take seconds to fail over. */
const SLOW_HEARTBEAT_MS = 500;

const METHOD =
  `On each of three machines, an application process writes a new key every ${STEP_MS} ms and reads a key that another ` +
  'process wrote recently. The pause is the longest gap between acknowledged writes in any process that the fault ' +
  'did not target. A read is stale if it misses a write that was acknowledged before the read started. The ' +
  'application never retries, but its client library may. In Redis Cluster, all keys map to one master. To save time, ' +
  'the Redis, Valkey and Redis Cluster failovers run concurrently, since they mostly wait on timers.';

/** Shows all figures again. `results` has the outcomes of each system. */
function show(context: Context, results: ReadonlyMap<System, readonly Outcome[]>): void {
  const measured = [...results].filter(([, outcomes]) => outcomes.length > 0);
  context.show({
    kind: 'bars',
    id: 'pause',
    title: 'Longest gap between acknowledged writes',
    note: `Writes are sent every ${STEP_MS} ms, so a gap of about that length means no interruption.`,
    quantity: latency('pause'),
    worst: true,
    rows: measured.map(([system, outcomes]) => ({ system, samples: outcomes.map(({ pauseMs }) => pauseMs) })),
  });
  const counts: readonly (keyof Verdict)[] = [
    'acknowledged',
    'lost',
    'duplicated',
    'failed',
    'reads',
    'stale',
  ];
  context.show({
    kind: 'table',
    id: 'promises',
    title: 'Lost writes, duplicated writes and stale reads',
    note: 'Counts are totals across all faults and processes. A failed write is one that was rejected or got no reply, excluding the targeted process.',
    columns: [
      { name: 'faults', unit: '' },
      { name: 'acknowledged writes', unit: '' },
      cost('lost'),
      cost('duplicated'),
      cost('failed'),
      { name: 'reads', unit: '' },
      cost('stale'),
      cost('most lost in one fault'),
    ],
    rows: measured.map(([system, outcomes]) => {
      const sums = counts.map((count) => outcomes.reduce((sum, outcome) => sum + outcome[count], 0));
      return { system, cells: [outcomes.length, ...sums, Math.max(...outcomes.map(({ lost }) => lost))] };
    }),
  });
  context.show({
    kind: 'timeline',
    id: 'timeline',
    title: 'Write throughput during the fault with the median pause',
    note: 'The targeted process is excluded. The spike after a pause is the write backlog draining, and is clipped.',
    ceiling: (2 * 3 * 1_000) / STEP_MS,
    y: { name: 'acknowledged writes', unit: 'writes/s', better: 'higher' },
    rows: measured.map(([system, outcomes]) => {
      const sorted = outcomes.toSorted((one, other) => one.pauseMs - other.pauseMs);
      const { timeline, marks } = sorted[Math.floor(sorted.length / 2)] as Outcome;
      return { system, points: timeline, marks };
    }),
  });
}

/** holdfast guarantees that none of these happen, so any occurrence fails the run. */
function checkGuarantees({ lost, duplicated, stale }: Verdict): void {
  if (lost + duplicated + stale === 0) return;
  throw new Error(
    `guarantee violated: ${lost} lost writes, ${duplicated} duplicated writes, ${stale} stale reads`,
  );
}

/**
 * Groups the systems into batches that run concurrently. A Redis or Valkey failover is seconds of waiting on
 * timers, so light load from other systems does not affect it. Systems with shorter pauses run alone.
 */
function batchesOf(contenders: readonly Contender[], fault: Fault): Contender[][] {
  const slow = contenders.filter(
    ({ heartbeatMs }) => fault !== 'deployment' && heartbeatMs >= SLOW_HEARTBEAT_MS,
  );
  return [...contenders.filter((one) => !slow.includes(one)).map((one) => [one]), slow];
}

async function run(context: Context, fault: Fault): Promise<void> {
  if (fault === 'cut' && !Machines.areSupported()) {
    return context.missing(
      'network partitions',
      'requires Linux with user namespaces, ip, nft and a C compiler',
    );
  }
  const contenders = available(context, SYSTEMS[context.size]);
  const hasMany = context.size === 'full' && (fault === 'kill' || fault === 'cut');
  const countFor = ({ isEmbedded }: Contender) =>
    hasMany && isEmbedded ? MANY_FAULTS : FAULTS[context.size];
  const total = contenders.reduce((sum, contender) => sum + countFor(contender), 0);
  const systems = new Map(contenders.map((contender) => [contender, contender.describe(3)]));
  const results = new Map([...systems.values()].map((system): [System, Outcome[]] => [system, []]));

  const measure = async (contender: Contender): Promise<void> => {
    const outcomes = results.get(systems.get(contender) as System) ?? [];
    await using deployment = await Deployment.start(contender, context.scratch, { faults: true });
    while (outcomes.length < countFor(contender)) {
      const step = `${nameOf(contender)}, ${fault} ${outcomes.length + 1} of ${countFor(contender)}`;
      context.progress(step, [...results.values()].flat().length / total);
      const outcome = await runFault(deployment, fault);
      outcomes.push(outcome);
      show(context, results);
      if (contender.isEmbedded) checkGuarantees(outcome);
      if (fault !== 'deployment' && outcomes.length < countFor(contender))
        await deployment.restore(outcome.machine);
    }
  };
  for (const batch of batchesOf(contenders, fault)) {
    await Promise.all(batch.map((contender) => context.attempt(nameOf(contender), () => measure(contender))));
  }
}

function define(fault: Fault, title: string, what: string, seconds: Question['seconds']): Question {
  return {
    id: `fault-${fault}`,
    title,
    method: `${what} ${METHOD}`,
    seconds,
    run: (context) => run(context, fault),
  };
}

/** One question for each kind of fault. */
export const availability: readonly Question[] = [
  define(
    'kill',
    'What happens when the leader crashes?',
    "The store's processes on the leader's machine are killed with SIGKILL. For holdfast, that is the application process.",
    { quick: 7, default: 68, full: 340 },
  ),
  define(
    'stop',
    'What happens when the leader hangs?',
    "The store's processes on the leader's machine are paused with SIGSTOP and resumed after the failover.",
    { quick: 9, default: 68, full: 65 },
  ),
  define(
    'cut',
    'What happens when a network partition isolates the leader?',
    "The leader's machine drops all packets until after the failover, while its application process keeps running. Redis " +
      'and Valkey run without min-replicas-to-write, which would narrow the window for lost writes.',
    { quick: 9, default: 70, full: 335 },
  ),
  define(
    'deployment',
    'What happens when I deploy my application?',
    'In a rolling deploy, each application process closes its connection and is replaced. For holdfast, this restarts every ' +
      "peer. The other systems' servers keep running.",
    { quick: 8, default: 75, full: 105 },
  ),
];
