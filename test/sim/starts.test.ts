/**
 * Starts that take much longer than `openTimeoutMs`, and what they load (rules S4, and S7 to S9). Loads and replays
 * grow with the data, so any fixed deadline would keep a large enough store from opening.
 */
import { readFileSync, rmSync, truncateSync, utimesSync, writeFileSync } from 'node:fs';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { OpenAttempt } from '../../src/cluster/app/open-attempt.ts';
import type { DriverStatus } from '../../src/cluster/protocol.ts';
import { openingPids } from '../../src/cluster/sharing/presence.ts';
import { shardDirectory } from '../../src/disk/identity.ts';
import { listSnapshots } from '../../src/disk/snapshot-files.ts';
import type { Done, MemberRequest } from '../../src/engine/member-requests.ts';
import { recoverOn } from '../../src/engine/members.ts';
import { ProgressWatch } from '../../src/status/progress.ts';
import type { Peer } from './peer.ts';
import type { Process } from './process.ts';
import { UNTIMED } from './search.ts';
import type { Sharing } from './sharing.ts';
import { FAULTLESS, Stage } from './stage.ts';
import type { Swarm } from './swarm.ts';
import { World } from './world.ts';

const SHARED = { sharing: { waiting: 0, isGentle: true } };
const SLOW_APPLY = { apply: { slowChance: 1, slowMs: 20 }, snapshotLogBytes: 10_000 };
const COPIES = { shards: 2, partialMode: { copies: 3, zones: 0, membersMax: 3 } };

/** Opens a cluster that peer 1 leads, and in which each peer has a snapshot. Later starts time out after 3 s. */
async function cluster(swarm: Partial<Swarm> = {}) {
  const world = new World(1, { swarm: { ...FAULTLESS, clients: 0, snapshotLogBytes: 3_000, ...swarm } });
  onTestFinished(() => world.close());
  const [stage, a] = [new Stage(world), world.peer(1)];
  for (const peer of world.peers) world.start(peer);
  const write = () => stage.write(a, 30, 500).then(() => stage.wait(500));
  await stage.play({ play: write });
  world.openTimeoutMs = 3_000;
  const kill = (peer: Peer) => {
    peer.end('kill');
    world.network.ended(peer.id);
  };
  const restart = (peer: Peer, attempt?: OpenAttempt) => {
    if (peer.isAlive) kill(peer);
    const process = peer.start(attempt);
    world.network.started(peer.id);
    return process;
  };
  /** Resolves to the outcome or error code of `open()`, and the reasons of its `waiting` events. */
  const finish = async (process: Process) => {
    const seen = { outcome: 'pending', reasons: '' };
    process.store.on('waiting', ({ reason }) =>
      Object.assign(seen, { reasons: `${seen.reasons}${reason}\n` }),
    );
    void process.opened.catch(({ code }) => code).then((outcome) => Object.assign(seen, { outcome }));
    await stage.wait(60_000, () => seen.outcome !== 'pending');
    return seen;
  };
  /** Returns a stopped peer that needs a snapshot. */
  const outdated = async () => {
    kill(world.peer(2));
    await write();
    return world.peer(2);
  };
  const standbyOf = (peer: Peer) => (world.sharing as Sharing).startStandby(peer);
  /** Resolves to the warning of `close()`. */
  const close = async ({ process }: Peer) => {
    let warning: string | undefined = 'pending';
    void process?.close().then((text) => {
      warning = text;
    });
    await stage.wait(60_000, () => warning !== 'pending');
    return warning;
  };
  return { world, stage, a, close, kill, restart, finish, outdated, standbyOf };
}

const openedAfter = (reason: RegExp) => ({ outcome: 'open', reasons: expect.stringMatching(reason) });
const lengthIn = (process: Process | undefined) => process?.plain[0]?.llen('filler');
const isReceived = (path: string) => path.endsWith('.tmp');

