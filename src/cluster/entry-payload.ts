/**
 * Encodes requests, session runs and entry payloads. `native/src/replica/entry_payload.rs` describes the layout.
 *
 * The process that sends the requests encodes a session run once. The leader adds a header to several runs
 * and does not read them.
 */
import { protocolError } from '../errors.js';
import { viewOf } from '../log/byte-cursor.js';
import type { Argument, Encoded } from '../native/addon.js';
import { beginFrame, endFrame, FrameKind } from '../net/codec/frame.js';
import type { Entry } from '../raft/types.js';
import { RequestEncoder } from '../resp-codec/request-encoder.js';
import type { GroupTime } from './shard/group-clock.js';

const REQUESTS = 1;
const COMPARISON = 2;
const FULL = 1;
const OUTAGE_PENDING = 2;
const PAYLOAD_HEADER_BYTES = 48;
const KIND_OFFSET = 2;
const FLAGS_OFFSET = 3;
const RUN_HEADER_BYTES = 28;
const LENGTH_BYTES = 4;

/**
 * The id of a session: 48 random bits, which a JavaScript number represents exactly. 0 is used for requests
 * of the leader itself.
 */
export type SessionId = number;

const writeU64 = (view: DataView, value: number, at: number): void => {
  if (value < 0) throw new RangeError(`${value} is no unsigned integer`);
  view.setUint32(at, value, true);
  view.setUint32(at + 4, value / 0x1_0000_0000, true);
};

const readU64 = (view: DataView, at: number): number =>
  view.getUint32(at + 4, true) * 0x1_0000_0000 + view.getUint32(at, true);

/** Returns a Buffer with the same memory. */
export const asBuffer = (bytes: Uint8Array): Buffer =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);

/** Encodes a request chunk: the requests of one turn of the event loop, each as `length, RESP array(s)`. */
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

  /** Adds a request. */
  write(argv: readonly Argument[]): void {
    const start = this.#encoder.skip(LENGTH_BYTES);
    this.#encoder.command(argv);
    this.#end(start);
  }

  /** Adds several commands as one request, which is atomic. */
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
   * Removes the last request, which may be incomplete. `bytes` and `count` are the size and number of the
   * requests before it. Returns its RESP as a view, which the next request overwrites.
   */
  removeLast(bytes: number, count: number): Buffer {
    const request = this.#encoder.view(bytes + LENGTH_BYTES);
    this.#encoder.truncate(bytes);
    this.#count = count;
    return request;
  }

  /** Returns the chunk in its own memory, and starts a new one. */
  take(): Uint8Array<ArrayBuffer> {
    const chunk = new Uint8Array(this.#encoder.bytes);
    chunk.set(this.#encoder.view(0));
    this.#encoder.clear();
    this.#count = 0;
    return chunk;
  }

  /** Writes the length of the request that begins at `start` into the space before it. */
  #end(start: number): void {
    this.#encoder.setUint32(start - LENGTH_BYTES, this.#encoder.bytes - start);
    this.#count++;
  }
}

/** The header of a session run. */
export interface SessionRunHeader {
  readonly session: SessionId;
  readonly firstSeq: number;
  /** All requests below this number are acknowledged. */
  readonly lowestUnacked: number;
  readonly count: number;
}

/** Encodes a session run from one or more request chunks. */
export function encodeRun(header: SessionRunHeader, requests: readonly Uint8Array[]): Buffer {
  const run = withHeader(RUN_HEADER_BYTES, requests, Buffer.allocUnsafe);
  const view = viewOf(run);
  writeU64(view, header.session, 0);
  writeU64(view, header.firstSeq, 8);
  writeU64(view, header.lowestUnacked, 16);
  view.setUint32(24, header.count, true);
  return run;
}

/**
 * Returns space for a header, followed by `parts`. By default the buffer has its own memory. An entry stays
 * in the log for a long time, and a slice of Node's pool would keep the whole pool alive.
 */
