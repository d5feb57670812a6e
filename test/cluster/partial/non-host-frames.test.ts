import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { RequestWriter } from '../../../src/cluster/entry-payload.ts';
import {
  decodeOutcomes,
  decodePiece,
  decodeReads,
  encodePiece,
  encodeReads,
  type Piece,
  Pieces,
} from '../../../src/cluster/partial/worker/non-host-frames.ts';
import { native } from '../../../src/native/addon.ts';
import { frameHeaderBytes } from '../../../src/net/codec/frame.ts';

function piecesOf(index: number, outcomes: Buffer): Piece[] {
  const pieces: Piece[] = [];
  for (let offset = 0; offset < outcomes.length;) {
    const { frame, end } = encodePiece(1, { isRead: false, key: 7, index, outcomes }, offset);
    pieces.push(decodePiece(frame.subarray(frameHeaderBytes)));
    offset = end;
  }
  return pieces;
}

describe('frames between a leader and a non-host', () => {
  it('carry reads', () => {
    const reads = { round: 2 ** 47, firstId: 5, requests: Buffer.from('abc') };
    expect(decodeReads(encodeReads(3, reads).subarray(frameHeaderBytes))).toEqual(reads);
  });

  it('never mix pieces of different outcomes, even if some are lost or duplicated', async () => {
    const sent = [Buffer.alloc(600_000, 'first'), Buffer.alloc(600_000, 'other')];
    const pieces = sent.flatMap((outcomes, index) => piecesOf(index, outcomes));
    const joined = (arrived: readonly Piece[]) => {
      const joiner = new Pieces();
      return arrived.flatMap((piece) => joiner.add(piece) ?? []);
    };
    expect(joined(pieces).map(({ index }) => index)).toEqual([0, 1]);
    await fc.assert(
      fc.property(fc.array(fc.constantFrom(...pieces), { maxLength: 40, size: 'max' }), (arrived) =>
        joined(arrived).every(({ index, outcomes }) => sent[index]?.equals(outcomes)),
      ),
    );
  });

  it('are decoded or refused with PROTOCOL, whatever their bytes', async () => {
    await fc.assert(
      fc.property(
        fc.uint8Array({ maxLength: 40, size: 'max' }),
        fc.constantFrom(decodePiece, decodeReads),
        (bytes, decode) => {
          try {
            decode(Buffer.from(bytes));
          } catch (error) {
            expect(error).toMatchObject({ code: 'PROTOCOL' });
          }
        },
      ),
      { numRuns: 2_000 },
    );
  });

  it('cannot make the leader write outside of the log, or fault it', async () => {
    const id = native.machineCreate();
    const read = (chunk: Uint8Array) =>
      (native.machineRead(id, chunk, 1, true, 60_000) || Buffer.alloc(0)) as Buffer;
    const writer = new RequestWriter();
    writer.write(['SET', 'k', 'v']);
    writer.writeTransaction([['DEL', 'k']]);
    const chunk = writer.take();
    // A call ends after a slice of time, and only its first request is certain to run. So each one gets its own call.
    writer.write(['SET', 'k', 'v']);
    expect(read(writer.take()).toString()).toContain('only a read');
    writer.writeTransaction([['DEL', 'k']]);
    expect(read(writer.take()).toString()).toContain('only a read');
    await fc.assert(
      fc.property(fc.nat(chunk.length - 1), fc.nat(255), fc.nat(chunk.length), (at, byte, length) => {
        decodeOutcomes(read(chunk.with(at, byte).subarray(0, length)));
      }),
      { numRuns: 1_000 },
    );
    expect(native.statistics(id).keys).toBe(0);
    native.machineClose(id);
  });
});