describe('a start', UNTIMED, () => {
  it('outlasts the timeout while it loads', async () => {
    const { a, restart, finish } = await cluster({ peers: 1 });
    a.disk.snapshotSeconds = 10;
    expect(await finish(restart(a))).toEqual(
      openedAfter(/^this process is loading the snapshot of shard 0 \(40 %\)/),
    );
  });

  it('outlasts the timeout while one command runs', async () => {
    const { world, a, restart, finish } = await cluster({ peers: 1 });
    const process = restart(a);
    world.scheduler.after(10_000, process.holdBack());
    expect(await finish(process)).toEqual(openedAfter(/^this process is replaying the log/));
  });

  it('counts its replay from the snapshot that it loaded, although it has compacted its log since', async () => {
    const { stage, a, finish, standbyOf } = await cluster({ peers: 1, ...SHARED });
    const process = standbyOf(a);
    const loaded = statusOf(a)?.snapshotIndex as number;
    await finish(process);
    await stage.write(a, 30, 500).then(() => stage.wait(500));
    const status = process.worker.status()[0] as DriverStatus;
    expect(status.snapshotIndex).toBeGreaterThan(loaded);
    const work = process.worker.work([{ ...status, commit: status.applied + 1 }], true);
    expect(work).toMatchObject([{ done: status.applied - loaded }]);
  });

  it.each(['standby', 'returning peer'])(
    'of a %s also applies the writes that arrived while it loaded',
    async (kind) => {
      const { world, stage, a, outdated, restart, standbyOf } = await cluster({ ...SLOW_APPLY, ...SHARED });
      const peer = kind === 'standby' ? a : await outdated();
      await stage.wait(2_000);
      world.openTimeoutMs = 60_000;
      peer.disk.snapshotSeconds = 8;
      const process = kind === 'standby' ? standbyOf(peer) : restart(peer);
      const reasons = new Set<string>();
      for (const endMs = world.scheduler.now + 60_000; !process.isOpen && world.scheduler.now < endMs;) {
        if (process.engine.work?.step === 'catchUp') reasons.add(process.engine.reasonOfWaiting());
        await stage.write(a, 1).then(() => stage.wait(40, () => process.isOpen));
      }
      expect([...reasons].join()).toMatch(/^this process is applying the latest writes(?!.*is waiting)/);
      expect(process.isOpen).toBe(true);
      // Twenty writes arrive per second.
      expect(Number(lengthIn(a.process)) - Number(lengthIn(process))).toBeLessThan(25);
    },
  );

  it('of a voter waits for a connection that failed while it caught up', async () => {
    const { world, stage, a, outdated, restart, finish } = await cluster(SLOW_APPLY);
    const peer = await outdated();
    await stage.wait(2_000);
    world.openTimeoutMs = 60_000;
    peer.disk.snapshotSeconds = 8;
    const process = restart(peer);
    await stage.wait(1_000, () => process.run !== undefined);
    const polls = vi.spyOn(process.worker, 'backlogs').mock.calls;
    for (let writes = 0; writes < 1_000 && polls.length === 0; writes++)
      await stage.write(a, 1).then(() => stage.wait(40));
    world.network.cut(2, 3);
    world.network.cut(3, 2);
    await stage.wait(30_000);
    expect([process.isOpen, lengthIn(process)]).toEqual([false, lengthIn(a.process)]);
    expect(process.engine.reasonOfWaiting()).toMatch(/not connected to p3, although other peers are/);
    world.network.heal();
    expect(await finish(process)).toMatchObject({ outcome: 'open' });
  });

  it('of a standby ends even if it stops gaining on the leader', async () => {
    const { stage, a, standbyOf } = await cluster({
      peers: 1,
      ...SHARED,
      apply: { slowChance: 1, slowMs: 20 },
    });
    await stage.wait(2_000);
    a.disk.snapshotSeconds = 2;
    const process = standbyOf(a);
    for (let writes = 0; writes < 2_000 && !process.engine.peer.shards.isReady; writes++)
      await stage.write(a, 1);
    process.holdBack();
    expect(process.isOpen).toBe(false);
    await stage.write(a, 500);
    expect(process.isOpen).toBe(true);
  });

  it('counts the bytes of the log that it has read', async () => {
    const { stage, a, restart } = await cluster({ peers: 1 });
    a.disk.syncMs = 5_000;
    const { engine } = restart(a);
    await stage.wait(600);
    expect(engine.work?.step).toBe('read');
    expect(engine.work?.done).toBeGreaterThan(0);
  });

  it('waits for a peer that is loading', async () => {
    const { world, a, restart, finish } = await cluster({ peers: 2 });
    a.disk.snapshotSeconds = 10;
    restart(a);
    expect(await finish(restart(world.peer(2)))).toEqual(openedAfter(/^peer \S+ is loading/));
  });

  it('waits for the leader to take a snapshot', async () => {
    const { world, a, finish } = await cluster({
      snapshotLogBytes: 1e9,
      limits: { joinReplayBytesMin: 100 },
    });
    a.disk.snapshotSeconds = 10;
    expect(await finish(world.join('new').process as Process)).toEqual(
      openedAfter(/is preparing a snapshot/),
    );
  });

  it('keeps its transfer alive during a long load, and reports it to a caller who adds the member', async () => {
    const { world, stage, a } = await cluster({ peers: 1 });
    const added = world.join('new');
    added.disk.snapshotSeconds = 35;
    let failures = 0;
    Object.assign(a.driver(0)?.raft ?? {}, { snapshotFailed: () => failures++ });
    await stage.wait(2_000);
    const reply = a.process?.engine.changeMembers({ action: 'promote', name: 'new' });
    await stage.wait(35_000);
    expect(await reply).toHaveProperty('work', [expect.objectContaining({ peer: 'new', step: 'load' })]);
    expect([failures, added.process?.isOpen]).toEqual([0, true]);
  });

  it('times out if its disk hangs during the load', async () => {
    const { world, a, restart, finish } = await cluster({ peers: 1 });
    a.disk.snapshotSeconds = 10;
    world.scheduler.after(5_000, () => Object.assign(a.disk, { trouble: 'hung' }));
    expect((await finish(restart(a))).outcome).toBe('NO_QUORUM');
  });

  it('times out if every transfer fails at its end', async () => {
    const { restart, finish, outdated } = await cluster();
    const b = await outdated();
    b.disk.snapshotSeconds = 2;
    b.disk.onLoad = (path) => isReceived(path) && truncateSync(path, 20);
    expect((await finish(restart(b, { timeoutMs: 3_000, keepsStaleKeys: true }))).outcome).toBe('TIMEOUT');
  });
});

