/** `npm run torture -- --disasters`: all processes and directories are lost, and the same program comes back from the archive. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { formatNumber } from '../../../bench/report/format.ts';
import { SeededRandom } from '../../support/random.ts';
import { hasS3, S3_ENV, S3_MISSING, S3Server } from '../../support/s3.ts';
import { INTERVAL_MS, type Kind } from './cluster.ts';
import { pickFaults } from './faults.ts';
import { type Disaster, runSeries, type SeriesResult } from './series.ts';

/** After this number of rounds, the next kind begins with an empty archive. A hundred rounds have each kind twice. */
const ROUNDS_PER_SERIES = 9;
const THREE = ['a', 'b', 'c'];

/** The programs. The seed of a series selects one of them, in this order. */
export const KINDS = {
  'three peers in memory': { names: THREE, durable: false, options: { shards: 3 } },
  'a single store with everysec': { names: ['a'], durable: true, options: { fsync: 'everysec' } },
  'four peers with three copies': {
    names: [...THREE, 'd'],
    durable: true,
    options: { shards: 4, copies: 3 },
  },
  'a single store in memory': { names: ['a'], durable: false, options: { shards: 2 } },
  'three peers with dir': { names: THREE, durable: true, options: {} },
  'three peers with everysec': { names: THREE, durable: true, options: { shards: 2, fsync: 'everysec' } },
} satisfies Record<string, Kind>;

/** Options of {@link runDisasters}. */
export interface DisastersOptions {
  readonly rounds: number;
  /** The seed of the first series. */
  readonly seed: number;
  /** The folder for the journal of each series. */
  readonly report: string;
  readonly signal: AbortSignal;
}

function planDisaster(kind: Kind, random: SeededRandom, isLast: boolean): Disaster {
  const faults = pickFaults(kind, random);
  const rare = random.pick(['killed restore', 'resumed restore', 'return'] as const);
  const ending = random.once(3) && !(isLast && rare === 'return') ? rare : 'kill';
  // A cluster that returns lives on, so a fault that ends later could give it the archive back too early.
  const awaitsFaults = faults.length > 0 && (random.once(3) || ending === 'return');
  return { faults, isWarm: random.once(2), awaitsFaults, afterMs: random.below(6 * INTERVAL_MS), ending };
}

function printTotals(results: readonly SeriesResult[]): void {
  for (const name of new Set(results.flatMap(({ counts }) => Object.keys(counts)))) {
    const total = results.reduce((sum, { counts }) => sum + (counts[name] ?? 0), 0);
    console.log(`  ${name}: ${formatNumber(total)}`);
  }
  const longestMs = Math.max(0, ...results.map(({ longestLossMs }) => longestLossMs));
  console.log(`  the oldest lost write without an outage: ${longestMs} ms, of ${2 * INTERVAL_MS} ms allowed`);
}

function verdictOf(results: readonly SeriesResult[]): string {
  if (results.some(({ violations }) => violations.length > 0)) return 'failed';
  const late = results.flatMap(({ undecided }) => undecided).length;
  if (late > 0)
    return `undecided. All other checks have passed, but in ${late} cases the host was too busy to judge the two intervals`;
  const hasTested = results.some(({ counts }) => counts['writes that had to survive']);
  return hasTested ? 'passed' : 'undecided, because no write had to survive';
}

/** Runs one series after the other until one fails, and prints the results. Returns whether all have passed. */
export async function runDisasters({
  rounds,
  seed: first,
  report,
  signal,
}: DisastersOptions): Promise<boolean> {
  await using s3 = hasS3() ? await S3Server.start() : undefined;
  if (s3 === undefined) console.error(`${S3_MISSING}. So the archive is a directory.`);
  // The processes inherit the variables. A token of whoever runs the test would not match them.
  delete process.env.AWS_SESSION_TOKEN;
  delete process.env.AWS_PROFILE;
  // Node.js would parse these certificates at each of several hundred starts.
  delete process.env.NODE_EXTRA_CA_CERTS;
  Object.assign(process.env, S3_ENV);
  mkdirSync(report, { recursive: true });
  const kinds = Object.entries<Kind>(KINDS);
  const results: SeriesResult[] = [];
  for (let left = rounds, seed = first; left > 0; left -= ROUNDS_PER_SERIES, seed++) {
    const [name, kind] = kinds[seed % kinds.length] as (typeof kinds)[number];
    const [length, random] = [Math.min(left, ROUNDS_PER_SERIES), new SeededRandom(seed)];
    const disasters = Array.from({ length }, (_, at) => planDisaster(kind, random, at === length - 1));
    const result = await runSeries({ kind, disasters, seed, s3, signal });
    const { violations, undecided, journal } = result;
    const path = resolve(report, `disasters-${seed}.log`);
    writeFileSync(path, [...journal, ...violations, ...undecided, ''].join('\n'));
    if (signal.aborted) break;
    results.push(result);
    const verdict = violations.length > 0 ? 'failed' : undecided.length > 0 ? 'undecided' : 'passed';
    console.log(`--disasters ${length} --seed ${seed}, ${name}: ${verdict}`);
    if (verdict !== 'passed')
      for (const line of [...violations, ...undecided, `Journal: ${path}`]) console.log(`  ${line}`);
    if (verdict === 'failed') break;
  }
  console.log('Totals:');
  printTotals(results);
  const verdict = signal.aborted ? 'interrupted' : verdictOf(results);
  console.log(`Verdict: ${verdict}`);
  return verdict === 'passed';
}
