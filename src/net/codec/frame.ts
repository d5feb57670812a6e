/**
 * The format of data between two processes:
 *
 *     u32 length of the rest | u8 version | u8 kind | u16 shard | u32 crc | body
 *
 * Numbers are little-endian. The CRC-32 covers kind, shard and body.
 */

import { crc32 } from 'node:zlib';
import { protocolError } from '../../errors.js';
import { limits } from '../../limits.js';
import { ByteWriter } from '../../log/byte-cursor.js';

/** Version of the header. Another one ends the connection. A new layout of a body needs a new kind (rule V6). */
export const frameVersion = 1;

/** The kinds of frames. Other versions know these numbers, so they are never reused. */
export const FrameKind = {
  /** The first frame of each side: its identity and nonce. */
  hello: 1,
  /** Proof that the sender knows the secret. */
  auth: 2,
  /** Keeps an idle connection open. */
  ping: 3,
  /** The sender closes the connection or refuses the receiver. Contains a code and a message. */
  bye: 4,
  /** The heartbeats of all shards that the sender leads. */
  heartbeats: 5,
  /** Replies to heartbeats. */
  heartbeatReplies: 6,
  /** Any other Raft message of a shard. */
  message: 7,
  /** Requests for the leader of a shard. */
  propose: 8,
  /** The results of these requests. */
  proposeReply: 9,
  snapshotOffer: 10,
  snapshotChunk: 11,
  snapshotAck: 12,
  statusRequest: 13,
  statusReply: 14,
  /** The founding record, for a peer that does not have it. */
  founding: 15,
  /**
   * A digest of a part of a shard's keys at one log entry. Sent to the leader, and returned to a peer that
   * differs.
   */
  digest: 16,
  /** How many processes the sender reaches, and the voters of the shards that it leads. */
  report: 23,
  /** Requests a change of the members from the leader of shard 0. */
  memberRequest: 24,
  memberReply: 25,
  /** The numbers of the sender's subscribers. */
  subscribers: 26,
} as const;
export type FrameKind = (typeof FrameKind)[keyof typeof FrameKind];

const kinds: ReadonlySet<number> = new Set(Object.values(FrameKind));

/** The shard number of frames that do not belong to a single shard. */
export const noShard = 0xffff;

/** A received frame. `body` is a view of the bytes read from the socket. */
export interface Frame {
  readonly kind: FrameKind;
  /** {@link noShard} if the frame does not belong to a single shard. */
  readonly shard: number;
  readonly body: Buffer;
}

const LENGTH_BYTES = 4;
/** Size of a frame before its body. */
export const frameHeaderBytes = 12;
const CRC_OFFSET = 8;
const SEALED_OFFSET = 5;

/**
 * Starts a frame with a body of exactly `bodyBytes`. The caller writes the body, then calls {@link endFrame}.
 * Small frames share the pool of `Buffer`.
 */
export function beginFrame(kind: FrameKind, shard: number, bodyBytes: number): ByteWriter {
  const frameBytes = frameHeaderBytes + bodyBytes;
  if (frameBytes > limits.frameBytesMax) {
    throw new RangeError(`a frame of ${frameBytes} bytes exceeds the limit of ${limits.frameBytesMax}`);
  }
  return new ByteWriter(frameBytes, Buffer.allocUnsafe)
    .u32(frameBytes - LENGTH_BYTES)
    .u8(frameVersion)
    .u8(kind)
    .u16(shard)
    .u32(0);
}

/** Writes the checksum and returns the frame. */
export function endFrame(writer: ByteWriter): Buffer {
  const frame = writer.finish();
  frame.writeUInt32LE(checksum(frame), CRC_OFFSET);
  return frame;
}

/** Encodes a frame with an existing body. */
export function encodeFrame(kind: FrameKind, shard: number, body: Uint8Array): Buffer {
  return endFrame(beginFrame(kind, shard, body.length).bytes(body));
}

