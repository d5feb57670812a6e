/** Processes that are started from copies of one directory, as after `COPY . .` in a Dockerfile (rule I6). */
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type OpenOptions, open, type Store } from 'holdfast';
import { expect, onTestFinished, test, vi } from 'vitest';
import { freeAddress, freePeers, TestCluster, temporaryDirectory } from '../../support/cluster.ts';

import { PeerProcess } from '../../support/processes.ts';

vi.setConfig({ testTimeout: 60_000 });

const IS_A_COPY = {
  code: 'FOREIGN',
  message: expect.stringMatching(/copies of one data directory.* has (served longer|a working)/),
};

async function start(options: OpenOptions): Promise<Store> {
  const store = await open({ ...options, on: { refused() {}, fault() {}, optionsDiffer() {} } });
  onTestFinished(() => store.close());
  return store;
}

/** Runs a single store once, and returns copies of its directory. */
async function bake(count: number, options: OpenOptions = {}): Promise<string[]> {
  const parent = temporaryDirectory();
  onTestFinished(parent.remove);
  const image = join(parent.path, 'image');
  await using store = await open({ ...options, dir: image });
  await store.set('key', 'baked');
  await store.close();
  const copies = Array.from({ length: count }, (_, at) => join(parent.path, `${at}`));
  for (const copy of copies) cpSync(image, copy, { recursive: true });
  return copies;
}

/** Returns the options of three processes. */
const DEPLOYMENTS = {
  async named(): Promise<OpenOptions[]> {
    const peers = await freePeers(['a', 'b', 'c']);
    return Object.keys(peers).map((name) => ({ name, peers }));
  },
  async discovered(): Promise<OpenOptions[]> {
    const addresses = await Promise.all([freeAddress(), freeAddress(), freeAddress()]);
    return addresses.map((listen) => ({ listen, peers: () => addresses }));
  },
};

test.each(['named', 'discovered'] as const)('only the first of three %s copies opens', async (kind) => {
  const [dirs, options] = [await bake(3), await DEPLOYMENTS[kind]()];
  const first = await start({ ...options[0], dir: dirs[0] });
  expect(await first.incr('counter')).toBe(1);
  for (const at of [1, 2])
    await expect(start({ ...options[at], dir: dirs[at] }).then(() => 'open')).rejects.toMatchObject(
      IS_A_COPY,
    );
  expect(await first.incr('counter')).toBe(2);

  // The files are still there, and the advice of the error works.
  await using alone = await open({ dir: dirs[1] });
  expect(await alone.get('key')).toBe('baked');
  const emptied = await start({ ...options[2], dir: `${dirs[2]}-empty` });
  expect(await emptied.get('counter')).toBe('2');
});

test.each(['named', 'discovered'] as const)(
  'one of three %s copies survives a simultaneous start',
  async (kind) => {
    const [dirs, options] = [await bake(3), await DEPLOYMENTS[kind]()];
    const stores = options.map((own, at) => start({ ...own, dir: dirs[at] }));
    const serving = async () => {
      const results = await Promise.allSettled(stores.map(async (store) => (await store).incr('counter')));
      return results.filter(({ status }) => status === 'fulfilled').length;
    };
    await expect.poll(serving).toBe(1);
    await sleep(500);
    expect(await serving()).toBe(1);
  },
);

test('a restart does not make the original lose to a copy that is already running', async () => {
  const [[original, stale], [a, b]] = [await bake(2), await DEPLOYMENTS.named()];
  const before = await start({ ...a, dir: original });
  await before.set('key', 'new');
  await sleep(4_000);
  await before.close();

  const copy = await start({ ...b, dir: stale });
  const fault = new Promise((resolve) => copy.on('fault', resolve));
  const after = await start({ ...a, dir: original });
  expect(await fault).toMatchObject(IS_A_COPY);
  expect(await after.get('key')).toBe('new');
});

/** Starts two copies that do not list each other. The first one is alone, and the second one grows to three voters. */
async function growApart() {
  const [first = '', second = ''] = await bake(2);
  const [address = '', ...others] = await Promise.all([1, 2, 3, 4].map(freeAddress));
  const lists = { lone: [address], grown: others };
  const lone = await start({ listen: address, peers: () => lists.lone, dir: first });
  const options = others.map((listen, at) => {
    return { listen, peers: () => lists.grown, listLagMs: 0, dir: at === 0 ? second : `${second}-${at}` };
  });
  const original = await start(options[0] ?? {});
  const followers = await Promise.all(options.slice(1).map(start));
  await Promise.all([lone.set('key', 'lone'), original.set('key', 'majority')]);
  const meet = () => Object.assign(lists, { lone: [address, ...others], grown: [address, ...others] });
  return { lone, original, followers, options, meet };
}

