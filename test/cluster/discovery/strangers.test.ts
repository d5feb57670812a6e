/** An attacker without the secret has inherited a listed address, and relays its connections to real processes. */
import { type OpenOptions, open, type Store } from 'holdfast';
import { expect, onTestFinished, test } from 'vitest';
import { FrameKind } from '../../../dist/net/codec/frame.js';
import { encodeJson } from '../../../dist/net/codec/json-body.js';
import { refuseOtherThan } from '../../../dist/net/forwarding.js';
import { deriveKeys } from '../../../dist/net/secret-keys.js';
import { connectExactly } from '../../../dist/net/status-client.js';
import { memberIdOf } from '../../../dist/raft/configuration.js';
import { run } from '../../cli/run-cli.ts';
import { until } from '../../net/links.ts';
import { openProxy } from '../../net/proxies.ts';
import { freeAddress } from '../../support/cluster.ts';

const WITHIN = { timeout: 90_000 };
const POLL = { timeout: 20_000 };
const COMMON = { secret: 'the secret of the test', listLagMs: 0, autoHeal: true, closeTimeoutMs: 500 };

/** Starts to open a store, and records the connections that it refuses. */
function start(options: OpenOptions) {
  const refusals: string[] = [];
  const abort = new AbortController();
  const on: OpenOptions['on'] = {
    refused: ({ message }) => refusals.push(message),
    unsafeClose() {},
    unlisted() {},
  };
  const opening = open({ ...COMMON, ...options, on, signal: abort.signal });
  const opened = opening.catch(() => undefined);
  onTestFinished(async () => {
    abort.abort();
    await (await opened)?.close();
  });
  return { opening, refusals };
}

const votersOf = async (store: Store) =>
  (await store.members.list()).filter(({ hasVote }) => hasVote).map(({ address }) => address);

test("the attacker cannot remove a voter by hijacking a probe's connection", WITHIN, async () => {
  const listed = [await freeAddress(), await freeAddress(), await freeAddress()];
  const addresses = listed.toSorted();
  const stores = await Promise.all(addresses.map((listen) => start({ peers: () => listed, listen }).opening));
  const stranger = await openProxy(addresses[0] ?? '');
  const wire = stranger.record();
  const lastId = (field: string) =>
    [...wire().matchAll(new RegExp(`"${field}":"(\\w+)"`, 'g'))].at(-1)?.[1] ?? '0';
  let attacks = 0;
  stranger.rewrite = (chunk, index) => {
    // Without encryption, the first two chunks complete the handshake, and reveal the ids of the peer.
    if (index < 2) return chunk;
    attacks += 1;
    const victim = { id: memberIdOf(lastId('incarnation')), runId: lastId('runId'), isDurable: false };
    return encodeJson(FrameKind.statusRequest, { members: { action: 'leave', ...victim, connected: [] } });
  };
  listed.push(stranger.address);
  // A process that is starting probes its list immediately.
  const replica = await start({ peers: () => listed, replica: true }).opening;
  await until(() => attacks > 0 && stranger.isIdle);
  await replica.set('key', 'value');
  for (const store of stores) expect((await votersOf(store)).sort()).toEqual(addresses);
  expect(wire()).not.toContain('incarnation');
});

test(
  "a new process neither copies data through the attacker nor adopts the attacker's address",
  WITHIN,
  async () => {
    const [first, second] = [await freeAddress(), await freeAddress()];
    const [relay, mirror] = [await openProxy(first), await openProxy(second)];
    const wire = relay.record();
    let listed = [first];
    const member = await start({ peers: () => listed, listen: first, voters: 1 }).opening;
    await member.set('key', 'confidential');

    // The list is stale: it has only the addresses of two dead processes.
    listed = [relay.address, mirror.address];
    const { opening, refusals } = start({ peers: () => listed, listen: second, voters: 1 });
    for (const [from, to] of [
      [relay, first],
      [mirror, second],
    ] as const)
      await expect
        .poll(() => refusals.join(), POLL)
        .toContain(`${from.address} forwards connections to ${to}`);

    listed = [first, second];
    const store = await opening;
    expect(await store.get('key')).toBe('confidential');
    await expect
      .poll(async () => (await store.status()).peers.map(({ address }) => address).sort(), POLL)
      .toEqual(listed.toSorted());
    expect(wire()).not.toContain('confidential');
  },
);

test('insecure opens the RESP server, but does not admit the attacker', WITHIN, async () => {
  const listen = await freeAddress();
  const relay = await openProxy(listen);
  const resp = { host: '0.0.0.0', port: 0 };
  const { refusals } = start({ peers: [relay.address], listen, voters: 1, insecure: true, resp });
  await expect.poll(() => refusals.join(), POLL).toContain(`forwards connections to ${listen}`);
});

const runAt = (address: string, ...command: string[]) =>
  run([...command, '--peer', address], { HOLDFAST_SECRET: COMMON.secret });

test.each(['recover', 'status --wait-safe 0'])(
  'the attacker cannot choose who answers %s',
  WITHIN,
  async (command) => {
    const address = await freeAddress();
    await start({ name: 'a', peers: { a: address }, listLagMs: undefined }).opening;
    const relay = await openProxy(address);
    expect(await runAt(relay.address, ...command.split(' '))).toMatchObject({
      exitCode: 1,
      stderr: expect.stringContaining(`${relay.address} forwards connections to ${address}`),
    });
  },
);

test.each(['its own NAT', 'a tunnel'])('a command reaches a named peer through %s', WITHIN, async (way) => {
  const listen = await freeAddress();
  const { address } = await openProxy(listen);
  const peers = { a: way === 'a tunnel' ? 'a.invalid:7600' : address };
  await start({ name: 'a', peers, listen, listLagMs: undefined }).opening;
  await using client = await connectExactly(address, { secret: await deriveKeys([COMMON.secret]) }, 20_000);
  expect(client.hello.name).toBe('a');
});

test.each([
  ['192.0.2.1:7600', '127.0.0.1:7600'],
  ['127.0.0.1:7600', '192.0.2.2:7600'],
])('a connection from %s to %s is not a trusted tunnel', (dialed, reachedAt) => {
  expect(refuseOtherThan(dialed)({ dialed, reachedAt, announced: '192.0.2.2:7600' })?.code).toBe('FOREIGN');
});
