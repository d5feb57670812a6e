/** Shows that simulated standbys really read through commit pages (rules F9 to F12). */
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { CommitPageDriver } from '../../src/cluster/shard/commit-page-driver.ts';
import { decodeText } from '../../src/requests/reply-format.ts';
import { RELIABLE_PAGES } from './commit-pages.ts';
import type { Process } from './process.ts';
import { runSchedule } from './schedule.ts';
import { explain, repeatable, UNTIMED } from './search.ts';
import type { Sharing } from './sharing.ts';
import { FAULTLESS, Stage } from './stage.ts';
import { World } from './world.ts';

/** Opens a sole voter with two standbys that keep reading, and waits until both have attached. */
async function attached() {
  const sharing = { waiting: 0, isGentle: true, pages: { ...RELIABLE_PAGES, losesIntents: false } };
  const readers = { thinkMs: 30, writeShare: 0 };
  const world = new World(1, { swarm: { ...FAULTLESS, peers: 1, clients: 0, readers, sharing } });
  onTestFinished(() => world.close());
  const [stage, member] = [new Stage(world), world.peer(1)];
  const until = async (isReached: () => boolean) => {
    await stage.wait(10_000, isReached);
    expect(isReached(), String(isReached)).toBe(true);
  };
  world.start(member);
  await until(() => member.process?.isOpen === true);
  const standbys = [0, 1].map(() => (world.sharing as Sharing).startStandby(member)) as [Process, Process];
  await until(() => standbys.every((standby) => standby.isOpen && standby.hasCommitPage(0)));
  return { world, stage, member, standbys, until };
}

describe('simulated standbys', UNTIMED, () => {
  it.each(['sharedDirectory', 'idleSharedDirectory', 'growingSharedDirectory'] as const)(
    'serve no stale read through a commit page: %s',
    async (flavour) => {
      // Some schedules have several voters, or no pages.
      let pageReads = 0;
      for (let seed = 1; seed <= 10 && pageReads === 0; seed++) {
        const faultsMsMax = flavour === 'idleSharedDirectory' ? 15_000 : 1_500;
        const report = await runSchedule(seed, { flavour, swarm: { peers: 1 }, faultsMsMax });
        expect(report.failure, explain(report)).toBeUndefined();
        pageReads += report.pageReads;
      }
      expect(pageReads).toBeGreaterThan(0);
    },
  );

  it('replay exactly with pages, intents and failing requests', async () => {
    const pages = { share: 1, delayMs: 5, failureChance: 0.1, losesIntents: false };
    const swarm = { peers: 1, sharing: { waiting: 2, isGentle: false, pages } };
    const run = () => runSchedule(1, { flavour: 'busySharedDirectory', swarm, faultsMsMax: 1_000 });
    using attach = vi.spyOn(CommitPageDriver.prototype, 'attach');
    expect(repeatable(await run())).toEqual(repeatable(await run()));
    expect(attach).toHaveBeenCalled();
  });

  it('return to read leases while the store has a second voter (F9)', async () => {
    const { world, stage, member, standbys, until } = await attached();
    const allRead = (how: 'page' | 'lease') => () =>
      standbys.every(
        (one) => one.hasCommitPage(0) === (how === 'page') && one.hasReadLease(0) === (how === 'lease'),
      );
    const second = world.join('p2');
    await until(() => second.process?.isOpen === true);
    member.run(0, () => member.process?.worker.change({ action: 'add', name: second.name }));
    await until(allRead('lease'));
    await until(() => world.isSettled);
    await stage.write(member, 5);
    stage.remove(member, second);
    await until(allRead('page'));
    await stage.write(member, 5);
    expect(Math.min(world.leaseReads, world.pageReads)).toBeGreaterThan(0);
  });

  it('wait for a write that another standby has sent but not awaited (F12)', async () => {
    const { member, standbys, until } = await attached();
    const [writer, reader] = standbys;
    await until(() => reader.linearizable(0).llen('list') === 0);
    // Without the intent, the barrier would pass long before the write is committed.
    member.disk.syncMs = 10;
    void writer.clients[0]?.request(['RPUSH', 'list', 'x'], decodeText);
    await until(() => reader.linearizable(0).llen('list') !== 0);
    expect(member.process?.plain[0]?.llen('list')).toBe(0);
    let length: number | undefined;
    void reader.clients[0]?.barrier().then(() => {
      length = reader.reads[0]?.llen('list');
    });
    await until(() => length !== undefined);
    expect(length).toBe(1);
  });
});
