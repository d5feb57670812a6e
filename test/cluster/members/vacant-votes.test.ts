/** Discovered processes that are killed, or whose list shrinks to just themselves (rule I9). */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { open, type StoreStatus } from 'holdfast';
import { expect, onTestFinished, test, vi } from 'vitest';
import { freeAddress, freePeers, TestCluster, temporaryDirectory } from '../../support/cluster.ts';
import { PeerProcess } from '../../support/processes.ts';
import { TcpProxy } from '../../support/tcp-proxy.ts';

vi.setConfig({ testTimeout: 60_000 });
const SOON = { timeout: 30_000 };

async function startProcess(temporary: string, options: object): Promise<PeerProcess> {
  const peer = new PeerProcess(temporary);
  onTestFinished(() => peer.kill());
  await peer.ask('open', options);
  return peer;
}

test('a rollout can kill each process together with its directory, as soon as the last successor is ready', async () => {
  using parent = temporaryDirectory();
  const peers = await Promise.all([freeAddress(), freeAddress(), freeAddress()]);
  const start = (release: string, at: number) =>
    startProcess(parent.path, { peers, listen: peers[at], dir: join(parent.path, release + at) });
  const old = await Promise.all(peers.map((_, at) => start('old', at)));
  await old[0]?.ask('call', 'SET', 'key', 'kept');
  for (const [at, previous] of old.entries()) {
    await previous.kill();
    const successor = await start('new', at);
    const status = await successor.ask<StoreStatus>('status');
    expect(status.peers.find(({ name }) => name === status.name)).toMatchObject({ hasVote: true });
    expect(await successor.ask('call', 'GET', 'key')).toBe('kept');
  }
});

test('a named spare is not ready until it has replaced an abandoned member', async () => {
  await using cluster = await TestCluster.open({ durable: true, replaceAfterMs: 1_000 });
  await cluster.stop('c');
  await sleep(2_000);
  const peers = { ...cluster.options('d').peers, d: await freeAddress() };
  const spare = await cluster.start('d', { peers });
  expect((await spare.status()).peers.find(({ name }) => name === 'd')).toMatchObject({ hasVote: true });
});

test("a worker is not ready until its directory's active process has taken the vacant vote", async () => {
  using parent = temporaryDirectory();
  const [first, listen] = [await freeAddress(), await freeAddress()];
  const list = [first];
  const options = { peers: () => list, autoHeal: true, listLagMs: 0 };
  await using bootstrapper = await open({
    ...options,
    listen: first,
    voters: 1,
    dir: join(parent.path, 'first'),
  });
  // The new process cannot get a vote until the list has it.
  const dir = join(parent.path, 'second');
  const joining = open({ ...options, listen, dir });
  await expect.poll(async () => (await bootstrapper.status()).peers.length).toBe(2);
  const worker = startProcess(parent.path, { peers: [first], listen, voters: 1, dir });
  expect(await Promise.race([worker.then(() => 'ready'), sleep(3_000, 'waiting')])).toBe('waiting');
  list.push(listen);
  await worker;
  await (await joining).close();
});

test('a worker is not ready while the active process is partitioned from another voter', async () => {
  using parent = temporaryDirectory();
  const { a = '', b = '', c = '' } = await freePeers(['a', 'b', 'c']);
  const [toA, toB] = await Promise.all([TcpProxy.open(a), TcpProxy.open(b)]);
  onTestFinished(() => Promise.all([toA.close(), toB.close()]).then(() => {}));
  const peers = { a: toA.address, b: toB.address, c };
  const options = (name: string, listen: string) => ({ name, peers, listen, dir: join(parent.path, name) });
  const starting = [open(options('a', a)), open(options('b', b)), open(options('c', c))] as const;
  await using _ = await starting[1];
  await using witness = await starting[2];
  const isUp = async () => (await witness.members.list())[0]?.isConnected;
  await (await starting[0]).close();
  await expect.poll(isUp, SOON).toBe(false);

  toA.block('"name":"b"');
  toB.block('"name":"a"');
  const giveUp = new AbortController();
  const holder = open({ ...options('a', a), signal: giveUp.signal });
  await expect.poll(isUp, SOON).toBe(true);
  const worker = startProcess(parent.path, options('a', a));
  await expect.poll(async () => (await witness.status()).peers[0]?.processes?.length, SOON).toBe(2);
  expect(await Promise.race([holder, worker, sleep(2_000, 'waiting')])).toBe('waiting');
  // The worker takes over, and inherits the missing connection.
  giveUp.abort();
  await expect(holder).rejects.toThrow();
  expect(await Promise.race([worker, sleep(1_000, 'waiting')])).toBe('waiting');
  for (const proxy of [toA, toB]) proxy.unblock();
  await (await worker).kill();
});

test('a process whose list has shrunk to itself does not overrule the other two', async () => {
  using parent = temporaryDirectory();
  const addresses = await Promise.all([freeAddress(), freeAddress(), freeAddress()]);
  const [listen = '', ...others] = addresses;
  const timers = { heartbeatMs: 40, leaseMs: 120, electionTimeoutMs: 150 };
  let list: string[] = addresses;
  const rollCalls: unknown[] = [];
  // Equal lists are only needed for a bootstrap, so the third process joins later.
  const majority = await Promise.all(
    others.map((own) => startProcess(parent.path, { peers: others, listen: own, voters: 2, timers })),
  );
  await using lone = await open({
    peers: () => list,
    autoHeal: true,
    listen,
    listLagMs: 0,
    timeoutMs: 1_000,
    on: { rollCall: (event) => rollCalls.push(event), unsafeClose() {}, unlisted() {} },
  });
  await lone.set('key', 'value');

  list = [listen];
  for (const peer of majority) peer.signal('SIGSTOP');
  // The list is read each second, and a roll call waits for ten election timeouts.
  await sleep(5_000);
  expect(rollCalls).toEqual([]);
  await expect(lone.set('key', 'lone')).rejects.toMatchObject({
    code: 'NO_QUORUM',
    message: expect.stringContaining('holdfast recover'),
  });
  for (const peer of majority) peer.signal('SIGCONT');
  expect(await majority[0]?.ask('call', 'GET', 'key')).not.toBeNull();
});
