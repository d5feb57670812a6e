/**
 * The way of writes between a calling thread and the shard worker: two native queues for all shards
 * (`native/src/log/requests/mailbox.rs`). Everything else between these threads uses their `MessagePort`.
 */

import { setImmediate } from '../../base/timers.js';
import type { ShardId } from '../../engine/router.js';
import type { HoldfastError } from '../../errors.js';
import { wordAt } from '../../log/byte-cursor.js';
import { native } from '../../native/addon.js';
import type { NativeLogCaller } from '../../native/addon-log.js';
import { listenForWakeUps } from '../../native/wake-up-socket.js';
import type { Milliseconds } from '../../raft/types.js';
import type { RequestWriter } from '../entry-payload.js';
import type { CallerId } from '../protocol.js';
import { type Channel, type Post, ShardClient } from './client.js';

const BLOCK_HEADER_BYTES = 6;
/** The replies of a turn, until they are decoded. */
const REPLIES = Buffer.allocUnsafeSlow(64 * 1024);

/** The clients of all shards in one thread, and their end of the queues. */
export class Mailbox implements Channel {
  readonly clients: readonly ShardClient[];
  readonly caller: CallerId;
  readonly post: Post;
  readonly #native: NativeLogCaller;
  #stopListening = (): void => {};
  #isWakeDeferred = false;
  /** Whether the last replies have woken several callers, which will probably all send their next requests. */
  #hasWokenSeveral = false;

  /** @param keyspaces - The native ids of all shards. */
  constructor(keyspaces: readonly number[], caller: CallerId, post: Post, Client = ShardClient) {
    this.caller = caller;
    this.post = post;
    this.#native = native.logCallerOpen(keyspaces[0] ?? 0, caller);
    this.clients = keyspaces.map((_, shard) => new Client(shard, this));
  }

  /** Takes the replies whenever the worker has some. Calls `onError` if that is impossible, or becomes so. */
  listen(onError: (error: HoldfastError) => void): void {
    this.#stopListening = listenForWakeUps(
      () => this.#native.listen(),
      () => this.takeReplies(),
      onError,
    );
  }

  /**
   * A lone request wakes the worker at once. While others are under way, it is woken at the end of the turn. In a server,
   * each request starts in its own callback, and would otherwise get its own wake-up, frame and entry.
   *
   * Only the wake-up waits. A caller can keep this turn from ending, for example by reading in a loop until it sees its
   * own write. The worker then finds the requests with its next frame or timer.
   */
  submit(shard: ShardId, firstId: number, chunk: RequestWriter, continues: boolean): void {
    const { count } = chunk;
    this.#native.submit(shard, firstId, count, chunk.memory, chunk.bytes, continues);
    if (!continues) this.#wakeFor(count);
  }

  waitAsHolder(shard: ShardId, id: number, at: Milliseconds): void {
    this.#native.waitAsHolder(shard, id, at);
    this.#wakeFor(1);
  }

  now(): Milliseconds {
    return native.boottimeMs();
  }

  #wakeFor(count: number): void {
    if (this.#isWakeDeferred) return;
    if (!this.#hasWokenSeveral && this.#pending <= count) this.wake();
    else {
      this.#isWakeDeferred = true;
      this.defer(this.#wakeDeferred);
    }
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

  /**
   * Settles the requests that have replies. Must also be called before a message of the worker is handled, which could
   * otherwise reject a request that had its reply first.
   */
  takeReplies(): void {
    let count = 0;
    for (let taken = this.#native.take(REPLIES); taken; taken = this.#native.take(REPLIES))
      count += typeof taken === 'number' ? this.#settle(REPLIES, taken) : this.#settle(taken, taken.length);
    if (count > 0) this.#hasWokenSeveral = count > 1;
  }

  /** Returns the number of outcomes in the blocks. */
  #settle(blocks: Buffer, length: number): number {
    let count = 0;
    for (let at = 0; at < length; ) {
      const client = this.clients[wordAt(blocks, at) & 0xffff];
      const start = at + BLOCK_HEADER_BYTES;
      at = start + wordAt(blocks, at + 2);
      count += client?.outcomes(blocks, start, at) ?? 0;
    }
    return count;
  }

  /** Rejects all pending and further requests, and closes the socket. */
  refuse(error: HoldfastError): void {
    this.takeReplies();
    for (const client of this.clients) client.refuse(error);
    this.#stopListening();
    this.#native.close();
  }
}
