/**
 * The format of data between two processes:
 *
 *     u32 length of the rest | u8 version | u8 kind | u16 shard | u32 crc | u32 inverted length | body
 *
 * Numbers are little-endian. The CRC-32 covers kind, shard and body. It cannot protect the length, because the receiver
 * needs the length to find the end of the body: with a damaged one, it would take all later frames for that body. So the
 * header repeats the length with all bits inverted, like a stored block of DEFLATE (RFC 1951).
 */

import { crc32 } from 'node:zlib';
import { protocolError } from '../../base/errors.ts';
import { limits } from '../../base/limits.ts';
import { ByteWriter, wordAt } from '../../disk/byte-cursor.ts';

/** Version of the header. Another one ends the connection. A new layout of a body needs a new kind (rule V6). */
export const frameVersion = 1;

/** The kinds of frames. Other versions know these numbers, so they are never reused. */
export const FrameKind = {
  /** The first frame of each side: its identity. */
  hello: 1,
  /** The sender accepts the hello of the receiver. With certificates, it also proves the secret. */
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
  /** The bootstrap record, for a peer that does not have it. */
  bootstrap: 15,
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
  /** The subscriber counts of the sender, or of a process that it relays. */
  subscribers: 26,
  /** Like `propose`, from a process that lacks the shard and needs the outcomes in frames. */
  nonHostPropose: 27,
  /** Reads for the leader of a shard. */
  reads: 28,
  /** A piece of the outcomes of one of these two kinds. */
  outcomes: 29,
  /** The subscriptions of a process that lacks the shard, and the keys that its blocked clients wait for. */
  eventsRequest: 30,
  /** The messages and changed keys that match them. */
  events: 31,
  /** The end of a stream of these two kinds. */
  eventsEnd: 32,
  /** A question, an answer or a vote of a roll call. */
  rollCall: 33,
  /** Asks the leader of a shard for a step of a save of all shards. */
  saveRequest: 34,
  saveReply: 35,
  /** A request to the processes that share a directory, or its reply. */
  siblings: 36,
  /** When or how often the keys of a shard were used. */
  accessHints: 37,
  /** The places of blocked clients in their lines. Only for a process whose hello has `takesTurns`. */
  tickets: 38,
  /** Asks whether the subscriber counts have arrived, or says so. Only for a process whose hello has `answersPeers`. */
  countCheck: 39,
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
export const frameHeaderBytes = 16;
const CRC_OFFSET = 8;
const INVERTED_LENGTH_OFFSET = 12;
const KIND_OFFSET = 5;
const SHARD_OFFSET = 6;

/**
 * Starts a frame with a body of exactly `bodyBytes`. The caller writes the body, then calls {@link endFrame}.
 * Small frames share the pool of `Buffer`.
 */
export function beginFrame(kind: FrameKind, shard: number, bodyBytes: number): ByteWriter {
  const frameBytes = frameHeaderBytes + bodyBytes;
  if (frameBytes > limits.frameBytesMax) {
    throw new RangeError(`a frame of ${frameBytes} bytes exceeds the limit of ${limits.frameBytesMax}`);
  }
  const length = frameBytes - LENGTH_BYTES;
  return new ByteWriter(frameBytes, Buffer.allocUnsafe)
    .u32(length)
    .u8(frameVersion)
    .u8(kind)
    .u16(shard)
    .u32(0)
    .u32(~length >>> 0);
}

/** Writes the checksum and returns the frame. */
export function endFrame(writer: ByteWriter): Buffer {
  const frame = writer.finish();
  frame.writeUInt32LE(checksum(frame, 0, frame.subarray(frameHeaderBytes)), CRC_OFFSET);
  return frame;
}

/** Encodes a frame with an existing body. */
export function encodeFrame(kind: FrameKind, shard: number, body: Uint8Array): Buffer {
  return endFrame(beginFrame(kind, shard, body.length).bytes(body));
}

/** The checksums of kind and shard, by these three bytes. Few combinations occur, unless the sender is hostile. */
const headChecksums = new Map<number, number>();
const HEAD_CHECKSUMS_MAX = 1024;

/** Returns the checksum of the frame that starts at `start`, and has this body. */
function checksum(bytes: Buffer, start: number, body: Buffer): number {
  const head = wordAt(bytes, start + LENGTH_BYTES) >>> 8;
  let initial = headChecksums.get(head);
  if (initial === undefined) {
    initial = crc32(bytes.subarray(start + KIND_OFFSET, start + CRC_OFFSET));
    if (headChecksums.size >= HEAD_CHECKSUMS_MAX) headChecksums.clear();
    headChecksums.set(head, initial);
  }
  return crc32(body, initial);
}

/** Returns views of the complete frames that follow each other in `bytes`. */
export function splitFrames(bytes: Buffer): Buffer[] {
  const frames: Buffer[] = [];
  for (let at = 0; at < bytes.length;) {
    const end = at + LENGTH_BYTES + wordAt(bytes, at);
    frames.push(bytes.subarray(at, end));
    at = end;
  }
  return frames;
}

/** Handles encoded frames from `start` on, and returns the position of the first one that it leaves to the decoder. Must not keep `bytes`. */
export type FrameTaker = (bytes: Buffer, start: number, end: number) => number;

/** Returns the shard number of the encoded frame that starts at `start`. */
export function shardOfFrame(bytes: Uint8Array, start = 0): number {
  return wordAt(bytes, start + SHARD_OFFSET) & 0xffff;
}

/** A decoder keeps up to this much memory for its next incomplete frame. The log's frames are smaller (rule X6). */
const KEPT_BYTES_MAX = 512 * 1024;
const NO_BYTES = Buffer.alloc(0);

/**
 * Splits a stream of bytes into frames. A frame within one chunk is returned as a view of the chunk, and other frames
 * are copied. Memory is allocated only for received bytes, never for the length that a frame announces.
 */
export class FrameDecoder {
  #frameBytesMax: number;
  /** Begins with the incomplete frame. It is reused, because a stream of large Buffers makes V8 collect the whole heap again and again. */
  #pending: Buffer = NO_BYTES;
  #pendingBytes = 0;
  /** Size of the incomplete frame, or of a header while its own header is incomplete. */
  #neededBytes = frameHeaderBytes;

  constructor(frameBytesMax: number) {
    this.#frameBytesMax = frameBytesMax;
  }

  /** Whether the next byte begins a frame. */
  get isBetweenFrames(): boolean {
    return this.#pendingBytes === 0;
  }

  /** Changes the size limit of frames, after the sender has proved its identity. */
  allow(frameBytesMax: number): void {
    this.#frameBytesMax = frameBytesMax;
  }

  /**
   * Adds received bytes and calls `onFrame` for each complete frame that `take` does not handle.
   *
   * @throws HoldfastError `PROTOCOL` if the stream is malformed. The decoder must not be used again.
   */
  push(chunk: Buffer, onFrame: (frame: Frame) => void, take?: FrameTaker): void {
    let at = this.#pendingBytes === 0 ? 0 : this.continueFrame(chunk, onFrame, take);
    while (at < chunk.length) {
      at = take?.(chunk, at, chunk.length) ?? at;
      if (at === chunk.length) return;
      const left = chunk.length - at;
      const needed = this.#bytesNeededAt(chunk, at);
      if (left < needed) {
        this.#neededBytes = needed;
        this.#append(chunk, at);
        return;
      }
      onFrame(this.#open(chunk, at, at + needed));
      at += needed;
    }
  }

  /**
   * Like {@link push}, but only for the frame that an earlier chunk has begun. Returns the number of bytes of `chunk` that
   * belong to it, and keeps no reference to `chunk`.
   */
  continueFrame(chunk: Buffer, onFrame: (frame: Frame) => void, take?: FrameTaker): number {
    let at = 0;
    if (this.#pendingBytes < frameHeaderBytes) {
      at = this.#append(chunk, 0);
      this.#neededBytes = this.#bytesNeededAt(this.#pending.subarray(0, this.#pendingBytes), 0);
    }
    at = this.#append(chunk, at);
    if (this.#pendingBytes < this.#neededBytes) return at;
    const bytes = this.#pending.subarray(0, this.#pendingBytes);
    const isKept = this.#pending.length <= KEPT_BYTES_MAX;
    if (!isKept) this.#pending = NO_BYTES;
    this.#pendingBytes = 0;
    if (take?.(bytes, 0, bytes.length) !== bytes.length)
      onFrame(this.#open(isKept ? Buffer.from(bytes) : bytes, 0, bytes.length));
    return at;
  }

  /** Copies the bytes from `start` on that the incomplete frame needs, and returns the position after them. */
  #append(chunk: Buffer, start: number): number {
    const end = Math.min(chunk.length, start + this.#neededBytes - this.#pendingBytes);
    const bytes = this.#pendingBytes + end - start;
    if (bytes > this.#pending.length) {
      const sizeMax = Math.max(this.#neededBytes, KEPT_BYTES_MAX);
      const grown = Buffer.allocUnsafeSlow(Math.min(2 * bytes, sizeMax));
      this.#pending.copy(grown, 0, 0, this.#pendingBytes);
      this.#pending = grown;
    }
    this.#pendingBytes += chunk.copy(this.#pending, this.#pendingBytes, start, end);
    return end;
  }

  /** Returns the size of the frame that starts at `at`, or of a header while `bytes` has only a part of the header. */
  #bytesNeededAt(bytes: Buffer, at: number): number {
    if (bytes.length - at < LENGTH_BYTES) return frameHeaderBytes;
    // Most other protocols fail here, even if their first request is shorter than a header.
    const frameBytes = this.#announcedBytes(bytes, at);
    if (bytes.length - at < frameHeaderBytes) return frameHeaderBytes;
    const version = bytes[at + LENGTH_BYTES];
    if (version !== frameVersion) {
      throw protocolError(`frame version ${version} is not supported, expected ${frameVersion}`);
    }
    if (wordAt(bytes, at + INVERTED_LENGTH_OFFSET) !== ~wordAt(bytes, at) >>> 0)
      throw protocolError('a frame has a damaged length');
    return frameBytes;
  }

  #announcedBytes(bytes: Buffer, at: number): number {
    const frameBytes = wordAt(bytes, at) + LENGTH_BYTES;
    if (frameBytes < frameHeaderBytes)
      throw protocolError(`a frame of ${frameBytes} bytes has no complete header`);
    if (frameBytes > this.#frameBytesMax) {
      throw protocolError(`a frame of ${frameBytes} bytes exceeds the limit of ${this.#frameBytesMax}`);
    }
    return frameBytes;
  }

  #open(bytes: Buffer, start: number, end: number): Frame {
    const body = bytes.subarray(start + frameHeaderBytes, end);
    if (wordAt(bytes, start + CRC_OFFSET) !== checksum(bytes, start, body)) {
      throw protocolError('a frame has a wrong checksum');
    }
    const kind = bytes[start + KIND_OFFSET] ?? 0;
    if (!isKind(kind)) throw protocolError(`frame kind ${kind} is unknown`);
    return { kind, shard: shardOfFrame(bytes, start), body };
  }
}

function isKind(kind: number): kind is FrameKind {
  return kinds.has(kind);
}
