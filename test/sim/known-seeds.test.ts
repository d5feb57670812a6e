/** The short simulation in `npm test`: random faults, with every invariant checked. */
import { describe, expect, it } from 'vitest';
import { repetitions } from '../support/effort.ts';
import { FLAVOUR_NAMES, type Flavour, flavourOf } from './flavours.ts';
import { runSchedule } from './schedule.ts';
import { explain, UNTIMED } from './search.ts';

/** The flavours of the known seeds that are not `randomFaults`. Pinned, so that new weights leave their schedules alone. */
const PINNED: Readonly<Record<number, Flavour>> = {
  5: 'deposedLeaders',
  7: 'disklessRestarts',
  13: 'competingCandidates',
  15: 'discovery',
  20: 'laggingFollowers',
  21: 'competingCandidates',
  23: 'rollouts',
};

describe('simulated clusters', UNTIMED, () => {
  it('keep every promise in schedules with known seeds', async () => {
    for (let seed = 1, writes = 0; seed <= repetitions(2, 30); seed++) {
      const report = await runSchedule(seed, { flavour: PINNED[seed] ?? 'randomFaults' });
      writes += report.writes;
      expect(explain(report, writes)).toBe('nothing');
    }
  });

  it('lose nothing when standbys take over their directories (W3 to W5)', async () => {
    let promotions = 0;
    let handOvers = 0;
    let writes = 0;
    for (let seed = 1; seed <= repetitions(2, 30); seed++) {
      const report = await runSchedule(seed, {
        flavour: 'sharedDirectory',
        faultsMsMax: repetitions(1_500, 3_000),
      });
      expect(report.failure).toBeUndefined();
      writes += report.writes;
      promotions += report.promotions;
      handOvers += report.handOvers;
    }
    expect(writes).toBeGreaterThan(0);
    expect(promotions).toBeGreaterThan(0);
    expect(handOvers).toBeGreaterThan(0);
  });

  it('wait in open() for a move whose target the new process has yet to connect to (C13)', async () => {
    const report = await runSchedule(708_012, { flavour: 'movesDuringRollout' });
    expect(report.failure).toBeUndefined();
  });

  it('are drawn from every flavour by default', () => {
    const drawn = Array.from({ length: 3_000 }, (_, seed) => flavourOf(seed));
    expect(new Set(drawn)).toEqual(new Set(FLAVOUR_NAMES));
  });
});