function checksum(frame: Buffer): number {
  const head = crc32(frame.subarray(SEALED_OFFSET, CRC_OFFSET));
  return crc32(frame.subarray(frameHeaderBytes), head);
}

/**
 * Splits a stream of bytes into frames. A frame within one chunk is returned as a view of the chunk, other
 * frames are copied once. Memory is allocated only for received bytes, never for the length that a frame
 * announces.
 */
export class FrameDecoder {
  readonly #peer: () => string;
  #frameBytesMax: number;
  #chunks: Buffer[] = [];
  #pendingBytes = 0;
  /** Size of the current frame, or of its length field while the length is unknown. */
  #neededBytes = LENGTH_BYTES;

  /** `peer` describes the sender in errors. */
  constructor(peer: string | (() => string), frameBytesMax: number) {
    this.#peer = typeof peer === 'string' ? () => peer : peer;
    this.#frameBytesMax = frameBytesMax;
  }

  /** Changes the size limit of frames, after the sender has proved its identity. */
  allow(frameBytesMax: number): void {
    this.#frameBytesMax = frameBytesMax;
  }

  /**
   * Adds received bytes and calls `onFrame` for each complete frame.
   *
   * @throws HoldfastError `PROTOCOL` if the stream is malformed. The decoder must not be used again.
   */
  push(chunk: Buffer, onFrame: (frame: Frame) => void): void {
    let rest = chunk;
    while (rest.length > 0) {
      const frame = this.#take(rest);
      if (frame === undefined) return;
      rest = frame.rest;
      onFrame(this.#open(frame.bytes));
    }
  }

  /**
   * Returns the next complete frame and the rest of `chunk`, or undefined if all of `chunk` was kept for
   * later.
   */
  #take(chunk: Buffer): { bytes: Buffer; rest: Buffer } | undefined {
    for (;;) {
      const missing = this.#neededBytes - this.#pendingBytes;
      if (chunk.length < missing) {
        this.#chunks.push(chunk);
        this.#pendingBytes += chunk.length;
        return undefined;
      }
      if (this.#neededBytes > LENGTH_BYTES) {
        return { bytes: this.#joined(chunk.subarray(0, missing)), rest: chunk.subarray(missing) };
      }
      this.#neededBytes = this.#frameBytes(chunk.subarray(0, missing));
    }
  }

  #joined(last: Buffer): Buffer {
    const bytes = this.#chunks.length === 0 ? last : Buffer.concat([...this.#chunks, last]);
    this.#chunks = [];
    this.#pendingBytes = 0;
    this.#neededBytes = LENGTH_BYTES;
    return bytes;
  }

  #frameBytes(last: Buffer): number {
    const length = this.#chunks.length === 0 ? last : Buffer.concat([...this.#chunks, last]);
    const frameBytes = length.readUInt32LE(0) + LENGTH_BYTES;
    if (frameBytes < frameHeaderBytes)
      throw protocolError(`a frame of ${frameBytes} bytes has no complete header`, this.#peer());
    if (frameBytes > this.#frameBytesMax) {
      throw protocolError(
        `a frame of ${frameBytes} bytes exceeds the limit of ${this.#frameBytesMax}`,
        this.#peer(),
      );
    }
    return frameBytes;
  }

  #open(bytes: Buffer): Frame {
    const version = bytes.readUInt8(LENGTH_BYTES);
    if (version !== frameVersion) {
      throw protocolError(
        `frame version ${version} is not supported, expected ${frameVersion}`,
        this.#peer(),
      );
    }
    if (bytes.readUInt32LE(CRC_OFFSET) !== checksum(bytes)) {
      throw protocolError('a frame has a wrong checksum', this.#peer());
    }
    const kind = bytes.readUInt8(SEALED_OFFSET);
    if (!isKind(kind)) throw protocolError(`frame kind ${kind} is unknown`, this.#peer());
    return { kind, shard: bytes.readUInt16LE(SEALED_OFFSET + 1), body: bytes.subarray(frameHeaderBytes) };
  }
}

function isKind(kind: number): kind is FrameKind {
  return kinds.has(kind);
}
