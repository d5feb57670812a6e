/** Locks, feeds and replicas must not mistake a new entry for a lost entry with the same index (rules P4 and P5). */
import { cpSync, renameSync, rmSync } from 'node:fs';
import { open, type Store, type StoreStatus } from 'holdfast';
import { Redis } from 'ioredis';
import { describe, expect, test } from 'vitest';
import { run } from '../../cli/run-cli.ts';
import { type ClusterOptions, freeAddress, TestCluster, temporaryDirectory } from '../../support/cluster.ts';
import { IS_LONG, variants } from '../../support/effort.ts';
import { PeerProcess, ProcessCluster } from '../../support/processes.ts';

const PATIENT = { timeout: 20_000 };
const HOUR = { ttlMs: 3_600_000 };
const POSITION_LOST = { code: 'POSITION_LOST' };
const LOST_STATE = { code: 'LOST_STATE', message: expect.stringContaining('that the cluster has lost') };

/** Opens a cluster whose only voter is `a`, with a fixed port for light clients. */
async function openVoter(options: ClusterOptions = {}): Promise<TestCluster> {
  const resp = { port: Number((await freeAddress()).split(':')[1]) };
  return TestCluster.open({ names: ['a'], durable: true, resp, ...options });
}

/**
 * Copies the directory of the running voter. The result starts the voter again from that copy. As after a power failure,
 * it keeps its term and loses the later entries.
 */
function prepareLoss(cluster: TestCluster): () => Promise<Store> {
  const dir = cluster.dir('a');
  cpSync(dir, `${dir}-synced`, { recursive: true });
  return async () => {
    await cluster.stop('a');
    rmSync(dir, { recursive: true });
    renameSync(`${dir}-synced`, dir);
    return cluster.start('a');
  };
}

/** Appends entries that change no key. */
async function advanceLog(store: Store, entries: number): Promise<void> {
  for (let i = 0; i < entries; i++) await store.del('missing');
}

async function firstChange(store: Store, after: string | undefined): Promise<string | null | undefined> {
  using feed = await store.changes('*', { after });
  return (await feed.next()).value?.key;
}

describe('a lock', PATIENT, () => {
  test('gets a higher token than an owner whose entry was lost, and that owner cannot extend it', async () => {
    await using cluster = await openVoter();
    await using client = await open({ connect: cluster.respAddress('a') });
    await (await client.lock('job', HOUR)).release();
    const lose = prepareLoss(cluster);
    const lost = await client.lock('job', HOUR);
    const next = await (await lose()).lock('job', { ...HOUR, waitMs: 0 });
    expect(next.token).toBeGreaterThan(lost.token);
    expect([await lost.extend(), await lost.release(), await next.extend()]).toEqual([false, false, true]);
  });

  test('gets a higher token if it was requested before the lost one', async () => {
    await using cluster = await openVoter();
    const { peers } = cluster.options('a');
    const dir = cluster.dir('a');
    await using replica = await open({ peers, replica: true });
    await (await replica.lock('job', HOUR)).release();
    await cluster.stop('a');
    const waiting = replica.lock('job', HOUR);

    // Meanwhile the voter runs where the replica cannot reach it, and all that it writes there is lost.
    cpSync(dir, `${dir}-lost`, { recursive: true });
    await using hidden = await open({ name: 'a', peers, dir: `${dir}-lost`, listen: await freeAddress() });
    const lost = await hidden.lock('job', { ...HOUR, waitMs: 0 });
    await hidden.close();
    await cluster.start('a');
    expect((await waiting).token).toBeGreaterThan(lost.token);
  });
});

describe('a feed', PATIENT, () => {
  test.each([
    { log: 'is still shorter', entries: 0 },
    { log: 'has passed its index without a change', entries: 10 },
  ])('refuses the position of a lost entry if the new log $log', async ({ entries }) => {
    await using cluster = await openVoter();
    const before = cluster.store('a');
    await before.set('kept', 1);
    const kept = (await before.changes()).position;
    const lose = prepareLoss(cluster);
    using feed = await before.changes();
    for (let i = 0; i < 5; i++) await before.set('lost', i);
    for (let i = 0; i < 5; i++) await feed.next();
    const positions = [feed.position, (await before.changes()).position];

    const store = await lose();
    await advanceLog(store, entries);
    if (entries > 0) await store.set('new', 1);
    for (const after of positions)
      await expect(firstChange(store, after)).rejects.toMatchObject(POSITION_LOST);
    await store.set('new', 2);
    expect(await firstChange(store, kept)).toBe('new');
  });

  test('on a light client terminates when the client reconnects after the loss', async () => {
    await using cluster = await openVoter();
    await using client = await open({ connect: cluster.respAddress('a') });
    const lose = prepareLoss(cluster);
    const feed = await client.changes('*', { after: (await cluster.store('a').changes()).position });
    await advanceLog(client, 5);
    await client.set('lost', 1);
    expect((await feed.next()).value?.key).toBe('lost');
    await lose();
    await expect(feed.next()).rejects.toMatchObject(POSITION_LOST);
  });
});

