/** Random faults of processes, networks, disks and clocks, while clients check what they see. */
import { expect, test } from 'vitest';
import { DEPLOYMENT_KINDS, runDeployments } from '../chaos/deployments.js';
import { runChaos } from '../chaos/run.js';

const seconds = Number(process.env.HOLDFAST_CHAOS_SECONDS ?? 7);
/** One run without directories, one with them. */
const seeds = (process.env.HOLDFAST_CHAOS_SEEDS ?? '1,5').split(',').map(Number);

test.each(seeds)(
  'chaos of seed %i shows nothing that one copy of the data would not',
  { timeout: (seconds + 60) * 1_000 },
  async (seed) => {
    const { violations, writes, reads, faults, healMs } = await runChaos({ seed, seconds });
    expect(violations.slice(0, 10)).toEqual([]);
    expect(healMs).toBeLessThan(10_000);
    expect(Math.min(writes, reads, faults)).toBeGreaterThan(5);
  },
);

test.each(DEPLOYMENT_KINDS)(
  'a deployment fails no call and loses nothing: %j',
  { timeout: 90_000 },
  async (kind) => {
    const { violations, calls } = await runDeployments(kind, 1);
    expect(violations.slice(0, 10)).toEqual([]);
    expect(calls).toBeGreaterThan(100);
  },
);
