/**
 * One shard, as seen by the application's thread. Collects the requests of one turn of the event loop, sends
 * them to the worker of the shard, and settles their promises.
 */

import type { Attempt, RequestBatch } from '../../commands/executor.js';
import type { ShardId } from '../../engine/router.js';
import { copyError, HoldfastError } from '../../errors.js';
import { limits } from '../../limits.js';
import type { Argument, Encoded, ReplyValue } from '../../native/addon.js';
import { decodeReply } from '../../resp-codec/reply.js';
import { queueMicrotask } from '../../timers.js';
import type { ShardReply } from '../callers.js';
import { asBuffer, decodeOutcomes, RequestWriter } from '../entry-payload.js';
import type { Lane, ToShard } from '../protocol.js';
import type { Abandoned } from '../shard/session.js';
import { PendingBatch } from './pending-batch.js';
import { PendingQueue } from './pending-queue.js';

/** Maximum size of an encoded request. It must fit into a frame. */
export const REQUEST_BYTES_MAX = 516 * 1024 * 1024;
/** With this size, a request chunk is sent before the turn of the event loop ends. */
const TURN_BYTES_MAX = 128 * 1024;
/** Up to this size, copying a request chunk to the worker is faster than transferring its memory. */
const COPIED_BYTES_MAX = 4 * 1024;
/** Larger requests are sent in parts of this size. */
const PART_BYTES_MAX = 120 * 1024;
/** The number of microtasks for which a request chunk waits, if the last outcomes have woken several callers. */
const GATHER_MICROTASKS = 8;
/** The command that contains a part, for `native/src/replica/mod.rs`. */
const PART = 'HOLDFAST.PART';

/** Decodes the reply between `start` and `end`. */
export type Decode<T> = (replies: Buffer, start: number, end: number) => T;

/** Receives the outcome of a request. */
export interface Pending {
  settle(replies: Buffer, start: number, end: number): void;
  reject(error: unknown): void;
  readonly sizeBytes: number;
}

/** A request and its promise. */
class PendingRequest<T> implements Pending {
  readonly sizeBytes: number;
  readonly #decode: Decode<T>;
  readonly #resolve: (value: T) => void;
  readonly reject: (error: unknown) => void;

  constructor(
    sizeBytes: number,
    decode: Decode<T>,
    resolve: (value: T) => void,
    reject: (error: unknown) => void,
  ) {
    this.sizeBytes = sizeBytes;
    this.#decode = decode;
    this.#resolve = resolve;
    this.reject = reject;
  }

  settle(replies: Buffer, start: number, end: number): void {
    try {
      const value = this.#decode(replies, start, end);
      if (value instanceof HoldfastError) this.reject(value);
      else this.#resolve(value);
    } catch (error) {
      // The error belongs to this request only. Later ones still receive their replies.
      this.reject(error);
    }
  }
}

/** A promise that several callers wait for. */
interface Barrier {
  readonly promise: Promise<void>;
  resolve(): void;
  reject(error: HoldfastError): void;
}

/** Sends a message to the worker of the shard. */
export type Post = (message: ToShard, transfer: ArrayBuffer[]) => void;

/** The requests of the application to one shard. */
export class ShardClient {
  readonly shard: ShardId;
  /** With spread data: whether this process has the keys of the shard, as far as this thread knows. */
  isHeld = false;
  readonly #lane: Lane;
  #reads: ShardClient | undefined;
  readonly #post: Post;
  readonly #defer: (flush: () => void) => void;
  readonly #writer = new RequestWriter();
  /** The requests without an outcome, by request id. */
  readonly #pending = new PendingQueue<Pending>();
  #pendingBytes = 0;
  #lastId = 0;
  #flushing = false;
  /** Whether the last outcomes have settled several requests, and no chunk was sent since. */
  #hasWokenSeveral = false;
  /** Ids of requests that their callers have cancelled. */
  #cancelled: number[] = [];
  /** Read barriers that the worker handles, in order. */
  #barriers: Barrier[] = [];
  /** The barrier that is requested at the end of this turn. */
  #nextBarrier: Barrier | undefined;
  #refusal: HoldfastError | undefined;

