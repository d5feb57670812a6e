import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { limits } from '../../src/base/limits.ts';
import {
  encodeFrame,
  type Frame,
  FrameDecoder,
  FrameKind,
  frameHeaderBytes,
} from '../../src/net/codec/frame.ts';
import { Field } from '../../src/raft/native-log.ts';
import { steppedLog } from '../raft/stepped-log.ts';
import { encodeFullMessage } from '../support/log-messages.ts';

function decode(chunks: readonly Uint8Array[], frameBytesMax: number = limits.frameBytesMax): Frame[] {
  const frames: Frame[] = [];
  const decoder = new FrameDecoder(frameBytesMax);
  for (const chunk of chunks) decoder.push(Buffer.from(chunk), (frame) => frames.push(frame));
  return frames;
}

const oneByOne = (bytes: Uint8Array): Uint8Array[] => Array.from(bytes, (byte) => Uint8Array.of(byte));
const sample = encodeFrame(FrameKind.propose, 3, Buffer.from('requests'));
const fields = { from: 2, to: 1, term: 1, prevIndex: 0, prevTerm: 0, commit: 0, sentAt: 0 };
const probe = encodeFullMessage(0, { type: 'append', ...fields, quiet: false, entries: [] });

describe('frames', () => {
  it('come out as they went in, whatever the chunks', async () => {
    const frame = fc.record({
      kind: fc.constantFrom(...Object.values(FrameKind)),
      shard: fc.nat({ max: 0xffff }),
      body: fc.uint8Array({ maxLength: 300 }),
    });
    await fc.assert(
      fc.property(fc.array(frame, { maxLength: 6 }), fc.array(fc.nat({ max: 2_000 })), (frames, cuts) => {
        const stream = Buffer.concat(frames.map(({ kind, shard, body }) => encodeFrame(kind, shard, body)));
        const places = [...new Set([0, ...cuts.map((cut) => cut % (stream.length + 1)), stream.length])];
        places.sort((a, b) => a - b);
        const chunks = places.slice(1).map((end, i) => stream.subarray(places[i], end));
        const expected = frames.map(({ kind, shard, body }) => ({ kind, shard, body: Buffer.from(body) }));
        expect(decode(chunks)).toEqual(expected);
        expect(decode(oneByOne(stream))).toEqual(expected);
      }),
    );
  });

  it('reach either the native log or the caller, once and in order, wherever the stream is split', () => {
    const stream = Buffer.concat([probe, probe, sample, probe, sample, sample, probe]);
    const halves = Array.from(stream, (_, at) => [stream.subarray(0, at), stream.subarray(at)]);
    for (const chunks of [...halves, oneByOne(stream)]) {
      const { logs, log } = steppedLog();
      log.native.follow(1, 2);
      const decoder = new FrameDecoder(limits.frameBytesMax);
      const counts: number[] = [];
      const countAppends = () => counts.push(log.get(Field.appends));
      for (const chunk of chunks)
        decoder.push(Buffer.from(chunk), countAppends, (...range) => logs.receive(0, 2, ...range));
      countAppends();
      expect(counts).toEqual([2, 3, 3, 4]);
    }
  });

  it('stay whole after later frames, although the chunks share one buffer', () => {
    const bodies = [300_000, 9, 2_000_000, 70_000, 300_000].map((bytes, at) => Buffer.alloc(bytes, at + 1));
    const decoder = new FrameDecoder(4_000_000);
    const received: Buffer[] = [];
    const shared = Buffer.alloc(16_384);
    for (const body of bodies) {
      const frame = encodeFrame(FrameKind.ping, 0, body);
      decoder.push(frame.subarray(0, 3), () => {});
      for (let at = 3; at < frame.length;) {
        const chunk = shared.subarray(0, frame.copy(shared, 0, at));
        at += decoder.continueFrame(chunk, (one) => received.push(one.body));
      }
    }
    expect(received.map((body, at) => body.equals(bodies[at] as Buffer))).toEqual(bodies.map(() => true));
  });

  it('are views of the chunk they lie in', () => {
    const [frame] = [encodeFrame(FrameKind.ping, 0, Buffer.from('abc'))];
    const decoder = new FrameDecoder(limits.frameBytesMax);
    const chunk = Buffer.concat([frame, frame]);
    const seen: Frame[] = [];
    decoder.push(chunk, (f) => seen.push(f));
    expect(seen.map(({ body }) => body.buffer)).toEqual([chunk.buffer, chunk.buffer]);
  });

  it('refuse every flipped bit, without waiting for further bytes', () => {
    for (let bit = 0; bit < sample.length * 8; bit += 1) {
      const damaged = Buffer.from(sample);
      damaged[bit >> 3] = (damaged[bit >> 3] ?? 0) ^ (1 << (bit & 7));
      for (const chunks of [[damaged], oneByOne(damaged)])
        expect(() => decode(chunks), `bit ${bit}`).toThrow(/frame/);
    }
  });

  it('with a flipped bit in the header are not taken by the native log', () => {
    const { logs, log } = steppedLog();
    log.native.follow(1, 2);
    for (let bit = 0; bit < frameHeaderBytes * 8; bit += 1) {
      const stream = Buffer.concat([probe, probe]);
      stream[bit >> 3] = (stream[bit >> 3] ?? 0) ^ (1 << (bit & 7));
      expect(logs.receive(0, 2, stream, 0, stream.length), `bit ${bit}`).toBe(0);
    }
    expect(logs.receive(0, 2, probe, 0, probe.length)).toBe(probe.length);
  });

  it.each([
    ['too long', Buffer.from([0xff, 0xff, 0xff, 0x7f]), /exceeds the limit/],
    ['too short', Buffer.from([3, 0, 0, 0]), /a frame of 7 bytes/],
    [
      'of another version',
      Buffer.concat([sample.subarray(0, 4), Buffer.of(9), sample.subarray(5)]),
      /version 9/,
    ],
    ['HTTP', Buffer.from('GET / HTTP/1.1\r\n\r\n'), /exceeds the limit/],
  ])('that are %s name the reason', (_name, bytes, reason) => {
    for (const chunks of [[bytes], oneByOne(bytes)]) {
      expect(() => decode(chunks, limits.handshakeFrameBytesMax)).toThrow(
        expect.objectContaining({ code: 'PROTOCOL', message: expect.stringMatching(reason) }),
      );
    }
  });

  it('have a limit that counts the whole frame, and can be raised', () => {
    expect(decode([sample], sample.length)).toHaveLength(1);
    expect(() => decode([sample], sample.length - 1)).toThrow(/exceeds the limit/);
    const decoder = new FrameDecoder(frameHeaderBytes);
    decoder.allow(sample.length);
    let frames = 0;
    decoder.push(sample, () => {
      frames += 1;
    });
    expect(frames).toBe(1);
  });

  it('allocate nothing for a length that is only claimed', () => {
    const claim = Buffer.from(sample);
    claim.writeUInt32LE(limits.frameBytesMax - 4);
    claim.writeInt32LE(~(limits.frameBytesMax - 4), frameHeaderBytes - 4);
    const before = process.memoryUsage().arrayBuffers;
    expect(decode([claim, Buffer.alloc(100)])).toEqual([]);
    expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(1024 * 1024);
  });
});
