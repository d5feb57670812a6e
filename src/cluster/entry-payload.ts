/** Encodes request chunks, and decodes outcomes and entry payloads. `native/src/state_machine/entry_payload.rs` has the layout. */

import { protocolError } from '../base/errors.ts';
import { viewOf, wordAt } from '../disk/byte-cursor.ts';
import type { Argument, Encoded, NativeGroupTime } from '../native/addon.ts';
import type { Entry } from '../raft/types.ts';
import { RequestEncoder } from '../resp/codec/request-encoder.ts';

const OUTAGE_PENDING = 2;
const PAYLOAD_HEADER_BYTES = 48;
const FLAGS_OFFSET = 3;
const BATCH_HEADER_BYTES = 28;
const FIRST_SEQ_OFFSET = 8;
export const LENGTH_BYTES = 4;

/**
 * A client session id: 48 random bits, so it fits a JavaScript number exactly. Session 0 marks requests that the leader
 * generates itself.
 */
export type SessionId = number;

/** The clock readings carried by log entries, heartbeats and snapshots. */
export type GroupTime = NativeGroupTime;

export const readU64 = (view: DataView, at: number): number =>
  view.getUint32(at + 4, true) * 0x1_0000_0000 + view.getUint32(at, true);

/** Wraps `bytes` in a Buffer without copying. */
export const asBuffer = (bytes: Uint8Array): Buffer =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);

/** Encodes a request chunk: the requests of one event loop iteration, each as `length, RESP array(s)`. */
export class RequestWriter {
  readonly #encoder = new RequestEncoder();
  #count = 0;

  /** Number of requests in the chunk. */
  get count(): number {
    return this.#count;
  }

  /** Size of the chunk. */
  get bytes(): number {
    return this.#encoder.bytes;
  }

  /** The underlying buffer. The chunk occupies its first `bytes` bytes. */
  get memory(): Buffer {
    return this.#encoder.memory;
  }

  /** Adds a request. */
  write(argv: readonly Argument[]): void {
    const start = this.#encoder.skip(LENGTH_BYTES);
    this.#encoder.command(argv);
    this.#end(start);
  }

  /** Adds several commands as one atomic request. */
  writeTransaction(requests: readonly (readonly Argument[])[]): void {
    const start = this.#encoder.skip(LENGTH_BYTES);
    this.#encoder.transaction(requests);
    this.#end(start);
  }

  /** Adds a request that is already encoded as RESP. */
  writeEncoded(resp: Uint8Array): void {
    const start = this.#encoder.skip(LENGTH_BYTES);
    this.#encoder.append(resp);
    this.#end(start);
  }

  /** Adds the `count` requests of another request chunk. */
  writeChunk(requests: Encoded, count: number): void {
    this.#encoder.append(requests);
    this.#count += count;
  }

  /**
   * Removes the last request, which may be only partly written. `bytes` and `count` are the chunk's size and request
   * count before that request. Returns a view of the removed RESP bytes, valid until the next write.
   */
  removeLast(bytes: number, count: number): Buffer {
    const request = this.#encoder.view(bytes + LENGTH_BYTES);
    this.#encoder.truncate(bytes);
    this.#count = count;
    return request;
  }

  /** Returns a copy of the chunk, and starts a new chunk. */
  take(): Uint8Array<ArrayBuffer> {
    const chunk = new Uint8Array(this.#encoder.bytes);
    chunk.set(this.#encoder.view(0));
    this.clear();
    return chunk;
  }

  /** Starts a new chunk. */
  clear(): void {
    this.#encoder.clear();
    this.#count = 0;
  }

  /** Fills in the length prefix of the request that begins at `start`. */
  #end(start: number): void {
    this.#encoder.setUint32(start - LENGTH_BYTES, this.#encoder.bytes - start);
    this.#count++;
  }
}

/** Returns the clock readings of the first of `newestFirst`, skipping configuration entries, which carry none. */
export function newestTime(newestFirst: Iterable<Entry>): GroupTime | undefined {
  for (const { kind, data } of newestFirst) if (kind !== 'configuration') return timeOf(data);
  return undefined;
}

/** Returns the leader's clock readings from an entry payload, or undefined if the payload is too short. */
export function timeOf(payload: Uint8Array): GroupTime | undefined {
  if (payload.length < PAYLOAD_HEADER_BYTES) return undefined;
  const view = viewOf(payload);
  return {
    groupMs: readU64(view, 4),
    wallMs: readU64(view, 12),
    trustedMs: readU64(view, 20),
    addedMs: readU64(view, 28),
    outagePending: (view.getUint8(FLAGS_OFFSET) & OUTAGE_PENDING) !== 0,
  };
}

/** A client's request in an entry payload. */
export interface LoggedRequest {
  readonly session: SessionId;
  readonly seq: number;
  readonly resp: Buffer;
}

/** Returns the client requests in an entry payload. Skips requests that the leader generated itself. */
export function loggedRequestsOf(payload: Uint8Array): LoggedRequest[] {
  const buffer = asBuffer(payload);
  const view = viewOf(payload);
  const requests: LoggedRequest[] = [];
  for (let at = PAYLOAD_HEADER_BYTES; at < buffer.length;) {
    const session = readU64(view, at);
    let seq = readU64(view, at + FIRST_SEQ_OFFSET);
    at += BATCH_HEADER_BYTES;
    for (let count = buffer.readUInt32LE(at - LENGTH_BYTES); count > 0; count--) {
      const start = at + LENGTH_BYTES;
      at = start + buffer.readUInt32LE(at);
      if (session !== 0) requests.push({ session, seq: seq++, resp: buffer.subarray(start, at) });
    }
  }
  return requests;
}

/** The outcome of a request. `native/src/state_machine/outcomes.rs` describes the layout. */
export interface RequestOutcome {
  readonly kind: (typeof OUTCOME_KINDS)[number];
  readonly seq: number;
  /** Position of the reply, if `kind` is `reply`. */
  readonly replyAt: number;
  readonly replyEnd: number;
}

const OUTCOME_KINDS = ['reply', 'gone', 'gap', 'expired', 'forgotten'] as const;
const OUTCOME_HEADER_BYTES = 13;

/** Decodes the outcome at `at`. Throws `PROTOCOL` if it is incomplete. */
export function decodeOutcome(bytes: Uint8Array, at: number): RequestOutcome {
  const replyAt = at + OUTCOME_HEADER_BYTES;
  if (replyAt > bytes.length) throw protocolError('an outcome has an incomplete header');
  const replyEnd = replyAt + wordAt(bytes, replyAt - LENGTH_BYTES);
  if (replyEnd > bytes.length) throw protocolError('an outcome has an incomplete reply');
  const seq = wordAt(bytes, at + 5) * 0x1_0000_0000 + wordAt(bytes, at + 1);
  return { kind: OUTCOME_KINDS[bytes[at] ?? 0] ?? 'gone', seq, replyAt, replyEnd };
}