  /** `defer`: schedules the sending of a request chunk. */
  constructor(
    shard: ShardId,
    post: Post,
    defer = (flush: () => void): unknown => queueMicrotask(flush),
    lane?: Lane,
  ) {
    this.#lane = lane;
    this.#defer = defer;
    this.shard = shard;
    this.#post = post;
  }

  /**
   * With spread data: a client for requests that only read. The leader executes them in order, outside of the log (rule
   * H2). They are linearizable, but can overtake the pending requests of this client.
   */
  get reads(): ShardClient {
    if (this.#reads === undefined) {
      this.#reads = new ShardClient(this.shard, this.#post, this.#defer, 'reads');
      this.#reads.#refusal = this.#refusal;
    }
    return this.#reads;
  }

  /** Number of requests without an outcome. */
  get pending(): number {
    return this.#pending.size;
  }

  /** Runs a command through the log. `decode` converts its reply. */
  request<T>(argv: readonly Argument[], decode: Decode<T>, attempt?: Attempt): Promise<T> {
    return this.#enqueue(decode, () => this.#writer.write(argv), attempt);
  }

  /** Runs commands atomically through the log. `decode` converts the array of their replies. */
  transaction<T>(requests: readonly (readonly Argument[])[], decode: Decode<T>): Promise<T> {
    return this.#enqueue(decode, () => this.#writer.writeTransaction(requests));
  }

  /** Runs a request that is already encoded as RESP. */
  encoded(resp: Uint8Array): Promise<ReplyValue> {
    return this.#enqueue(decodeText, () => this.#writer.writeEncoded(resp));
  }

