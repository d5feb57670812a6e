/** One failed promotion must not bring down every process in the directory (rules W3 and W7). */
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { open, type StoreStatus } from 'holdfast';
import { describe, expect, test, vi } from 'vitest';
import { has } from '../../support/capabilities.ts';
import { variants } from '../../support/effort.ts';
import { freePort } from '../../support/ports.ts';
import type { PeerProcess } from '../../support/processes.ts';
import { SmallDisk } from '../../support/small-disk.ts';
import { SOON, threeMembers, Workers } from './workers.ts';

vi.setConfig({ testTimeout: 60_000 });

/** Waits until `worker` has reported a failed promotion, and checks that its store still works. */
async function expectFailedPromotion(worker: PeerProcess, code: string, text: string): Promise<void> {
  const event = { code, message: expect.stringContaining(text) };
  await vi.waitFor(async () => expect(await worker.ask('failedPromotions')).toContainEqual(event), SOON);
  expect(await worker.ask('fault')).toBeUndefined();
}

/** Listens on a port until the result is disposed. */
async function occupy(port: number): Promise<AsyncDisposable> {
  const server = createServer((socket) => socket.destroy()).listen(port, '127.0.0.1');
  await once(server, 'listening');
  return server.unref();
}

describe('a standby that cannot be promoted', () => {
  test.each(variants(['log'], ['identity']))(
    'stays a replica until a new process has repaired the %s',
    async (damaged) => {
      await using cluster = await threeMembers();
      const { a, b, c } = cluster;
      const [first] = await Promise.all([a.start(), b.start(), c.start()]);
      const second = await a.start();
      await second.ask('call', 'SET', 'k', 'v');
      first.signal('SIGSTOP');
      const segment = readdirSync(join(a.dir, 'shard-0')).find((name) => name.endsWith('.wal')) ?? '';
      const path = damaged === 'log' ? join(a.dir, 'shard-0', segment) : join(a.dir, 'identity');
      writeFileSync(path, readFileSync(path).fill('x', 20, 40));
      await a.end(first, 'kill');
      await expectFailedPromotion(second, 'CORRUPT', path);
      await second.ask('call', 'SET', 'k', 'w');

      const repairing = await a.start();
      expect(readdirSync(a.dir).filter((name) => name.startsWith('lost-'))).toHaveLength(1);
      await a.end(repairing, 'kill');
      expect(await a.withLock()).toBe(second);
      expect(await second.ask('call', 'GET', 'k')).toBe('w');
    },
  );

  test('stays a replica while its address is in use', async () => {
    await using cluster = await threeMembers();
    const { a, b, c, peers } = cluster;
    const [first] = await Promise.all([a.start(), b.start(), c.start()]);
    const second = await a.start();
    second.signal('SIGSTOP');
    await a.end(first, 'kill');
    {
      await using _ = await occupy(Number(peers.a?.split(':')[1]));
      second.signal('SIGCONT');
      await expectFailedPromotion(second, 'IO', 'EADDRINUSE');
      await second.ask('call', 'SET', 'k', 'v');
    }
    expect(await a.withLock()).toBe(second);
  });

  test('serves its application while the RESP port is in use, and binds it later', async () => {
    const port = await freePort();
    await using workers = new Workers();
    const [first, second] = [await workers.start(), await workers.start({ resp: { port } })];
    {
      await using _ = await occupy(port);
      await workers.end(first, 'kill');
      await expectFailedPromotion(second, 'IO', 'EADDRINUSE');
      await second.ask('call', 'SET', 'k', 'v');
    }
    await vi.waitFor(async () => expect(await second.ask('respPort')).toBe(port), SOON);
    await using client = await open({ connect: `127.0.0.1:${port}` });
    expect(await client.get('k')).toBe('v');
  });

  // Closed connections free their descriptors, so the second process has to lose them before it takes all the others.
  test.each(variants([0], [2]))(
    'retries after running out of file descriptors, with %i free',
    async (spared) => {
      await using workers = new Workers();
      const [first, second] = [await workers.start(), await workers.start()];
      first.signal('SIGSTOP');
      const isCutOff = async () => expect(await second.ask('disconnects')).not.toEqual([]);
      await vi.waitFor(isCutOff, SOON);
      await second.ask('hoardDescriptors', spared);
      await workers.end(first, 'kill');
      await vi.waitFor(async () => expect(await second.ask('failedPromotions')).not.toEqual([]), SOON);
      await second.ask('freeDescriptors');
      expect(await workers.withLock()).toBe(second);
      await second.ask('call', 'SET', 'k', 'v');
    },
  );
});

