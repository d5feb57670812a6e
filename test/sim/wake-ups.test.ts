/** Counts the messages and maintenance passes of idle and lightly loaded stores (section 2.5 and rule E16). */
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { LogUpkeep } from '../../src/cluster/shard/log-upkeep.ts';
import { Lease } from '../../src/raft/lease.ts';
import { TIMERS } from '../../src/raft/limits.ts';
import { decodeText } from '../../src/requests/reply-format.ts';
import { repetitions } from '../support/effort.ts';
import { RELIABLE_PAGES } from './commit-pages.ts';
import { VirtualLock } from './lock.ts';
import type { Process } from './process.ts';
import { explain, search, UNTIMED } from './search.ts';
import type { Sharing } from './sharing.ts';
import { FAULTLESS, SILENT_READERS, Stage } from './stage.ts';
import type { Swarm } from './swarm.ts';
import { World } from './world.ts';

/** Opens a store whose leader has three standbys, and leaves it idle. */
async function idleStore(swarm: Partial<Swarm> = {}) {
  const sharing = { waiting: 0, isGentle: true };
  const world = new World(1, {
    swarm: { ...FAULTLESS, ...SILENT_READERS, clients: 0, clockSpread: 0, peers: 1, sharing, ...swarm },
  });
  onTestFinished(() => world.close());
  const [stage, active] = [new Stage(world), world.peer(1)];
  for (const peer of world.peers) world.start(peer);
  await stage.play({ play: async () => {} });
  const standbys = [0, 1, 2].map(() => (world.sharing as Sharing).startStandby(active));
  await stage.wait(5_000);
  /** Returns what all processes together do during `work`. */
  const count = async (work = () => stage.wait(1_000)) => {
    const messages: Record<string, number> = {};
    using sent = vi.spyOn(world, 'sendMessage');
    using passes = vi.spyOn(LogUpkeep.prototype, 'tick');
    using polls = vi.spyOn(VirtualLock.prototype, 'tryAcquire');
    await work();
    for (const [, , { type }] of sent.mock.calls) messages[type] = (messages[type] ?? 0) + 1;
    expect(world.violation).toBeUndefined();
    return { messages, passes: passes.mock.calls.length, polls: polls.mock.calls.length };
  };
  return { world, stage, active, standbys, standby: standbys[0] as Process, count };
}

describe('four workers on one directory', UNTIMED, () => {
  it('exchange few heartbeats while idle, and keep their leader and its lease', async () => {
    const { stage, active, standby, count } = await idleStore();
    const hasLapsed = () =>
      !active.driver(0)?.status().hasLeaderLease || standby.peer.driver(0)?.raft.leader !== active.id;
    const { messages, passes, polls } = await count(() => stage.wait(7_000, hasLapsed));
    expect([messages, polls, hasLapsed()]).toEqual([{ heartbeat: 60, heartbeatReply: 60 }, 21, false]);
    expect(passes).toBeLessThanOrEqual(72);
  });

  it.each([1, 3])('run other periodic work early only during a rest (%i peers)', async (peers) => {
    const { stage, active, standby } = await idleStore({ peers });
    const spies = [active.process as Process, standby].map(({ clock }) => {
      const spy = vi.fn();
      clock.runTicksEarly = spy;
      return spy;
    });
    await stage.wait(1_400);
    expect(spies.map(({ mock }) => mock.calls.length > 0)).toEqual([peers === 1, peers === 1]);
  });

  it('need few maintenance passes for 100 writes a second', async () => {
    const { stage, standby, count } = await idleStore();
    await stage.write(standby.peer, 50);
    const { messages, passes } = await count(() => stage.write(standby.peer, 100));
    expect(messages).toEqual({ append: 600, appendReply: 300, heartbeat: 60, heartbeatReply: 60 });
    expect(passes).toBeLessThanOrEqual(40);
  });

  it('keep checking a log that grows quickly', async () => {
    const { stage, standby, count } = await idleStore({ snapshotLogBytes: 1e6 });
    expect((await count(() => stage.write(standby.peer, 50, 5_000))).passes).toBeGreaterThan(50);
  });

  it('keep checking while a member is catching up', async () => {
    const { world, stage, active } = await idleStore({ peers: 3 });
    stage.allow(({ type, from }) => type !== 'appendReply' || from !== 2);
    await stage.write(active, 1);
    await stage.wait(4_000);
    const passes = [active, world.peer(3)].map((peer) =>
      vi.spyOn(peer.driver(0)?.hooks ?? expect.fail('no shard'), 'maintain'),
    );
    await stage.write(active, 50);
    expect(passes.map(({ mock }) => mock.calls.length > 12)).toEqual([true, false]);
  });

  it('keep the staleness of all shards low once the application has asked for it', async () => {
    const { stage, standby } = await idleStore({ shards: 2 });
    const { local } = standby.engine.data;
    expect(local.staleness()).toBeLessThan(710);
    await stage.wait(TIMERS.heartbeatMs + 5);
    const isStale = () => local.staleness() > 2 * TIMERS.heartbeatMs + 5;
    await stage.wait(3_000, isStale);
    expect(isStale()).toBe(false);
  });

  it('keep resting while their metrics are read', async () => {
    const { stage, standby, count } = await idleStore();
    const metrics = standby.engine.metrics();
    expect((await count(() => stage.wait(700))).messages.heartbeat).toBe(6);
    expect((await metrics).stalenessMs).toBeLessThan(710);
  });

  it('notice within two election timeouts that a resting process is frozen', async () => {
    const { stage, active, standby } = await idleStore();
    const driver = standby.peer.driver(0) ?? expect.fail('no shard');
    await stage.wait(1_000, () => driver.status().silentMs < 1);
    active.pause(2_000);
    await stage.wait(2 * TIMERS.electionTimeoutMs + 5);
    expect(driver.raft.leader).toBe(0);
  });

  it('stop giving up on a resting process that stalls again and again (E13)', async () => {
    const { stage, active, standby } = await idleStore();
    const stall = async (times: number) => {
      for (let turn = 0; turn < times; turn++) {
        active.pause(480);
        await stage.wait(810);
      }
    };
    await stall(5);
    const onLeader = vi.fn();
    standby.store.on('leader', onLeader);
    await stall(10);
    expect(onLeader).not.toHaveBeenCalled();
  });

  it('lose nothing when calls and faults meet a resting leader', async () => {
    let interrupted = 0;
    const { noteWork } = Lease.prototype;
    using _ = vi.spyOn(Lease.prototype, 'noteWork').mockImplementation(function (this: Lease) {
      if (this.isResting) interrupted++;
      noteWork.call(this);
    });
    expect(explain(await search(1, repetitions(2, 20), { flavour: 'idleSharedDirectory' }))).toBe('nothing');
    expect(interrupted).toBeGreaterThan(2);
  });

  it('get a read lease immediately after a rest, and do not take the rest for latency', async () => {
    const { stage, active, standby } = await idleStore();
    standby.linearizable(0).llen('filler');
    void standby.clients[0]?.barrier();
    await stage.wait(TIMERS.heartbeatMs + 5);
    expect(standby.hasReadLease(0)).toBe(true);
    for (const peer of [active, standby.peer])
      expect(peer.driver(0)?.raft.electionTimeoutMs).toBe(TIMERS.electionTimeoutMs);
  });

  it('replace a resting process within the commit barrier, and do not report the rest as an outage', async () => {
    const { world, stage, active, standby, standbys } = await idleStore();
    const outages: number[] = [];
    for (const { store } of standbys)
      store.on('failover', ({ unavailableMs }) => outages.push(unavailableMs));
    await stage.wait(1_000, () => (standby.peer.driver(0)?.status().silentMs ?? 0) > 250);
    active.end('kill');
    world.network.ended(active.id);
    await stage.wait(250);
    expect(outages).toHaveLength(3);
    expect(Math.max(...outages)).toBeLessThan(250);
  });

  it('do not rest beside other voters', async () => {
    const { count } = await idleStore({ peers: 3 });
    expect((await count()).messages).toEqual({ heartbeat: 100, heartbeatReply: 100 });
  });
});

