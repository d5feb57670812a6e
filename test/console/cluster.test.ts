/** The cluster screen, against real peers. */
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Health, open } from 'holdfast';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Access } from '../../dist/console/access.js';
import { usedBytesOf } from '../../dist/console/cluster/disk-usage.js';
import { Watcher } from '../../dist/console/cluster/watcher.js';
import { type ClusterView, STATE_EVERY_MS } from '../../dist/console/protocol.js';
import { isConnectedTo } from '../../dist/status/cluster.js';
import { PROBLEM_NAMES, pageOf } from '../../dist/status/problems.js';
import { run } from '../cli/run-cli.ts';
import { freePeers, TestCluster, temporaryDirectory } from '../support/cluster.ts';
import { freePort } from '../support/ports.ts';
import { ProcessCluster } from '../support/processes.ts';
import { consoleOf, eventually } from './support.ts';

const titlesOf = ({ problems }: ClusterView) => problems.map(({ title }) => title);
const peerOf = ({ peers }: ClusterView, name: string) => peers.find((peer) => peer.name === name);
/** Returns the row of a peer in the table of connections. */
const linksOf = (view: ClusterView, name: string) =>
  view.peers
    .filter((from) => from.name === name)
    .flatMap((from) => view.peers.map((to) => isConnectedTo(from, to)));
const isHealthy = (view: ClusterView) =>
  view.problems.length === 0 &&
  view.shards.every(({ leader, peers }) => leader && peers.length === view.peers.length) &&
  view.peers.every(({ safeToStop, name }) => safeToStop?.isSafe && linksOf(view, name).every(Boolean));

test('the screen follows a cluster from health to the loss of its quorum', { timeout: 60_000 }, async () => {
  await using cluster = await TestCluster.open({ shards: 2, durable: true, secret: 'a secret of the test' });
  const store = cluster.store('a');
  await store.set('kept', 'v');
  const client = await consoleOf(store);
  const healthy = await client.cluster(isHealthy);
  expect(healthy).toMatchObject({ name: 'a', kind: 'member', state: 'ready', shards: { length: 2 } });
  expect(healthy.storage).toBeUndefined();
  const version = healthy.version?.current;
  expect(healthy.peers).toMatchObject(
    ['a', 'b', 'c'].map((name) => ({
      name,
      isSelf: name === 'a',
      status: { name, version: { current: version } },
    })),
  );

  await cluster.stop('c');
  const degraded = await client.cluster(
    (view) => /^c must/.test(peerOf(view, 'b')?.safeToStop?.reason ?? '') && linksOf(view, 'a')[2] === false,
  );
  expect(titlesOf(degraded)).toContain('c is down');
  expect(peerOf(degraded, 'c')).toMatchObject({ isConnected: false });
  expect(linksOf(degraded, 'c')).toEqual([undefined, undefined, undefined]);
  expect(peerOf(degraded, 'a')).toMatchObject({ safeToStop: { isSafe: false } });
  expect(linksOf(degraded, 'a')).toEqual([true, true, false]);

  await cluster.stop('b');
  const lost = await client.cluster((view) => !peerOf(view, 'b')?.isConnected);
  expect([lost.state, ...titlesOf(lost)]).toEqual(['no quorum', 'No quorum', 'b is down', 'c is down']);
  expect(lost.problems[0]).toMatchObject({
    severity: 'error',
    name: 'NoQuorum',
    detail: expect.stringContaining('b, c'),
  });
  expect((await client.folder()).keys).toMatchObject([{ key: 'kept' }]);
  // The documented function `authorize` depends on this.
  expect(store.local.get('kept')).toBe('v');

  // A console that starts later still has the events.
  const lines = await (await consoleOf(store)).stream('state');
  expect((await lines.next()).value?.events.map(({ text }) => text)).toContain(
    'c has disconnected gracefully',
  );
  await cluster.stop('a');
  const states = [];
  for await (const line of lines) states.push(line.cluster.state);
  expect(states.at(-1)).toBe('closing');
  await expect(client.folder()).rejects.toMatchObject({ code: 'CLOSED' });
});

