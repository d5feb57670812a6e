/**
 * The frames between a shard's leader and a process that does not host the shard (rules H2 and H3). An outcome is the
 * encoded result of one request. Numbers are little-endian.
 *
 *     reads:     count round | count firstId | request chunk
 *     outcomes:  u8 isRead | count key | count index | u32 offset | u32 total | bytes
 */

import { rethrowBug } from '../../../base/bugs.ts';
import { protocolError } from '../../../base/errors.ts';
import { ByteReader, viewOf } from '../../../disk/byte-cursor.ts';
import { beginFrame, endFrame, FrameKind } from '../../../net/codec/frame.ts';
import type { ShardId } from '../../../requests/route.ts';
import {
  decodeOutcome,
  LENGTH_BYTES,
  type RequestOutcome,
  readU64,
  type SessionId,
} from '../../entry-payload.ts';

/** Replies are split into pieces of this size, so that log entries and other shards can share the connection (G3). */
const PIECE_BYTES = 256 * 1024;
const READS_HEADER_BYTES = 16;
const OUTCOMES_HEADER_BYTES = 25;

/** Consecutive reads of one process. */
export interface Reads {
  /** Changes when the sender restarts its reads, as after a leader change, so that it can discard stale outcomes. */
  readonly round: number;
  /** The request id of the first read. */
  readonly firstId: number;
  /** The encoded read commands. If empty, the frame instead cancels the timed-out reads before `firstId`. */
  readonly requests: Uint8Array;
}

/** The encoded results of one session's requests in one log entry, or of a batch of forwarded reads. */
export interface SentOutcomes {
  readonly isRead: boolean;
  /** For writes, the client session id. For reads, the attempt number ({@link Reads.round}). */
  readonly key: number;
  /** The entry's log index. For reads, a counter that increases with each batch the leader executes. */
  readonly index: number;
  /** The encoded results. Empty if the peer rejects forwarded reads, for example because it is not the leader. */
  readonly outcomes: Buffer;
}

/** One frame's fragment of a batch of encoded results, starting at byte `offset` of `total`. */
export interface Piece extends SentOutcomes {
  readonly offset: number;
  readonly total: number;
}

/** Encodes a frame with reads. */
export function encodeReads(shard: ShardId, { round, firstId, requests }: Reads): Buffer {
  const writer = beginFrame(FrameKind.reads, shard, READS_HEADER_BYTES + requests.length);
  return endFrame(writer.count(round).count(firstId).bytes(requests));
}

/** Decodes and copies the body of a `reads` frame. Throws `PROTOCOL` if it is malformed. */
export function decodeReads(body: Buffer): Reads {
  return decoded(body, 'reads', (reader) => {
    return { round: reader.count(), firstId: reader.count(), requests: Buffer.from(reader.rest()) };
  });
}

/** Encodes the piece that starts at `offset`. Returns its frame, and the offset of the next one. */
export function encodePiece(
  shard: ShardId,
  sent: SentOutcomes,
  offset: number,
): { frame: Buffer; end: number } {
  const bytes = sent.outcomes.subarray(offset, offset + PIECE_BYTES);
  const writer = beginFrame(FrameKind.outcomes, shard, OUTCOMES_HEADER_BYTES + bytes.length);
  writer.u8(Number(sent.isRead)).count(sent.key).count(sent.index).u32(offset).u32(sent.outcomes.length);
  return { frame: endFrame(writer.bytes(bytes)), end: offset + bytes.length };
}

/** Decodes the body of an `outcomes` frame. Throws `PROTOCOL` if it is malformed. */
export function decodePiece(body: Buffer): Piece {
  return decoded(body, 'outcomes', (reader) => {
    const head = { isRead: reader.flag(), key: reader.count(), index: reader.count() };
    return { ...head, offset: reader.u32(), total: reader.u32(), outcomes: reader.rest() };
  });
}

/** Parses a frame's body with `read`, and names the frame in the `PROTOCOL` error if it is malformed. */
export function decoded<T>(body: Buffer, what: string, read: (reader: ByteReader) => T): T {
  try {
    return read(new ByteReader(body));
  } catch (error) {
    rethrowBug(error);
    throw protocolError(`a malformed frame with ${what}`);
  }
}

/** Reassembles the pieces from one process. If a piece is lost, the rest of that batch of outcomes is ignored. */
export class Pieces {
  #first: Piece | undefined;
  #parts: Buffer[] = [];
  #bytes = 0;

  /** Returns the outcomes if `piece` completes them. They get a dedicated buffer, because they go to another thread. */
  add(piece: Piece): SentOutcomes | undefined {
    if (piece.offset === 0) {
      this.#first = piece;
      this.#parts = [];
      this.#bytes = 0;
    }
    const first = this.#first;
    const isSame = first?.isRead === piece.isRead && first.key === piece.key && first.index === piece.index;
    if (!isSame || piece.total !== first.total || piece.offset !== this.#bytes) return undefined;
    this.#bytes += piece.outcomes.length;
    const isLast = this.#bytes >= piece.total;
    // The socket reuses its buffer for the next frame.
    this.#parts.push(isLast ? piece.outcomes : Buffer.from(piece.outcomes));
    if (!isLast) return undefined;
    const outcomes = Buffer.allocUnsafeSlow(this.#bytes);
    this.#parts.reduce((at, part) => at + part.copy(outcomes, at), 0);
    this.#first = undefined;
    this.#parts = [];
    return { isRead: piece.isRead, key: piece.key, index: piece.index, outcomes };
  }
}

/** Returns a request chunk without its first `count` requests. */
export function skipRequests(requests: Uint8Array, count: number): Uint8Array {
  const view = viewOf(requests);
  let at = 0;
  for (let left = count; left > 0 && at + LENGTH_BYTES <= requests.length; left--)
    at += LENGTH_BYTES + view.getUint32(at, true);
  return requests.subarray(at);
}

/**
 * Groups the request results that the native state machine has collected by session. See
 * `native/src/state_machine/partial/mod.rs` for the layout.
 */
export function splitNonHostOutcomes(collected: Uint8Array): Map<SessionId, Buffer> {
  const view = viewOf(collected);
  const parts = new Map<SessionId, Uint8Array[]>();
  for (let at = 0; at < collected.length;) {
    const session = readU64(view, at);
    const start = at + 8 + LENGTH_BYTES;
    at = start + view.getUint32(start - LENGTH_BYTES, true);
    if (!parts.has(session)) parts.set(session, []);
    parts.get(session)?.push(collected.subarray(start, at));
  }
  return new Map([...parts].map(([session, list]) => [session, Buffer.concat(list)]));
}

/** Decodes a sequence of outcomes. Throws `PROTOCOL` if a leader has sent an incomplete one. */
export function decodeOutcomes(bytes: Uint8Array): RequestOutcome[] {
  const outcomes: RequestOutcome[] = [];
  for (let at = 0; at < bytes.length;) {
    const outcome = decodeOutcome(bytes, at);
    outcomes.push(outcome);
    at = outcome.replyEnd;
  }
  return outcomes;
}