describe('four workers with a commit page', UNTIMED, () => {
  /** Like {@link idleStore}, but all standbys keep reading. With `share` 0, they do so under read leases. */
  async function readingStore(share = 1) {
    const sharing = { waiting: 0, isGentle: true, pages: { ...RELIABLE_PAGES, share } };
    const store = await idleStore({ sharing, readers: { thinkMs: 30, writeShare: 0 } });
    for (const standby of store.standbys)
      expect([standby.hasCommitPage(0), standby.hasReadLease(0)]).toEqual([share === 1, share === 0]);
    return store;
  }

  it('get one frame for each commit, and acknowledge few of them (F11)', async () => {
    const { stage, standby, count } = await readingStore();
    await stage.write(standby.peer, 50);
    const { messages } = await count(() => stage.write(standby.peer, 100));
    const { append = 0, appendReply = 0 } = messages;
    // The leader also probes a standby that has been quiet for long. Each probe is acknowledged.
    expect(append).toBeLessThanOrEqual(3 * 100 + appendReply);
    expect(appendReply).toBeLessThanOrEqual(3 * 5);
  });

  it.each([
    ['no write with a page', 1, false],
    ['a write with a read lease', 0, true],
  ])('delay %s when one of them is paused (F11)', async (_, share, isDelayed) => {
    const { world, stage, standbys } = await readingStore(share);
    const [writer, paused] = standbys as [Process, Process];
    paused.pause();
    let slowestMs = 0;
    // More writes than fit into the window of the paused standby.
    for (let i = 0; i < 100; i++) {
      const beganAt = world.scheduler.now;
      let isDone = false;
      void writer.clients[0]?.request(['INCR', 'a'], decodeText).then(() => {
        isDone = true;
      });
      await stage.wait(1_000, () => isDone);
      slowestMs = Math.max(slowestMs, world.scheduler.now - beganAt);
    }
    expect(slowestMs > 20, `${slowestMs} ms`).toBe(isDelayed);
  });

  it('keep resting while nobody reads', async () => {
    const { stage, standby, count } = await idleStore({
      sharing: { waiting: 0, isGentle: true, pages: RELIABLE_PAGES },
    });
    expect(standby.hasCommitPage(0)).toBe(true);
    expect((await count(() => stage.wait(7_000))).messages).toEqual({ heartbeat: 60, heartbeatReply: 60 });
  });
});
