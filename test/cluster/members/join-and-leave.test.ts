/** Rollouts that use only `open()` and `close()`, in the orders that platforms call them (rules C12 to C16). */
import { join } from 'node:path';
import { type OpenOptions, open, type Store, type StoreEvents } from 'holdfast';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { run } from '../../cli/run-cli.ts';
import { freeAddress, freePeers, temporaryDirectory } from '../../support/cluster.ts';
import { variants } from '../../support/effort.ts';

vi.setConfig({ testTimeout: 90_000 });
const SOON = { timeout: 30_000 };

const stores: Store[] = [];
const directories: { remove(): void }[] = [];
const unsafeCloses: string[] = [];

afterEach(async () => {
  await Promise.all(stores.splice(0).map((store) => store.close()));
  for (const directory of directories.splice(0)) directory.remove();
  expect(unsafeCloses.splice(0)).toEqual([]);
});

function newDirectory(): string {
  const directory = temporaryDirectory();
  directories.push(directory);
  return join(directory.path, 'data');
}

/** Opens a store that the test closes at its end. Each `close()` must be safe, unless the test listens itself. */
async function start(options: OpenOptions): Promise<Store> {
  const unsafeClose = ({ message }: { message: string }) => void unsafeCloses.push(message);
  const store = await open({ ...options, on: { unsafeClose, ...options.on } });
  stores.push(store);
  return store;
}

/** Bootstraps a cluster with the key `k`. `again` opens a further process of a name, with an empty directory if `durable`. */
async function bootstrapCluster(names: readonly string[], options: OpenOptions = {}, durable = false) {
  const peers = await freePeers(names);
  const again = (name: string, more: OpenOptions = {}) =>
    start({ name, peers, ...(durable && { dir: newDirectory() }), ...options, ...more });
  const initialMembers = (await Promise.all(names.map((name) => again(name)))) as [Store, Store, Store];
  await initialMembers[0].set('k', 'kept');
  return { peers, again, initialMembers };
}

const votersOf = async (store: Store) =>
  (await store.members.list()).filter(({ hasVote }) => hasVote).map(({ name }) => name);

async function expectWorking(store: Store): Promise<void> {
  expect(await store.get('k')).toBe('kept');
  await Promise.all(['k1', 'k2', 'k3'].map((key) => store.incr(key)));
}

describe('a rolling restart', () => {
  test.each(
    variants(
      [['three members without a directory', ['a', 'b', 'c'], false]],
      [
        ['two members without a directory', ['a', 'b'], false],
        ['three members with a new directory each time', ['a', 'b', 'c'], true],
      ],
    ),
  )('preserves a cluster of %s', async (_, names, durable) => {
    const { again, initialMembers } = await bootstrapCluster(names, { shards: 3 }, durable);
    for (const old of initialMembers) {
      await old.close();
      const next = await again(old.name);
      expect(await votersOf(next)).toEqual(names);
    }
    await expectWorking(stores.at(-1) as Store);
  });

  test('survives two peers closing together, and reports the missing votes', async () => {
    const { again, initialMembers } = await bootstrapCluster(['a', 'b', 'c'], { shards: 2 });
    const [a, b, c] = initialMembers;
    const events: StoreEvents['voters'][0][] = [];
    c.on('voters', (event) => events.push(event));
    await Promise.all([a.close(), b.close()]);
    await expectWorking(c);
    await expect.poll(() => events.at(-1), SOON).toEqual({ voters: ['c'], members: ['a', 'b', 'c'] });
    const [next] = await Promise.all([again('a'), again('b')]);
    await c.close();
    await expectWorking(next);
  });

  test('does not leave a process as a voter after its open() is aborted', async () => {
    const { again, initialMembers } = await bootstrapCluster(['a', 'b']);
    const [a, b] = initialMembers;
    await b.close();
    for (const event of ['peer', 'leader', 'voters'] as const) {
      const abort = new AbortController();
      const opening = again('b', { signal: abort.signal, on: { [event]: () => abort.abort() } });
      await opening.then(
        (store) => store.close(),
        () => {},
      );
      await expectWorking(a);
    }
  });

  test('lets a spare replace a member that has left', async () => {
    const { peers, again, initialMembers } = await bootstrapCluster(['a', 'b', 'c'], {
      replaceAfterMs: 1_000,
      autoHeal: false,
    });
    const spare = await again('d', { peers: { ...peers, d: await freeAddress() } });
    await initialMembers[2].close();
    await expect.poll(() => votersOf(spare), SOON).toEqual(['a', 'b', 'd']);
  });
});

