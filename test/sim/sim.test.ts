import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { TIMERS } from '../../src/raft/limits.ts';
import { IS_LONG, repetitions, variants } from '../support/effort.ts';
import type { Peer } from './peer.ts';
import { TIMEOUT_MS } from './process.ts';
import { HAND_OVERS } from './replays.ts';
import { checkLists, runSchedule } from './schedule.ts';
import { explain, repeatable, search, UNTIMED } from './search.ts';
import { ROUND_TRIPS_MS } from './slow-network.ts';
import { VirtualSnapshotFiles } from './snapshot-files.ts';
import { FAULTLESS, LIGHT } from './stage.ts';
import { only, type Swarm } from './swarm.ts';
import { World } from './world.ts';

/** Returns three peers that have run for a second without faults. A scenario needs no particular seed. */
async function started(swarm: Partial<Swarm>) {
  const world = new World(1, { swarm: { ...FAULTLESS, ...swarm } });
  onTestFinished(() => world.close());
  for (const peer of world.peers) world.start(peer);
  await world.run(1_000);
  const leader = world.leader(0) ?? expect.fail('no leader');
  const [follower, other] = world.peers.filter((peer) => peer !== leader) as [Peer, Peer];
  const until = async (reached: () => boolean | undefined) => {
    await world.run(world.scheduler.now + 2 * TIMEOUT_MS, () => reached() === true);
    expect(reached(), String(reached)).toBe(true);
  };
  return { world, leader, follower, other, until };
}