describe('a returning peer', UNTIMED, () => {
  it.each([{}, COPIES])(
    'drops its stale keys before it loads, but not again after that load has failed (%#)',
    async (swarm) => {
      const { restart, finish, outdated } = await cluster(swarm);
      const b = await outdated();
      const hadKeys: boolean[] = [];
      b.disk.onLoad = (path) => {
        if (isReceived(path) && hadKeys.push(lengthIn(b.process) !== 0) === 1) truncateSync(path, 20);
      };
      const first = restart(b);
      expect((await finish(first)).outcome).toBe('abandoned');
      const second = restart(b, first.nextAttempt);
      expect(second.engine.reasonOfWaiting()).toContain('Last failure: ');
      expect((await finish(second)).outcome).toBe('open');
      expect([hadKeys, lengthIn(b.process)]).toEqual([[false, true], 60]);
    },
  );

  it('does not open without the keys of a shard that moves away during the load', async () => {
    const { world, stage, a, kill, restart, finish } = await cluster(COPIES);
    const b = world.peer(3);
    await stage.write(a, 30, 500, 1).then(() => stage.wait(500));
    kill(b);
    await stage.write(a, 30, 500, 1).then(() => stage.wait(500));
    b.disk.snapshotSeconds = 4;
    const process = restart(b);
    await stage.wait(20_000, () => process.machines[1]?.isEmptied === true);
    stage.remove(world.leader(0) as Peer, b);
    await stage.wait(3_000);
    expect([process.machines[1]?.isEmptied, process.engine.peer.shards.isReady]).toEqual([true, false]);
    expect((await finish(process)).outcome).toBe('open');
  });

  it('may drop no keys once it is open, even in a shard that is not ready', async () => {
    const { world } = await cluster({ ...COPIES, partialMode: { ...COPIES.partialMode, copies: 2 } });
    const unready = world.peers.map((peer) => peer.driver(1)?.hooks).filter((hooks) => !hooks?.isReady);
    expect(unready.map((hooks) => hooks?.mayDropStaleKeys)).toEqual([false]);
  });
});

const flip = (path: string) => writeFileSync(path, readFileSync(path).fill('!', 700, 706));
const DAMAGES = { flip, truncate: (path: string) => truncateSync(path, 20), remove: rmSync };
const statusOf = ({ process }: Peer, shard = 0) => process?.worker.openedStatus([])?.shards[shard];
const snapshotOf = ({ disk }: Peer) => listSnapshots(shardDirectory(disk.dir, 0))[0]?.path as string;

