/** How a worker starts its shards, batches their frames, and refuses malformed frames. */

import { describe, expect, test, vi } from 'vitest';
import { type Clock, processClock } from '../../../src/cluster/clock.ts';
import { decodeOutcomes, encodePiece } from '../../../src/cluster/partial/worker/non-host-frames.ts';
import type { ShardDriver } from '../../../src/cluster/shard/shard-driver.ts';
import { encodeFrame, FrameKind, frameHeaderBytes } from '../../../src/net/codec/frame.ts';
import { InvariantError } from '../../../src/raft/invariant.ts';
import { TIMERS } from '../../../src/raft/limits.ts';
import type { Entry } from '../../../src/raft/types.ts';
import { decodeText } from '../../../src/requests/reply-format.ts';
import { encodeFullMessage, type FullMessage } from '../../support/log-messages.ts';
import {
  encodeBatch,
  encodeControl,
  encodeOutcome,
  encodePayload,
  encodeProposal,
  encodeTime,
} from '../../support/payloads.ts';
import { TestPeer, timeAt } from '../test-peer.ts';

const WAIT = { timeout: 10_000 };

test('requests that arrive before the shards are open get their own replies', async () => {
  const peer = new TestPeer({ voters: 1 });
  await peer.submit(['SET', 'early', '1']);
  await peer.begin(false);
  await peer.submit(['RPUSH', 'list', 'a', 'b', 'c']);
  expect(peer.replies).toEqual(['OK', 3]);
});

test.each([
  ['leader', [2, 3]],
  ['follower', [2]],
] as const)('a %s sends the frames of 16 shards for a peer in one write', async (role, receivers) => {
  const peer = await TestPeer[role]({ shards: 16 });
  const { clients } = peer.mailboxes[0];
  for (const client of clients) void client.request(['INCR', 'n'], decodeText);
  await peer.turn();
  const frames = expect.arrayContaining(clients.map(({ shard }) => expect.objectContaining({ shard })));
  expect(peer.network.writes).toMatchObject(receivers.map((to) => ({ to, frames })));
});

test.each([
  ['entries', 'leader'],
  ['requests', 'follower'],
] as const)('a congested connection holds %s back until it drains', async (_, role) => {
  const peer = await TestPeer[role]();
  const { writes, congested } = peer.network;
  const receivers = () =>
    writes.filter(({ frames }) => frames.some(({ body }) => body.includes('held'))).map(({ to }) => to);
  const others = role === 'leader' ? [3] : [];
  congested.add(2);
  await peer.submit(['SET', 'k', 'fills the connection']);
  await peer.submit(['SET', 'k', 'held']);
  const alarm = vi.spyOn(peer.worker.alarm, 'set');
  peer.worker.logDriver.advance();
  expect(receivers()).toEqual(others);
  // No event reports that the connection has room again, so the log has to ask for a tick.
  expect(alarm.mock.lastCall?.[0]).toBeLessThanOrEqual(peer.clock.now() + 10);
  congested.clear();
  peer.tick(10);
  expect(receivers()).toEqual([...others, 2]);
});

test('a malformed snapshot offer before the shards are open is refused, instead of faulting the store later', () => {
  const { worker } = new TestPeer();
  expect(() => worker.frame(2, FrameKind.snapshotOffer, 0, Buffer.of(255))).toThrow(
    expect.objectContaining({ code: 'PROTOCOL' }),
  );
});

test('an early frame for a nonexistent shard is refused immediately', () => {
  const { worker } = new TestPeer();
  expect(() => worker.frame(2, FrameKind.snapshotOffer, 1, Buffer.alloc(0))).toThrow('does not exist');
});

const RUN = { session: 7, firstSeq: 1, lowestUnacked: 1, count: 1 };
const NO_RESP = encodeBatch(RUN, [Buffer.from('\x04\0\0\0*9\r\n')]);
const TOUCH = encodeControl('HOLDFAST.SESSION', 'TOUCH', 7);
const bodyOf = (frame: Buffer) => frame.subarray(frameHeaderBytes);

/** Returns the frame of a message, with `bytes` more or fewer at its end. Its checksum is valid. */
function resized(message: FullMessage, bytes: number): Buffer {
  const body = bodyOf(encodeFullMessage(0, message));
  return encodeFrame(FrameKind.message, 0, Buffer.concat([body], body.length + bytes));
}

/** Returns an `append` with a valid entry, and a second one with these fields. */
function appendWith(peer: TestPeer, term: number, fields: Partial<Entry>, bytes = 0): Buffer {
  const append = peer.appendOf(encodeTime(1, timeAt()), encodeTime(1, timeAt()));
  const entries = append.entries.map((entry, at) => (at === 0 ? entry : { ...entry, ...fields }));
  return resized({ ...append, term, entries }, bytes);
}