function withHeader(
  headerBytes: number,
  parts: readonly Uint8Array[],
  allocate = Buffer.allocUnsafeSlow,
): Buffer {
  const buffer = allocate(parts.reduce((sum, part) => sum + part.byteLength, headerBytes));
  let at = headerBytes;
  for (const part of parts) {
    buffer.set(part, at);
    at += part.byteLength;
  }
  return buffer;
}

/** Replaces the requests at some positions of a request chunk by another one. */
export function replaceRequests(
  requests: Uint8Array,
  positions: ReadonlySet<number>,
  argv: readonly Argument[],
): Uint8Array {
  const bytes = asBuffer(requests);
  const writer = new RequestWriter();
  for (let at = 0, position = 0; at < bytes.length; position++) {
    const start = at + LENGTH_BYTES;
    at = start + bytes.readUInt32LE(at);
    if (positions.has(position)) writer.write(argv);
    else writer.writeEncoded(bytes.subarray(start, at));
  }
  return writer.take();
}

/** Returns a request chunk without its first `count` requests. */
export function skipRequests(requests: Uint8Array, count: number): Uint8Array {
  const view = viewOf(requests);
  let at = 0;
  for (let left = count; left > 0 && at + LENGTH_BYTES <= requests.length; left--)
    at += LENGTH_BYTES + view.getUint32(at, true);
  return requests.subarray(at);
}

/** Returns the session of a run, or 0 if the run belongs to none. */
export function sessionOfRun(run: Uint8Array): SessionId {
  return run.length < RUN_HEADER_BYTES ? 0 : readU64(viewOf(run), 0);
}

/** Splits the outcomes that a replica has collected by their sessions. `native/src/replica/guests.rs` describes the layout. */
export function splitGuestOutcomes(collected: Uint8Array): Map<SessionId, Buffer> {
  const view = viewOf(collected);
  const parts = new Map<SessionId, Uint8Array[]>();
  for (let at = 0; at < collected.length; ) {
    const session = readU64(view, at);
    const start = at + 8 + LENGTH_BYTES;
    at = start + view.getUint32(start - LENGTH_BYTES, true);
    if (!parts.has(session)) parts.set(session, []);
    parts.get(session)?.push(collected.subarray(start, at));
  }
  return new Map([...parts].map(([session, list]) => [session, Buffer.concat(list)]));
}

/** Encodes a run with one request of the leader, or one that manages a session. */
export function encodeControl(...argv: readonly Argument[]): Buffer {
  const writer = new RequestWriter();
  writer.write(argv);
  return encodeRun({ session: 0, firstSeq: 0, lowestUnacked: 0, count: 1 }, [writer.take()]);
}

/** Like {@link encodeControl}, for a request that is already encoded as RESP. */
export function encodeControlResp(resp: Uint8Array): Buffer {
  const writer = new RequestWriter();
  writer.writeEncoded(resp);
  return encodeRun({ session: 0, firstSeq: 0, lowestUnacked: 0, count: 1 }, [writer.take()]);
}

/** Encodes the frame that sends session runs to the leader. */
export function encodeProposal(shard: number, runs: readonly Uint8Array[], isGuest = false): Buffer {
  const bytes = runs.reduce((sum, run) => sum + LENGTH_BYTES + run.byteLength, 0);
  const writer = beginFrame(isGuest ? FrameKind.guestPropose : FrameKind.propose, shard, bytes);
  for (const run of runs) writer.u32(run.byteLength).bytes(run);
  return endFrame(writer);
}

/**
 * Decodes the body of {@link encodeProposal}. Throws `PROTOCOL` if it is malformed. Runs are copied unless
 * they fill most of their memory, so that a small run does not keep a large buffer.
 */
export function decodeProposal(joined: Uint8Array): Uint8Array[] {
  const buffer = asBuffer(joined);
  const runs: Uint8Array[] = [];
  let at = 0;
  while (at < buffer.length) {
    const start = at + LENGTH_BYTES;
    if (start > buffer.length) throw protocolError('a proposal ends within the length of a session run');
    at = start + buffer.readUInt32LE(at);
    if (at > buffer.length || at - start < RUN_HEADER_BYTES)
      throw protocolError('a proposal has an incomplete session run');
    const own = 2 * (at - start) > buffer.buffer.byteLength;
    runs.push(own ? buffer.subarray(start, at) : Uint8Array.prototype.slice.call(buffer, start, at));
  }
  return runs;
}

