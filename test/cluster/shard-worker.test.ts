/** A worker's shards on the way to being there: one peer alone, in memory, on the real clock. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { decodeText, ShardClient } from '../../src/cluster/app/client.js';
import { type Clock, processClock } from '../../src/cluster/clock.js';
import { decodeOutcomes, decodeProposal } from '../../src/cluster/entry-payload.js';
import { foundingOf } from '../../src/cluster/members/founding.js';
import type { FromWorker, WorkerSetup } from '../../src/cluster/protocol.js';
import type { ShardHost } from '../../src/cluster/shard/shard-host.js';
import type { Network } from '../../src/cluster/transport.js';
import { type Platform, processPlatform } from '../../src/cluster/worker/platform.js';
import { ShardWorker } from '../../src/cluster/worker/shard-worker.js';
import { native } from '../../src/native/addon.js';
import { FrameKind } from '../../src/net/codec/frame.js';
import { checkOpenOptions, workerSettingsOf } from '../../src/options/open.js';
import { InvariantError } from '../../src/raft/invariant.js';
import { TIMERS } from '../../src/raft/limits.js';

const WAIT = { timeout: 10_000 };

/** Creates a worker that stops at the end of the test. `begin` opens its shard. */
function createWorker(platform: Platform = processPlatform, lockedAtMs = platform.clock.now()) {
  const replica = native.replicaCreate();
  const self = { name: 'a', address: '127.0.0.1:1' };
  const setup: WorkerSetup = {
    settings: workerSettingsOf(
      checkOpenOptions({
        name: self.name,
        peers: { a: self.address },
        rollbackWindowMs: 0,
        snapshotLogBytes: 1e9,
      }),
    ),
    runId: 'run',
    lockedAtMs,
    shards: [{ shard: 0, replica, disk: undefined }],
    freshness: new Float64Array(1),
    lostData: false,
  };
  const { timers, limits } = setup.settings;
  const post = (message: FromWorker): void => {
    if (message.type === 'outcomes') client.outcomes(message.outcomes, message.base);
  };
  const network: Network = {
    connected: new Map(),
    members: undefined,
    setMembers: (members) => Object.assign(network, { members }),
    isUp: () => false,
    hasCapacity: () => false,
    send: () => false,
    sendHeartbeat: () => false,
  };
  const worker = new ShardWorker(setup, network, post, undefined, platform);
  const client = new ShardClient(0, (message) => worker.application(message));
  onTestFinished(async () => {
    await worker.stop();
    native.replicaClose(replica);
  });
  const founding = foundingOf([{ ...self, id: 1 }], { shards: 1, timers, version: 1, limits: { ...limits } });
  const begin = (restarted = false) =>
    worker.begin({
      type: 'founded',
      founding,
      self: 1,
      restarted,
      isSameBoot: false,
      incomplete: false,
    });
  return { worker, client, begin };
}

test('requests that arrive before the shards are open get their own replies', async () => {
  const { client, begin } = createWorker();
  const early = client.request(['SET', 'early', '1'], decodeText);
  // Handed over at the end of this turn.
  await Promise.resolve();
  await begin();
  const late = client.request(['RPUSH', 'list', 'a', 'b', 'c'], decodeText);
  expect(await Promise.all([early, late])).toEqual(['OK', 3]);
});

test('a malformed snapshot offer before the shards are open is refused, instead of faulting the store later', () => {
  const { worker } = createWorker();
  expect(() => worker.frame(2, FrameKind.snapshotOffer, 0, Buffer.of(255))).toThrow(
    expect.objectContaining({ code: 'PROTOCOL' }),
  );
});

test('an early frame for a shard that does not exist is refused at once', () => {
  const { worker } = createWorker();
  expect(() => worker.frame(2, FrameKind.snapshotOffer, 1, Buffer.alloc(0))).toThrow('does not exist');
});

test.each([
  ['a cut proposal', decodeProposal, Buffer.of(255)],
  ['a session run without a header', decodeProposal, Buffer.alloc(4)],
  ['an outcome without a header', decodeOutcomes, Buffer.of(0)],
  ['an outcome without its reply', decodeOutcomes, Buffer.alloc(13, 1)],
])('%s throws the error that closes a connection', (_, decode, body) => {
  expect(() => decode(body)).toThrow(expect.objectContaining({ code: 'PROTOCOL' }));
});

test.each([
  [TIMERS.leaseMs - 1, false],
  [TIMERS.leaseMs, true],
])(
  'a restarted voter counts its promise from the lock: after %i ms, it serves: %s (E5)',
  async (ms, leased) => {
    const now = Math.floor(processClock.now());
    const { worker, begin } = createWorker(
      { ...processPlatform, clock: { ...processClock, now: () => now } },
      now - ms,
    );
    await begin(true);
    worker.host(0)?.campaign();
    expect(worker.host(0)?.status()).toMatchObject({ role: 'leader', leased });
  },
);

test('a broken invariant during a request of an operator faults the store', async () => {
  const { worker, begin } = createWorker();
  await begin();
  const fault = vi.spyOn(worker, 'fault');
  expect(() => worker.change({ action: 'recover' })).toThrow('only the survivor');
  expect(fault).not.toHaveBeenCalled();
  vi.spyOn(worker.host(0) as ShardHost, 'transfer').mockImplementation(() => {
    throw new InvariantError('broken on purpose');
  });
  expect(() => worker.change({ action: 'transfer', name: 'a' })).toThrow(InvariantError);
  expect(fault).toHaveBeenCalledOnce();
});

test('a leader resigns after a suspension, but not after a stall between two clock readings (E10)', async () => {
  let [readings, stalledMs, suspendedMs] = [0, 0, 0];
  const clock: Clock = {
    ...processClock,
    now: () => processClock.now() + stalledMs + suspendedMs,
    awake() {
      if (++readings % 3 === 0) stalledMs += 600;
      return processClock.awake() + stalledMs;
    },
  };
  const { worker, begin } = createWorker({ ...processPlatform, clock });
  await begin();
  const status = () => worker.host(0)?.raft.status();
  await expect.poll(() => readings, WAIT).toBeGreaterThan(12);
  expect(status()).toMatchObject({ role: 'leader', term: 1 });
  suspendedMs = 10_000;
  await expect.poll(() => status()?.term, WAIT).toBe(2);
});