describe('simulated clusters', UNTIMED, () => {
  it('show the debug output in a trace, which does not change the run', async () => {
    const lines: string[] = [];
    const options = { flavour: 'leaderTransfers' } as const;
    const traced = await runSchedule(1, { ...options, trace: (line) => lines.push(line) });
    expect(repeatable(traced)).toEqual(repeatable(await runSchedule(1, options)));
    expect(lines.join('\n')).toMatch(/^[\d.]+ \d+ \[\S+\] shard 0 term \d+: wins the election after/m);
  });

  it('let a deposed leader apply its commits while its read leases run', async () => {
    const { world, leader } = await started({ readers: { thinkMs: 30, writeShare: 0.5 } });
    const process = leader.process ?? expect.fail('no process');
    const { raft } = leader.driver(0) ?? expect.fail('no shard');
    const release = process.holdBack();
    await world.run(2_000, () => raft.status().commit > raft.status().applied);
    const { term, commit, applied } = raft.status();
    expect(applied).toBeLessThan(commit);
    const leaseholder =
      world.peers.find((peer) => peer.process?.hasReadLease(0)) ?? expect.fail('no read lease');
    // The leader learns of a later term before it applies the entry. That is no commit of the later term.
    process.worker.message(0, {
      type: 'voteReply',
      from: leaseholder.id,
      to: leader.id,
      term: term + 1,
      granted: false,
      promiseRemaining: 0,
    });
    release();
    await world.run(2_000, () => raft.status().applied >= commit);
    expect(raft.status()).toMatchObject({ term: term + 1, applied: commit });
    expect(leaseholder.process?.hasReadLease(0)).toBe(true);
  });

  it('replace a member after its silent connection has closed', async () => {
    const network = { ...FAULTLESS.network, resets: false, noticeMs: 1e9 };
    const { world, leader, follower, until } = await started({ network, clients: 0 });
    follower.end('kill');
    world.network.ended(follower.id);
    const successor = world.join(follower.name);
    await until(() => successor.driver(0)?.isReady);
    expect(world.network.isUp(leader.id, follower.id)).toBe(true);
    world.network.calm(1e9);
    await until(() => successor.votes(0) && world.isSettled);
  });

  it('serve calls with failFast as soon as they are connected again', async () => {
    const { world, leader, follower, other, until } = await started({ failFast: true });
    await until(() => world.lists.size > 0);
    world.isCalm = true;
    await until(() => world.clients.every(({ waitsFor }) => waitsFor === undefined));
    for (const { id } of [leader, other]) {
      world.network.cut(id, follower.id);
      world.network.cut(follower.id, id);
    }
    await until(() => follower.driver(0)?.hooks.isIsolated);
    world.network.heal();
    await checkLists(world, [follower]);
  });

  it('keep every promise in schedules with new seeds', async () => {
    const first = Math.floor(Math.random() * 2 ** 31);
    console.log(`sim: new seeds from ${first}`);
    // An arbitrary schedule may rightly acknowledge no write.
    const found = await search(first, repetitions(1, 20));
    expect(found?.failure, explain(found)).toBeUndefined();
  });

  it('do not pass without an acknowledged write', async () => {
    const swarm = { ...FAULTLESS, clients: 0, faultsMs: 500 };
    expect(explain(await search(1, 1, { flavour: 'randomFaults', swarm }))).toMatch(/^no write was/);
  });

  it('lose nothing while their members change', async () => {
    expect(explain(await search(1, repetitions(2, 5), { flavour: 'memberChanges' }))).toBe('nothing');
    const swarm = { faultsMs: 3_000 };
    expect(explain(await search(1, 1, { flavour: 'replacements', swarm }))).toBe('nothing');
  });

  it('load snapshots while they arrive, without directories (S3, S4)', async () => {
    const options = { flavour: 'streamedSnapshots', swarm: { faultsMs: 1_500 } } as const;
    const loads = vi.spyOn(VirtualSnapshotFiles.prototype, 'loadStream');
    const first = await runSchedule(1, options);
    expect(first.failure).toBeUndefined();
    expect(explain(await search(2, 3, options))).toBe('nothing');
    expect(loads.mock.calls.length).toBeGreaterThan(10);
    loads.mockRestore();
    expect(repeatable(await runSchedule(1, options))).toEqual(repeatable(first));
  });

  it('let a sole voter gain followers and other voters (E14)', async () => {
    const options = { flavour: 'opensAndCloses', swarm: { peers: 1 } } as const;
    expect(explain(await search(1, repetitions(1, 6), options))).toBe('nothing');
  });

  it('keep working while processes open and close in any timing (C12 to C14)', async () => {
    expect(explain(await search(1, repetitions(1, 6), { flavour: 'opensAndCloses' }))).toBe('nothing');
  });

  it.each(['laggingLeaseholders', 'returnedReadLeases', 'bypassedLeaseholders'] as const)(
    'serve no stale read under a read lease: %s',
    async (flavour) => {
      const reports = [await runSchedule(1, { flavour })];
      if (IS_LONG) reports.push(await runSchedule(2, { flavour }));
      expect(explain(reports.find(({ failure }) => failure !== undefined))).toBe('nothing');
      for (const { leaseReads } of reports) expect(leaseReads).toBeGreaterThan(100);
    },
  );

  it.each(
    variants(
      [
        ['moves', 6_000],
        ['nonHostCalls', 4_000],
      ],
      [
        ['movesWithoutFaults', 2_000],
        ['movesAtMemoryLimit', 1_500],
        ['stalledMoves', 3_000],
        ['missedMoves', 8_000],
        ['opensAndClosesWithCopies', 1_500],
        ['movesDuringRollout', 1_500],
      ],
    ),
  )('lose nothing with partial replication: %s', async (flavour, faultsMsMax) => {
    // A schedule can end without a move or a write, for example if all of its requests are refused.
    let [moves, writes] = [0, 0];
    for (let seed = flavour === 'nonHostCalls' ? 1 : 2; seed < 10; seed++) {
      const report = await runSchedule(seed, { flavour, faultsMsMax });
      expect(report.failure).toBeUndefined();
      writes += report.writes;
      moves += report.moves;
      if (writes > 0 && (moves > 0 || flavour === 'nonHostCalls')) break;
    }
    expect(writes).toBeGreaterThan(0);
    expect(moves > 0).toBe(flavour !== 'nonHostCalls');
  });

  it.each(HAND_OVERS)('pass no shard to a follower that replays it: %s (G9)', async (replayDuring) => {
    const options = { flavour: 'replayingFollower', swarm: { replayDuring } } as const;
    expect(explain(await search(1, repetitions(1, 2), options))).toBe('nothing');
  });

  it('continue a shard that has lost its majority (H11)', async () => {
    const report = await runSchedule(1, { flavour: 'shardRecoveries' });
    expect(explain(report)).toBe('nothing');
    expect(report.recoveries).toBeGreaterThan(0);
  });

  it('commit an aborted change with the previous voters alone (C11)', async () => {
    const network = { ...FAULTLESS.network, noticeMs: 1e9 };
    const { world, leader, follower, other, until } = await started({ network });
    const status = () => leader.process?.worker.status()[0];
    const { term, voters } = status() ?? expect.fail('no shard');
    // The new voters are the leader and `follower`, which receives nothing. So only the previous voters have a majority.
    world.network.cut(leader.id, follower.id);
    leader.run(0, () => leader.process?.worker.change({ action: 'remove', name: other.name }));
    await until(() => status()?.joint !== undefined);
    await until(() => leader.members(0)?.committed);
    const commit = status()?.commit ?? 0;
    await until(() => (other.driver(0)?.applied ?? 0) >= commit);
    expect(status()).toMatchObject({ role: 'leader', term, voters });
    expect(status()?.joint).toBeUndefined();
  });

  it('lose nothing while two releases alternate (V4)', async () => {
    expect(explain(await search(1, repetitions(1, 3), { flavour: 'upgrades' }))).toBe('nothing');
  });

  it('keep their leader through short pauses and cut-off followers', async () => {
    expect(explain(await search(1, repetitions(1, 3), { flavour: 'harmlessFaults' }))).toBe('nothing');
  });

  it.each(repetitions<readonly number[]>([140, 1_300], ROUND_TRIPS_MS))(
    'finish every operation with round trips of %i ms (E13; TE17)',
    async (roundTripMs) => {
      const options = { flavour: 'slowNetwork', swarm: { roundTripMs } } as const;
      expect(explain(await search(roundTripMs, 1, options))).toBe('nothing');
    },
  );

  it('replay exactly, also with the flavour that the seed has selected', async () => {
    for (const seed of repetitions([3], [3, 14, 15])) {
      const report = await runSchedule(seed);
      expect(repeatable(await runSchedule(seed, { flavour: report.flavour }))).toEqual(repeatable(report));
    }
  });
});