/**
 * Encodes an entry payload: the cluster version with the rules for its execution, the leader's clocks, a seed and
 * session runs. `full`: requests that need memory are refused.
 */
export function encodePayload(
  version: number,
  time: GroupTime,
  seed: readonly [number, number],
  runs: readonly Uint8Array[],
  full = false,
): Buffer {
  const payload = withHeader(PAYLOAD_HEADER_BYTES, runs);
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
  view.setUint32(44, runs.length, true);
  return payload;
}

/** Encodes a payload that contains only the leader's clocks. Heartbeats use it, too. */
export function encodeTime(version: number, time: GroupTime): Uint8Array {
  // A copy, because a `Buffer` can share the memory of a pool, which would be copied to another thread as
  // well.
  return new Uint8Array(encodePayload(version, time, [0, 0], []));
}

/** Encodes a payload without requests. Peers that apply it compare digests. */
export function encodeComparison(version: number, time: GroupTime): Uint8Array {
  const payload = encodeTime(version, time);
  payload[KIND_OFFSET] = COMPARISON;
  return payload;
}

/** Whether peers compare digests at this entry. */
export function isComparison(payload: Uint8Array): boolean {
  return payload[KIND_OFFSET] === COMPARISON;
}

/** Returns the newest clocks in these entries, or undefined. Configurations contain none. */
export function newestTime(entries: readonly Entry[]): GroupTime | undefined {
  const newest = entries.findLast(({ kind }) => kind !== 'configuration');
  return newest && timeOf(newest.data);
}

/** Returns the leader's clocks in an entry payload, or undefined if it is too short. */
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

/** Returns the requests of callers in an entry payload, each as RESP. Omits those of the leader itself. */
export function requestsOf(payload: Uint8Array): Buffer[] {
  const buffer = asBuffer(payload);
  const view = viewOf(payload);
  const requests: Buffer[] = [];
  for (let at = PAYLOAD_HEADER_BYTES; at < buffer.length; ) {
    const session = readU64(view, at);
    at += RUN_HEADER_BYTES;
    for (let count = buffer.readUInt32LE(at - LENGTH_BYTES); count > 0; count--) {
      const start = at + LENGTH_BYTES;
      at = start + buffer.readUInt32LE(at);
      if (session !== 0) requests.push(buffer.subarray(start, at));
    }
  }
  return requests;
}

/** The outcome of a request. `native/src/replica/outcomes.rs` describes the layout. */
export interface RequestOutcome {
  readonly kind: (typeof OUTCOME_KINDS)[number];
  readonly seq: number;
  /** Position of the reply, if `kind` is `reply`. */
  readonly replyAt: number;
  readonly replyEnd: number;
}

const OUTCOME_KINDS = ['reply', 'gone', 'gap', 'expired', 'forgotten'] as const;
const OUTCOME_HEADER_BYTES = 13;

/** Decodes a sequence of outcomes. Throws `PROTOCOL` if one is incomplete, because a guest receives them from a leader. */
export function decodeOutcomes(bytes: Uint8Array): RequestOutcome[] {
  const outcomes: RequestOutcome[] = [];
  const view = viewOf(bytes);
  let at = 0;
  while (at < bytes.length) {
    if (at + OUTCOME_HEADER_BYTES > bytes.length) throw protocolError('an outcome has an incomplete header');
    const kind = OUTCOME_KINDS[view.getUint8(at)] ?? 'gone';
    const seq = readU64(view, at + 1);
    const start = at + OUTCOME_HEADER_BYTES;
    at = start + view.getUint32(start - LENGTH_BYTES, true);
    if (at > bytes.length) throw protocolError('an outcome has an incomplete reply');
    outcomes.push({ kind, seq, replyAt: start, replyEnd: at });
  }
  return outcomes;
}
