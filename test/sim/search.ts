/** What the tests of the simulator share. */
import { type Report, runSchedule } from './schedule.js';
import type { Flavour } from './swarm.js';
import type { WorldOptions } from './world.js';

/**
 * Options of a test without a time limit. Virtual time limits each schedule, so a real limit could only fail a correct test
 * on a slow machine. It could not end a hanging schedule either, because no timer runs during one.
 */
export const UNTIMED = { timeout: 0 } as const;

/** Runs schedules until one of them finds something. */
export async function search(
  first: number,
  schedules: number,
  options: WorldOptions = {},
): Promise<Report | undefined> {
  for (let seed = first; seed < first + schedules; seed++) {
    const report = await runSchedule(seed, options);
    if (report.failure !== undefined) return report;
  }
  return undefined;
}

/** Describes what a search has found, and how to repeat it. */
export function explain(report: Report | undefined, flavour?: Flavour): string {
  if (report === undefined) return 'nothing';
  const only = flavour === undefined ? '' : ` --flavour ${flavour}`;
  return `${report.failure?.message}; replay: npm run sim -- --seed ${report.seed} --schedules 1${only} --trace`;
}
