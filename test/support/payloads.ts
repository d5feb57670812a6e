/** Encodes session batches and entry payloads for tests, independently of the native code that does it in production. */

import type { GroupTime } from '../../src/cluster/entry-payload.ts';
import { RequestWriter, type SessionId } from '../../src/cluster/entry-payload.ts';
import { ByteReader, ByteWriter, viewOf } from '../../src/disk/byte-cursor.ts';
import type { Argument } from '../../src/native/addon.ts';
import { beginFrame, endFrame, FrameKind } from '../../src/net/codec/frame.ts';
import { decodeReply } from '../../src/resp/codec/reply.ts';

const REQUESTS = 1;
const FULL = 1;
const OUTAGE_PENDING = 2;
const PAYLOAD_HEADER_BYTES = 48;
const KIND_OFFSET = 2;
const FLAGS_OFFSET = 3;
const BATCH_HEADER_BYTES = 28;
const LENGTH_BYTES = 4;

const writeU64 = (view: DataView, value: number, at: number): void => {
  if (value < 0) throw new RangeError(`${value} is no unsigned integer`);
  view.setUint32(at, value, true);
  view.setUint32(at + 4, value / 0x1_0000_0000, true);
};

/** The header of a session batch. */
interface SessionBatchHeader {
  readonly session: SessionId;
  readonly firstSeq: number;
  /** All requests below this number are acknowledged. */
  readonly lowestUnacked: number;
  readonly count: number;
}

/** Encodes a session batch from one or more request chunks. */
export function encodeBatch(header: SessionBatchHeader, requests: readonly Uint8Array[]): Buffer {
  const batch = Buffer.concat([Buffer.alloc(BATCH_HEADER_BYTES), ...requests]);
  const view = viewOf(batch);
  writeU64(view, header.session, 0);
  writeU64(view, header.firstSeq, 8);
  writeU64(view, header.lowestUnacked, 16);
  view.setUint32(24, header.count, true);
  return batch;
}

/** Encodes a run with one request of the leader, or one that manages a session. */
export function encodeControl(...argv: readonly Argument[]): Buffer {
  const writer = new RequestWriter();
  writer.write(argv);
  return encodeBatch({ session: 0, firstSeq: 0, lowestUnacked: 0, count: 1 }, [writer.take()]);
}

/** Encodes the frame that sends session batches to the leader. */
export function encodeProposal(shard: number, batches: readonly Uint8Array[], isNonHost = false): Buffer {
  const bytes = batches.reduce((sum, batch) => sum + LENGTH_BYTES + batch.byteLength, 0);
  const writer = beginFrame(isNonHost ? FrameKind.nonHostPropose : FrameKind.propose, shard, bytes);
  for (const batch of batches) writer.u32(batch.byteLength).bytes(batch);
  return endFrame(writer);
}

/**
 * Encodes an entry payload: the cluster version with the rules for its execution, the leader's clocks, a seed and
 * session batches. `full`: requests that need memory are refused.
 */
export function encodePayload(
  version: number,
  time: GroupTime,
  seed: readonly [number, number],
  batches: readonly Uint8Array[],
  full = false,
): Buffer {
  const payload = Buffer.concat([Buffer.alloc(PAYLOAD_HEADER_BYTES), ...batches]);
  const view = viewOf(payload);
  view.setUint16(0, version, true);
  payload[KIND_OFFSET] = REQUESTS;
  payload[FLAGS_OFFSET] = (full ? FULL : 0) | (time.outagePending ? OUTAGE_PENDING : 0);
  writeU64(view, time.groupMs, 4);
  writeU64(view, time.wallMs, 12);
  writeU64(view, time.trustedMs, 20);
  writeU64(view, time.addedMs, 28);
  view.setUint32(36, seed[0], true);
  view.setUint32(40, seed[1], true);
  view.setUint32(44, batches.length, true);
  return payload;
}

/** Encodes a payload that contains only the leader's clocks. Heartbeats use it, too. */
export function encodeTime(version: number, time: GroupTime): Uint8Array {
  // A copy, because a `Buffer` can share the memory of a pool, which would be copied to another thread as
  // well.
  return new Uint8Array(encodePayload(version, time, [0, 0], []));
}

/** Returns the session batches in the body of a proposal. */
export function decodeProposal(body: Uint8Array): Buffer[] {
  const reader = new ByteReader(body);
  const batches: Buffer[] = [];
  while (reader.remaining > 0) batches.push(Buffer.from(reader.bytes(reader.u32())));
  return batches;
}

/** Decodes a session batch. Each of `names` has the words of a request, with spaces between them. */
export function decodeBatch(batch: Uint8Array): Omit<SessionBatchHeader, 'count'> & { names: string[] } {
  const reader = new ByteReader(batch);
  const header = { session: reader.count(), firstSeq: reader.count(), lowestUnacked: reader.count() };
  const words = () => decodeReply(Buffer.from(reader.bytes(reader.u32())), false, 0) as string[];
  return { ...header, names: Array.from({ length: reader.u32() }, () => words().join(' ')) };
}

const OUTCOME_CODES = { reply: 0, gone: 1, gap: 2, expired: 3, forgotten: 4 };

/** Encodes the outcome of a request. By default, a reply is the sequence number. */
export function encodeOutcome(
  kind: keyof typeof OUTCOME_CODES,
  seq: number,
  resp = kind === 'reply' ? `:${seq}\r\n` : '',
): Buffer {
  const writer = new ByteWriter(1 + 8 + LENGTH_BYTES + resp.length).u8(OUTCOME_CODES[kind]).count(seq);
  return writer.u32(resp.length).bytes(Buffer.from(resp)).finish();
}
