/**
 * The frame with access hints (rule D9). Only the addon reads the hints themselves.
 *
 *     body: u8 type | u32 cursor | u32 next | hint*
 */
import { protocolError } from '../../base/errors.ts';
import { ByteReader } from '../../disk/byte-cursor.ts';
import { beginFrame, endFrame, FrameKind } from './frame.ts';

/** Other versions know the positions in this list. */
export const HINT_TYPES = ['poll', 'reads', 'copy', 'page'] as const;

/**
 * A leader's `poll` has the recent reads of all processes, and a follower replies with its own `reads`. `copy` asks for
 * the `page` of all keys from `cursor` to `next`.
 */
export interface HintMessage {
  readonly type: (typeof HINT_TYPES)[number];
  readonly cursor?: number;
  readonly next?: number;
  readonly hints?: Buffer;
}

/** Encodes a frame. Copies the hints. */
export function encodeHints(shard: number, message: HintMessage): Buffer {
  const { type, cursor = 0, next = 0, hints = Buffer.alloc(0) } = message;
  const writer = beginFrame(FrameKind.accessHints, shard, 1 + 4 + 4 + hints.length);
  return endFrame(writer.u8(HINT_TYPES.indexOf(type)).u32(cursor).u32(next).bytes(hints));
}

/** @throws HoldfastError `PROTOCOL` */
export function decodeHints(body: Uint8Array): Required<HintMessage> {
  const reader = new ByteReader(body);
  const type = HINT_TYPES[reader.u8()];
  if (type === undefined) throw protocolError('unknown type of access hints');
  return { type, cursor: reader.u32(), next: reader.u32(), hints: reader.rest() };
}
