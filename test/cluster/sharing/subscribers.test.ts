/** `PUBLISH` and `PUBSUB` while the directory lock changes hands (rule W8). */

import { expect, test, vi } from 'vitest';
import type { PeerProcess } from '../../support/processes.ts';
import { SOON, threeMembers, Workers } from './workers.ts';

vi.setConfig({ testTimeout: 90_000 });

const countOf = async (worker: PeerProcess, channel: string) =>
  (await worker.ask<[string, number]>('call', 'PUBSUB', 'NUMSUB', channel))[1];

/** Subscribes each process, and waits until each has heard of all. */
async function subscribe(all: readonly PeerProcess[], channel: string): Promise<void> {
  for (const worker of all) await worker.ask('openFeed', channel, 'subscribe', channel);
  for (const worker of all) await expect.poll(() => countOf(worker, channel), SOON).toBe(all.length);
}

/** Requires that `survivors` count exactly each other throughout `change`. */
async function expectSteady(survivors: readonly PeerProcess[], change: () => Promise<unknown>) {
  await subscribe(survivors, 'steady');
  for (const worker of survivors) await worker.ask('watchSubscribers', 'steady');
  await change();
  await subscribe(survivors, 'reconnected');
  for (const worker of survivors) expect(await worker.ask('subscriberCounts')).toEqual([survivors.length]);
}

test.each(['close', 'kill'] as const)(
  "subscriber counts stay right through the active process's %s",
  async (how) => {
    await using workers = new Workers();
    const [active, fresh] = [await workers.start(), workers.spawn()];
    const standbys = await workers.startTogether(3);
    await subscribe([active, ...standbys], 'all');
    await expectSteady(standbys, async () => {
      await workers.end(active, how);
      const published = standbys.map((worker) => worker.ask('call', 'PUBLISH', 'all', ''));
      const opened = workers.start({}, fresh).then(() => countOf(fresh, 'all'));
      expect(await Promise.all([...published, opened])).toEqual([3, 3, 3, 3]);
    });
  },
);

test('a new process that gets the lock ahead of a standby opens with its subscribers', async () => {
  await using workers = new Workers();
  const [active, standby, fresh] = [await workers.start(), await workers.start(), workers.spawn()];
  await subscribe([active, standby], 'all');
  standby.signal('SIGSTOP');
  await workers.end(active, 'kill');
  // The standby resumes only when `open()` has nothing else to wait for.
  fresh.onRecord = (line) =>
    void (String(line).startsWith('role') && setTimeout(() => standby.signal('SIGCONT'), 500));
  await fresh.ask('open', { dir: workers.dir }, { sendsLog: true });
  expect(await countOf(fresh, 'all')).toBe(1);
});

test('an active process that becomes a standby is counted throughout', async () => {
  await using workers = new Workers();
  await expectSteady(await workers.startTogether(2), async () => {
    const heir = await workers.start({ snapshotLogBytes: '1gb' });
    await expect.poll(() => heir.ask('hasLock'), SOON).toBe(true);
  });
});

test('a standby that dies together with the active process is not counted for long', async () => {
  await using workers = new Workers();
  const active = await workers.start();
  const [doomed, ...survivors] = await workers.startTogether(3);
  await subscribe([...workers.running], 'all');
  active.signal('SIGSTOP');
  for (const worker of [doomed as PeerProcess, active]) await workers.end(worker, 'kill');
  for (const worker of survivors) await expect.poll(() => countOf(worker, 'all'), SOON).toBe(2);
});

test('other peers and their standbys count a promoted standby throughout, and so does a restarted peer', async () => {
  await using members = await threeMembers();
  const { a, b, c } = members;
  const [active, other, third] = await Promise.all([a.start(), b.start(), c.start()]);
  const survivors = [other, ...(await Promise.all([a.start(), b.start()]))];
  await expectSteady(survivors, async () => {
    await a.end(active, 'kill');
    await a.withLock();
    await c.end(third, 'kill');
    expect(await countOf(await c.start(), 'steady')).toBe(survivors.length);
  });
});
