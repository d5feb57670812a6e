/**
 * The reads of one calling thread that run on a reader thread, because they met a lock or are slow (rule G10). See
 * `native/src/binding/calls/deferred.rs`.
 */

import { copyError, HoldfastError } from '../../base/errors.ts';
import { limits } from '../../base/limits.ts';
import { clearTimeout, setTimeout } from '../../base/timers.ts';
import { Waiters } from '../../base/wait.ts';
import { native } from '../../native/addon.ts';
import type { AsyncHandle } from '../../native/addon-nonblocking.ts';
import type { Decode, ReaderThreads } from '../../requests/logs.ts';
import { decodeOutcome } from '../entry-payload.ts';
import { type Pending, PendingRequest } from './client.ts';
import type { Mailbox } from './mailbox.ts';

const TIMED_OUT = 'the read took longer than timeoutMs, because it is slow or waited for a slow command';

/** Creates the handles of a thread's executors, and settles the promises of their deferred reads. */
export class DeferredReads implements ReaderThreads {
  readonly #keyspaces: readonly number[];
  readonly #mailbox: Mailbox;
  readonly timeoutMs: number;
  /** A read stays here after its timeout until native code has replied, so the limits also bound the native queue. */
  readonly #pending = new Map<number, { readonly read: Pending; readonly timer: NodeJS.Timeout }>();
  readonly #idle = new Waiters();
  #pendingBytes = 0;
  #lastId = 0;
  #refusal: HoldfastError | undefined;

  constructor(keyspaces: readonly number[], mailbox: Mailbox, timeoutMs: number) {
    this.#keyspaces = keyspaces;
    this.#mailbox = mailbox;
    this.timeoutMs = timeoutMs;
    mailbox.deferredReads = this;
  }

  /** Returns a handle whose deferred reads reply to this object. */
  attach(mode: 'linearizable' | 'afterBarrier', bytes: boolean): AsyncHandle {
    return native.attachAsync(this.#keyspaces, mode, bytes, this.#mailbox.caller, this.timeoutMs);
  }

  start<T>(
    sizeBytes: number,
    decode: Decode<T>,
    defer: (id: number) => true | undefined,
  ): Promise<T> | undefined {
    if (this.#refusal !== undefined) return Promise.reject(copyError(this.#refusal));
    if (this.#pending.size >= limits.pendingCallsMax || this.#pendingBytes >= limits.pendingBytesMax)
      return Promise.reject(
        new HoldfastError('BUSY', 'too many reads are already waiting for a slow command'),
      );
    const id = ++this.#lastId;
    if (!defer(id)) return undefined;
    this.#pendingBytes += sizeBytes;
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => this.#timeOut(id), this.timeoutMs);
      this.#pending.set(id, { read: new PendingRequest(sizeBytes, decode, resolve, reject), timer });
    });
  }

  #timeOut(id: number): void {
    // After a pause of this thread, timers run before the replies that arrived in time.
    this.#mailbox.takeReplies();
    this.#pending.get(id)?.read.reject(new HoldfastError('TIMEOUT', TIMED_OUT));
  }

  /** Settles the read whose outcome begins at `start`. */
  settle(replies: Buffer, start: number): void {
    const { seq, replyAt, replyEnd } = decodeOutcome(replies, start);
    this.#remove(seq)?.settle(replies, replyAt, replyEnd);
  }

  #remove(id: number): Pending | undefined {
    const pending = this.#pending.get(id);
    if (pending === undefined) return undefined;
    this.#pending.delete(id);
    clearTimeout(pending.timer);
    this.#pendingBytes -= pending.read.sizeBytes;
    if (this.#pending.size === 0) this.#idle.wake();
    return pending.read;
  }

  /** Resolves once no read is pending. */
  async drain(): Promise<void> {
    if (this.#pending.size > 0) await this.#idle.wait();
  }

  /** Rejects all pending and future reads. */
  refuse(error: HoldfastError): void {
    this.#refusal = error;
    for (const id of this.#pending.keys()) this.#remove(id)?.reject(copyError(error));
  }
}
