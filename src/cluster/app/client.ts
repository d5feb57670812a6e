/**
 * A calling thread's client for one shard. Batches the requests of one event loop iteration, sends them to the shard
 * worker, and settles their promises.
 */

import { isBug } from '../../base/bugs.ts';
import { copyError, HoldfastError, internalError } from '../../base/errors.ts';
import { limits } from '../../base/limits.ts';
import type { Attempt } from '../../commands/executor.ts';
import type { Argument, Encoded, ReplyValue } from '../../native/addon.ts';
import type { Milliseconds } from '../../raft/types.ts';
import type { Decode, Forwarding, RequestBatch, ShardLog } from '../../requests/logs.ts';
import { decodeText } from '../../requests/reply-format.ts';
import type { ShardId } from '../../requests/route.ts';
import { errorOfLine } from '../../resp/codec/reply.ts';
import { decodeOutcome, RequestWriter } from '../entry-payload.ts';
import type { Abandoned, CallerId, FromWorker, ToShard } from '../protocol.ts';
import { PendingBatch } from './pending-batch.ts';
import { PendingQueue } from './pending-queue.ts';
import { ReadBarriers } from './read-barriers.ts';

/** Maximum size of an encoded request. It must fit into a frame. */
export const REQUEST_BYTES_MAX = 516 * 1024 * 1024;
/** A request chunk that reaches this size is flushed immediately instead of waiting for more requests. */
const TURN_BYTES_MAX = 128 * 1024;
/** Larger requests are sent in parts of this size. */
const PART_BYTES_MAX = 120 * 1024;
/** The internal command that carries one part of a large request. See `native/src/state_machine/request.rs`. */
const PART = 'HOLDFAST.PART';

/**
 * How long a write waits for its refusal on a full disk. Some callers, such as BullMQ workers, retry without a pause, and
 * would otherwise keep the thread busy. The delays of concurrent writes overlap.
 */
const REFUSAL_DELAY_MS = 10;

const RESOLVED = Promise.resolve();

/** Receives the outcome of a request. */
export interface Pending {
  settle(replies: Buffer, start: number, end: number): void;
  reject(error: unknown): void;
  readonly sizeBytes: number;
  /** Whether the caller keeps waiting after `timeoutMs` (rule X8). */
  readonly isPatient: boolean;
}

/** A request and its promise. */
export class PendingRequest<T> implements Pending {
  readonly sizeBytes: number;
  readonly isPatient: boolean;
  readonly #decode: Decode<T>;
  readonly #resolve: (value: T) => void;
  readonly reject: (error: unknown) => void;

  constructor(
    sizeBytes: number,
    decode: Decode<T>,
    resolve: (value: T) => void,
    reject: (error: unknown) => void,
    isPatient = false,
  ) {
    this.sizeBytes = sizeBytes;
    this.isPatient = isPatient;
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
      // A decoding error fails only this request. Later requests still receive their replies.
      this.reject(error);
    }
  }
}

/** Sends a message to the shard worker. */
export type Post = (message: ToShard, transfer: ArrayBuffer[]) => void;

/** The channel from a calling thread to the shard worker. */
export interface Channel {
  readonly caller: CallerId;
  readonly post: Post;
  /** Copies a chunk of writes to the worker. `continues` is true for every part of a large request but the last. */
  submit(shard: ShardId, firstId: number, chunk: RequestWriter, continues: boolean, isPatient: boolean): void;
  /** Wakes the worker only at the end of this event loop iteration, because another chunk will follow. */
  deferWake(): void;
  /** Keeps the requests up to `lastId` from being sent from now on, except for patient ones (rule W4). */
  giveUp(shard: ShardId, lastId: number): void;
  /**
   * Requests a reply to `id` once reads issued before the time `at` may run under this process's read lease or
   * commit page (rules F8 and F10).
   */
  waitAsLeaseholder(shard: ShardId, id: number, at: Milliseconds): void;
  /** Whether a read has found a write to its key in flight, for which the next barrier should wait (rule F12). */
  awaitsIntent(shard: ShardId): boolean;
  /** Monotonic time since boot, including system suspensions. Leases use the same clock. */
  now(): Milliseconds;
  /** Runs `work` after the I/O phase of the current event loop iteration. */
  defer(work: () => void): void;
  after(delayMs: Milliseconds, work: () => void): void;
}

