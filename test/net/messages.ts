/** Generators of protocol messages for property tests. */
import * as fc from 'fast-check';
import type { Heartbeat, HeartbeatReply } from '../../src/raft/types.ts';
import type { FullAppend, FullMessage } from '../support/log-messages.ts';

const count = fc.maxSafeNat();
const time = fc.double({ noNaN: true, noDefaultInfinity: true }).map((value) => value + 0);
const member = fc.integer({ min: 1, max: 2 ** 48 - 1 });
const envelope = { from: member, to: member, term: count };
const bytes = fc.uint8Array({ maxLength: 200 }).map((data) => Buffer.from(data));

const entry = fc.record({
  term: count,
  kind: fc.constantFrom('noop' as const, 'normal' as const),
  data: bytes,
});

/** The indexes have no gaps, and the terms never decrease from `prevTerm` through the entries to `term`. */
export const append: fc.Arbitrary<FullAppend> = fc
  .record({
    type: fc.constant('append' as const),
    quiet: fc.boolean(),
    ...envelope,
    prevIndex: fc.integer({ min: 1, max: 2 ** 52 }),
    prevTerm: count,
    commit: count,
    sentAt: time,
    entries: fc.array(entry, { maxLength: 8 }),
  })
  .map((drawn) => {
    const terms = [drawn.prevTerm, drawn.term, ...drawn.entries.map(({ term }) => term)];
    const entries = drawn.entries
      .toSorted((a, b) => a.term - b.term)
      .map((one, at) => ({ index: drawn.prevIndex + 1 + at, ...one }));
    return { ...drawn, prevTerm: Math.min(...terms), term: Math.max(...terms), entries };
  });

export const heartbeat: fc.Arbitrary<Heartbeat> = fc.record({
  type: fc.constant('heartbeat' as const),
  ...envelope,
  commit: count,
  sentAt: time,
  readRound: count,
  leased: fc.boolean(),
  isResting: fc.boolean(),
  echoAt: time,
  time: fc.uint8Array({ maxLength: 255 }),
});

export const heartbeatReply: fc.Arbitrary<HeartbeatReply> = fc.record({
  type: fc.constant('heartbeatReply' as const),
  ...envelope,
  sentAt: time,
  readRound: count,
  repliedAt: time,
  wantsLease: fc.boolean(),
  wantsLog: fc.boolean(),
  lacksData: fc.boolean(),
  allowsRest: fc.boolean(),
  isReplaying: fc.boolean(),
});

export const message: fc.Arbitrary<FullMessage> = fc.oneof(
  heartbeat,
  heartbeatReply,
  fc.record({
    type: fc.constant('preVote' as const),
    ...envelope,
    lastIndex: count,
    lastTerm: count,
    round: count,
  }),
  fc.record({ type: fc.constant('preVoteReply' as const), ...envelope, granted: fc.boolean(), round: count }),
  fc.record({
    type: fc.constant('vote' as const),
    ...envelope,
    lastIndex: count,
    lastTerm: count,
    transfer: fc.boolean(),
  }),
  fc.record({
    type: fc.constant('voteReply' as const),
    ...envelope,
    granted: fc.boolean(),
    promiseRemaining: time,
  }),
  append,
  fc.record({
    type: fc.constant('appendReply' as const),
    ...envelope,
    ok: fc.boolean(),
    index: count,
    hintIndex: count,
    hintTerm: count,
    sentAt: time,
  }),
  fc.record({
    type: fc.constant('snapshotChunk' as const),
    ...envelope,
    entryId: fc.record({ index: count, term: count }),
    sentAt: time,
  }),
  fc.record({
    type: fc.constant('snapshotReply' as const),
    ...envelope,
    ok: fc.boolean(),
    index: count,
    sentAt: time,
  }),
  fc.record({ type: fc.constant('timeoutNow' as const), ...envelope }),
  fc.record({
    type: fc.constant('leaseGrant' as const),
    ...envelope,
    repliedAt: time,
    durationMs: time,
    index: count,
  }),
  fc.record({ type: fc.constant('leaseRecall' as const), ...envelope }),
  fc.record({ type: fc.constant('leaseReturn' as const), ...envelope, returnedAt: time }),
  fc.record({ type: fc.constant('readIndex' as const), ...envelope, id: count }),
  fc.record({
    type: fc.constant('readIndexReply' as const),
    ...envelope,
    id: count,
    index: fc.integer({ min: -1, max: 1_000_000 }),
  }),
);
