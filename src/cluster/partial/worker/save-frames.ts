/**
 * The frames between a process that saves all shards and one shard's leader (rule H12). Numbers are little-endian.
 *
 *     saveRequest:  count serial | count save | u8 step | u8 version | u8 compress
 *     saveReply:    count serial | u8 state | count sizeBytes | bytes
 */

import { protocolError } from '../../../base/errors.ts';
import type { ByteReader } from '../../../disk/byte-cursor.ts';
import { beginFrame, endFrame, FrameKind } from '../../../net/codec/frame.ts';
import type { Raft } from '../../../raft/raft.ts';
import type { Milliseconds } from '../../../raft/types.ts';
import type { SaveFormat } from '../../../rdb/partial-files.ts';
import type { ShardId } from '../../../requests/route.ts';
import { decoded } from './non-host-frames.ts';

const REQUEST_BYTES = 19;
const REPLY_HEADER_BYTES = 17;
const PAUSE_MS_MIN = 1_000;

/**
 * How long one save attempt waits for all shard leaders to be ready. They postpone compaction meanwhile, so their logs
 * grow.
 */
export const POSTPONED_MS_MAX = 60_000;

/** The steps of a save, in order. A step's index in this list is its wire encoding. */
const STEPS = ['prepare', 'pause', 'resume', 'read', 'end'] as const;
const STATES = ['done', 'wait', 'refused', 'failed'] as const;

/** Asks a leader for one step of a save. Only `end` gets no reply. */
export interface SaveRequest extends SaveFormat {
  /** Echoed in the reply, so that a late reply is not mistaken for the reply to the next step. */
  readonly serial: number;
  /** A random id shared by all requests of one attempt. */
  readonly save: number;
  readonly step: (typeof STEPS)[number];
}

/** The result of a step. */
export interface SaveReply {
  /**
   * `wait`: resend the request. `refused`: this attempt is over, but the next may succeed. `failed`: another attempt
   * would fail the same way.
   */
  readonly state: (typeof STATES)[number];
  /** For a `read` that is done: the size of the whole file. Otherwise 0. */
  readonly sizeBytes: number;
  /**
   * The next chunk of the file, or the reason in UTF-8. The reason of `failed` begins with an error code and a space.
   */
  readonly bytes: Buffer;
}

/** Returns a reply without a chunk. */
export function replyOf(state: SaveReply['state'], reason = ''): SaveReply {
  return { state, sizeBytes: 0, bytes: Buffer.from(reason) };
}

/**
 * Returns how long a leader may stop applying entries for a point-in-time save. The pause must span a round trip, so it
 * grows with the election timeout on a slow network (rule E13).
 */
export function pauseMsMax(raft: Pick<Raft, 'electionTimeoutMs'>): Milliseconds {
  return Math.max(PAUSE_MS_MIN, raft.electionTimeoutMs);
}

/** Encodes a frame with a request. */
export function encodeSaveRequest(shard: ShardId, request: SaveRequest): Buffer {
  const { serial, save, step, version, compress } = request;
  const writer = beginFrame(FrameKind.saveRequest, shard, REQUEST_BYTES).count(serial).count(save);
  return endFrame(writer.u8(STEPS.indexOf(step)).u8(version).u8(Number(compress)));
}

/** Decodes the body of a `saveRequest` frame. Throws `PROTOCOL` if it is malformed. */
export function decodeSaveRequest(body: Buffer): SaveRequest {
  return decoded(body, 'a save request', (reader) => {
    const head = { serial: reader.count(), save: reader.count(), step: oneOf(STEPS, reader) };
    return { ...head, version: reader.u8(), compress: reader.flag() };
  });
}

/** Encodes a frame with the reply to the request `serial`. */
export function encodeSaveReply(shard: ShardId, serial: number, reply: SaveReply): Buffer {
  const { state, sizeBytes, bytes } = reply;
  const writer = beginFrame(FrameKind.saveReply, shard, REPLY_HEADER_BYTES + bytes.length);
  return endFrame(writer.count(serial).u8(STATES.indexOf(state)).count(sizeBytes).bytes(bytes));
}

/** Decodes and copies the body of a `saveReply` frame. Throws `PROTOCOL` if it is malformed. */
export function decodeSaveReply(body: Buffer): SaveReply & Pick<SaveRequest, 'serial'> {
  return decoded(body, 'a save reply', (reader) => {
    const head = { serial: reader.count(), state: oneOf(STATES, reader) };
    return { ...head, sizeBytes: reader.count(), bytes: Buffer.from(reader.rest()) };
  });
}

function oneOf<T>(names: readonly T[], reader: ByteReader): T {
  const name = names[reader.u8()];
  if (name === undefined) throw protocolError('an unknown number');
  return name;
}