test('a lone copy that has served longer does not stop a working majority', async () => {
  const { lone, original, meet } = await growApart();
  const fault = new Promise((resolve) => lone.on('fault', resolve));
  meet();
  expect(await fault).toMatchObject({
    code: 'FOREIGN',
    message: expect.stringContaining('working majority'),
  });
  expect(await original.get('key')).toBe('majority');
});

test('a lone copy does not stop a cluster that is restarting', async () => {
  const { lone, original, followers, options, meet } = await growApart();
  await Promise.all([original, ...followers].map((store) => store.close()));
  const refusal = new Promise((resolve) => lone.on('refused', resolve));
  const fault = new Promise((resolve) => lone.on('fault', resolve));
  meet();
  const restarted = start(options[0] ?? {});
  await Promise.race([refusal, restarted]);
  await Promise.all(options.slice(1).map(start));
  expect(await (await restarted).get('key')).toBe('majority');
  expect(await fault).toMatchObject(IS_A_COPY);
});

test('processes that joined one copy refuse another, even while their own is down', async () => {
  const { original, followers, meet } = await growApart();
  await original.close();
  const refusal = new Promise((resolve) => followers.map((store) => store.on('refused', resolve)));
  meet();
  expect(await refusal).toMatchObject({
    message: expect.stringContaining('different copies of one directory'),
  });
  for (const store of followers) expect(await store.get('key')).toBe('majority');
});

test('a worker is not promoted in the losing copy', async () => {
  const [[first, dir = ''], [one, other]] = [await bake(2), await DEPLOYMENTS.discovered()];
  let list = [other?.listen ?? ''];
  await start({ ...one, peers: () => [one?.listen ?? ''], dir: first });
  await start({ ...other, peers: () => list, dir });
  const worker = new PeerProcess(dir);
  onTestFinished(() => worker.kill());
  await worker.ask('open', { dir });
  list = [...list, one?.listen ?? ''];
  await expect.poll(() => worker.ask('fault'), { timeout: 30_000 }).toMatchObject({ code: 'FOREIGN' });
});

test('a single store grows while a worker shares its directory', async () => {
  const [[dir = ''], peers] = [await bake(1), await freePeers(['a', 'b'])];
  const refusals: unknown[] = [];
  const holder = await start({ name: 'a', peers, dir });
  holder.on('refused', (event) => refusals.push(event));
  const worker = new PeerProcess(dir);
  onTestFinished(() => worker.kill());
  await worker.ask('open', { name: 'a', peers, dir });
  const added = await start({ name: 'b', peers, dir: `${dir}-b` });
  await worker.ask('call', 'SET', 'key', 'grown');
  expect(await added.get('key')).toBe('grown');
  expect(refusals).toEqual([]);
});

test('a copy that has only waited for a majority does not beat the voter that has served', async () => {
  await using cluster = await TestCluster.open({ durable: true, on: { refused() {} } });
  const dir = `${cluster.dir('a')}-copy`;
  await cluster.stop('a');
  cpSync(cluster.dir('a'), dir, { recursive: true });
  await (await cluster.start('a')).set('key', 'new');
  await sleep(1_200);
  await Promise.all(cluster.stores.map((store) => store.close()));

  const copy = start({ ...cluster.options('a'), dir, listen: await freeAddress() }).catch((error) => error);
  await sleep(4_000);
  const original = cluster.start('a');
  expect(await Promise.race([copy, original])).toMatchObject(IS_A_COPY);
  await Promise.all([original, cluster.start('b')]);
  expect(await cluster.store('a').get('key')).toBe('new');
});

test('a copy of a member with the same options stops, and does not disturb the cluster', async () => {
  const lost: string[] = [];
  await using cluster = await TestCluster.open({
    durable: true,
    on: { refused() {}, peer: ({ name, isConnected }) => void (isConnected || lost.push(name)) },
  });
  const dir = `${cluster.dir('a')}-copy`;
  await cluster.stop('a');
  cpSync(cluster.dir('a'), dir, { recursive: true });
  const original = await cluster.start('a');
  lost.length = 0;

  const copy = start({ ...cluster.options('a'), dir, listen: await freeAddress() });
  await expect(copy.then(() => 'open')).rejects.toMatchObject(IS_A_COPY);
  expect(await original.incr('counter')).toBe(1);
  expect(lost).toEqual([]);
});
