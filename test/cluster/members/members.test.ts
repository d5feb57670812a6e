/** Peers join, leave, lose their data and change address in a running cluster. */
import { rmSync } from 'node:fs';
import { type OpenOptions, open, type Store } from 'holdfast';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { freeAddress, freePeers, TestCluster, temporaryDirectory } from '../../support/cluster.ts';

/** Each test starts up to ten peers. */
vi.setConfig({ testTimeout: 60_000 });

const extra: Store[] = [];
afterEach(async () => {
  await Promise.all(extra.splice(0).map((store) => store.close()));
});

/** Opens another process of the cluster, which the test closes. */
async function join(cluster: TestCluster, options: OpenOptions): Promise<Store> {
  const { peers } = cluster.options('a');
  const store = await open({ shards: cluster.options('a').shards ?? 1, peers: peers ?? {}, ...options });
  extra.push(store);
  return store;
}

/** Waits until the peer may stop, as a deployment does. */
async function safeToStop(store: Store): Promise<void> {
  while (!(await store.safeToStop())) await new Promise((resolve) => setTimeout(resolve, 20));
}

const namesOf = async (store: Store) =>
  (await store.members.list()).filter(({ isMember }) => isMember).map(({ name }) => name);

describe("an empty peer with a member's name", () => {
  test('takes its place: a cluster without directories survives rolling restarts (C4)', async () => {
    await using cluster = await TestCluster.open({ shards: 3 });
    const keys = ['k1', 'k2', 'k3', 'k4'];
    await Promise.all(keys.map((key) => cluster.store('a').set(key, key)));
    for (const name of ['a', 'b', 'c']) {
      await safeToStop(cluster.store(name));
      await cluster.stop(name);
      await cluster.start(name);
      expect(await cluster.store(name).incr('restarts')).toBeGreaterThan(0);
    }
    expect(await Promise.all(keys.map((key) => cluster.store('a').get(key)))).toEqual(keys);
    expect(await cluster.store('b').get('restarts')).toBe('3');
  });

  test('copies the data and votes, after its directory is lost (C4; TC1)', async () => {
    await using cluster = await TestCluster.open({ durable: true });
    await cluster.store('a').set('k', 'before');
    await cluster.stop('b');
    rmSync(cluster.dir('b'), { recursive: true });
    await cluster.start('b');
    expect(cluster.store('b').local.get('k')).toBe('before');
    await safeToStop(cluster.store('c'));
    await cluster.stop('c');
    await cluster.store('a').set('k', 'after');
    expect(await cluster.store('b').get('k')).toBe('after');
  });

  test('does not bootstrap a new cluster while another peer has data (TC2)', async () => {
    await using cluster = await TestCluster.open({ durable: true });
    await cluster.store('a').set('k', 'kept');
    for (const name of ['b', 'c']) {
      await cluster.stop(name);
      rmSync(cluster.dir(name), { recursive: true });
    }
    const reopen = (name: string) => open({ ...cluster.options(name), openTimeoutMs: 5_000 });
    const both = await Promise.allSettled(['b', 'c'].map(reopen));
    expect(both.map((result) => result.status === 'rejected' && result.reason.code)).toEqual([
      'NO_QUORUM',
      'NO_QUORUM',
    ]);
    expect(cluster.store('a').local.get('k')).toBe('kept');
  });
});

describe('a replica', () => {
  test('has all data, sends writes to the leaders, and has no vote (C9)', async () => {
    await using cluster = await TestCluster.open({ shards: 2 });
    await cluster.store('a').set('k', '1');
    const replicas = await Promise.all([1, 2].map(() => join(cluster, { replica: true })));
    for (const replica of replicas) {
      expect(replica.local.get('k')).toBe('1');
      await replica.incr('n');
    }
    expect(await cluster.store('b').get('n')).toBe('2');
    expect(await namesOf(cluster.store('c'))).toEqual(['a', 'b', 'c']);
    await expect.poll(() => cluster.store('a').members.list()).toHaveLength(5);
  });
});