describe('a replica', PATIENT, () => {
  const statusOf = async (replica: PeerProcess) => (await replica.ask<StoreStatus>('status')).shards[0];

  test.each(
    variants(
      [
        { isLost: true, by: 'entries' },
        { isLost: true, by: 'a snapshot' },
        { isLost: false, by: 'a snapshot' },
      ],
      [{ isLost: false, by: 'entries' }],
    ),
  )('that returns by $by is faulted if it has applied a lost entry: $isLost', async ({ isLost, by }) => {
    using temporary = temporaryDirectory();
    await using cluster = await openVoter({ snapshotLogBytes: 20_000 });
    const replica = new PeerProcess(temporary.path);
    await using _ = { [Symbol.asyncDispose]: () => replica.kill() };
    await replica.ask('open', { peers: cluster.options('a').peers, replica: true });
    await replica.ask('call', 'SET', 'k', 'kept');
    const lose = prepareLoss(cluster);
    if (isLost) await replica.ask('call', 'SET', 'k', 'lost');
    replica.signal('SIGSTOP');

    const store = await lose();
    await store.set('k', 'new');
    if (by === 'a snapshot') {
      for (let i = 0; i < 50; i++) await store.set('large', Buffer.alloc(5_000));
      await expect
        .poll(async () => (await store.status()).shards[0]?.snapshotIndex, PATIENT)
        .toBeGreaterThan(20);
    }
    replica.signal('SIGCONT');
    const read = replica.ask('call', 'GET', 'k');
    if (isLost) {
      await expect(read).rejects.toMatchObject(LOST_STATE);
      return;
    }
    expect([await read, await replica.ask('call', 'INCR', 'n')]).toEqual(['new', 1]);
    expect(((await statusOf(replica))?.snapshotIndex ?? 0) > 0).toBe(by === 'a snapshot');
  });
});

test.runIf(IS_LONG)(
  'a roll call that loses writes invalidates their locks, positions and replicas',
  {
    timeout: 90_000,
  },
  async () => {
    using temporary = temporaryDirectory();
    await using cluster = await ProcessCluster.open({ durable: false, resp: { port: 0 } });
    const peers = Object.fromEntries(cluster.names.map((name) => [name, cluster.address(name)]));
    await using current = await open({ peers, replica: true });
    const lagging = new PeerProcess(temporary.path);
    await using _ = { [Symbol.asyncDispose]: () => lagging.kill() };
    await lagging.ask('open', { peers, replica: true });
    await (await current.lock('job', HOUR)).release();
    const kept = (await current.changes()).position;
    await lagging.ask('call', 'INCR', 'n');
    await cluster.peer('c').ask('call', 'GET', 'n');

    // A paused process still receives what fits into its sockets, but the leader sends it at most 8 MiB (rule R3).
    const paused = [cluster.peer('c'), lagging];
    for (const peer of paused) peer.signal('SIGSTOP');
    await current.set('filler', Buffer.alloc(10_000_000));
    const lost = await current.lock('job', HOUR);
    const { position } = await current.changes();
    const fault = new Promise((resolve) => current.on('fault', resolve));
    await Promise.all(['a', 'b'].map((name) => cluster.peer(name).kill()));
    for (const peer of paused) peer.signal('SIGCONT');
    await Promise.all(['a', 'b'].map((name) => cluster.start(name)));

    expect(await fault).toMatchObject(LOST_STATE);
    await using client = await open({ connect: await cluster.respAddress('c') });
    expect((await client.lock('job', { ...HOUR, waitMs: 0 })).token).toBeGreaterThan(lost.token);
    await expect(firstChange(client, position)).rejects.toMatchObject(POSITION_LOST);
    expect(await firstChange(client, kept)).toBe('n');
    expect(await lagging.ask('call', 'INCR', 'n')).toBe(2);

    // The term has jumped by a multiple of 10^9, and each report shows all of its digits.
    expect((await run(['status', '--peer', cluster.address('c')])).stdout).toMatch(/\b\d000000\d{3}\b/);
    const redis = new Redis(await cluster.respAddress('c'));
    const replies = Promise.all([redis.call('SENTINEL', 'MASTERS'), redis.call('CLUSTER', 'INFO')]);
    const [masters, info] = await replies.finally(() => redis.disconnect());
    expect(String(masters)).toMatch(/config-epoch,\d000000\d{3},/);
    expect(info).toMatch(/cluster_current_epoch:\d000000\d{3}\r/);
  },
);
