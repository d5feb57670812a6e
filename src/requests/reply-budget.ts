import { limits } from '../base/limits.ts';
import { addressedArgv, type Request } from '../commands/executor.ts';
import type { NativeHandle } from '../native/addon.ts';

/** A new connection starts with about eight pending reads of shards that its process does not host. */
const FIRST_GUESS_BYTES = limits.respPendingBytesMax / 8;
/** Small replies prove nothing about the next ones, so a connection never has more than about 32 such reads. */
const GUESS_BYTES_MIN = limits.respPendingBytesMax / 32;

/** Limits the memory for the replies to the pending reads of a connection. They run even if its client reads no replies. */
export class ReplyBudget {
  /** Whether {@link reserveGuess} was called since no request was pending. */
  hasGuessed = false;
  /** The estimated size of the replies to reads since no request was pending. */
  #reservedBytes = 0;
  #guessBytes = FIRST_GUESS_BYTES;
  /** The largest reply since no request was pending. */
  #largestBytes = 0;

  get isUsedUp(): boolean {
    return this.#reservedBytes >= limits.respPendingBytesMax;
  }

  /** Estimates the size of the replies from the values in the memory of this process. */
  reserve(reads: readonly Request[], handle: NativeHandle): void {
    for (const read of reads) this.#reservedBytes += handle.expectedBytes(addressedArgv(read));
  }

  /**
   * For a shard that this process does not host, the size is a guess from earlier replies. A large reply raises the guess
   * immediately. Whenever all pending requests have ended with small replies, the guess is halved.
   */
  reserveGuess(reads: readonly Request[]): void {
    this.#reservedBytes += reads.length * this.#guessBytes;
    this.hasGuessed = true;
  }

  /** Takes the size of the reply to a pending command or transaction. The reads of a pipeline are never guessed. */
  received(bytes: number): void {
    this.#largestBytes = Math.max(this.#largestBytes, bytes);
    this.#guessBytes = Math.max(this.#guessBytes, bytes);
  }

  /** Must be called when the last pending request has ended. */
  release(): void {
    this.#guessBytes = Math.max(this.#largestBytes, this.#guessBytes / 2, GUESS_BYTES_MIN);
    this.#reservedBytes = this.#largestBytes = 0;
    this.hasGuessed = false;
  }
}
