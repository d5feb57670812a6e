/** Processes that are started from copies of one directory, as after `COPY . .` in a Dockerfile (rule I6). */
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type OpenOptions, open, type Store } from 'holdfast';
import { expect, onTestFinished, test, vi } from 'vitest';
import { freeAddress, freePeers, TestCluster, temporaryDirectory } from '../support/cluster.js';

vi.setConfig({ testTimeout: 60_000 });

const IS_A_COPY = { code: 'FOREIGN', message: expect.stringMatching(/is a copy of .* has served longer/) };

async function start(options: OpenOptions): Promise<Store> {
  const store = await open({ ...options, on: { refused() {}, fault() {} } });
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

test.each(['named', 'discovered'] as const)('of three %s copies, only the first one opens', async (kind) => {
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
  'of three %s copies that start together, one continues',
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

test('a restart does not make the original lose against a copy that is already running', async () => {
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

test('the processes that have joined the losing copy do not bring its data into the cluster of the winner', async () => {
  const [first = '', second = ''] = await bake(2);
  const [a = '', ...others] = await Promise.all([1, 2, 3, 4].map(freeAddress));
  // At first, the lists do not show the winner and the others to each other.
  let [own, theirs] = [[a], others];
  const winner = await start({ listen: a, peers: () => own, dir: first });
  const [lost = {}, ...empty] = others.map((listen, at) => {
    return { listen, peers: () => theirs, listLagMs: 0, dir: at === 0 ? second : `${second}-${at}` };
  });
  const loser = await start(lost);
  const followers = await Promise.all(empty.map(start));
  await Promise.all([winner.set('key', 'winner'), loser.set('key', 'loser')]);
  const stopped = [loser, ...followers];
  const faults = stopped.map((store) => new Promise((resolve) => store.on('fault', resolve)));
  own = theirs = [a, ...others];
  const hasJoinedCopy = { code: 'LOST_STATE', message: expect.stringContaining('a copy') };
  expect(await Promise.all(faults)).toMatchObject([IS_A_COPY, hasJoinedCopy, hasJoinedCopy]);
  await Promise.all(stopped.map((store) => store.close()));
  await expect(start(lost).then(() => 'open')).rejects.toMatchObject(IS_A_COPY);
  expect(await (await start(empty[0] ?? {})).get('key')).toBe('winner');
});

test('a copy of a member with the same options stops, and does not disturb the cluster', async () => {
  const lost: string[] = [];
  await using cluster = await TestCluster.open({
    durable: true,
    on: { refused() {}, peer: ({ name, up }) => void (up || lost.push(name)) },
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
