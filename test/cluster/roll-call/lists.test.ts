/**
 * Which processes become voters with a fixed list, and which cluster survives when two meet (rules C8, C12
 * and C16).
 */
import { join } from 'node:path';
import { type OpenOptions, open, type Store } from 'holdfast';
import { afterEach, expect, test, vi } from 'vitest';
import { freeAddress, freePeers, temporaryDirectory } from '../../support/cluster.ts';
import { ProcessCluster } from '../../support/processes.ts';

vi.setConfig({ testTimeout: 90_000 });
const SOON = { timeout: 30_000 };
const NAMES = ['a', 'b', 'c'];

const stores: Store[] = [];
const warnings: string[] = [];

afterEach(async () => {
  await Promise.all(stores.splice(0).map((store) => store.close()));
  warnings.length = 0;
});

async function start(options: OpenOptions): Promise<Store> {
  const warn = ({ message }: { message: string }) => void warnings.push(message);
  const on = { unlisted: warn, unsafeClose: warn, ...options.on };
  const store = await open({ ...options, on });
  stores.push(store);
  return store;
}

const startAll = (names: readonly string[], options: (name: string) => OpenOptions) =>
  Promise.all(names.map((name) => start({ name, ...options(name) }))) as Promise<[Store, Store, Store]>;

const votersOf = async (store: Store) =>
  (await store.members.list()).filter(({ hasVote }) => hasVote).map(({ name }) => name);

test('a process gets no vote until every voter lists it', async () => {
  const peers = await freePeers(NAMES);
  const initialMembers = await startAll(NAMES, () => ({ peers, timeoutMs: 2_000 }));
  const longer = { ...peers, d: await freeAddress() };
  const d = await start({ name: 'd', peers: longer });
  const reason = new RegExp(`the peers option of . is missing ${longer.d}, the address of d`);
  expect(warnings).toEqual([expect.stringMatching(reason)]);
  expect(warnings[0]).toMatch(/DNS name or a function.*autoHeal: false/);
  await expect(initialMembers[0].members.add('d')).rejects.toThrow(reason);

  for (const old of initialMembers) {
    expect(await votersOf(d)).not.toContain('d');
    await old.close();
    await start({ name: old.name, peers: longer });
  }
  await expect.poll(() => votersOf(d), SOON).toContain('d');
});

test('a member whose list omits a voter does not open', async () => {
  const peers = await freePeers(NAMES);
  const [a, , c] = await startAll(NAMES, () => ({ peers }));
  await c.close();
  await expect.poll(() => votersOf(a), SOON).toEqual(['a', 'b']);
  const { b: _, ...shorter } = peers;
  await expect(start({ name: 'c', peers: shorter })).rejects.toThrow(
    `the peers option of c is missing ${peers.b}, the address of b, which has a vote. To shrink`,
  );
  expect(await votersOf(a)).toEqual(['a', 'b']);
});

test('an unlisted process holds no roll call without the voters, even if everyone it lists answers', async () => {
  await using cluster = await ProcessCluster.open({ durable: false, timers: { electionTimeoutMs: 150 } });
  const added = await freePeers(['d', 'e']);
  const guide = await start({ name: 'e', peers: { a: cluster.address('a'), e: added.e as string } });
  const d = await start({ name: 'd', peers: added, timeoutMs: 4_000 });
  await guide.close();
  await start({ name: 'e', peers: added });
  for (const name of NAMES) cluster.peer(name).signal('SIGSTOP');
  await expect(d.incr('n')).rejects.toMatchObject({ code: 'NO_QUORUM' });
});

test('the last old process reports that only unlisted processes remain', async () => {
  const peers = await freePeers(NAMES);
  const old = await startAll(NAMES, () => ({ peers, closeTimeoutMs: 5_000 }));
  const added = await freePeers(['d', 'e', 'f']);
  await startAll(Object.keys(added), () => ({ peers: { ...peers, ...added } }));
  warnings.length = 0;
  await Promise.all(old.map((store) => store.close()));
  expect(warnings).toEqual([
    expect.stringMatching(/closes without handing over its vote: the peers option of/),
  ]);
});

test('a listed spare inherits the vote when a member without a directory closes', async () => {
  const peers = await freePeers([...NAMES, 'd']);
  const [a, b] = await startAll(Object.keys(peers), () => ({ peers }));
  await a.members.remove('d');
  await b.close();
  await expect.poll(() => votersOf(a), SOON).toEqual(['a', 'd', 'c']);
});

test('a member with a directory is refused by voters without one', async () => {
  using directory = temporaryDirectory();
  const peers = await freePeers(NAMES);
  const [, , c] = await startAll(NAMES, () => ({ peers }));
  await c.close();
  await expect(start({ name: 'c', peers, dir: directory.path, openTimeoutMs: 4_000 })).rejects.toThrow(
    'Either all processes that may vote have dir, or none',
  );
});

test('after all members are killed, their successors suggest both fixes, and one can be recovered', async () => {
  await using cluster = await ProcessCluster.open();
  using directory = temporaryDirectory();
  await cluster.peer('a').ask('call', 'SET', 'k', 'kept');
  const old = Object.fromEntries(NAMES.map((name) => [name, cluster.address(name)]));
  const moved = await freePeers(NAMES);
  const [a] = await startAll(NAMES, (name) => ({
    peers: { ...old, [name]: moved[name] as string },
    dir: join(directory.path, name),
    timeoutMs: 1_500,
  }));
  await Promise.all(NAMES.map((name) => cluster.peer(name).kill()));
  const ways =
    /Start them with their previous directories, or if those are lost, run `holdfast recover --peer`/;
  await Promise.all([expect(a.incr('n')).rejects.toThrow(ways), expect(a.get('k')).rejects.toThrow(ways)]);
  await a.members.recover();
  expect(await a.get('k')).toBe('kept');
});

test('a member keeps working after restarting at an address that another cluster used', async () => {
  using directory = temporaryDirectory();
  const [first, second] = [await freePeers(NAMES), await freePeers(NAMES)];
  const refusals: string[] = [];
  const on: OpenOptions['on'] = { refused: ({ message }) => refusals.push(message) };
  const [, , left] = await startAll(NAMES, (name) => ({
    peers: first,
    dir: join(directory.path, `1${name}`),
  }));
  const [other, , moving] = await startAll(NAMES, (name) => ({
    peers: second,
    dir: join(directory.path, `2${name}`),
  }));
  await other.set('k', 'second');
  await Promise.all([left.close(), moving.close()]);

  const peers = { ...second, c: first.c as string };
  const moved = await start({ name: 'c', peers, dir: join(directory.path, '2c'), on });
  await expect.poll(() => refusals.join(), SOON).toContain('belongs to another cluster');
  await moved.incr('n');
  expect(await moved.get('k')).toBe('second');
});
