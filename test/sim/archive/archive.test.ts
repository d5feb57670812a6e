import { describe, expect, it } from 'vitest';
import { repetitions } from '../../support/effort.ts';
import { runSchedule } from '../schedule.ts';
import { explain, repeatable, UNTIMED } from '../search.ts';

const flavour = 'backups';

describe('simulated clusters with an archive', UNTIMED, () => {
  it('restore only histories that have existed', async () => {
    for (let seed = 1, writes = 0; seed <= repetitions(2, 40); seed++) {
      const report = await runSchedule(seed, { flavour });
      writes += report.writes;
      expect(explain(report, writes)).toBe('nothing');
      expect(report.restores).toBeGreaterThan(0);
    }
  });

  it('repeat exactly with the same seed', async () => {
    const run = () => runSchedule(1, { flavour, faultsMsMax: 2_000 });
    expect(repeatable(await run())).toEqual(repeatable(await run()));
  });
});
