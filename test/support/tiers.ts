/**
 * Assigns each test file to a tier, by its duration in `test/durations.json`, and limits how long each tier may take.
 *
 * | Tier   | Run by              | Files                                          |
 * |--------|---------------------|------------------------------------------------|
 * | `fast` | `npm test`          | the quick ones, and one failover               |
 * | `slow` | `.ci/run`           | all others, except for `LONG_ONLY`             |
 * | `long` | `npm run test:long` | `LONG_ONLY`, which has no record and no budget |
 *
 * Each command also runs the tiers above its own.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';

export type Tier = 'fast' | 'slow' | 'long';

/** Seconds per test file, keyed by its path from the root of the repository. */
export type Durations = Readonly<Record<string, number>>;

export const ROOT = resolve(import.meta.dirname, '../..');
export const DURATIONS_FILE = join(ROOT, 'test/durations.json');
export const DURATIONS: Durations = JSON.parse(readFileSync(DURATIONS_FILE, 'utf8'));

/** Whether this is a run of `npm run test:record`. */
export const IS_RECORDING = process.env.HOLDFAST_WRITE_DURATIONS === '1';

/**
 * The limits for the sum of a tier's durations, in seconds. On two cores, three files run at a time, so a tier takes a
 * little more than a third of its sum. In a fresh clone, `npm test` should finish in 5 minutes, of which installing and
 * building take 4. `.ci/run` aims at 25 minutes, but the slow tier alone takes 35 on two cores of 2 GHz, so its limit is just
 * its current sum. Lower the limit whenever the tier shrinks, and never raise it.
 */
export const TIER_SECONDS_MAX = { fast: 220, slow: 6_300 } as const;

/** Keeps a single file from using up a tier's budget, or from running on while the other workers are idle. */
export const FILE_SECONDS_MAX = 180;

/** A file that takes longer than this is in the slow tier. */
const FAST_FILE_SECONDS_MAX = 2;

/** Kills the leader of real processes. Surviving that is the main promise, so `npm test` always checks it. */
const FAILOVER = 'test/system/failover/kill.test.ts';

/** These tests have their own `package.json`, which `npm test` does not install. */
export const LIBRARIES = 'test/libraries/';

/** Quick once it is built, but in a fresh clone it would first compile porcupine-rs. */
const NEEDS_PORCUPINE = 'test/chaos/history.test.ts';

/** The files that only `npm run test:long` runs, and why `.ci/run` can do without them. */
export const LONG_ONLY: Readonly<Record<string, string>> = {
  'test/chaos/breaks.test.ts': 'tests the checkers of the torture test, not the store',
  'test/libraries/large-queue.test.ts':
    'needs millions of jobs; native/script/commands.test.ts checks the limits',
  'test/libraries/next.test.ts': 'installs Next.js; package.test.ts checks what its file tracer needs',
  'test/sim/breaks.test.ts': 'tests the checkers of the simulator, not the store',
  'test/release/versions/releases.test.ts': 'compiles the crate again, as a future release to upgrade to',
};

/** Returns the paths of the test files below `folder`. */
export function testFiles(folder = 'test'): string[] {
  return readdirSync(join(ROOT, folder), { withFileTypes: true }).flatMap((entry) => {
    const path = `${folder}/${entry.name}`;
    if (entry.isDirectory()) return entry.name === 'node_modules' ? [] : testFiles(path);
    return path.endsWith('.test.ts') ? [path] : [];
  });
}

/** Returns the tier of a test file. A new file counts as slow until it is recorded. */
export function tierOf(path: string, durations = DURATIONS): Tier {
  if (path in LONG_ONLY) return 'long';
  if (path === FAILOVER) return 'fast';
  if (path.startsWith(LIBRARIES) || path === NEEDS_PORCUPINE) return 'slow';
  return (durations[path] ?? Infinity) <= FAST_FILE_SECONDS_MAX ? 'fast' : 'slow';
}

/** Returns a message for each missing or obsolete record, and for each file or tier that exceeds its budget. */
export function budgetProblems(files: readonly string[], durations: Durations): string[] {
  const budgeted = files.filter((path) => tierOf(path, durations) !== 'long');
  const remedy = 'speed tests up, or move repetitions to npm run test:long with repetitions()';
  const problems = Object.keys(durations)
    .filter((path) => !budgeted.includes(path))
    .map((path) => `${path} is not in the fast or slow tier: remove it from test/durations.json`);

  const sums = { fast: 0, slow: 0, long: 0 };
  for (const path of budgeted) {
    const seconds = durations[path];
    if (seconds === undefined)
      problems.push(`${path} is not recorded: run npm run test:record -- ${path}, or add it to LONG_ONLY`);
    else if (seconds > FILE_SECONDS_MAX)
      problems.push(`${path} takes ${seconds} s, but the limit is ${FILE_SECONDS_MAX} s: ${remedy}`);
    sums[tierOf(path, durations)] += seconds ?? 0;
  }
  for (const tier of ['fast', 'slow'] as const) {
    if (sums[tier] > TIER_SECONDS_MAX[tier])
      problems.push(
        `the ${tier} tier takes ${sums[tier]} s, but the limit is ${TIER_SECONDS_MAX[tier]} s: ${remedy}`,
      );
  }
  return problems;
}