/** The requests of the application to one shard. */
export class ShardClient implements ShardLog {
  readonly shard: ShardId;
  /** Requests above this size are sent in parts. */
  protected readonly wholeBytesMax: number = PART_BYTES_MAX;
  /**
   * Whether this client's requests can change data. If so, they can be cancelled, and a missing reply leaves their
   * outcome unknown.
   */
  protected readonly mayTakeEffect: boolean = true;
  protected readonly channel: Channel;
  protected readonly writer = new RequestWriter();
  /** The requests in flight, by request id. */
  readonly #pending = new PendingQueue<Pending>();
  #pendingBytes = 0;
  #lastId = 0;
  #flushing = false;
  /** Whether the requests in `writer` keep waiting after `timeoutMs` (rule X8). */
  #isPatient = false;
  /** Ids of requests that their callers have cancelled. */
  #cancelled: number[] = [];
  readonly #barriers: ReadBarriers;
  #refusal: HoldfastError | undefined;
  /** Set while full disks block the shard's commits. Names one of them, and the remedy. */
  #fullDisk: string | undefined;

  /** Returns how the reads of a thread's `clients` reach the leaders. `undefined`: they use read barriers instead. */
  static forwardingOf(_clients: readonly ShardClient[]): Forwarding | undefined {
    return undefined;
  }

