/** Two applications share a secret, and one of them lists an address that belongs to the other (rule I5). */
import { type OpenOptions, open, type Store } from 'holdfast';
import { expect, onTestFinished, test, vi } from 'vitest';
import { reasonOfWaiting } from '../../../dist/status/opening.js';
import { freeAddress, freePeers, temporaryDirectory } from '../../support/cluster.ts';

vi.setConfig({ testTimeout: 60_000 });

async function start(options: OpenOptions): Promise<Store> {
  const store = await open({
    secret: 'a secret of the test',
    ...options,
    on: { unsafeClose() {}, refused() {}, ...options.on },
  });
  onTestFinished(() => store.close());
  return store;
}

/** Starts an application with three discovered processes, and stores its name. Its list can be changed afterwards. */
async function startApplication(name: string) {
  const list = await Promise.all([freeAddress(), freeAddress(), freeAddress()]);
  const options = { peers: () => [...list], autoHeal: true, listLagMs: 0 };
  const [store] = await Promise.all(list.map((listen) => start({ ...options, listen })));
  await store?.set('application', name);
  return { list, options };
}

/** Resolves with the message of the first `refused` event that is about another cluster. */
function declined() {
  let refused = (_: { message: string }): void => {};
  const message = new Promise<string>((resolve) => {
    refused = ({ message }) => void (message.includes('does not describe') && resolve(message));
  });
  return { on: { refused }, message };
}

test.each([false, true])(
  'a new process joins its own cluster although its list leads to another one first (replica: %s)',
  async (replica) => {
    const [shop, blog] = await Promise.all([startApplication('shop'), startApplication('blog')]);
    const listen = await freeAddress();
    // The stale answer has an address that now belongs to the shop, and two that are dead.
    let answer = [shop.list[0] ?? '', await freeAddress(), await freeAddress()];
    const catchUp = () => {
      if (!replica) blog.list.push(listen);
      setTimeout(() => (answer = blog.list), 500);
    };
    const own = replica ? { replica } : { listen };
    let hasMetShop = false;
    const peer = () => {
      if (!hasMetShop) catchUp();
      hasMetShop = true;
    };
    const store = await start({ ...own, peers: () => answer, autoHeal: true, listLagMs: 0, on: { peer } });
    expect(await store.get('application')).toBe('blog');
  },
);

test('a first start is not recruited by a cluster that dials a reused address', async () => {
  const shop = await startApplication('shop');
  const addresses = await Promise.all([freeAddress(), freeAddress(), freeAddress()]);
  const [reused = '', ...others] = addresses;
  shop.list.push(reused);
  const options = { peers: addresses.join(), listLagMs: 0 };
  const { on, message } = declined();
  const first = start({ ...options, listen: reused, on });
  expect(await Promise.race([message, first.then(() => 'it has joined the shop')])).toContain('own secret');
  const stores = await Promise.all([first, ...others.map((listen) => start({ ...options, listen }))]);
  for (const store of stores) expect(await store.get('application')).toBeNull();
});

test('named peers do not join another application whose list has one of their addresses', async () => {
  const shop = await freePeers(['a', 'b', 'c']);
  const [a, , c] = await Promise.all(Object.keys(shop).map((name) => start({ name, peers: shop })));
  await a?.set('application', 'shop');
  await c?.close();

  const blog = { ...(await freePeers(['a', 'b'])), c: shop.c ?? '' };
  const { on, message } = declined();
  const first = start({ name: 'c', peers: blog, on });
  expect(await Promise.race([message, first.then(() => 'it has joined the shop')])).toContain(shop.b);
  const stores = await Promise.all([first, ...['a', 'b'].map((name) => start({ name, peers: blog }))]);
  for (const store of stores) expect(await store.get('application')).toBeNull();
  expect(await a?.get('application')).toBe('shop');
});

test('a single store at one of three listed addresses is not joined', async () => {
  const addresses = await Promise.all([freeAddress(), freeAddress(), freeAddress()]);
  const [reused = '', listen = ''] = addresses;
  await start({ peers: [reused], listen: reused, voters: 1 });
  const { on, message } = declined();
  const abort = new AbortController();
  const opening = start({ peers: addresses, listen, on, signal: abort.signal });
  expect(await Promise.race([message, opening.then(() => 'it has joined')])).toContain(reused);
  abort.abort();
  await expect(opening).rejects.toThrow();
});

test('a replica joins a cluster that has just started without waiting for listLagMs', async () => {
  const { options } = await startApplication('shop');
  const replica = await start({ ...options, replica: true, listLagMs: 3_600_000 });
  expect(await replica.get('application')).toBe('shop');
});

test('a named replica may list a single member, under another spelling of its address', async () => {
  const peers = await freePeers(['a', 'b', 'c']);
  const [a] = await Promise.all(Object.keys(peers).map((name) => start({ name, peers })));
  await a?.set('application', 'shop');
  const alias = peers.b?.replace('127.0.0.1', 'localhost') ?? '';
  const replica = await start({ name: 'r', replica: true, peers: { b: alias } });
  expect(await replica.get('application')).toBe('shop');
});

const respelled = (address = '') => address.replace('127.0.0.1', 'localhost');

test.each([false, true])(
  'a rollout respells the hosts of members that restart empty (dir: %s)',
  async (hasDir) => {
    const parent = temporaryDirectory();
    onTestFinished(() => parent.remove());
    const dirOf = (name: string) => (hasDir ? { dir: `${parent.path}/${name}` } : {});
    const before = await freePeers(['a', 'b', 'c']);
    const names = Object.keys(before);
    const peers = Object.fromEntries(names.map((name) => [name, respelled(before[name])]));
    const old = await Promise.all(names.map((name) => start({ name, peers: before, ...dirOf(name) })));
    for (const [at, name] of names.entries()) {
      await old[at]?.close();
      const store = await start({ name, peers, ...dirOf(`new-${name}`) });
      expect(await store.incr('restarts')).toBe(at + 1);
      expect((await store.status()).peers).toContainEqual(
        expect.objectContaining({ address: peers[name], hasVote: true }),
      );
    }
  },
);

test('one respelled address of another application is not enough to join it', async () => {
  const shop = await freePeers(['a', 'b', 'c']);
  const [, , c] = await Promise.all(Object.keys(shop).map((name) => start({ name, peers: shop })));
  await c?.close();
  const peers = { a: respelled(shop.a), b: respelled(await freeAddress()), c: respelled(shop.c) };
  const { on, message } = declined();
  const abort = new AbortController();
  const opening = start({ name: 'c', peers, on, signal: abort.signal });
  expect(await Promise.race([message, opening.then(() => 'it has joined')])).toContain('own secret');
  abort.abort();
  await expect(opening).rejects.toThrow();
});

test('a process that has not joined does not advise emptying the running members', () => {
  const peers = [{ id: 1, name: 'a', address: 'a:1', isMember: true, isConnected: true, hasVote: false }];
  const state = {
    hasLeaders: false,
    hasData: false,
    hasDirectory: true,
    refusal: undefined,
    lost: undefined,
  };
  const reason = reasonOfWaiting({ name: 'b', id: 0, peers, ...state });
  expect(reason).toContain('has not joined the cluster of a');
  expect(reason).not.toMatch(/without data|empty/);
});