describe('store.members', () => {
  test('adds, replaces and removes members (TC8)', async () => {
    await using cluster = await TestCluster.open({ durable: true, shards: 2 });
    const [a, b] = [cluster.store('a'), cluster.store('b')];
    await a.set('k', '1');
    const peers = { ...cluster.options('a').peers, d: await freeAddress(), e: await freeAddress() };
    const d = await join(cluster, { name: 'd', peers, dir: cluster.dir('d') });
    expect(await namesOf(a)).toEqual(['a', 'b', 'c']);
    await b.members.add('d');
    expect(await namesOf(b)).toEqual(['a', 'b', 'c', 'd']);
    await expect.poll(() => namesOf(a)).toEqual(['a', 'b', 'c', 'd']);
    const e = await join(cluster, { name: 'e', peers, dir: cluster.dir('e') });
    await e.members.replace('c', 'e');
    await a.members.remove('b');
    while ((await namesOf(d)).join() !== 'a,e,d') await new Promise((resolve) => setTimeout(resolve, 10));
    await Promise.all([cluster.stop('b'), cluster.stop('c')]);
    expect(await d.incr('k')).toBe(2);
    await safeToStop(a);
    await cluster.stop('a');
    expect(await e.incr('k')).toBe(3);

    // A start without a majority names the members of today, not the initial members. On a busy machine, the first
    // attempts end before the directory is read.
    await Promise.all([d.close(), e.close()]);
    let attempts = 0;
    const failure = () => cluster.start('a', { openTimeoutMs: 500 * 2 ** attempts++ }).catch(String);
    await expect
      .poll(failure, { timeout: 30_000 })
      .toMatch(/Members: a .*; e \(.*cannot be reached.*; d \(.*cannot be reached/);
  });

  test('a spare replaces a member that stays down, which can later be promoted again (C8)', async () => {
    await using cluster = await TestCluster.open({ replaceAfterMs: 1_000, autoHeal: false });
    const a = cluster.store('a');
    await join(cluster, { name: 'reader', replica: true });
    await join(cluster, { name: 'd', peers: { ...cluster.options('a').peers, d: await freeAddress() } });
    await cluster.stop('c');
    await expect.poll(() => namesOf(a), { timeout: 30_000 }).toEqual(['a', 'b', 'd']);
    await expect(a.members.promote('reader')).rejects.toThrow('never votes');
    await cluster.start('c');
    await a.members.promote('c');
    await expect.poll(() => namesOf(a), { timeout: 30_000 }).toEqual(['a', 'b', 'd', 'c']);
  });

  test('reports the reason if a change is not complete', async () => {
    await using cluster = await TestCluster.open({ timeoutMs: 500 });
    const a = cluster.store('a');
    await expect(a.members.add('d', '127.0.0.1:1')).rejects.toMatchObject({
      code: 'TIMEOUT',
      message: expect.stringContaining('d is not connected'),
    });
    await expect(a.members.replace('x', 'd')).rejects.toMatchObject({ code: 'NOT_FOUND' });
    await expect(a.members.promote('e')).rejects.toThrow('e is not connected');
    expect(() => a.members.add('')).toThrow(TypeError);
    expect(() => a.members.add('e', 'no port')).toThrow(TypeError);
    expect(await a.members.remove('d')).toBe(true);
    expect(await a.members.remove('d')).toBe(false);
    expect(await namesOf(a)).toEqual(['a', 'b', 'c']);
  });
});

describe('a single-process store', () => {
  test('becomes a cluster when members are added', async () => {
    const { path, remove } = temporaryDirectory();
    try {
      const alone = await open({ name: 'a', dir: `${path}/a` });
      await alone.set('k', '1');
      await alone.close();
      const peers = await freePeers(['a', 'b', 'c']);
      const start = (name: string) => open({ name, dir: `${path}/${name}`, peers });
      const [a, ...others] = await Promise.all([start('a'), start('b'), start('c')]);
      extra.push(...others);
      await a.members.add('b');
      await a.members.add('c');
      await safeToStop(a);
      await a.close();
      expect(await others[0]?.incr('k')).toBe(2);
      await Promise.all(others.map((store) => store.close()));
    } finally {
      remove();
    }
  });
});

describe('a peer', () => {
  test('is found at its new address without restarting the others', async () => {
    await using cluster = await TestCluster.open({ durable: true });
    const [a, address] = [cluster.store('a'), await freeAddress()];
    await cluster.stop('c');
    const { dir = '' } = cluster.options('c');
    const c = await join(cluster, { name: 'c', dir, peers: { ...cluster.options('c').peers, c: address } });
    await a.set('k', '1');
    expect(await c.get('k')).toBe('1');
    const addressOf = async () => (await a.members.list()).find(({ name }) => name === 'c')?.address;
    while ((await addressOf()) !== address) await new Promise((resolve) => setTimeout(resolve, 10));
    await c.close();
  });

  test('finds the others after all addresses have changed', async () => {
    await using cluster = await TestCluster.open({ durable: true });
    await cluster.store('a').set('k', '1');
    await Promise.all(cluster.names.map((name) => cluster.stop(name)));
    const peers = await freePeers(cluster.names);
    const moved = cluster.names.map((name) => open({ ...cluster.options(name), peers }));
    extra.push(...(await Promise.all(moved)));
    expect(await extra[0]?.get('k')).toBe('1');
    // The cluster removes the directories.
    await Promise.all(extra.map((store) => store.close()));
  });

  test('is not safe to stop while another one is down', async () => {
    await using cluster = await TestCluster.open();
    const a = cluster.store('a');
    await safeToStop(a);
    await cluster.stop('b');
    while (await a.safeToStop()) await new Promise((resolve) => setTimeout(resolve, 10));
    await cluster.start('b');
    await safeToStop(a);
  });
});
