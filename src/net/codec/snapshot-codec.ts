/**
 * Encodes the transfer of a snapshot from a leader to a follower: an offer, chunks and acknowledgements (rule
 * S4).
 */

import { ByteReader } from '../../disk/byte-cursor.ts';
import type { EntryId, MemberId, Term } from '../../raft/types.ts';
import { beginFrame, endFrame, FrameKind } from './frame.ts';
import { memberIdBytes, readMemberId, writeMemberId } from './member-id.ts';

/** Announces a snapshot. A newer offer of the same leader cancels the current transfer. */
export interface SnapshotOffer {
  /** The id of the transfer, repeated in chunks and acknowledgements. Never reused by a process. */
  readonly transfer: number;
  /** The leader and its term. */
  readonly from: MemberId;
  readonly term: Term;
  readonly entryId: EntryId;
  /** Size of the snapshot, or an estimate if it is encoded while it is sent. */
  readonly sizeBytes: number;
}

/** A chunk of a snapshot. */
export interface SnapshotChunk {
  readonly transfer: number;
  /** Position of `data` in the snapshot. Chunks are sent in order and without gaps. */
  readonly offset: number;
  /** Whether this is the last chunk, which may be empty. */
  readonly last: boolean;
  readonly data: Uint8Array;
}

/** The reply of the follower. */
export interface SnapshotAck {
  readonly transfer: number;
  /** Number of bytes received without gaps. */
  readonly offset: number;
  /** Number of bytes that may be sent after `offset`. */
  readonly creditBytes: number;
  /**
   * `going`: the transfer continues. `done`: the snapshot is complete and durable. `refused`: the leader
   * stops sending. `loading`: the follower needs no more chunks, and repeats this while it makes progress.
   * `failed`: like `refused`, but after an error, so the follower still needs this snapshot. `unreadable`, with
   * {@link NO_TRANSFER}: the recipient's snapshot could not be loaded, and its file may be damaged (rule S9).
   */
  readonly state: (typeof ackStates)[number];
  readonly reason: string;
}

const ackStates = ['going', 'done', 'refused', 'loading', 'failed', 'unreadable'] as const;

/** The transfer id of `unreadable`, and of a leader's `refused` if it cannot offer a snapshot. Real ids start at 1. */
export const NO_TRANSFER = 0;

/** Encodes a frame with an offer. */
export function encodeSnapshotOffer(shard: number, offer: SnapshotOffer): Buffer {
  const bodyBytes = 8 + memberIdBytes + 8 + 16 + 8;
  const writer = beginFrame(FrameKind.snapshotOffer, shard, bodyBytes).count(offer.transfer);
  writeMemberId(writer, offer.from)
    .count(offer.term)
    .count(offer.entryId.index)
    .count(offer.entryId.term)
    .count(offer.sizeBytes);
  return endFrame(writer);
}

/** @throws HoldfastError `PROTOCOL` */
export function decodeSnapshotOffer(body: Uint8Array): SnapshotOffer {
  const reader = new ByteReader(body);
  const offer = {
    transfer: reader.count(),
    from: readMemberId(reader),
    term: reader.count(),
    entryId: { index: reader.count(), term: reader.count() },
    sizeBytes: reader.count(),
  };
  reader.finish();
  return offer;
}

/** Encodes a frame with a chunk. Copies its data. */
export function encodeSnapshotChunk(shard: number, chunk: SnapshotChunk): Buffer {
  const writer = beginFrame(FrameKind.snapshotChunk, shard, 8 + 8 + 1 + chunk.data.length)
    .count(chunk.transfer)
    .count(chunk.offset)
    .u8(chunk.last ? 1 : 0)
    .bytes(chunk.data);
  return endFrame(writer);
}

/** @throws HoldfastError `PROTOCOL` */
export function decodeSnapshotChunk(body: Uint8Array): SnapshotChunk {
  const reader = new ByteReader(body);
  return { transfer: reader.count(), offset: reader.count(), last: reader.flag(), data: reader.rest() };
}

/** Encodes a frame with an acknowledgement. */
export function encodeSnapshotAck(shard: number, ack: SnapshotAck): Buffer {
  const reason = Buffer.from(ack.reason);
  const writer = beginFrame(FrameKind.snapshotAck, shard, 8 + 8 + 8 + 1 + reason.length)
    .count(ack.transfer)
    .count(ack.offset)
    .count(ack.creditBytes)
    .u8(ackStates.indexOf(ack.state))
    .bytes(reason);
  return endFrame(writer);
}

/** Encodes an acknowledgement that only carries a reason. */
export function encodeSnapshotRefusal(
  shard: number,
  ack: Omit<SnapshotAck, 'offset' | 'creditBytes'>,
): Buffer {
  return encodeSnapshotAck(shard, { ...ack, offset: 0, creditBytes: 0 });
}

/** @throws HoldfastError `PROTOCOL` */
export function decodeSnapshotAck(body: Uint8Array): SnapshotAck {
  const reader = new ByteReader(body);
  const transfer = reader.count();
  const offset = reader.count();
  const creditBytes = reader.count();
  // A later version may define more states. Ending the transfer is always safe.
  const state = ackStates[reader.u8()] ?? 'refused';
  return { transfer, offset, creditBytes, state, reason: reader.rest().toString() };
}