/** Applies `how` to the snapshot of `peer`. Returns the reports of damage that follow. */
function damage(peer: Peer, how: (path: string) => void): string[] {
  const reports: string[] = [];
  peer.disk.isDamaged = true;
  peer.process?.store.on(
    'snapshotFailed',
    ({ code, message }) => code === 'CORRUPT' && reports.push(message),
  );
  how(snapshotOf(peer));
  return reports;
}

/** Makes the snapshot of `peer` cover its whole log. */
async function compact(stage: Stage, { process }: Peer): Promise<void> {
  process?.enter('io', () => process.worker.onCallerMessage({ type: 'compact', shard: 0 }));
  await stage.wait(500);
}

describe('a damaged snapshot', UNTIMED, () => {
  it.each(Object.entries(DAMAGES))('is replaced when an idle store closes (%s)', async (_, how) => {
    const { stage, a, close, restart, finish } = await cluster({ peers: 1 });
    await compact(stage, a);
    const [path, reports] = [snapshotOf(a), damage(a, how)];
    expect([await close(a), reports, snapshotOf(a)]).toEqual([
      undefined,
      [expect.stringContaining(path)],
      path,
    ]);
    expect([(await finish(restart(a))).outcome, lengthIn(a.process)]).toEqual(['open', 30]);
  });

  it('keeps close() waiting while its replacement makes progress', async () => {
    const { a, close } = await cluster({ peers: 1 });
    damage(a, rmSync);
    a.disk.snapshotSeconds = 40;
    expect([await close(a), typeof snapshotOf(a)]).toEqual([undefined, 'string']);
  });

  it.each([{}, COPIES])('is replaced when only a returning peer can tell (%#)', async (swarm) => {
    const { stage, a, restart, finish, outdated } = await cluster(swarm);
    const b = await outdated();
    // The leader gets to know the file with this modification time, which the damage keeps.
    const backdate = () => utimesSync(snapshotOf(a), 1, 1);
    backdate();
    a.run(0, () => a.process?.worker.replaceDamage(true));
    await stage.wait(11_000);
    const reports = damage(a, flip);
    backdate();
    const { outcome } = await finish(restart(b, { timeoutMs: 3_000, keepsStaleKeys: true }));
    expect([outcome, reports.length, lengthIn(b.process)]).toEqual(['open', 1, 60]);
  });

  it('is replaced by a follower whose standby cannot load it', async () => {
    const { world, stage, finish, standbyOf } = await cluster(SHARED);
    const b = world.peer(2);
    await compact(stage, b);
    const reports = damage(b, flip);
    await finish(standbyOf(b));
    await stage.wait(500);
    expect([reports.length, statusOf(b)?.damage]).toEqual([1, undefined]);
  });

  it.each(Object.entries(DAMAGES))('is replaced after a promotion (%s)', async (_, how) => {
    const { stage, a, kill, restart, finish, standbyOf } = await cluster({ peers: 1, ...SHARED });
    await finish(standbyOf(a));
    damage(a, how);
    kill(a);
    await stage.wait(2_000);
    expect([(await finish(restart(a))).outcome, lengthIn(a.process)]).toEqual(['open', 30]);
  });

  it('on a full disk is named by the status, a start and close(), and replaced by the next process', async () => {
    const { world, stage, a, close, kill, restart, finish, standbyOf } = await cluster({
      peers: 1,
      ...SHARED,
    });
    await finish(standbyOf(a));
    damage(a, flip);
    a.disk.trouble = 'full';
    const late = restart(world.join('new'));
    await finish(late);
    await expect(late.opened).rejects.toThrow(/Last failure: .*cannot take a snapshot \(no space/);
    expect(statusOf(a)?.damage).toContain(snapshotOf(a));
    expect(await close(a)).toMatch(/may not open again: .*snapshot-.*no space/);
    a.disk.trouble = undefined;
    kill(a);
    await stage.wait(2_000);
    expect([(await finish(restart(a))).outcome, lengthIn(a.process)]).toEqual(['open', 30]);
  });
});

it.each([0, 1e9])(
  'a new process gets the previous snapshot while new ones fail (%#)',
  UNTIMED,
  async (joinReplayBytesMin) => {
    const { world, stage, a, restart } = await cluster({ peers: 1, limits: { joinReplayBytesMin } });
    await compact(stage, a);
    await stage.write(a, 1);
    await stage.wait(500);
    const onFailed = vi.fn();
    a.process?.store.on('snapshotFailed', onFailed);
    a.disk.trouble = 'full';
    await compact(stage, a);
    const late = restart(world.join('new'));
    await stage.wait(2_000);
    expect([lengthIn(late), onFailed.mock.calls.length]).toEqual([31, 1]);
  },
);

it('neither a promotion nor a restart verifies an untouched snapshot', UNTIMED, async () => {
  const { stage, a, kill, restart, finish, standbyOf } = await cluster({ peers: 1, ...SHARED });
  await finish(standbyOf(a));
  kill(a);
  await stage.wait(2_000);
  expect([(await finish(restart(a))).outcome, a.disk.checks]).toEqual(['open', 0]);
});

it('close() finishes replacing a damaged log file', UNTIMED, async () => {
  const { world, stage, a, close, restart, finish } = await cluster({
    peers: 1,
    snapshotLogBytes: 1e9,
    limits: { memoryBytesMax: 1_000 },
  });
  const reports = damage(a, () => flip(`${shardDirectory(a.disk.dir, 0)}/0000000000000001.wal`));
  a.disk.snapshotSeconds = 5;
  restart(world.join('new'));
  await stage.wait(3_000, () => reports.length > 0);
  expect([reports.length, await close(a), (await finish(restart(a))).outcome]).toEqual([
    1,
    undefined,
    'open',
  ]);
});

/** Throws an expected error. One without a code is a bug, and would fault the store. */
function failLoad(message: string): never {
  throw Object.assign(new Error(message), { code: 'IO' });
}

describe('a receiver with its own trouble', UNTIMED, () => {
  it('gives the reason, and makes the leader verify rarely and rewrite nothing', async () => {
    const { world, stage, a, restart, finish } = await cluster({ peers: 1 });
    world.openTimeoutMs = 20_000;
    const [before, added] = [statusOf(a)?.snapshots?.count, world.join('new')];
    const process = restart(added);
    added.disk.onLoad = () => failLoad('no memory');
    await stage.wait(2_000);
    const reply = a.process?.engine.changeMembers({ action: 'promote', name: 'new' });
    expect((await finish(process)).reasons).toMatch(/Last failure: .*no memory/);
    await expect(process.opened).rejects.toThrow('no memory');
    expect(await reply).toHaveProperty('reason', expect.stringContaining('no memory'));
    expect([statusOf(a)?.snapshots?.count, a.disk.checks]).toEqual([before, expect.toBeOneOf([2, 3])]);
  });

  it('gets no fresh snapshot for each attempt to copy a shard that it has dropped', async () => {
    const { world, stage } = await cluster({
      ...COPIES,
      snapshotLogBytes: 1e9,
      partialMode: { ...COPIES.partialMode, copies: 2 },
    });
    const nonHost = world.peers.find((peer) => !peer.votes(1)) as Peer;
    const borrow = (change: 1 | -1) =>
      nonHost.process?.engine.peer.link.post({ type: 'borrow', shard: 1, change });
    borrow(1);
    await stage.wait(1_000);
    borrow(-1);
    await stage.wait(60_000, () => Boolean(statusOf(nonHost, 1)?.snapshotIndex));
    let loads = 0;
    nonHost.disk.onLoad = () => failLoad(`load ${++loads} fails`);
    borrow(1);
    const leader = world.leader(1) as Peer;
    await stage.write(leader, 150, 1, 1);
    expect([loads > 2, statusOf(leader, 1)?.snapshots?.count]).toEqual([true, 1]);
  });
});

describe('a recovery with copies', UNTIMED, () => {
  it('reports progress while the survivor saves each shard', async () => {
    const { world, stage, a, kill } = await cluster({ peers: 2, ...COPIES });
    kill(world.peer(2));
    await stage.wait(4_000);
    a.disk.snapshotSeconds = 8;
    const watch = new ProgressWatch();
    const complete = async (request: MemberRequest): Promise<Done> => {
      for (let idleSeconds = 0; idleSeconds < 5; idleSeconds++) {
        const asked = (a.process as Process).engine.changeMembers(request);
        await stage.wait(1_000);
        const reply = await asked;
        if (reply.done) return reply;
        if (watch.advancing(reply.work ?? []).length > 0) idleSeconds = 0;
      }
      return expect.fail(`${request.action} shows no progress`);
    };
    expect((await recoverOn(a.name, complete)).shards).toHaveLength(2);
  });
});

describe('a standby', UNTIMED, () => {
  it('waits for the active process to load, and then loads the same file', async () => {
    const { stage, a, restart, finish, standbyOf } = await cluster({ peers: 1, ...SHARED });
    const loaded: string[] = [];
    a.disk.snapshotSeconds = 8;
    a.disk.onLoad = (path) => loaded.push(path);
    restart(a);
    await stage.wait(10);
    const standby = standbyOf(a);
    expect(await finish(standby)).toEqual(openedAfter(/^peer \S+ is loading.*\nthis process is loading/));
    expect([loaded, lengthIn(standby)]).toEqual([[loaded[0], loaded[0]], 30]);
  });

  it('loads only once if another process is promoted and compacts meanwhile', async () => {
    const { stage, a, kill, finish, standbyOf } = await cluster({ peers: 1, ...SHARED });
    const loaded: string[] = [];
    a.disk.onLoad = (path) => loaded.push(path);
    await finish(standbyOf(a));
    const file = loaded.pop() as string;
    const bytes = readFileSync(file);
    a.disk.snapshotSeconds = 8;
    const joining = standbyOf(a);
    await stage.wait(500);
    a.disk.snapshotSeconds = 0;
    kill(a);
    await stage.wait(2_000);
    await stage.write(a, 30, 500);
    await stage.wait(500);
    // A real loader would have the deleted file open, but the simulated one opens it only after its delay.
    writeFileSync(file, bytes, { flag: 'wx' });
    const { outcome } = await finish(joining);
    await stage.wait(500);
    expect([outcome, loaded, lengthIn(joining)]).toEqual(['open', [file], 60]);

    const applied = a.driver(0)?.applied ?? 0;
    stage.allow(({ type, to }) => type !== 'append' || to !== joining.peer.id);
    await stage.write(a, 30, 500);
    await stage.wait(500);
    expect(a.driver(0)?.raft.base.index, 'S5: a later lag retains the log too').toBeLessThanOrEqual(applied);
  });

  it.each([
    [1_500, 'open'],
    [20_000, 'abandoned'],
  ])(
    'leaves the lock to an open standby that is paused for %i ms (its own start: %s)',
    async (ms, outcome) => {
      const { stage, a, kill, finish, standbyOf } = await cluster({ peers: 1, ...SHARED });
      const open = standbyOf(a);
      await finish(open);
      a.disk.snapshotSeconds = 8;
      const joining = standbyOf(a);
      await stage.wait(500);
      expect(openingPids(a.disk.dir)).toEqual([joining.pid]);
      open.peer.pause(ms);
      kill(a);
      expect(await finish(joining)).toMatchObject({ outcome });
    },
  );

  it('falls back to chunks if it cannot read the file', async () => {
    const { a, finish, standbyOf } = await cluster({ peers: 1, ...SHARED });
    let loads = 0;
    a.disk.onLoad = () => failLoad(`load ${++loads} fails`);
    const standby = standbyOf(a);
    expect([(await finish(standby)).outcome, loads, lengthIn(standby)]).toEqual(['open', 1, 30]);
  });

  it('raises no alarm if a newer snapshot replaces the file before it is opened', async () => {
    const { stage, a, finish, standbyOf } = await cluster({ peers: 1, ...SHARED });
    await stage.write(a, 1);
    a.disk.snapshotSeconds = 3;
    const [standby, failures] = [standbyOf(a), [] as string[]];
    standby.store.on('snapshotFailed', ({ message }) => failures.push(message));
    await stage.wait(1_000);
    a.disk.snapshotSeconds = 0;
    await compact(stage, a);
    expect([(await finish(standby)).outcome, failures, a.disk.checks]).toEqual(['open', [], 0]);
  });

  it("of a follower loads that one's file if it is newer than the leader's", async () => {
    const { world, stage, a, finish, standbyOf } = await cluster(SHARED);
    const b = world.peer(2);
    for (const peer of [a, b]) {
      await stage.write(a, 1);
      await compact(stage, peer);
    }
    let loads = 0;
    b.disk.onLoad = () => loads++;
    const standby = standbyOf(b);
    expect([(await finish(standby)).outcome, loads, lengthIn(standby)]).toEqual(['open', 1, 32]);
  });
});