  /** Runs requests that are already encoded. Returns `undefined` if single requests may be rejected now. */
  batch(batch: RequestBatch, decode: Decode<Encoded>): Promise<Encoded[]> | undefined {
    const { requests, count } = batch;
    const isFull =
      this.#pending.size + count > limits.pendingCallsMax || this.#pendingBytes >= limits.pendingBytesMax;
    if (isFull || this.#refusal !== undefined) return undefined;
    this.#writer.writeChunk(requests, count);
    return new Promise((resolve) => {
      const pending = new PendingBatch(batch, decode, resolve);
      for (let i = 0; i < count; i++) this.#pending.add(++this.#lastId, pending);
      this.#pendingBytes += count * pending.sizeBytes;
      this.#written();
    });
  }

  /**
   * Resolves when this process has applied every write acknowledged before the call. Calls in the same turn
   * share a barrier. A call never joins one that was already sent, because that one could miss a write
   * acknowledged in between.
   */
  barrier(): Promise<void> {
    if (this.#refusal !== undefined) return Promise.reject(copyError(this.#refusal));
    this.#nextBarrier ??= newBarrier();
    this.#flushSoon();
    return this.#nextBarrier.promise;
  }

  /** Handles a message of the shard's worker. */
  receive(message: ShardReply): void {
    if (message.type !== 'barriers' && message.lane !== this.#lane) this.#reads?.receive(message);
    else if (message.type === 'outcomes') this.outcomes(message.outcomes, message.base);
    else if (message.type === 'abandoned') this.abandoned(message.abandoned);
    else {
      const { count, failure } = message;
      this.barriersDone(count, failure && new HoldfastError(failure.code, failure.message));
    }
  }

  /** The first `count` barriers have ended, with an error if there is one. */
  barriersDone(count: number, error: HoldfastError | undefined): void {
    for (const barrier of this.#barriers.splice(0, count)) {
      if (error === undefined) barrier.resolve();
      else barrier.reject(error);
    }
  }

  /** Handles the outcomes of applied requests. A request id is the sum of a sequence number and `base`. */
  outcomes(encoded: Uint8Array, base: number): void {
    const replies = asBuffer(encoded);
    const outcomes = decodeOutcomes(replies);
    this.#hasWokenSeveral = outcomes.length > 1;
    for (const outcome of outcomes) {
      const id = outcome.seq + base;
      if (outcome.kind === 'reply') this.#remove(id)?.settle(replies, outcome.replyAt, outcome.replyEnd);
      else if (outcome.kind === 'gone') this.#remove(id)?.reject(replyGone());
    }
  }

  /** Rejects requests that get no reply. */
  abandoned(list: readonly Abandoned[]): void {
    for (const { firstId, count, code, mayTakeEffect, where } of list) {
      for (let id = firstId; id < firstId + count; id++) {
        const error = new HoldfastError(code, abandonText(code, mayTakeEffect, where), { mayTakeEffect });
        this.#remove(id)?.reject(error);
      }
    }
  }

  /** Rejects all further requests with this error. Pending ones continue. */
  close(error: HoldfastError): void {
    this.#refusal ??= error;
    this.#reads?.close(error);
    // The worker is asked next to finish its pending requests, so it must have received them.
    this.#flush();
  }

  /** Rejects all pending and further requests. */
  refuse(error: HoldfastError): void {
    this.#refusal = error;
    this.#reads?.refuse(error);
    const pendingRequests = this.#pending.takeAll();
    this.#pendingBytes = 0;
    for (const pending of pendingRequests) {
      pending.reject(copyError(error, { mayTakeEffect: this.#lane === undefined }));
    }
    this.barriersDone(this.#barriers.length, error);
    this.#nextBarrier?.reject(error);
    this.#nextBarrier = undefined;
  }

  #enqueue<T>(decode: Decode<T>, write: () => void, attempt?: Attempt): Promise<T> {
    if (this.#refusal !== undefined) return Promise.reject(copyError(this.#refusal));
    if (this.#pending.size >= limits.pendingCallsMax) {
      const text = `${limits.pendingCallsMax} requests are already pending; this one was not sent`;
      return Promise.reject(new HoldfastError('BUSY', text));
    }
    if (this.#pendingBytes >= limits.pendingBytesMax) {
      const text = `${this.#pendingBytes} bytes of requests are already pending; this one was not sent`;
      return Promise.reject(new HoldfastError('BUSY', text));
    }
    const { bytes, count } = this.#writer;
    const error = this.#tryWrite(write);
    const sizeBytes = this.#writer.bytes - bytes;
    if (error !== undefined || sizeBytes > REQUEST_BYTES_MAX) {
      this.#writer.removeLast(bytes, count);
      return Promise.reject(error ?? tooLarge(sizeBytes));
    }
    if (sizeBytes > PART_BYTES_MAX && this.#lane === undefined) this.#sendParts(bytes, count);
    const id = ++this.#lastId;
    if (attempt !== undefined && this.#lane === undefined) attempt.withdraw = () => this.#cancel(id);
    this.#pendingBytes += sizeBytes;
    const promise = new Promise<T>((resolve, reject) => {
      this.#pending.add(id, new PendingRequest(sizeBytes, decode, resolve, reject));
    });
    this.#written();
    return promise;
  }

  #written(): void {
    if (this.#writer.bytes >= TURN_BYTES_MAX) this.#flush();
    else this.#flushSoon();
  }

  #flushSoon(): void {
    if (this.#flushing) return;
    this.#flushing = true;
    const microtasks = this.#hasWokenSeveral ? GATHER_MICROTASKS : 0;
    this.#hasWokenSeveral = false;
    this.#defer(() => this.#flushAfter(microtasks));
  }

  /**
   * Callers that are woken together send their next requests some microtasks apart, because their replies pass
   * different numbers of promises. A transaction has more of them than a command. If the first caller's chunk left at
   * once, each group would get its own messages and log entries, which cost far more than the commands. The wait has
   * a limit, because a loop of reads from memory can keep the queue of microtasks busy until it sees this write.
   */
  #flushAfter(microtasks: number): void {
    if (microtasks === 0) this.#flush();
    else void Promise.resolve().then(() => this.#flushAfter(microtasks - 1));
  }

  #cancel(id: number): void {
    if (this.#pending.get(id) === undefined) return;
    this.#cancelled.push(id);
    this.#flushSoon();
  }

  /** Returns the error if a request cannot be encoded. The caller then removes its incomplete bytes. */
  #tryWrite(write: () => void): unknown {
    try {
      write();
      return undefined;
    } catch (error) {
      return error;
    }
  }

  #remove(id: number): Pending | undefined {
    const pending = this.#pending.take(id);
    if (pending === undefined) return undefined;
    this.#pendingBytes -= pending.sizeBytes;
    return pending;
  }

  /**
   * Sends the last request in parts, each of which is a request. So requests of other processes can run in
   * between, and no thread handles all bytes at once. The last part has the id of the request.
   */
  #sendParts(start: number, count: number): void {
    const request = this.#writer.removeLast(start, count);
    this.#flush();
    const parts = new RequestWriter();
    for (let offset = 0; offset < request.length; offset += PART_BYTES_MAX) {
      parts.write([PART, offset, request.length, request.subarray(offset, offset + PART_BYTES_MAX)]);
      this.#postRequests(parts, offset + PART_BYTES_MAX < request.length);
      // Each part uses a request id. That of the last part is released after the loop, because `#enqueue`
      // assigns it.
      this.#lastId++;
    }
    this.#lastId--;
    // The writer still has the large buffer of the request, which `take` releases.
    this.#writer.take();
  }

  #flush(): void {
    this.#flushing = false;
    if (this.#writer.count > 0) this.#postRequests(this.#writer);
    if (this.#nextBarrier !== undefined) {
      this.#barriers.push(this.#nextBarrier);
      this.#nextBarrier = undefined;
      this.#post({ type: 'barrier', shard: this.shard }, []);
    }
    if (this.#cancelled.length === 0) return;
    this.#post({ type: 'withdraw', shard: this.shard, ids: this.#cancelled }, []);
    this.#cancelled = [];
  }

  #postRequests(writer: RequestWriter, continues = false): void {
    const { count } = writer;
    const requests = writer.take();
    const transfer = requests.length > COPIED_BYTES_MAX ? [requests.buffer] : [];
    this.#post(
      {
        type: 'requests',
        shard: this.shard,
        count,
        requests,
        ...(continues && { continues }),
        ...(this.#lane && { lane: this.#lane }),
      },
      transfer,
    );
  }
}

/** Decodes replies with strings. */
export const decodeText: Decode<ReplyValue> = (replies, start) => decodeReply(replies, false, start);
/** Decodes replies with Buffers instead of strings. */
export const decodeBytes: Decode<ReplyValue> = (replies, start) => decodeReply(replies, true, start);

function newBarrier(): Barrier {
  const { promise, resolve, reject } = promiseWithResolvers();
  promise.catch(() => {});
  return { promise, resolve, reject };
}

function promiseWithResolvers() {
  let resolve: () => void = () => {};
  let reject: (error: HoldfastError) => void = () => {};
  const promise = new Promise<void>((yes, no) => {
    resolve = yes;
    reject = no;
  });
  return { promise, resolve, reject };
}

function tooLarge(bytes: number): HoldfastError {
  return new HoldfastError(
    'ERR',
    `ERR a request of ${bytes} bytes exceeds the limit of ${REQUEST_BYTES_MAX}`,
  );
}

function replyGone(): HoldfastError {
  const text =
    'the request took effect, but its reply was lost with the connection to the leader, or among too many long replies';
  return new HoldfastError('TIMEOUT', text, { mayTakeEffect: true });
}

function abandonText(code: Abandoned['code'], mayTakeEffect: boolean, where?: string): string {
  const reason = {
    NO_QUORUM: 'no majority of the peers can be reached',
    TIMEOUT: 'the call took longer than timeoutMs',
    SESSION_EXPIRED: 'the session may have expired while this process was disconnected',
    WITHDRAWN: 'the caller cancelled the request',
  }[code];
  return `${where === undefined ? '' : `${where}: `}${reason}; the request ${mayTakeEffect ? 'may still take effect' : 'takes no effect'}`;
}