describe('a broken assumption', UNTIMED, () => {
  it.runIf(IS_LONG)('is noticed when clocks leave their bound (TL9)', async () => {
    const swarm: Partial<Swarm> = {
      peers: 3,
      shards: 1,
      timers: TIMERS,
      clockSpread: 0.6,
      clocks: 'outlier',
      ...LIGHT,
      faultsMs: 1_000,
      faultEveryMs: 300,
      weights: only({ usurp: 1, heal: 1 }),
    };
    const found = await search(1, 100, { swarm });
    expect(found?.failure?.message ?? '').toMatch(/lease exclusivity|fresh \w+ read/);
  });
});

describe('the outage after a crash', UNTIMED, () => {
  async function outage(seed: number): Promise<number> {
    const world = new World(seed, { swarm: FAULTLESS });
    try {
      for (const peer of world.peers) world.start(peer);
      await world.run(3_000 + world.random.between(0, 100));
      const leader = world.leader(0);
      const logs = world.truths[0]?.logs;
      const crashedAt = world.scheduler.now;
      const committed = logs?.committed ?? 0;
      leader?.end('kill');
      world.network.ended(leader?.id ?? 0);
      await world.run(crashedAt + 5_000, () => (logs?.committed ?? 0) > committed);
      return world.scheduler.now - crashedAt;
    } finally {
      world.close();
    }
  }

  it('is about 200 ms at default timers when the links close', async () => {
    const outages: number[] = [];
    for (let seed = 1; seed <= repetitions(5, 15); seed++) outages.push(await outage(seed));
    outages.sort((a, b) => a - b);
    expect(outages[outages.length >> 1]).toBeLessThan(200);
    expect(outages.at(-1)).toBeLessThan(300);
  });
});