  constructor(shard: ShardId, channel: Channel) {
    this.shard = shard;
    this.channel = channel;
    this.#barriers = new ReadBarriers({
      now: () => channel.now(),
      defer: (work) => channel.defer(work),
      waitAsLeaseholder: (at, onEnd) => this.#waitAsLeaseholder(at, onEnd),
      awaitsIntent: () => channel.awaitsIntent(shard),
      askLeader: () => channel.post({ type: 'barrier', shard }, []),
    });
  }

  get pending(): number {
    return this.#pending.size;
  }

  get isOutOfSpace(): boolean {
    return this.#fullDisk !== undefined;
  }

  get isAccepting(): boolean {
    const isFull =
      this.#pending.size >= limits.pendingCallsMax || this.#pendingBytes >= limits.pendingBytesMax;
    return !isFull && !this.isOutOfSpace && this.#refusal === undefined;
  }

  request<T>(argv: readonly Argument[], decode: Decode<T>, attempt?: Attempt, isPatient = false): Promise<T> {
    return this.#enqueue(decode, () => this.writer.write(argv), isPatient, attempt);
  }

  transaction<T>(
    requests: readonly (readonly Argument[])[],
    decode: Decode<T>,
    isPatient = false,
  ): Promise<T> {
    return this.#enqueue(decode, () => this.writer.writeTransaction(requests), isPatient);
  }

  /** Runs a request that is already encoded as RESP. */
  encoded(resp: Uint8Array): Promise<ReplyValue> {
    return this.#enqueue(decodeText, () => this.writer.writeEncoded(resp), false);
  }

  batch({ requests, count }: RequestBatch, decode: Decode<Encoded>, isPatient = false): Promise<Encoded[]> {
    if (!this.isAccepting) return this.#reject();
    this.#setPatient(isPatient);
    this.writer.writeChunk(requests, count);
    return new Promise((resolve, reject) => {
      const sizeBytes = Math.ceil(requests.length / count);
      const onFailure = isPatient && !this.mayTakeEffect ? reject : undefined;
      const pending = new PendingBatch(count, sizeBytes, decode, resolve, onFailure, isPatient);
      for (let i = 0; i < count; i++) this.#pending.add(++this.#lastId, pending);
      this.#pendingBytes += count * sizeBytes;
      this.#written();
    });
  }

  barrier(asksLeader = false): Promise<void> {
    if (this.#refusal !== undefined) return Promise.reject(copyError(this.#refusal));
    return asksLeader ? this.#barriers.addForLeader() : this.#barriers.add();
  }

  flushBarrier(): void {
    this.#barriers.flush();
  }

  /** Handles a message from the shard worker. Returns true if it was a reply, which needs no further handling. */
  receive(message: FromWorker): boolean {
    if (message.type === 'abandoned') this.abandoned(message.abandoned);
    else if (message.type === 'space') this.#fullDisk = message.fullDisk;
    else if (message.type === 'barriers') {
      const { count, failure } = message;
      this.#barriers.ended(count, failure && new HoldfastError(failure.code, failure.message));
    } else return false;
    return true;
  }

  /** Settles the outcomes between `start` and `end`, and returns their count. `base` is added to each request id. */
  outcomes(replies: Buffer, start: number, end: number, base = 0): number {
    let count = 0;
    for (let at = start; at < end; count++) {
      const { kind, seq, replyAt, replyEnd } = decodeOutcome(replies, at);
      if (kind === 'reply') this.#remove(seq + base)?.settle(replies, replyAt, replyEnd);
      else if (kind === 'gone') this.#remove(seq + base)?.reject(replyGone());
      at = replyEnd;
    }
    return count;
  }

  /** Rejects requests that the worker has given up on. */
  abandoned(list: readonly Abandoned[]): void {
    for (const range of list) {
      const { firstId, count, code, mayTakeEffect } = range;
      for (let id = firstId; id < firstId + count; id++) {
        const error = new HoldfastError(code, abandonText(range), { mayTakeEffect });
        this.#remove(id)?.reject(error);
      }
    }
  }

  /**
   * Returns a function that rejects the calls that are pending now with `TIMEOUT`, unless they have ended by then. The worker
   * drops such a request unless it has sent it already. Until the worker reports on it, it counts against the limits.
   */
  notePending(): (reason: string) => void {
    // A chunk is given up as a whole, so it must not also contain later requests.
    this.#flush();
    const lastId = this.#lastId;
    const barriers = this.#barriers.inFlight();
    return (reason) => {
      for (const barrier of barriers) barrier.reject(new HoldfastError('TIMEOUT', reason));
      const { mayTakeEffect } = this;
      if (mayTakeEffect) this.channel.giveUp(this.shard, lastId);
      const text = mayTakeEffect ? `${reason}; the request may still take effect` : reason;
      this.#pending.replaceUpTo(lastId, (pending) => {
        if (pending.isPatient) return pending;
        pending.reject(new HoldfastError('TIMEOUT', text, { mayTakeEffect }));
        return { sizeBytes: pending.sizeBytes, isPatient: true, settle() {}, reject() {} };
      });
    };
  }

  /** Rejects all future requests with `error`. Requests in flight are unaffected. */
  close(error: HoldfastError): void {
    this.#refusal ??= error;
    // The next step of `close()` asks the worker to drain its pending requests, so it must have received them all.
    this.#flush();
    this.#barriers.close();
  }

  /** Rejects all pending and future requests. */
  refuse(error: HoldfastError): void {
    this.#refusal = error;
    this.#barriers.rejectAll(error);
    const pendingRequests = this.#pending.takeAll();
    this.#pendingBytes = 0;
    for (const pending of pendingRequests) {
      pending.reject(copyError(error, { mayTakeEffect: this.mayTakeEffect }));
    }
  }

  #enqueue<T>(decode: Decode<T>, write: () => void, isPatient: boolean, attempt?: Attempt): Promise<T> {
    if (!this.isAccepting) return this.#reject();
    this.#setPatient(isPatient);
    const { bytes, count } = this.writer;
    const error = this.#tryWrite(write);
    const sizeBytes = this.writer.bytes - bytes;
    if (error !== undefined || sizeBytes > REQUEST_BYTES_MAX) {
      this.writer.removeLast(bytes, count);
      return Promise.reject(error ?? tooLarge(sizeBytes));
    }
    if (sizeBytes > this.wholeBytesMax && !this.#sendParts(bytes, count)) return Promise.reject(noMemory());
    const id = ++this.#lastId;
    if (attempt !== undefined && this.mayTakeEffect) attempt.withdraw = () => this.#cancel(id);
    this.#pendingBytes += sizeBytes;
    const promise = new Promise<T>((resolve, reject) => {
      this.#pending.add(id, new PendingRequest(sizeBytes, decode, resolve, reject, isPatient));
    });
    this.#written();
    return promise;
  }

  /**
   * A chunk times out as a whole, so patient requests never share one with others. They still share a log entry, which
   * the script of a BullMQ queue and the patient pop of its worker need in order to share a sync.
   */
  #setPatient(isPatient: boolean): void {
    if (isPatient === this.#isPatient) return;
    if (this.writer.count > 0) this.channel.deferWake();
    this.#flush();
    this.#isPatient = isPatient;
  }

  /** Rejects a request with the reason why {@link isAccepting} is false. */
  #reject(): Promise<never> {
    if (this.#refusal !== undefined) return Promise.reject(copyError(this.#refusal));
    if (this.isOutOfSpace) return this.#rejectForSpace();
    const isTooMany = this.#pending.size >= limits.pendingCallsMax;
    const amount = isTooMany ? limits.pendingCallsMax : `${this.#pendingBytes} bytes of`;
    const text = `${amount} requests are already pending; this one was not sent`;
    return Promise.reject(new HoldfastError('BUSY', text));
  }

  #rejectForSpace(): Promise<never> {
    const text = `writes are refused; the request will not take effect. ${this.#fullDisk}`;
    return new Promise((_, reject) =>
      this.channel.after(REFUSAL_DELAY_MS, () => reject(new HoldfastError('DISK_FULL', text))),
    );
  }

  #written(): void {
    if (this.writer.bytes >= TURN_BYTES_MAX) this.#flush();
    else this.#flushSoon();
  }

  #flushSoon(): void {
    if (this.#flushing) return;
    this.#flushing = true;
    this.schedule(this.#flush);
  }

  /**
   * Flushes in a microtask, so requests reach the mailbox as soon as the caller awaits or returns. Synchronous work
   * after a call delays the flush, unless the chunk has reached `TURN_BYTES_MAX`.
   */
  protected schedule(flush: () => void): void {
    void RESOLVED.then(flush);
  }

  #cancel(id: number): void {
    if (this.#pending.get(id) === undefined) return;
    this.#cancelled.push(id);
    this.#flushSoon();
  }

  /** Returns the error if the request cannot be encoded. The caller must then remove the partly written bytes. */
  #tryWrite(write: () => void): unknown {
    try {
      write();
      return undefined;
    } catch (error) {
      // Catch-all: the caller rejects the request with this error.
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
   * Splits the last request into parts, and sends each part as a request of its own. This lets requests from other
   * processes run in between, and no thread has to handle all the bytes at once. The last part carries the id of the
   * original request. Returns false if memory runs out.
   */
  #sendParts(start: number, count: number): boolean {
    const request = this.writer.removeLast(start, count);
    this.#flush();
    const parts = new RequestWriter();
    let isSent = true;
    for (let offset = 0; isSent && offset < request.length; offset += PART_BYTES_MAX) {
      parts.write([PART, offset, request.length, request.subarray(offset, offset + PART_BYTES_MAX)]);
      // Each part consumes a request id. The last id is given back after the loop, because `#enqueue` assigns it again
      // to the request as a whole.
      this.#lastId++;
      isSent = this.submit(parts, offset + PART_BYTES_MAX < request.length);
    }
    this.#lastId--;
    // The writer still holds the request's large buffer, which `clear` releases.
    this.writer.clear();
    return isSent;
  }

  readonly #flush = (): void => {
    this.#flushing = false;
    if (this.writer.count > 0) this.submit(this.writer, false);
    if (this.#cancelled.length === 0) return;
    const { caller } = this.channel;
    this.channel.post({ type: 'withdraw', shard: this.shard, caller, ids: this.#cancelled.splice(0) }, []);
  };

  /**
   * Submits `chunk`, whose last request must have the id `#lastId`. If memory runs out, rejects the chunk's requests
   * and returns false.
   */
  protected submit(chunk: RequestWriter, continues: boolean): boolean {
    const firstId = this.#lastId - chunk.count + 1;
    try {
      this.channel.submit(this.shard, firstId, chunk, continues, this.#isPatient);
      return true;
    } catch (error) {
      const failure = () => (isBug(error) ? internalError(error) : noMemory());
      for (let id = firstId; id <= this.#lastId; id++) this.#remove(id)?.reject(failure());
      return false;
    } finally {
      chunk.clear();
    }
  }

  /**
   * Waits until the entries received so far are applied, provided that this process held a read lease at time `at`
   * (rule F8). `onEnd` gets false if the wait is refused. The wait takes a request id, so earlier requests are flushed
   * first.
   */
  #waitAsLeaseholder(at: Milliseconds, onEnd: (isPassed: boolean) => void): void {
    this.#flush();
    this.#pending.add(++this.#lastId, {
      sizeBytes: 0,
      // Its barrier times out instead.
      isPatient: true,
      settle: () => onEnd(true),
      reject: () => onEnd(false),
    });
    this.channel.waitAsLeaseholder(this.shard, this.#lastId, at);
  }
}

function tooLarge(bytes: number): HoldfastError {
  return errorOfLine(`ERR a request of ${bytes} bytes exceeds the limit of ${REQUEST_BYTES_MAX}`);
}

function noMemory(): HoldfastError {
  return new HoldfastError('OOM', 'OOM the system has no memory for this request; it was not sent');
}

function replyGone(): HoldfastError {
  const text =
    'the request took effect, but its reply was lost: the connection to the leader broke, or too many long replies were waiting';
  return new HoldfastError('TIMEOUT', text, { mayTakeEffect: true });
}

function abandonText({ code, mayTakeEffect, where, reason, remedy, stall }: Abandoned): string {
  const cause = {
    NO_QUORUM: reason ?? 'no majority of the peers can be reached',
    TIMEOUT: 'the call took longer than timeoutMs',
    SESSION_EXPIRED: 'the session may have expired while this process was disconnected',
    WITHDRAWN: 'the caller cancelled the request',
  }[code];
  const text = `${where === undefined ? '' : `${where}: `}${cause}; the request ${mayTakeEffect ? 'may still take effect' : 'will not take effect'}`;
  const advice = code === 'NO_QUORUM' ? (remedy ?? stall) : code === 'TIMEOUT' ? stall : undefined;
  return advice === undefined ? text : `${text}. ${advice}`;
}