describe('opening the new process before the old one closes', () => {
  test.each(
    variants(
      [['two members with directories', ['a', 'b'], true]],
      [['three members without a directory', ['a', 'b', 'c'], false]],
    ),
  )('moves a cluster of %s to new addresses', async (_, names, durable) => {
    const { peers, again, initialMembers } = await bootstrapCluster(
      names,
      { shards: 2, autoHeal: false },
      durable,
    );
    for (const old of initialMembers) {
      // The new process does not know the address of the old one, which leads.
      await Promise.allSettled(stores.map((store) => store.transfer(0, old.name)));
      peers[old.name] = await freeAddress();
      const next = await again(old.name);
      expect(next.local.get('k')).toBe('kept');
      await old.close();
      const member = async () => (await next.members.list()).filter(({ name }) => name === old.name);
      await expect
        .poll(member, SOON)
        .toMatchObject([{ hasVote: true, isConnected: true, address: peers[old.name] }]);
    }
    await expectWorking(stores.at(-1) as Store);
  });

  test('shows both processes with the same name in holdfast status', async () => {
    const { peers, again } = await bootstrapCluster(['a'], { autoHeal: false });
    const address = await freeAddress();
    // A process finds its namesake through another member.
    await again('b', { peers: { ...peers, b: await freeAddress() } });
    const b = (await stores[0]?.members.list())?.find(({ name }) => name === 'b')?.address ?? '';
    await again('a', { peers: { a: address, b } });
    const { stdout } = await run(['status', '--json', '--peer', address]);
    expect(JSON.parse(stdout).peers).toHaveLength(3);
  });

  test('moves all members simultaneously, although the new processes know only the old ones', async () => {
    const { peers, again, initialMembers } = await bootstrapCluster(['a', 'b', 'c'], { autoHeal: false });
    const moved = async ({ name }: Store) =>
      again(name, { peers: { ...peers, [name]: await freeAddress() } });
    const next = await Promise.all(initialMembers.map(moved));
    await Promise.all(initialMembers.map((store) => store.close()));
    for (const store of next) await expectWorking(store);
  });
});

test('draining peers with directories wait for a peer that is still working, but not for each other', async () => {
  const [a, b, c] = (await bootstrapCluster(['a', 'b', 'c'], {}, true)).initialMembers;
  await a.close();
  for (const store of [b, c]) store.health.drain();
  await expect.poll(() => b.safeToStop(), SOON).toBe(false);
  await expectWorking(c);
  expect(await b.safeToStop()).toBe(false);

  await expect.poll(() => c.safeToStop(), SOON).toBe(true);
  await c.close();
  await expect.poll(() => b.safeToStop(), SOON).toBe(true);
});