describe.skipIf(!has('mounts'))('on a full disk (needs unshare)', () => {
  test.each(variants([64 * 1024], [64 * 1024 * 1024]))(
    'a process that is ahead of its directory stays a replica, with snapshotLogBytes: %i',
    async (snapshotLogBytes) => {
      await using cluster = await threeMembers();
      await using disk = await SmallDisk.create();
      const options = { ...cluster.options, name: 'a', dir: disk.dir, snapshotLogBytes };
      await Promise.all([disk.peer.ask('open', options), cluster.b.start(), cluster.c.start()]);
      const second = disk.startPeer();
      await using _ = { [Symbol.asyncDispose]: () => second.kill() };
      await second.ask('open', options);
      disk.peer.signal('SIGSTOP');
      disk.fill();
      for (let n = 0; n < 20; n++) await second.ask('setLong', `long${n % 4}`, 16 * 1024);
      await disk.peer.kill();
      await expectFailedPromotion(second, 'IO', 'free or enlarge the disk');
      await second.ask('call', 'SET', 'k', 'v');
      disk.free();
      await vi.waitFor(async () => expect(await second.ask('hasLock')).toBe(true), SOON);
    },
  );

  test('a faulted store releases the lock to a waiting process, even with the copies option', async () => {
    await using disk = await SmallDisk.create();
    const options = { dir: disk.dir, shards: 2, copies: 1 };
    await disk.peer.ask('open', options);
    const log = join(disk.root, disk.dir, 'shard-0');
    renameSync(log, `${log}-away`);
    await vi.waitFor(async () => expect(await disk.peer.ask('fault')).toMatchObject({ code: 'IO' }), SOON);
    renameSync(`${log}-away`, log);
    disk.fill();
    const second = disk.startPeer();
    await using _ = { [Symbol.asyncDispose]: () => second.kill() };
    await second.ask('open', { ...options, openTimeoutMs: 10_000 });
    expect(await disk.peer.ask('hasLock')).toBe(false);
  });
});

test("a directory's last process passes the vote to a successor if all close at about the same time", async () => {
  await using cluster = await threeMembers();
  const { a, b, c, options, peers } = cluster;
  const [first, ofB, ofC] = await Promise.all([a.start(), b.start(), c.start()]);
  const second = await a.start();
  const address = `127.0.0.1:${await freePort()}`;
  await using next = new Workers({ ...options, name: 'a', peers: { ...peers, a: address } });
  await next.start();
  // The first process leaves the vote to the second one, which begins to close before the lock is free.
  const mark = join(a.dir, 'processes', 'vote-due');
  const closed = [a.end(first, 'close')];
  await vi.waitFor(() => expect(existsSync(mark)).toBe(true), { ...SOON, interval: 1 });
  first.signal('SIGSTOP');
  closed.push(a.end(second, 'close'));
  await Promise.race([closed[1], sleep(1_000)]);
  first.signal('SIGCONT');
  await Promise.all(closed);
  // b may learn of the handover a moment later. Kill c before waiting for that: otherwise b and c could move the vote
  // themselves, and the test would pass even if `close()` had not moved it.
  await ofC.kill();
  await vi.waitFor(async () => {
    const voters = (await ofB.ask<StoreStatus>('status')).peers.filter(({ hasVote }) => hasVote);
    expect(voters.map((voter) => voter.address).sort()).toEqual([address, peers.b, peers.c].sort());
  }, SOON);
  expect(await second.ask('unsafeCloses')).toEqual([]);
  expect(existsSync(mark)).toBe(false);
});

test('call errors name the active process while it is paused', async () => {
  await using workers = new Workers();
  const first = await workers.start();
  await using store = await open({ dir: workers.dir, timeoutMs: 2_000, readLeases: false });
  first.signal('SIGSTOP');
  const outcomes = await Promise.allSettled([store.set('k', 'v'), store.get('k')]);
  await workers.end(first, 'kill');
  const message = expect.stringMatching(/is in use by process \d+ .* does not reply.*must not be paused/);
  expect(outcomes).toMatchObject(outcomes.map(() => ({ reason: { code: 'NO_QUORUM', message } })));
});
