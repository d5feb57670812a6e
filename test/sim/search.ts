/** What the tests of the simulator share. */
import { type Report, runSchedule } from './schedule.ts';
import type { WorldOptions } from './world.ts';

/**
 * Options of a test without a time limit. Virtual time limits each schedule, so a real limit could only fail a correct test
 * on a slow machine. It could not end a hanging schedule either, because no timer runs during one.
 */
export const UNTIMED = { timeout: 0 } as const;

/** Faults can prevent every write of a schedule, so a search without any tries up to this many further seeds. */
const SPARE_SEEDS = 5;

/** Runs schedules until one of them finds something. If none has an acknowledged write, returns the last one. */
export async function search(
  first: number,
  schedules: number,
  options: WorldOptions = {},
): Promise<Report | undefined> {
  let report: Report | undefined;
  let writes = 0;
  for (let seed = first; seed < first + schedules + (writes === 0 ? SPARE_SEEDS : 0); seed++) {
    report = await runSchedule(seed, options);
    if (report.failure !== undefined) return report;
    writes += report.writes;
  }
  return writes === 0 ? report : undefined;
}

/** Returns the command that replays a schedule, which was run with `options`. */
export function replayOf(report: Report, { broken, flavour }: WorldOptions = {}): string {
  // With `--break`, a flavour would replace the defect's own scenario. Otherwise, it keeps the command valid if weights change.
  const pinned = broken === undefined ? report.flavour : flavour;
  const flags = [broken && `--break ${broken}`, pinned && `--flavour ${pinned}`].filter(Boolean).join(' ');
  return `npm run sim -- --seed ${report.seed} --schedules 1 ${flags} --trace`;
}

/**
 * Describes what a schedule or a search has found, and how to replay it. A run without writes does not pass.
 *
 * @param writes - In a series, the total so far, because faults can prevent all writes of a single schedule.
 */
export function explain(report: Report | undefined, writes = report?.writes ?? 0): string {
  if (report === undefined || (report.failure === undefined && writes > 0)) return 'nothing';
  return `${report.failure?.message ?? 'no write was acknowledged'}; replay: ${replayOf(report)}`;
}

/**
 * Returns the part of a report that follows from its seed. A leaseholder can refuse to read a hash until the addon's cron
 * thread has removed an expired field, and that thread runs in real time.
 */
export function repeatable({
  leaseReads: _,
  pageReads: __,
  ...rest
}: Report): Omit<Report, 'leaseReads' | 'pageReads'> {
  return rest;
}
