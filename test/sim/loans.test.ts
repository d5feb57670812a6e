/** Shows that simulated borrowers really advance the logs, and that frames really cross lanes (rules G11 to G13). */
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { decodeText } from '../../src/requests/reply-format.ts';
import { RELIABLE_PAGES } from './commit-pages.ts';
import { type LoanSwarm, type Loans, RELIABLE_LOANS } from './loans.ts';
import type { Process } from './process.ts';
import { runSchedule } from './schedule.ts';
import { explain, repeatable, UNTIMED } from './search.ts';
import type { Sharing } from './sharing.ts';
import { FAULTLESS, SILENT_READERS, Stage } from './stage.ts';
import { World } from './world.ts';

const WRITES = 50;

/** Opens a sole voter and a standby with a lane. */
async function withLane(changes: Partial<LoanSwarm> = {}) {
  const sharing = { waiting: 0, isGentle: true, pages: RELIABLE_PAGES };
  const loans = { ...RELIABLE_LOANS, ...changes };
  const world = new World(1, {
    swarm: { ...FAULTLESS, ...SILENT_READERS, peers: 1, clients: 0, sharing, loans },
  });
  onTestFinished(() => world.close());
  const [stage, member] = [new Stage(world), world.peer(1)];
  world.start(member);
  await stage.wait(1_000);
  const standby = (world.sharing as Sharing).startStandby(member);
  await stage.wait(1_000);
  /** Writes on the standby, and returns the reply if it arrives in time. */
  const increment = async () => {
    let reply: unknown;
    standby.enter('io', async () => {
      reply = await standby.clients[0]?.request(['INCR', 'counter'], decodeText);
    });
    await stage.wait(20, () => reply !== undefined);
    return reply;
  };
  return { world, voter: member.process as Process, increment, counts: (world.loans as Loans).counts };
}

describe('simulated loans and lanes', UNTIMED, () => {
  // No frame fits into 7 bytes.
  it.each([
    [200_000, 2],
    [7, 20],
  ])('carry nearly all writes of a standby, with lanes of %i bytes', async (laneBytes, eventsPerWrite) => {
    const { world, increment, counts } = await withLane({ laneBytes });
    using bulk = vi.spyOn(world, 'sendFrame');
    for (let count = 1; count <= WRITES; count++) expect(await increment()).toBe(count);
    expect(bulk.mock.calls.filter(([, , connection]) => connection === 'bulk')).toEqual([]);
    // Each process appends and applies each entry.
    expect(Math.min(counts.appended, counts.applied)).toBeGreaterThan(0.9 * 2 * WRITES);
    expect(counts.laneEvents).toBeGreaterThanOrEqual(eventsPerWrite * WRITES);
  });

  it('carry them between workers that never lend their logs', async () => {
    const { increment, counts } = await withLane({ share: 0 });
    expect([await increment(), await increment(), counts.applied]).toEqual([1, 2, 0]);
    expect(counts.laneEvents).toBeGreaterThanOrEqual(4);
  });

  it.each([
    ['serve a write while only the worker of the voter is stalled', true, 2],
    ['serve none while the whole voter is paused', false, undefined],
  ])('%s', async (_, isStall, reply) => {
    const { voter, increment } = await withLane();
    await increment();
    voter.pause(isStall);
    expect(await increment()).toBe(reply);
  });

  it('are a large part of random schedules, although the checkers keep reading the logs', async () => {
    const total = { writes: 0, lentEntries: 0, laneEvents: 0 };
    const sharing = { waiting: 2, isGentle: false, rarity: 5, pages: RELIABLE_PAGES };
    const options = { flavour: 'busySharedDirectory', swarm: { sharing, loans: RELIABLE_LOANS } } as const;
    for (let seed = 1; seed <= 3; seed++) {
      const report = await runSchedule(seed, { ...options, faultsMsMax: 1_000 });
      expect(report.failure, explain(report)).toBeUndefined();
      for (const name of ['writes', 'lentEntries', 'laneEvents'] as const) total[name] += report[name];
    }
    expect(Math.min(total.lentEntries, total.laneEvents)).toBeGreaterThan(total.writes / 2);
  });

  it('replay exactly with interruptions, stalls and failing lanes', async () => {
    const troubles = {
      accessChance: 0.5,
      stallShare: 0.5,
      laneBytes: 500,
      failureChance: 0.2,
      cutChance: 0.01,
    };
    const sharing = { waiting: 1, isGentle: false, rarity: 5, pages: RELIABLE_PAGES };
    const swarm = { sharing, loans: { ...RELIABLE_LOANS, ...troubles } };
    const run = () => runSchedule(1, { flavour: 'busySharedDirectory', swarm, faultsMsMax: 1_000 });
    const first = await run();
    expect(repeatable(await run())).toEqual(repeatable(first));
    expect(Math.min(first.lentEntries, first.laneEvents)).toBeGreaterThan(0);
  });
});
