/** `npm run torture -- --discovery`: rollouts, scaling and kills of peers that are found by DNS. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { formatNumber } from '../../../bench/report/format.ts';
import type { DiscoveredCluster } from './cluster.ts';
import { killAndRecover, killVoters } from './kills.ts';
import { ROLLOUTS, restartInTurn, scale } from './rollouts.ts';
import { type DiscoveryResult, type DiscoveryRound, runDiscoveryRound } from './round.ts';

/** A round mostly waits for DNS, so several run at once, each in its own network. */
const ROUNDS_AT_ONCE = 3;

interface Part
  extends Pick<DiscoveryRound, 'durable' | 'hasDefaults' | 'killsAll' | 'isNamed' | 'callMsMax'> {
  /** The default number of steps. */
  readonly steps: number;
  /** After this number of steps, the history is judged and a new cluster begins. */
  readonly stepsPerRound: number;
  readonly step: (cluster: DiscoveredCluster, step: number) => Promise<void>;
}

/** The next rollout begins at once, because a platform does not wait for the votes to settle. */
function rollOut(cluster: DiscoveredCluster, step: number): Promise<void> {
  const styles = Object.entries(ROLLOUTS);
  const [name, rollout] = styles[step % styles.length] as (typeof styles)[number];
  return cluster.timed(`rollout, ${name}`, () => rollout(cluster));
}

/** Each step of which the guide states the time. */
async function measure(cluster: DiscoveredCluster): Promise<void> {
  await cluster.timed('start of a further process', () => cluster.start());
  await cluster.recover();
  for (const style of [0, 1]) await rollOut(cluster, style);
  for (const count of [1, 2]) {
    await cluster.recover();
    await killVoters(cluster, count);
    await Promise.all([
      cluster.timed(`kill of ${count} of 3 voters, until a write succeeds`, () => cluster.untilWritable()),
      cluster.timed(`kill of ${count} of 3 voters, until 3 vote again`, () => cluster.recover()),
    ]);
  }
}

/** Named peers restart at new addresses. Writes may pause for at most a second. */
const STATEFUL_SET: Part = {
  steps: 2,
  stepsPerRound: 2,
  step: (cluster) => cluster.timed('rolling update', () => restartInTurn(cluster)),
  isNamed: true,
  callMsMax: 1_000,
};

/** The parts of the test, by their names on the command line. */
export const DISCOVERY_PARTS = {
  kills: { steps: 24, stepsPerRound: 8, step: killAndRecover, killsAll: true },
  'kills-with-dir': { steps: 8, stepsPerRound: 8, step: killAndRecover, killsAll: true, durable: true },
  rollouts: { steps: 200, stepsPerRound: 20, step: rollOut },
  'rollouts-with-dir': { steps: 20, stepsPerRound: 10, step: rollOut, durable: true },
  'stateful-set': { ...STATEFUL_SET, durable: true },
  'stateful-set-without-dir': STATEFUL_SET,
  scaling: {
    steps: 4,
    stepsPerRound: 4,
    step: (cluster) => cluster.timed('3 to 10 to 3', () => scale(cluster)),
  },
  times: { steps: 1, stepsPerRound: 1, step: measure, hasDefaults: true },
} satisfies Record<string, Part>;

export type DiscoveryPart = keyof typeof DISCOVERY_PARTS;

/** Options of {@link runDiscovery}. */
export interface DiscoveryOptions {
  /** Default: all but `times`. */
  readonly parts: readonly DiscoveryPart[] | undefined;
  /** Replaces the number of steps of each part. */
  readonly steps: number | undefined;
  /** The seed of the first round of each part. */
  readonly seed: number;
  /** The folder for the journal of each round. */
  readonly report: string;
  readonly signal: AbortSignal;
}

function* roundsOf(name: DiscoveryPart, { steps, seed: firstSeed, signal }: DiscoveryOptions) {
  const { steps: usual, stepsPerRound, step, ...flags }: Part = DISCOVERY_PARTS[name];
  const total = steps ?? usual;
  for (let done = 0, seed = firstSeed; done < total; done += stepsPerRound, seed++) {
    const count = Math.min(stepsPerRound, total - done);
    // The steps are numbered by the seed, so that a round can be repeated alone, and the next seed continues its series.
    const numbers = Array.from({ length: count }, (_, at) => seed * stepsPerRound + at);
    const play = async (cluster: DiscoveredCluster) => {
      for (const number of numbers) await step(cluster, number);
    };
    yield { name, count, round: { ...flags, seed, signal, play } satisfies DiscoveryRound };
  }
}

function printTotals(name: string, results: readonly DiscoveryResult[]): void {
  const sumOf = (kind: string) => results.reduce((sum, { counts }) => sum + (counts[kind] ?? 0), 0);
  const counts = Object.keys(results[0]?.counts ?? {}).map((kind) => `${formatNumber(sumOf(kind))} ${kind}`);
  console.log(`${name}: ${counts.join(', ')}`);
  for (const kind of new Set(results.flatMap(({ times }) => [...times.keys()]))) {
    const all = results.flatMap(({ times }) => times.get(kind) ?? []).sort((a, b) => a - b);
    const [median, longest] = [all[all.length >> 1], all.at(-1)].map((ms = 0) => (ms / 1_000).toFixed(1));
    console.log(
      `  ${kind}: ${all.length === 1 ? '' : `${all.length} times, median ${median} s, at most `}${longest} s`,
    );
  }
}

/** Runs the rounds of all parts until one of them fails, and prints the results. Returns whether all have passed. */
export async function runDiscovery(options: DiscoveryOptions): Promise<boolean> {
  const { report, signal } = options;
  const usual = (Object.keys(DISCOVERY_PARTS) as DiscoveryPart[]).filter((name) => name !== 'times');
  const results = new Map((options.parts ?? usual).map((name) => [name, [] as DiscoveryResult[]]));
  const queue = [...results.keys()].flatMap((name) => [...roundsOf(name, options)]);
  let hasFailed = false;
  mkdirSync(report, { recursive: true });
  const work = async () => {
    for (let next = queue.shift(); next && !hasFailed && !signal.aborted; next = queue.shift()) {
      const { name, count, round } = next;
      const result = await runDiscoveryRound(round);
      const path = resolve(report, `${name}-${round.seed}.log`);
      writeFileSync(path, [...result.journal, ...result.violations, ''].join('\n'));
      if (signal.aborted) return;
      results.get(name)?.push(result);
      const hasPassed = result.violations.length === 0;
      console.log(
        `--discovery ${name} --steps ${count} --seed ${round.seed}: ${hasPassed ? 'passed' : 'failed'}`,
      );
      if (hasPassed) continue;
      hasFailed = true;
      for (const line of [...result.violations.slice(0, 20), `Journal: ${path}`]) console.log(`  ${line}`);
    }
  };
  // After an exception in one round, the others must still end their processes.
  const fail = (error: unknown) => {
    hasFailed = true;
    console.error(error);
  };
  await Promise.all(Array.from({ length: ROUNDS_AT_ONCE }, () => work().catch(fail)));
  for (const [name, ofPart] of results) if (ofPart.length > 0) printTotals(name, ofPart);
  console.log(`Verdict: ${hasFailed ? 'failed' : signal.aborted ? 'interrupted' : 'passed'}`);
  return !hasFailed;
}
