import { describe, expect, it } from 'vitest';
import { repetitions } from '../../support/effort.ts';
import { runSchedule } from '../schedule.ts';
import { explain, repeatable, search, UNTIMED } from '../search.ts';
import { DISK_SCENARIOS } from './bad-disks.ts';
import { IDENTITY_SCENARIOS } from './identity.ts';
import { LIST_SCENARIOS } from './scenarios.ts';
import { STALE_DNS_SCENARIOS } from './stale-dns.ts';

describe('simulated deployments with a list of peers', UNTIMED, () => {
  it.each(['disklessRestarts', 'discovery'] as const)(
    'heal by roll calls without dir: %s',
    async (flavour) => {
      let rollCalls = 0;
      for (let seed = 1, writes = 0; seed <= repetitions(2, 30) || rollCalls === 0; seed++) {
        const report = await runSchedule(seed, { flavour });
        writes += report.writes;
        expect(explain(report, writes)).toBe('nothing');
        rollCalls += report.rollCalls;
        expect(rollCalls > 0 || seed < 20, 'one of the first schedules has a roll call').toBe(true);
      }
    },
  );

  it('lose nothing with dir, while their addresses change', async () => {
    const flavour = 'discoveryWithDirectories';
    expect(explain(await search(1, repetitions(1, 15), { flavour }))).toBe('nothing');
  });

  it.each(['reusedAddresses', 'clonedDirectories'] as const)('keep their identity: %s', async (flavour) => {
    expect(explain(await search(1, repetitions(1, 15), { flavour }))).toBe('nothing');
  });

  it('fail no call in a rollout', async () => {
    expect(explain(await search(1, repetitions(2, 15), { flavour: 'rollouts' }))).toBe('nothing');
  });

  it.each(
    Object.entries({ ...LIST_SCENARIOS, ...IDENTITY_SCENARIOS, ...STALE_DNS_SCENARIOS, ...DISK_SCENARIOS }),
  )('keep the promise in the scenario %s', async (_, swarm) => {
    // A scenario has its own checks and no callers, so `search` would try spare seeds for a write in vain.
    for (let seed = 1; seed <= repetitions(1, 5); seed++)
      expect((await runSchedule(seed, { swarm })).failure, `seed ${seed}`).toBeUndefined();
  });

  it('repeat exactly with the same seed', async () => {
    const run = () => runSchedule(1, { flavour: 'discovery', faultsMsMax: 2_000 });
    expect(repeatable(await run())).toEqual(repeatable(await run()));
  });
});
