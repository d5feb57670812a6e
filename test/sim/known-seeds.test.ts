/** The short simulation in `npm test`: random faults, with every invariant checked. */
import { describe, expect, it } from 'vitest';
import { repetitions } from '../support/effort.js';
import { explain, search, UNTIMED } from './search.js';

describe('simulated clusters', UNTIMED, () => {
  it('keep every promise in schedules with known seeds', async () => {
    expect(explain(await search(1, repetitions(2, 30)))).toBe('nothing');
  });
});
