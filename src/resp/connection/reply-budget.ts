/** Limits the memory for the replies to the pending reads of a client. They run even if the client reads no replies. */
import { addressedArgv, type EncodedExecutor, type Request } from '../../commands/executor.js';
import { limits } from '../../limits.js';
import type { Encoded } from '../../native/addon.js';

/** With spread data, a new connection starts with about eight pending reads. */
const FIRST_GUESS_BYTES = limits.respPendingBytesMax / 8;
/** With replies up to this size, the limit on the number of pending requests also limits their memory. */
const SMALL_REPLY_BYTES = limits.respPendingBytesMax / limits.respPendingMax;

/**
 * The budget of one connection. The size of a reply is estimated from the value in the memory of this process.
 *
 * With spread data, the value can be on other peers only, so the estimate is a guess from earlier replies. A large reply
 * raises the guess at once. Whenever all pending requests have ended with small replies, the guess is halved.
 */
export class ReplyBudget {
  readonly #executor: EncodedExecutor;
  /** The estimated size of the replies to reads since no request was pending. */
  #reservedBytes = 0;
  /** The smallest estimate for a reply. Always 0 without spread data. */
  #guessBytes: number;
  /** The largest reply since no request was pending. */
  #largestBytes = 0;

  constructor(executor: EncodedExecutor) {
    this.#executor = executor;
    this.#guessBytes = executor.leaderReads === undefined ? 0 : FIRST_GUESS_BYTES;
  }

  /** Whether reads may wait in batches, which do not call {@link reserve}. */
  get allowsBatches(): boolean {
    return this.#guessBytes <= SMALL_REPLY_BYTES;
  }

  /** Returns whether a read may start while other requests are pending. */
  reserve(request: Request): boolean {
    if (this.#reservedBytes >= limits.respPendingBytesMax) return false;
    const localBytes = this.#executor.handle.expectedBytes(addressedArgv(request));
    this.#reservedBytes += Math.max(localBytes, this.#guessBytes);
    return true;
  }

  /** Takes the replies to pending requests. */
  received(replies: Encoded | readonly Encoded[]): void {
    if (this.#executor.leaderReads === undefined) return;
    for (const { length } of Array.isArray(replies) ? replies : [replies])
      this.#largestBytes = Math.max(this.#largestBytes, length);
    this.#guessBytes = Math.max(this.#guessBytes, this.#largestBytes);
  }

  /** Must be called when the last pending request has ended. */
  release(): void {
    this.#guessBytes = Math.max(this.#largestBytes, this.#guessBytes / 2);
    this.#reservedBytes = 0;
    this.#largestBytes = 0;
  }
}
