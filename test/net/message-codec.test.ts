import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type Frame, FrameDecoder, FrameKind, noShard } from '../../src/net/codec/frame.ts';
import {
  decodeHeartbeatReplies,
  decodeHeartbeats,
  encodeHeartbeatReplies,
  encodeHeartbeats,
} from '../../src/net/codec/message-codec.ts';
import {
  decodeSnapshotAck,
  decodeSnapshotChunk,
  decodeSnapshotOffer,
  encodeSnapshotAck,
  encodeSnapshotChunk,
  encodeSnapshotOffer,
} from '../../src/net/codec/snapshot-codec.ts';
import { decodeChecked, steppedLog, takeWrite } from '../raft/stepped-log.ts';
import { encodeFullMessage } from '../support/log-messages.ts';
import { append, heartbeat, heartbeatReply, message } from './messages.ts';

function only(bytes: Buffer): Frame {
  const frames: Frame[] = [];
  new FrameDecoder(bytes.length).push(bytes, (frame) => frames.push(frame));
  expect(frames).toHaveLength(1);
  return frames[0] as Frame;
}

const shard = fc.nat({ max: 63 });
const refusal = (reason: RegExp) =>
  expect.objectContaining({ code: 'PROTOCOL', message: expect.stringMatching(reason) });

describe('messages', () => {
  it('come out as they went in', async () => {
    await fc.assert(
      fc.property(shard, message, (group, sent) => {
        const frame = only(encodeFullMessage(group, sent));
        expect(frame.kind).toBe(FrameKind.message);
        expect(frame.shard).toBe(group);
        expect(decodeChecked(frame.body)).toEqual(sent);
      }),
      { numRuns: 500 },
    );
  });

  it('with entries reach the native log unchanged', async () => {
    await fc.assert(
      fc.property(append, (sent) => {
        const { logs, log, queue } = steppedLog({
          id: sent.to,
          baseIndex: sent.prevIndex,
          baseTerm: sent.prevTerm,
        });
        const frame = encodeFullMessage(0, sent);
        log.native.follow(sent.term, sent.from);
        expect(logs.receive(0, sent.from, frame, 0, frame.length)).toBe(frame.length);
        expect(takeWrite(queue)?.entries ?? []).toEqual(sent.entries);
      }),
    );
  });

  it('cut short at any byte, or with one too many, are refused', async () => {
    await fc.assert(
      fc.property(message, (sent) => {
        const { body } = only(encodeFullMessage(0, sent));
        for (let length = 0; length < body.length; length += 1) {
          expect(() => decodeChecked(body.subarray(0, length))).toThrow(refusal(/bytes too few|expected/));
        }
        expect(() => decodeChecked(Buffer.concat([body, Buffer.of(0)]))).toThrow(
          refusal(/too many|the end of the message/),
        );
      }),
      { numRuns: 50 },
    );
  });

  it('made of noise end in an error of the protocol and in nothing else', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 300 }), fc.integer({ min: 1, max: 13 }), (noise, type) => {
        for (const read of [decodeChecked, decodeHeartbeats, decodeHeartbeatReplies]) {
          try {
            read(Buffer.concat([Buffer.of(type), noise]));
          } catch (error) {
            expect(error).toMatchObject({ name: 'HoldfastError', code: 'PROTOCOL' });
          }
        }
      }),
      { numRuns: 1_000 },
    );
  });

  it('that are heartbeats share one frame', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.record({ shard, message: heartbeat }), { maxLength: 64 }),
        fc.array(fc.record({ shard, message: heartbeatReply }), { maxLength: 64 }),
        (heartbeats, replies) => {
          const frame = only(encodeHeartbeats(heartbeats));
          expect([frame.kind, frame.shard]).toEqual([FrameKind.heartbeats, noShard]);
          expect(decodeHeartbeats(frame.body)).toEqual(heartbeats);
          expect(decodeHeartbeatReplies(only(encodeHeartbeatReplies(replies)).body)).toEqual(replies);
        },
      ),
    );
  });

  it('of another type are not let in among heartbeats', () => {
    const reply = {
      type: 'heartbeatReply',
      from: 1,
      to: 2,
      term: 3,
      sentAt: 1,
      readRound: 1,
      repliedAt: 1,
      wantsLease: false,
      wantsLog: true,
      lacksData: false,
      isReplaying: false,
      allowsRest: false,
    } as const;
    const { body } = only(encodeHeartbeatReplies([{ shard: 0, message: reply }]));
    expect(() => decodeHeartbeats(body)).toThrow(/heartbeatReply among heartbeats/);
  });

  it('with a gap between entries are refused', () => {
    const entry = { term: 1, kind: 'normal', data: Buffer.from('x') } as const;
    const empty = {
      type: 'append',
      quiet: false,
      from: 1,
      to: 2,
      term: 1,
      prevIndex: 0,
      prevTerm: 0,
      commit: 0,
      sentAt: 0,
    } as const;
    const { body } = only(
      encodeFullMessage(0, { ...empty, entries: [1, 3].map((index) => ({ index, ...entry })) }),
    );
    expect(() => decodeChecked(body)).toThrow(refusal(/the next index/));
  });

  it('cannot carry what is not a number of the protocol', () => {
    const timeoutNow = { type: 'timeoutNow', from: 1, to: 2 } as const;
    for (const term of [-1, 0.5, Number.NaN, 2 ** 53]) {
      expect(() => encodeFullMessage(0, { ...timeoutNow, term })).toThrow(RangeError);
    }
  });
});

describe('snapshot frames', () => {
  it('come out as they went in', () => {
    const data = Buffer.from('rdb bytes');
    const offer = {
      transfer: 7,
      from: 2 ** 48 - 1,
      term: 3,
      entryId: { index: 100, term: 2 },
      sizeBytes: 2 ** 40,
    };
    expect(decodeSnapshotOffer(only(encodeSnapshotOffer(1, offer)).body)).toEqual(offer);
    const chunk = { transfer: 7, offset: 2 ** 33, last: true, data };
    expect(decodeSnapshotChunk(only(encodeSnapshotChunk(1, chunk)).body)).toEqual(chunk);
    for (const state of ['going', 'done', 'refused'] as const) {
      const ack = {
        transfer: 7,
        offset: 9,
        creditBytes: 1024,
        state,
        reason: state === 'refused' ? 'older' : '',
      };
      expect(decodeSnapshotAck(only(encodeSnapshotAck(1, ack)).body)).toEqual(ack);
    }
  });
});