describe('a single store', () => {
  test('grows into a cluster under any name', async () => {
    const dir = newDirectory();
    const alone = await start({ dir });
    await alone.set('k', 'kept');
    expect(await alone.safeToStop()).toBe(true);
    await alone.close();
    const peers = await freePeers(['a', 'b', 'c']);
    const [a, b] = await Promise.all([
      start({ name: 'a', peers, dir: newDirectory() }),
      start({ name: 'b', peers, dir }),
      start({ name: 'c', peers, dir: newDirectory() }),
    ]);
    await expect.poll(() => votersOf(a), SOON).toEqual(['a', 'b', 'c']);
    await b.close();
    await expectWorking(a);
    await expect(open({ name: 'x', dir })).rejects.toThrow('belongs to peer b');
    await expect(open({ dir })).rejects.toThrow('the name option is missing; set name (--name) to b');
  });

  /** Returns a cluster of three that began with a, after a has closed. */
  async function grown() {
    const peers = await freePeers(['a', 'b', 'c']);
    const alone = { name: 'a', peers: { a: peers.a as string }, autoHeal: false } as const;
    const a = await start(alone);
    await a.set('k', 'kept');
    const [b] = await Promise.all([
      start({ ...alone, name: 'b', peers }),
      start({ ...alone, name: 'c', peers }),
    ]);
    for (const name of ['b', 'c']) await a.members.add(name);
    await a.close();
    return { alone, b };
  }

  test('that has grown rejoins its cluster, even if its peers option lists only itself', async () => {
    const { alone, b } = await grown();
    const a = await start(alone);
    expect([await a.incr('n'), await b.incr('n')]).toEqual([1, 2]);
  });

  test('that bootstrapped a second cluster is faulted when the first one reaches it', async () => {
    const { alone, b } = await grown();
    const dir = newDirectory();
    // It bootstraps its cluster while the others cannot reach it.
    await (await start({ ...alone, dir, listen: await freeAddress() })).close();
    const fault = new Promise(
      (resolve) => void start({ ...alone, dir, on: { fault: resolve } }).catch(resolve),
    );
    expect(await fault).toMatchObject({
      code: 'FOREIGN',
      message: expect.stringContaining('a second cluster'),
    });
    await expectWorking(b);
  });
});

test('a replica does not prevent a new cluster, and is faulted', async () => {
  const { again, initialMembers } = await bootstrapCluster(['a', 'b', 'c']);
  const replica = await again('r', { replica: true });
  const fault = new Promise((resolve) => replica.on('fault', resolve));
  await Promise.all(initialMembers.map((store) => store.close()));
  const [a] = await Promise.all(['a', 'b', 'c'].map((name) => again(name)));
  expect(await a?.get('k')).toBe(null);
  expect(await fault).toMatchObject({
    code: 'FOREIGN',
    message: expect.stringContaining('belong to a new one'),
  });
});

test('members are listed at their current addresses as soon as open() resolves', async () => {
  const dirs = { a: newDirectory(), b: newDirectory() };
  for (const _ of [1, 2]) {
    const peers = await freePeers(['a', 'b']);
    const both = await Promise.all(Object.entries(dirs).map(([name, dir]) => start({ name, peers, dir })));
    for (const store of both)
      expect((await store.members.list()).map(({ address }) => address)).toEqual([peers.a, peers.b]);
    await Promise.all(both.map((store) => store.close()));
  }
});

describe('the error from open()', () => {
  test('at the first start names the peers that are missing', async () => {
    const peers = await freePeers(['a', 'b']);
    await expect(start({ name: 'a', peers, openTimeoutMs: 3_000 })).rejects.toThrow(
      /^no peer with data is connected.*a \(this process\) is running; b \(.*\) cannot be reached.*Start b/,
    );
  });

  test('leads with the lost majority and suggests recover, which lets the waiting process join', async () => {
    const { again, initialMembers } = await bootstrapCluster(['a', 'b'], { shards: 3 }, true);
    const [a, b] = initialMembers;
    await expect(a.members.recover()).rejects.toThrow('needs no recovery');
    await b.close();
    const reasons: string[] = [];
    const opening = again('b', { on: { waiting: ({ reason }) => reasons.push(reason) } });
    await expect
      .poll(() => reasons.at(-1), SOON)
      .toMatch(
        /^the majority of the cluster is lost, because b restarted.*a \(.*\) is running as a voter; b \(this process\) is running without its former vote.*holdfast recover --peer/,
      );
    expect((await a.members.recover()).stalenessMs).toBeGreaterThan(4_000);
    await expectWorking(await opening);
  });
});
