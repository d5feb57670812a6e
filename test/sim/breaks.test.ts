import { describe, expect, it } from 'vitest';
import { BREAKS, type Break } from './breaks.ts';
import { type Report, runSchedule } from './schedule.ts';
import { UNTIMED } from './search.ts';

/** The intact protocol meets faults for this much longer than the broken one has lasted. */
const MARGIN_MS = 300;

/** Each defect needs only a few schedules, so no seed is stored that a change of the timing could make worthless. */
const SCHEDULES_MAX = 100;

/** Another consequence of the defect can end a schedule first. The search then continues. */
async function findSymptom(broken: Break): Promise<Report> {
  let other = 'nothing';
  for (let seed = 1; seed <= SCHEDULES_MAX; seed++) {
    const report = await runSchedule(seed, { broken });
    if (report.failure === undefined) continue;
    if (BREAKS[broken].symptom.test(report.failure.message)) return report;
    other = `${report.failure.message} (seed ${seed})`;
  }
  throw new Error(`${SCHEDULES_MAX} schedules have found ${other}`);
}

describe('a protocol that is broken on purpose', UNTIMED, () => {
  it.each(Object.keys(BREAKS) as Break[])('is found: %s', async (broken) => {
    const report = await findSymptom(broken);
    // Without the defect, the same schedule finds nothing. Its faults end early, but it makes all final checks.
    const intact = { broken, isIntact: true, faultsMsMax: report.simulatedMs + MARGIN_MS };
    expect((await runSchedule(report.seed, intact)).failure).toBeUndefined();
  });
});
