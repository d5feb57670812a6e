/**
 * Carries writes and their replies between a calling thread and the shard worker, through two native queues that all
 * shards share (`native/src/log/requests/mailbox.rs`). All other traffic between these threads uses their
 * `MessagePort`.
 */

import { logBug } from '../../base/bugs.ts';
import { type HoldfastError, toHoldfastError } from '../../base/errors.ts';
import { setImmediate, setTimeout } from '../../base/timers.ts';
import { wordAt } from '../../disk/byte-cursor.ts';
import { type NativeLogCaller, native } from '../../native/addon.ts';
import { listenForWakeUps } from '../../native/wake-up-socket.ts';
import type { Milliseconds } from '../../raft/types.ts';
import type { ShardId } from '../../requests/route.ts';
import type { RequestWriter } from '../entry-payload.ts';
import type { CallerId } from '../protocol.ts';
import { type Channel, type Post, ShardClient } from './client.ts';

const BLOCK_HEADER_BYTES = 6;
/** A block with this number instead of a shard contains the outcome of one deferred read. */
const DEFERRED_READ = 0xffff;
/** Scratch buffer that holds a batch of replies until they are decoded. */
const REPLIES = Buffer.allocUnsafeSlow(64 * 1024);

/** One calling thread's end of the queues, with its clients for all shards. */
export class Mailbox implements Channel {
  readonly clients: readonly ShardClient[];
  readonly caller: CallerId;
  readonly post: Post;
  /** Receives the outcomes of deferred reads. */
  deferredReads: { settle(replies: Buffer, start: number): void } | undefined;
  readonly #native: NativeLogCaller;
  #stopListening = (): void => {};
  #isWakeDeferred = false;
  /** Whether the last batch of replies resumed several callers, which will probably all send another request. */
  #hasWokenSeveral = false;

  /** @param keyspaces - The native ids of all shards. */
  constructor(keyspaces: readonly number[], caller: CallerId, post: Post, Client = ShardClient) {
    this.caller = caller;
    this.post = post;
    this.#native = native.logCallerOpen(keyspaces, caller);
    this.clients = keyspaces.map((_, shard) => new Client(shard, this));
  }

  /** Starts collecting replies whenever the worker signals them. Calls `onError` if that fails, now or later. */
  listen(onError: (error: HoldfastError) => void): void {
    const onWake = (): void => {
      try {
        this.takeReplies();
      } catch (error) {
        onError(toHoldfastError(error));
      }
    };
    this.#stopListening = listenForWakeUps(() => this.#native.listen(), onWake, onError);
  }

  /**
   * Enqueues a chunk. A lone request wakes the worker immediately. While other requests are in flight, the wake-up is
   * deferred to the end of the event loop iteration. In a server, each request starts in its own callback, and would
   * otherwise cost its own wake-up, frame and log entry.
   *
   * Only the wake-up is deferred, never the enqueue. A caller can block the event loop, for example by spinning until
   * it reads its own write. The worker then still finds the request when its next frame or timer wakes it.
   */
  submit(shard: ShardId, firstId: number, chunk: RequestWriter, continues: boolean, isPatient = false): void {
    const { count } = chunk;
    this.#native.submit(shard, firstId, count, chunk.memory, chunk.bytes, continues, isPatient);
    if (!continues) this.#wakeFor(count);
  }

  giveUp(shard: ShardId, lastId: number): void {
    this.#native.giveUp(shard, lastId);
  }

  waitAsLeaseholder(shard: ShardId, id: number, at: Milliseconds): void {
    this.#native.waitAsLeaseholder(shard, id, at);
    this.#wakeFor(1);
  }

  awaitsIntent(shard: ShardId): boolean {
    return this.#native.awaitsIntent(shard, this.now());
  }

  now(): Milliseconds {
    return native.boottimeMs();
  }

  #wakeFor(count: number): void {
    if (this.#isWakeDeferred) return;
    if (!this.#hasWokenSeveral && this.#pending <= count) this.wake();
    else this.deferWake();
  }

  deferWake(): void {
    if (this.#isWakeDeferred) return;
    this.#isWakeDeferred = true;
    this.defer(this.#wakeDeferred);
  }

  get #pending(): number {
    let pending = 0;
    for (const client of this.clients) pending += client.pending;
    return pending;
  }

  readonly #wakeDeferred = (): void => {
    this.#isWakeDeferred = false;
    this.#hasWokenSeveral = false;
    this.wake();
  };

  protected wake(): void {
    this.#native.wake();
  }

  defer(work: () => void): void {
    setImmediate(work);
  }

  after(delayMs: Milliseconds, work: () => void): void {
    setTimeout(work, delayMs);
  }

  /**
   * Settles the requests whose replies have arrived. Must also be called before handling a message from the worker,
   * which could otherwise reject a request that was already answered.
   */
  takeReplies(): void {
    let count = 0;
    for (let taken = this.#native.take(REPLIES); taken; taken = this.#native.take(REPLIES))
      count += typeof taken === 'number' ? this.#settle(REPLIES, taken) : this.#settle(taken, taken.length);
    if (count > 0) this.#hasWokenSeveral = count > 1;
  }

  /** Passes each block of outcomes to its shard's client. Returns the total number of outcomes. */
  #settle(blocks: Buffer, length: number): number {
    let count = 0;
    for (let at = 0; at < length;) {
      const shard = wordAt(blocks, at) & 0xffff;
      const start = at + BLOCK_HEADER_BYTES;
      at = start + wordAt(blocks, at + 2);
      if (shard === DEFERRED_READ) this.deferredReads?.settle(blocks, start);
      else count += this.clients[shard]?.outcomes(blocks, start, at) ?? 0;
    }
    return count;
  }

  /** Rejects all pending and future requests, and closes the wake-up socket. */
  refuse(error: HoldfastError): void {
    try {
      this.takeReplies();
    } catch (error) {
      // This may be the bug that has faulted the store. The remaining requests must still be rejected.
      logBug(error);
    }
    for (const client of this.clients) client.refuse(error);
    this.#stopListening();
    this.#native.close();
  }
}