test('a member that waits for its vote has one row, which says why', { timeout: 60_000 }, async () => {
  await using cluster = await TestCluster.open({ durable: true });
  const store = cluster.store('a');
  await cluster.stop('c');
  await cluster.stop('b');
  const ending = new AbortController();
  const opening = cluster
    .start('c', { dir: `${cluster.dir('c')}-empty`, signal: ending.signal })
    .catch(() => {});
  try {
    const ofC = async () => (await store.members.list()).filter(({ name }) => name === 'c');
    await eventually(async () => (await ofC()).some(({ isConnected }) => isConnected)).toBe(true);
    const waiting = { hasVote: false, waitsFor: expect.stringMatching(/^a majority.* start b/) };
    expect(await ofC()).toMatchObject([{ ...waiting, isMember: true, isConnected: true }]);
    const view = await (await consoleOf(store)).cluster();
    expect(view.voters).toBe(3);
    expect(view.peers).toMatchObject([{ isConnected: true }, { isConnected: false }, waiting]);
    expect(linksOf(view, 'a')).toEqual([true, false, true]);
    const { stdout } = await run(['members', 'list', '--peer', cluster.address('a')]);
    expect(stdout.match(/^\W*c .*/gm)).toEqual([expect.stringContaining('up, waits for a majority')]);
  } finally {
    ending.abort();
    await opening;
  }
});

test('the screen explains what open() waits for, and why it has failed', { timeout: 60_000 }, async () => {
  const health = new Health();
  const client = await consoleOf(health, { writable: true });
  expect(await client.cluster()).toMatchObject({ kind: 'unknown', state: 'opening', peers: [] });
  const ending = new AbortController();
  const peers = await freePeers(['a', 'b', 'c']);
  const opening = open({ name: 'a', peers, health, signal: ending.signal }).catch(() => {});
  const waiting = await client.cluster((view) => view.peers.length === 3);
  expect(waiting.peers.map(({ isConnected }) => isConnected)).toEqual([true, false, false]);
  expect(waiting.problems[0]).toMatchObject({
    title: 'The store is not open yet',
    detail: expect.stringMatching(/\bb\b/),
  });
  // The users of the options do not apply yet, so no connection may be opened.
  await expect(client.run('PING')).rejects.toMatchObject({ code: 'NOT_READY' });
  await expect(client.folder()).rejects.toMatchObject({ code: 'NOT_READY' });
  ending.abort();
  await opening;
  await expect(open({ name: 'a', peers, health, openTimeoutMs: 1 })).rejects.toThrow();
  expect(titlesOf(await client.cluster())[0]).toBe('The store could not be opened');
});

test('a frozen peer is shown as down, and does not stop the screen', { timeout: 60_000 }, async () => {
  await using cluster = await ProcessCluster.open({ secret: 'a secret of the test' });
  const peers = Object.fromEntries(['a', 'b', 'c'].map((name) => [name, cluster.address(name)]));
  await using replica = await open({ name: 'r', replica: true, peers, secret: 'a secret of the test' });
  const client = await consoleOf(replica);
  await client.cluster(isHealthy);
  cluster.peer('c').signal('SIGSTOP');
  const view = await client.cluster((one) => titlesOf(one).includes('c is down'));
  expect(peerOf(view, 'r')).toMatchObject({ isMember: false, isSelf: true, isConnected: true });
  cluster.peer('c').signal('SIGCONT');
  await client.cluster((one) => linksOf(one, 'c').every(Boolean));
});

test('a light client shows its peer, and the loss of it', { timeout: 60_000 }, async () => {
  const port = await freePort();
  await using peer = await open({ name: 'a', resp: { port } });
  await using store = await open({ connect: `127.0.0.1:${port}` });
  const client = await consoleOf(store);
  const view = await client.cluster(({ peers }) => peers.length > 0);
  expect(view).toMatchObject({
    kind: 'light-client',
    peers: [{ name: 'a', isSelf: false }],
    shards: [{ leader: 'a' }],
  });
  expect(view.storage).toBeUndefined();
  await peer.close();
  await eventually(async () => (await store.metrics()).serverConnections).toBe(0);
  const status = vi.spyOn(store, 'status');
  const lost = await client.cluster(({ problems }) => problems.length > 0);
  expect([titlesOf(lost), lost.peers]).toEqual([['No peer can be reached'], []]);
  expect(status).not.toHaveBeenCalled();
  await using _restarted = await open({ name: 'a', resp: { port } });
  await client.cluster(({ peers, problems }) => peers.length > 0 && problems.length === 0);
});

