/** A paused process delivers every message afterwards (rule S5), or tells its subscribers that it cannot (rule S13). */
import { describe, expect, test, vi } from 'vitest';
import { RawClient } from '../../resp-server/raw-client.ts';
import { IS_LONG } from '../../support/effort.ts';
import type { PeerProcess } from '../../support/processes.ts';
import { firstShard, SOON, threeMembers, Workers, writeUntilSnapshot } from './workers.ts';

vi.setConfig({ testTimeout: 90_000 });

const SMALL_LOG = { snapshotLogBytes: '256kb' } as const;
const MIB = 2 ** 20;

/** Publishes `message`, and writes until the leader has taken several snapshots after it. */
async function publishAndCompact(leader: PeerProcess, message: string): Promise<void> {
  await leader.ask('call', 'PUBLISH', 'news', message);
  for (let snapshots = 0; snapshots < 3; snapshots++) await writeUntilSnapshot(leader);
}

/** Stops `worker` while the leader publishes and compacts: first with the connection open, and then without. */
async function pause(worker: PeerProcess, leader: PeerProcess): Promise<void> {
  const disconnects = async () => (await leader.ask<string[]>('disconnects')).length;
  const before = await disconnects();
  worker.signal('SIGSTOP');
  await publishAndCompact(leader, 'connected');
  await vi.waitFor(async () => expect(await disconnects()).toBeGreaterThan(before), SOON);
  await publishAndCompact(leader, 'disconnected');
  worker.signal('SIGCONT');
}

async function expectBothMessages(worker: PeerProcess): Promise<void> {
  expect(await worker.ask('nextOfFeed', 'news')).toMatchObject({ message: 'connected' });
  expect(await worker.ask('nextOfFeed', 'news')).toMatchObject({ message: 'disconnected' });
}

// The tests mostly wait for a connection to time out.
describe.concurrent('after a pause', () => {
  test('a standby delivers all messages', async () => {
    await using workers = new Workers(SMALL_LOG);
    const active = await workers.start();
    const standby = await workers.start();
    await standby.ask('openFeed', 'news', 'subscribe', 'news');
    await pause(standby, active);
    await expectBothMessages(standby);
  });

  test('a follower’s standby delivers all messages, and a member drops its subscribers and caches', async () => {
    await using members = await threeMembers();
    const names = ['a', 'b', 'c'] as const;
    const options = { ...SMALL_LOG, resp: { port: 0 } };
    const processes = await Promise.all(names.map((name) => members[name].start(options)));
    const [leader, follower] = processes as [PeerProcess, PeerProcess];
    await vi.waitFor(async () => {
      await leader.ask('transfer', 0, 'a');
      expect((await firstShard(leader)).role).toBe('leader');
    }, SOON);

    const standby = await members.b.start(options);
    await standby.ask('openFeed', 'news', 'subscribe', 'news');
    await pause(standby, leader);
    await expectBothMessages(standby);
    await members.b.end(standby, 'close');

    const address = { host: '127.0.0.1', port: await follower.ask<number>('respPort') };
    using subscriber = await RawClient.connect(address);
    using cache = await RawClient.connect(address);
    using other = await RawClient.connect(address);
    await subscriber.ask(['PSUBSCRIBE', 'n*'], ':1\r\n');
    await cache.ask(['CLIENT', 'TRACKING', 'ON']);
    await follower.ask('openFeed', 'news', 'subscribe', 'news');
    await pause(follower, leader);
    // The first message may have been waiting in the socket.
    const next = () => follower.ask('nextOfFeed', 'news');
    await expect(next().then(next)).rejects.toMatchObject({
      code: 'OVERFLOW',
      message: expect.stringContaining('has loaded a snapshot'),
    });
    await Promise.all([subscriber.rest(), cache.rest()]);
    expect(await other.ask(['PING'])).toBe('+PONG\r\n');
  });

  test.runIf(IS_LONG)('a standby that is beyond the limit drops its subscribers', async () => {
    await using workers = new Workers();
    const active = await workers.start();
    const standby = await workers.start();
    await standby.ask('openFeed', 'news', 'subscribe', 'news');
    standby.signal('SIGSTOP');
    for (let written = 0; written < 512; written += 8) await active.ask('setLong', 'filler', 8 * MIB);
    standby.signal('SIGCONT');
    await expect(standby.ask('nextOfFeed', 'news')).rejects.toMatchObject({ code: 'OVERFLOW' });
  });
});