function expectRefusal(peer: TestPeer, frame: Buffer): void {
  const before = peer.driver.raft.status();
  expect(() => peer.receive(2, frame)).toThrow(
    expect.objectContaining({ name: 'HoldfastError', code: 'PROTOCOL' }),
  );
  peer.tick(0);
  expect(peer.driver.raft.status()).toEqual(before);
}

describe('a malformed frame throws the error that closes a connection, and changes nothing', () => {
  test.each<[string, Partial<Entry>, number?]>([
    ['a missing byte', {}, -1],
    ['a byte after its end', {}, 1],
    ['a gap between its entries', { index: 9 }],
    ['an entry of a later term', { term: 9 }],
    ['a cut payload', { data: encodeTime(1, timeAt()).subarray(0, 20) }],
    ['a malformed request', { data: encodePayload(1, timeAt(), [0, 0], [NO_RESP]) }],
    ['a configuration that is no JSON', { kind: 'configuration', data: Buffer.from('{') }],
    ['a configuration without members', { kind: 'configuration', data: Buffer.from('{}') }],
  ])('an append with %s', async (_, fields, bytes = 0) => {
    const peer = await TestPeer.follower();
    for (const term of [1, 2]) expectRefusal(peer, appendWith(peer, term, fields, bytes));
    peer.receive(2, appendWith(peer, 1, {}));
    expect(peer.driver.applied).toBe(2);
  });

  test.each([
    ['a missing byte', {}, -1],
    ['a byte after its end', {}, 1],
    ['a time that is no number', { sentAt: Number.NaN }, 0],
  ])('an appendReply with %s', async (_, fields, bytes) => {
    const peer = await TestPeer.leader();
    await peer.submit(['INCR', 'n']);
    for (const term of [1, 2])
      expectRefusal(peer, resized({ ...peer.acknowledgement(), ...fields, term }, bytes));
    peer.message(peer.acknowledgement());
    expect(peer.driver.applied).toBe(2);
  });

  test.each([
    ['a cut length', Buffer.of(255)],
    ['a session run without a header', Buffer.alloc(4)],
    ['a missing request', bodyOf(encodeProposal(0, [encodeBatch(RUN, [])]))],
    ['a malformed request', bodyOf(encodeProposal(0, [NO_RESP]))],
    ['an eviction', bodyOf(encodeProposal(0, [encodeControl('HOLDFAST.EVICT', Buffer.of(0), 'k')]))],
  ])('a proposal with %s', async (_, rest) => {
    const valid = bodyOf(encodeProposal(0, [TOUCH]));
    for (const kind of [FrameKind.propose, FrameKind.nonHostPropose]) {
      const peer = await TestPeer.leader(kind === FrameKind.propose ? {} : { copies: 3 });
      expectRefusal(peer, encodeFrame(kind, 0, Buffer.concat([valid, rest])));
      peer.receive(2, encodeFrame(kind, 0, valid));
      expect(peer.log.lastIndex).toBe(2);
    }
  });

  test.each([
    ['a header', Buffer.of(0)],
    ['its reply', encodeOutcome('reply', 1).subarray(0, -1)],
  ])('an outcome for a non-host without %s', async (_, outcomes) => {
    const peer = await TestPeer.follower({ copies: 3 });
    expectRefusal(peer, encodePiece(0, { isRead: false, key: 7, index: 1, outcomes }, 0).frame);
    // The outcomes of reads have their own decoder.
    expect(() => decodeOutcomes(outcomes)).toThrow(expect.objectContaining({ code: 'PROTOCOL' }));
  });
});

test.each([
  [TIMERS.leaseMs - 1, false],
  [TIMERS.leaseMs, true],
])(
  'a restarted voter times its promise from taking the lock: after %i ms, it serves: %s (E5)',
  async (ms, hasLeaderLease) => {
    const peer = new TestPeer({ voters: 1, lockedAtMs: 1_000 });
    peer.clock.nowMs = 1_000 + ms;
    await peer.begin();
    peer.driver.campaign();
    peer.run();
    expect(peer.driver.status()).toMatchObject({ role: 'leader', hasLeaderLease });
  },
);

test('an invariant violation during an operator request faults the store', async () => {
  const { worker } = await TestPeer.leader({ voters: 1 });
  const fault = vi.spyOn(worker, 'fault');
  expect(() => worker.change({ action: 'recover' })).toThrow('cannot be forwarded');
  expect(fault).not.toHaveBeenCalled();
  vi.spyOn(worker.driver(0) as ShardDriver, 'transfer').mockImplementation(() => {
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
  const { worker } = await new TestPeer({ voters: 1, platform: { clock } }).begin(false);
  const status = () => worker.driver(0)?.raft.status();
  await expect.poll(() => readings, WAIT).toBeGreaterThan(12);
  expect(status()).toMatchObject({ role: 'leader', term: 1 });
  suspendedMs = 10_000;
  await expect.poll(() => status()?.term, WAIT).toBe(2);
});
