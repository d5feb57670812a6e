/** Limits the memory for the replies to the pending reads of a client. They run even if the client reads no replies. */
import { addressedArgv, type EncodedExecutor, type Request } from '../../commands/executor.js';
import { limits } from '../../limits.js';
import type { Encoded } from '../../native/addon.js';

/** A new connection starts with about eight pending reads of lacked shards. */
const FIRST_GUESS_BYTES = limits.respPendingBytesMax / 8;
/** Small replies prove nothing about the next ones, so a connection never has more than about 32 such reads. */
const GUESS_BYTES_MIN = limits.respPendingBytesMax / 32;

/**
 * The budget of one connection. The size of a reply is estimated from the value in the memory of this process.
 *
 * For a shard that this process lacks, the estimate is a guess from earlier replies. A large reply raises the guess at
 * once. Whenever all pending requests have ended with small replies, the guess is halved.
 */
export class ReplyBudget {
  readonly #executor: EncodedExecutor;
  /** The estimated size of the replies to reads since no request was pending. */
  #reservedBytes = 0;
  #guessBytes = FIRST_GUESS_BYTES;
  /** The largest reply since no request was pending. */
  #largestBytes = 0;
  #hasGuessed = false;

  constructor(executor: EncodedExecutor) {
    this.#executor = executor;
  }

  /** Whether a read of a lacked shard has started since no request was pending. */
  get hasGuessed(): boolean {
    return this.#hasGuessed;
  }

  /** Returns whether a read may start while other requests are pending. */
  reserve(request: Request): boolean {
    if (this.#reservedBytes >= limits.respPendingBytesMax) return false;
    this.#reservedBytes += this.#executor.handle.expectedBytes(addressedArgv(request));
    return true;
  }

  /** Like {@link reserve}, for `count` reads of a lacked shard that follow pending requests. */
  reserveGuess(count: number): boolean {
    if (this.#reservedBytes >= limits.respPendingBytesMax) return false;
    this.#reservedBytes += count * this.#guessBytes;
    this.#hasGuessed = true;
    return true;
  }

  /** Takes the reply to a pending request. */
  received({ length }: Encoded): void {
    this.#largestBytes = Math.max(this.#largestBytes, length);
    this.#guessBytes = Math.max(this.#guessBytes, length);
  }

  /** Must be called when the last pending request has ended. */
  release(): void {
    this.#guessBytes = Math.max(this.#largestBytes, this.#guessBytes / 2, GUESS_BYTES_MIN);
    this.#reservedBytes = 0;
    this.#largestBytes = 0;
    this.#hasGuessed = false;
  }
}
