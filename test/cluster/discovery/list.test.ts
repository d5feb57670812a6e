/** The list of unnamed peers, supplied by a function, with real links listening at its addresses. */
import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { MessageChannel, receiveMessageOnPort } from 'node:worker_threads';
import { describe, expect, onTestFinished, test } from 'vitest';
import { rethrowBug } from '../../../src/base/bugs.ts';
import type { HoldfastError } from '../../../src/base/errors.ts';
import { processClock } from '../../../src/cluster/clock.ts';
import {
  DiscoveredList,
  type DiscoveryDeps,
  type Pace,
} from '../../../src/cluster/discovery/discovered-list.ts';
import { functionReader, serveListPeers } from '../../../src/cluster/discovery/function-reader.ts';
import { peerListOf } from '../../../src/cluster/discovery/index.ts';
import type { LinkOptions } from '../../../src/net/link.ts';
import type { ListPeers } from '../../../src/options/discovery.ts';
import { checkOpenOptions, workerSettingsOf } from '../../../src/options/open.ts';
import { helloOf } from '../../net/hello.ts';
import { keysOf } from '../../net/keys.ts';
import { makePeer, until } from '../../net/links.ts';
import { has } from '../../support/capabilities.ts';
import { Authority, pemOf } from '../../support/certificates.ts';
import { temporaryDirectory } from '../../support/cluster.ts';
import { freePort } from '../../support/ports.ts';

const PACE: Pace = { askMs: 20, urgentAskMs: 20, answerMs: 5_000, probeMs: 5 };
const DEPS: DiscoveryDeps = {
  runId: 'of no link',
  credentials: () => ({}),
  refusesForwarding: true,
  isUp: () => false,
  isUrgent: () => false,
  onChange() {},
  onRefused() {},
  onBug: rethrowBug,
};

function listOf(listPeers: ListPeers, deps: Partial<DiscoveryDeps> = {}, pace: Partial<Pace> = {}) {
  const reader = functionReader(serveListPeers(listPeers));
  const list = new DiscoveredList(reader, { ...DEPS, ...deps }, { ...PACE, ...pace });
  onTestFinished(() => list.close());
  list.start();
  return list;
}

const freeAddress = async () => `127.0.0.1:${await freePort()}`;

/** Starts the link of the process with this id. */
async function processAt(listen: string, id: number, options: Partial<LinkOptions> = {}) {
  const peer = makePeer([], id, { listen, ...options });
  await peer.link.start();
  return peer;
}

describe('the list result', () => {
  const hang = () => new Promise<never>(() => {});
  test.each<[string, () => unknown, string]>([
    ['rejects', () => Promise.reject(new Error('no token')), 'no token'],
    ['throws a value without a text', () => Promise.reject(Object.create(null)), 'cannot be printed'],
    ['hangs', hang, 'no answer within 500 ms'],
    ['returns nothing', () => undefined, 'not an array'],
    ['returns no address', () => [], 'no address'],
    ['returns what cannot be copied', () => ['127.0.0.1:2', () => {}], 'not a string'],
    ['omits a port', () => ['127.0.0.1:2', '127.0.0.1'], 'the port is missing'],
    ['returns a wildcard', () => ['0.0.0.0:2'], 'no process can connect'],
    ['returns 100,000 addresses', () => Array(100_000).fill('127.0.0.1:2'), 'at most 510'],
  ])('is kept while the function %s', async (_, bad, reason) => {
    const good = () => ['127.0.0.1:1', '127.0.0.1:1'];
    let current: () => unknown = good;
    const list = listOf(() => current() as string[], {}, { answerMs: 500 });
    await until(() => list.answer !== undefined);
    current = bad;
    await expect.poll(() => list.problem).toContain(reason);
    const kept = list.answer;
    expect(kept?.addresses).toEqual(['127.0.0.1:1']);
    await sleep(60);
    expect(list.answer).toBe(kept);
    current = good;
    await until(() => list.problem === undefined && list.answer !== kept);
  });

  test('is timestamped before the call, and a late result is never attributed to the next call', async () => {
    const calls: { atMs: number; signal: AbortSignal; reply(addresses: string[]): void }[] = [];
    const listPeers: ListPeers = (signal) =>
      new Promise((reply) => calls.push({ atMs: processClock.now(), signal, reply }));
    const list = listOf(listPeers, {}, { answerMs: 1_000 });
    await sleep(100);
    expect(calls).toHaveLength(1);
    await until(() => calls.length === 2);
    expect(calls.map(({ signal }) => signal.aborted)).toEqual([true, false]);
    calls[0]?.reply(['127.0.0.1:1']);
    await sleep(50);
    calls[1]?.reply(['127.0.0.1:2']);
    await until(() => list.answer !== undefined);
    expect(list.answer?.addresses).toEqual(['127.0.0.1:2']);
    expect(list.answer?.askedAtMs).toBeLessThanOrEqual(calls[1]?.atMs ?? 0);
  });

  test('is not requested again while the application thread is blocked', async () => {
    const { port1: blocked, port2 } = new MessageChannel();
    const list = new DiscoveredList(functionReader(port2), DEPS, { ...PACE, answerMs: 10 });
    list.start();
    await sleep(200);
    await list.close();
    const received = Array.from({ length: 3 }, () => receiveMessageOnPort(blocked)?.message.name);
    expect(received).toEqual(['ask', 'cancel', undefined]);
  });

  test('is refreshed sooner while it is urgently needed', async () => {
    let [calls, isUrgent] = [0, false];
    listOf(() => [`127.0.0.1:${++calls}`], { isUrgent: () => isUrgent }, { askMs: 60_000 });
    await until(() => calls > 0);
    await sleep(100);
    expect(calls).toBe(1);
    isUrgent = true;
    await until(() => calls > 2);
  });
});

