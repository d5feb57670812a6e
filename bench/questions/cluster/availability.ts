/** The questions about faults: the pause of writes, and what is lost, doubled or stale. */
import { Machines } from '../../../test/chaos/machines.js';
import { STEP_MS } from '../../applications/probe.js';
import type { Context, Question } from '../../harness/question.js';
import type { Size, System } from '../../harness/result.js';
import type { Contender } from '../../systems/contender.js';
import { Deployment } from '../../systems/deployment.js';
import { type ContenderName, MAIN_PAIR, USUAL, USUAL_AND_VALKEY } from '../../systems/index.js';
import { available, nameOf } from './contenders.js';
import { type Fault, type Outcome, runFault } from './faults.js';
import { cost, latency } from './figures.js';
import type { Verdict } from './verdict.js';

const SYSTEMS: Readonly<Record<Size, readonly ContenderName[]>> = {
  tiny: USUAL_AND_VALKEY,
  quick: MAIN_PAIR,
  default: USUAL,
  full: USUAL_AND_VALKEY,
};
const FAULTS: Readonly<Record<Size, number>> = { tiny: 1, quick: 1, default: 5, full: 5 };
/** A full run has this many kills and cuts of holdfast, because a rare long pause would hide among five. */
const MANY_FAULTS = 100;
/** Systems with such a heartbeat need seconds for a failover. */
const SLOW_HEARTBEAT_MS = 500;

const METHOD =
  `On each of three machines, an application process writes a new key every ${STEP_MS} ms, and reads a recent key of ` +
  'another process. The pause is the longest time without an acknowledged write in a process that was not hit. A read ' +
  'is stale if it misses a write that was acknowledged before it started. The application repeats no call, but its ' +
  'client library may. In a Redis Cluster, all keys belong to one master. To save time, the failovers of Redis, ' +
  'Valkey and Redis Cluster run side by side, because they consist of waiting for timers.';

/** Shows all figures again. `results` has the outcomes of each system. */
function show(context: Context, results: ReadonlyMap<System, readonly Outcome[]>): void {
  const measured = [...results].filter(([, outcomes]) => outcomes.length > 0);
  context.show({
    kind: 'bars',
    id: 'pause',
    title: 'Longest time without an acknowledged write',
    note: `The writes are ${STEP_MS} ms apart, so a pause of about that length means that there was none.`,
    quantity: latency('pause'),
    worst: true,
    rows: measured.map(([system, outcomes]) => ({ system, samples: outcomes.map(({ pauseMs }) => pauseMs) })),
  });
  const counts: readonly (keyof Verdict)[] = ['acknowledged', 'lost', 'doubled', 'failed', 'reads', 'stale'];
  context.show({
    kind: 'table',
    id: 'promises',
    title: 'Lost writes, doubled writes and stale reads',
    note: 'The counts are sums over all faults and processes. Failed writes were rejected or had no reply, in a process that was not hit.',
    columns: [
      { name: 'faults', unit: '' },
      { name: 'acknowledged writes', unit: '' },
      cost('lost'),
      cost('doubled'),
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
    title: 'Acknowledged writes around the fault with the median pause',
    note: 'It shows the processes that were not hit. The peak after a pause consists of the writes that have waited, and is cut off.',
    ceiling: (2 * 3 * 1_000) / STEP_MS,
    y: { name: 'acknowledged writes', unit: 'writes/s', better: 'higher' },
    rows: measured.map(([system, outcomes]) => {
      const sorted = outcomes.toSorted((one, other) => one.pauseMs - other.pauseMs);
      const { timeline, marks } = sorted[Math.floor(sorted.length / 2)] as Outcome;
      return { system, points: timeline, marks };
    }),
  });
}

/** holdfast promises that none of this happens, so it is a failure of the run and not only a figure. */
function checkPromises({ lost, doubled, stale }: Verdict): void {
  if (lost + doubled + stale === 0) return;
  throw new Error(
    `a promise was broken: ${lost} writes were lost, ${doubled} were doubled, ${stale} reads were stale`,
  );
}

/**
 * Returns the systems in groups that run at the same time. A failover of Redis or Valkey consists of seconds of waiting
 * for timers, which the light load of the others does not change. All shorter pauses are measured alone.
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
      'cuts of the network',
      'they need Linux with user namespaces, ip, nft and a C compiler',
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
      if (contender.isEmbedded) checkPromises(outcome);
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
    'SIGKILL ends the processes of the store on the machine of the leader. With holdfast, that is the application process.',
    { quick: 7, default: 68, full: 340 },
  ),
  define(
    'stop',
    'What happens when the leader hangs?',
    'SIGSTOP halts the processes of the store on the machine of the leader. They continue after the failover.',
    { quick: 9, default: 68, full: 65 },
  ),
  define(
    'cut',
    'What happens when the network cuts off the leader?',
    'The machine of the leader loses all packets until after the failover, while its application process continues. ' +
      'Redis and Valkey run without min-replicas-to-write, which would shorten the time in which writes are lost.',
    { quick: 9, default: 70, full: 335 },
  ),
  define(
    'deployment',
    'What happens when I deploy my application?',
    'Each application process in turn closes its connection and is replaced. With holdfast, this restarts each peer. ' +
      'The servers of the other systems are not affected.',
    { quick: 8, default: 75, full: 105 },
  ),
];
