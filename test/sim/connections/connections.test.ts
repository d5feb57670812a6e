/** Redis clients in simulated clusters (rules O1 to O4). */
import { describe, expect, it, vi } from 'vitest';
import { Commands } from '../../../src/requests/operation.ts';
import { RequestPath } from '../../../src/requests/path.ts';
import { repetitions } from '../../support/effort.ts';
import { runSchedule } from '../schedule.ts';
import { explain, repeatable, search, UNTIMED } from '../search.ts';
import { ONE_COPY, PEERS, WORKERS } from './breaks.ts';

describe('simulated Redis clients', UNTIMED, () => {
  it.each([
    ['on three peers', PEERS, 'barrier'],
    ['on a shared directory', WORKERS, 'barrier'],
    ['with partial replication', ONE_COPY, 'forward'],
  ])('keep their order in every step %s', async (_, swarm, readStep) => {
    using run = vi.spyOn(RequestPath.prototype, 'run');
    expect(explain(await search(1, repetitions(1, 3), { swarm, faultsMsMax: 800 }))).toBe('nothing');
    const steps = run.mock.calls.map(([operation, plan]) => {
      const form = operation instanceof Commands ? 'commands' : 'pipeline';
      return `${form} ${operation.writes ? 'write' : 'read'}: ${plan?.step}`;
    });
    const expected = ['write: log', 'read: log', `read: ${readStep}`];
    const forms = expected.flatMap((step) => [`commands ${step}`, `pipeline ${step}`]);
    expect(new Set(steps)).toEqual(new Set(forms));
  });

  it('replay exactly under faults', async () => {
    const swarm = { connections: PEERS.connections };
    const run = () => runSchedule(1, { flavour: 'sharedDirectory', swarm, faultsMsMax: 800 });
    const report = await run();
    expect(explain(report)).toBe('nothing');
    expect(report.pipelined).toBeGreaterThan(0);
    expect(repeatable(await run())).toEqual(repeatable(report));
  });
});