describe('a bug', () => {
  const bug = new TypeError('planted');
  const read = async () => ['127.0.0.1:1'];
  test.each([
    ['in a lookup', { read: () => Promise.reject(bug) }, {}],
    ['in a probe', { read }, { probe: () => Promise.reject(bug) }],
  ])('%s faults the store', async (_, reader, deps) => {
    const bugs: unknown[] = [];
    const onBug = (error: unknown) => bugs.push(error);
    const list = new DiscoveredList({ label: 'peers', ...reader }, { ...DEPS, ...deps, onBug }, PACE);
    onTestFinished(() => list.close());
    list.start();
    await expect.poll(() => bugs[0]).toBe(bug);
  });
});

describe('the probes', () => {
  test('check a constant list again as soon as a process connects under another spelling', async () => {
    const address = await freeAddress();
    const reader = { label: 'peers', constant: [address], read: async () => [address] };
    const list = new DiscoveredList(reader, DEPS, { ...PACE, askMs: 600_000, probeMs: 600_000 });
    onTestFinished(() => list.close());
    list.start();
    await until(() => list.isProbed);
    const { name, runId } = (await processAt(address, 2)).hello;
    list.identify([
      { id: 2, name, runId, peerKind: 'member', address: address.replace('127.0.0.1', 'localhost') },
    ]);
    expect(list.isProbed).toBe(false);
    await until(() => list.isProbed);
    expect(list.processAt(address)).toMatchObject({ runId });
  });

  test('identify this process and its peers, let the link connect, and then stop', async () => {
    const addresses = [await freeAddress(), await freeAddress(), await freeAddress()] as const;
    const a = await processAt(addresses[0], 1, { secret: keysOf('s') });
    await processAt(addresses[1], 2, { secret: keysOf('s') });
    let probes = 0;
    const list = listOf(() => addresses, {
      runId: a.hello.runId,
      credentials() {
        probes += 1;
        return { secret: keysOf('s') };
      },
      isUp: (id) => a.link.isUp(id),
      onChange: () => a.link.setPeers(list.targets()),
    });
    await until(() => a.link.isUp(2) && list.ownAddress !== '' && list.errorAt(addresses[2]) !== undefined);
    expect(list.ownAddress).toBe(addresses[0]);
    expect(list.targets()).toEqual([{ name: 'b', address: addresses[1], id: 2 }]);
    expect(addresses.map((address) => list.processAt(address)?.id)).toEqual([1, 2, undefined]);
    expect(list.errorAt(addresses[2])).toContain('ECONNREFUSED');

    await processAt(addresses[2], 3, { secret: keysOf('s') });
    await until(() => a.link.isUp(3));
    expect(list.errorAt(addresses[2])).toBeUndefined();
    const before = probes;
    await sleep(200);
    expect(probes).toBe(before);
  });

  test('track an address that is reused by another process, and one that leaves the list', async () => {
    const address = await freeAddress();
    let addresses = [address];
    const b = await processAt(address, 2);
    const list = listOf(() => addresses);
    await until(() => list.processAt(address) !== undefined);
    const first = list.processAt(address);
    await sleep(100);
    expect(list.processAt(address)).toEqual(first);
    await b.link.close();
    await until(() => list.processAt(address) === undefined);
    await processAt(address, 3);
    await until(() => list.processAt(address)?.id === 3);
    expect(list.processAt(address)?.sinceMs).toBeGreaterThan(first?.sinceMs ?? Number.NaN);
    addresses = ['127.0.0.1:1'];
    await until(() => list.targets().length === 0);
  });

  test('find the next process at the old address of one that has restarted elsewhere', async () => {
    const [old, next] = [await freeAddress(), await freeAddress()];
    const before = await processAt(old, 2);
    const list = listOf(() => [old, next], { isUp: (id) => id === 2 });
    await until(() => list.processAt(old)?.id === 2);
    await before.link.close();
    await processAt(old, 3);
    await processAt(next, 2, { hello: () => helloOf(2) });
    await until(() => list.processAt(old)?.id === 3 && list.processAt(next)?.id === 2);
  });

  test('yield one target for a process with two addresses', async () => {
    const port = await freePort();
    const addresses = [`127.0.0.1:${port}`, `localhost:${port}`];
    await processAt(`127.0.0.1:${port}`, 2);
    const list = listOf(() => addresses);
    await until(() => addresses.every((address) => list.processAt(address)?.id === 2));
    expect(list.targets()).toHaveLength(1);
  });

  test('report a wrong secret, and do not retry immediately', async () => {
    const address = await freeAddress();
    await processAt(address, 2, { secret: keysOf('another') });
    const refusals: HoldfastError[] = [];
    const list = listOf(() => [address, '127.0.0.1:1'], {
      credentials: () => ({ secret: keysOf('s') }),
      isUrgent: () => true,
      onRefused: (error) => refusals.push(error),
    });
    await until(() => refusals.length > 0);
    await sleep(200);
    expect(refusals).toMatchObject([{ code: 'FOREIGN' }]);
    expect(list.errorAt(address)).toContain('the secret differs');
    expect(list.targets()).toEqual([]);
  });

  test.runIf(has('openssl'))(
    'accept a certificate for peerName, but not one for just the IP address',
    async () => {
      using dir = temporaryDirectory();
      const authority = new Authority(dir.path);
      const tlsOf = (names: string) => ({ ...pemOf(authority.issue({ names })), peerName: 'holdfast-peer' });
      const [peer, stranger] = [await freeAddress(), await freeAddress()];
      const tls = tlsOf('DNS:holdfast-peer');
      await processAt(peer, 2, { tls });
      await processAt(stranger, 3, { tls: tlsOf('IP:127.0.0.1') });
      const list = listOf(() => [peer, stranger], { credentials: () => ({ tls }) });
      await expect.poll(() => list.errorAt(stranger)).toContain('DNS:holdfast-peer');
      await expect.poll(() => list.targets()).toEqual([{ name: 'b', address: peer, id: 2 }]);
    },
  );

  test('are limited for a long list, and close() aborts them and the in-flight call', async () => {
    const sockets = new Set<Socket>();
    const silent = createServer((socket) => {
      sockets.add(socket.resume().on('close', () => sockets.delete(socket)));
    });
    const port = await freePort();
    await once(silent.listen(port, '0.0.0.0'), 'listening');
    onTestFinished(() => void silent.close());
    const signals: AbortSignal[] = [];
    const addresses = Array.from({ length: 100 }, (_, i) => `127.0.0.${i + 1}:${port}`);
    let changes = 0;
    const listPeers: ListPeers = (signal) => (signals.push(signal) === 1 ? addresses : new Promise(() => {}));
    const list = listOf(listPeers, { onChange: () => changes++ });
    await until(() => sockets.size >= 32 && signals.length === 2);
    await sleep(100);
    expect(sockets.size).toBe(32);
    const before = changes;
    await list.close();
    await until(() => sockets.size === 0 && signals[1]?.aborted === true, 'the end of the probes', 1_000);
    expect(changes).toBe(before);
  });
});

test('a list of addresses without names is discovered, and one with names is fixed', async () => {
  const address = await freeAddress();
  const { hello } = await processAt(address, 1);
  const of = (options: object) => {
    const settings = workerSettingsOf(checkOpenOptions({ listen: address, ...options }));
    const list = peerListOf({ settings }, { ...DEPS, runId: hello.runId });
    onTestFinished(() => list.close());
    list.start();
    return list;
  };
  expect(of({ name: 'a', peers: { a: address } })).toMatchObject({
    fixed: [{ name: 'a' }],
    ownAddress: address,
  });
  const nameless = of({ peers: `${address},127.0.0.1:1,127.0.0.1:2` });
  await until(() => nameless.ownAddress === address);
  expect(nameless.fixed).toBeUndefined();
});
