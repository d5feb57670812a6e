/** Messages must make sense to an operator who only has `kubectl`. `npm run test:kubernetes` also follows their advice. */
import { type OpenOptions, open, type Store } from 'holdfast';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { freeAddress, TestCluster } from '../../support/cluster.ts';

vi.setConfig({ testTimeout: 60_000 });
const SOON = { timeout: 30_000 };
const DEAD_NODE = 'make sure that this machine is off, then run `kubectl delete node NAME`';
const NORMAL = 'This is normal at the first start of a cluster, which takes up to 120 s';

beforeAll(() => void vi.stubEnv('KUBERNETES_SERVICE_HOST', '10.96.0.1'));
afterAll(() => void vi.unstubAllEnvs());

/** Resolves to the first reason for which `open()` waits, and that contains `part`. */
function reasonOfWaiting(options: OpenOptions, part: string): Promise<unknown> {
  const opening = new AbortController();
  const on = { waiting: ({ reason }: { reason: string }) => reason.includes(part) && opening.abort(reason) };
  return open({ autoHeal: true, ...options, signal: opening.signal, on }).catch((reason) => reason);
}

async function problemsOf(store: Store): Promise<Record<string, string>> {
  const { problems } = await store.metrics();
  return Object.fromEntries(problems.map(({ name, title, detail }) => [name, `${title}. ${detail}`]));
}

// Each process reports its first reason after five seconds.
describe.concurrent('while open() waits', () => {
  test('a dead pod that is still listed is not to be removed from peers by hand', async () => {
    const [listen, dead] = [await freeAddress(), await freeAddress()];
    const reason = await reasonOfWaiting(
      { peers: () => [listen, dead], listen },
      `no answer comes from ${dead}`,
    );
    expect(reason).toContain(DEAD_NODE);
    expect(reason).not.toMatch(/remove the address|is normal/);
  });

  test('a first start is called normal while the list is empty, too short or possibly outdated', async () => {
    const [first, second, third] = [await freeAddress(), await freeAddress(), await freeAddress()];
    const reasons = await Promise.all([
      reasonOfWaiting({ peers: () => [], listen: first }, 'has no address'),
      reasonOfWaiting({ peers: () => [second], listen: second }, 'needs 3 processes'),
      reasonOfWaiting({ peers: () => [third], listen: third, voters: 1 }, 'All have answered'),
    ]);
    for (const reason of reasons) expect(reason).toContain(NORMAL);
  });

  test('a failing list is not called normal', async () => {
    const peers = () => Promise.reject(new Error('access denied'));
    const reason = await reasonOfWaiting({ peers, listen: await freeAddress() }, 'access denied');
    expect(reason).toMatch(/access denied\. If this persists, check the peers option$/);
  });

  test('named peers explain that DNS needs time', async () => {
    const peers = { a: await freeAddress(), b: await freeAddress() };
    expect(await reasonOfWaiting({ name: 'a', peers }, 'ECONN')).toContain('until DNS has their names');
  });

  test('a peer with a wrong or missing secret is told to correct it, and not to recover', async () => {
    const quiet = { closeTimeoutMs: 100, on: { unsafeClose() {} } };
    await using cluster = await TestCluster.open({
      names: ['a', 'b'],
      durable: true,
      secret: 'old',
      ...quiet,
    });
    await cluster.stop('b');
    const reasons = await Promise.all([
      reasonOfWaiting({ ...cluster.options('b'), secret: 'new' }, 'the secret differs;'),
      reasonOfWaiting({ name: 'c', peers: { a: cluster.address('a'), c: await freeAddress() } }, 'has none;'),
    ]);
    for (const reason of reasons) {
      expect(reason).toContain('Set the same secret on this peer and on a,');
      expect(reason).toContain('To change the secret, restart all processes with ["old","new"]');
      expect(reason).not.toMatch(/recover|delete node|is normal/);
    }
  });
});

test.concurrent('most votes in one zone cause a warning, which affects neither readiness nor safeToStop()', async ({
  expect,
  onTestFinished,
}) => {
  const listed = [await freeAddress(), await freeAddress(), await freeAddress(), await freeAddress()];
  const started: string[] = [];
  const start = async (zone: string): Promise<Store> => {
    const listen = listed[started.length] as string;
    started.push(listen);
    const store = await open({
      peers: () => started,
      autoHeal: true,
      listen,
      zone,
      listLagMs: 0,
      closeTimeoutMs: 100,
      on: { unsafeClose() {} },
    });
    onTestFinished(() => store.close());
    return store;
  };
  const [store] = await Promise.all([start('node-1'), start('node-1'), start('node-2')]);
  await expect
    .poll(async () => (await problemsOf(store)).VotesInOneZone, SOON)
    .toMatch(/^2 of 3 votes are in zone node-1\. .*kubectl delete pod/);
  expect(store.health.isReady).toBe(true);
  await expect.poll(() => store.safeToStop(), SOON).toBe(true);

  await start('node-3');
  await expect.poll(() => problemsOf(store), SOON).toEqual({});
});

// This test runs last and alone, because it changes the environment.
test('a dead node is named in the status and in failed calls, but only on Kubernetes', async () => {
  await using cluster = await TestCluster.open({
    durable: true,
    timeoutMs: 500,
    closeTimeoutMs: 100,
    on: { unsafeClose() {} },
  });
  const store = cluster.store('a');
  await cluster.stop('c');
  await expect.poll(async () => (await problemsOf(store)).MemberDown, SOON).toContain(DEAD_NODE);
  await cluster.stop('b');
  await expect.poll(async () => (await problemsOf(store)).NoQuorum, SOON).toContain(DEAD_NODE);
  await expect(store.set('k', 'v')).rejects.toThrow(DEAD_NODE);
  vi.stubEnv('KUBERNETES_SERVICE_HOST', '');
  expect(JSON.stringify(await problemsOf(store))).not.toContain('kubectl');
});
