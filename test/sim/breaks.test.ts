import { describe, expect, it } from 'vitest';
import { InvariantError } from '../../src/raft/invariant.js';
import { BREAKS, type Break } from './breaks.js';
import { Violation } from './checkers/violation.js';
import { explain, search, UNTIMED } from './search.js';

/** The intact protocol meets faults for this much longer than the broken one has lasted. */
const MARGIN_MS = 300;

describe('a protocol that is broken on purpose', UNTIMED, () => {
  it.each(Object.keys(BREAKS) as Break[])('is found: %s', async (broken) => {
    // A stored seed finds its defect at once. After a change of the protocol, a later one may be the first.
    const { seed = 1 } = BREAKS[broken];
    const schedules = BREAKS[broken].seed === undefined ? 20 : 500;
    const report = await search(seed, schedules, { broken });
    if (report === undefined) throw new Error(`not found in ${schedules} schedules`);
    // A defect that crashes in its own code proves nothing about the checkers.
    expect(report.failure).toSatisfy(
      (error) => error instanceof Violation || error instanceof InvariantError,
    );
    if (report.seed > seed + 3) console.log(`sim: store the seed ${report.seed} for ${broken}`);
    // Without the defect, the same schedule finds nothing. Its faults end early, but it makes all final checks.
    const intact = { broken, isIntact: true, faultsMsMax: report.simulatedMs + MARGIN_MS };
    expect(explain(await search(report.seed, 1, intact))).toBe('nothing');
  });
});