test('one machine shows its disk use, and its path only to a user with CONFIG GET', async () => {
  using dir = temporaryDirectory();
  await using store = await open({ dir: dir.path });
  await store.set('key', 'x'.repeat(100_000));
  const admin = await consoleOf(store, { writable: true });
  const { storage } = await admin.cluster((view) => view.storage?.usedBytes);
  expect(storage).toMatchObject({ dir: dir.path, freeBytes: expect.any(Number) });
  expect(storage?.usedBytes).toBeGreaterThan(100_000);

  expect(await admin.run('ACL SETUSER ann on >secret ~* +@read')).toBe('OK');
  const ann = await consoleOf(store, { user: { username: 'ann', password: 'secret' } });
  const restricted = await ann.cluster((view) => view.storage?.usedBytes);
  expect(restricted.storage).not.toHaveProperty('dir');
  await admin.run('ACL SETUSER ann +config|get');
  await ann.cluster((view) => view.storage?.dir === dir.path);
  await admin.run('ACL SETUSER ann off');
  await ann.cluster((view) => view.storage?.hasDir && view.storage.dir === undefined);
});

test('disk use includes subdirectories, follows no symlink, and gives up on too many files', async () => {
  using dir = temporaryDirectory();
  mkdirSync(join(dir.path, 'sub'));
  for (const name of ['a', 'sub/b']) writeFileSync(join(dir.path, name), '12345');
  symlinkSync(dir.path, join(dir.path, 'loop'), 'junction');
  expect(await usedBytesOf(dir.path)).toBe(10);
  expect(await usedBytesOf(dir.path, 2)).toBeUndefined();
  await expect(usedBytesOf(join(dir.path, 'missing'))).rejects.toMatchObject({ code: 'ENOENT' });
});

test('a store near its memory limit has a warning', async () => {
  await using store = await open({ maxMemory: '4mb' });
  await expect(async () => {
    for (let key = 0; ; key++) await store.set(`key:${key}`, 'x'.repeat(10_000));
  }).rejects.toMatchObject({ code: 'OOM' });
  expect((await (await consoleOf(store)).cluster()).problems).toMatchObject([{ name: 'MemoryHigh' }]);
});

test('each link of a problem shows only its section of the documentation', async () => {
  const { url } = await consoleOf(new Health());
  for (const name of PROBLEM_NAMES) {
    const headings = (await (await fetch(`${url}help/${name}`)).text()).match(/(?<=^#+ ).*/gm) ?? [];
    expect(headings.map((heading) => heading.toLowerCase().replaceAll(' ', '-'))).toEqual([
      pageOf(name).split('#')[1],
    ]);
  }
});

test('the plots have samples from before the first page, also after a failed attempt', async () => {
  await using store = await open();
  const metrics = vi.spyOn(store, 'metrics');
  const watcher = new Watcher(store.health, new Access(store.health, undefined), 20);
  onTestFinished(() => watcher.close());
  await metrics.mock.results[0]?.value;
  await store.set('key', 'v');
  metrics.mockRejectedValueOnce(new Error('no metrics'));
  const uptimes = () => metrics.mock.settledResults.flatMap(({ value }) => value?.uptimeMs ?? []);
  await eventually(() => Math.max(...uptimes()) - Math.min(...uptimes())).toBeGreaterThan(STATE_EVERY_MS);
  const openedAtMs = Date.now();
  for await (const { samples } of watcher.lines(new AbortController().signal)) {
    expect(samples[0]?.writesPerSecond).toBeGreaterThan(0);
    expect(samples[0]?.atMs).toBeLessThanOrEqual(openedAtMs + 1);
    break;
  }
});
