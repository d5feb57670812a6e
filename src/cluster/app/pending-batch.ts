import type { Encoded } from '../../native/addon.ts';
import type { Decode } from '../../requests/logs.ts';
import { failure } from '../../resp/codec/encode.ts';
import type { Pending } from './client.ts';

/** A batch of requests that share one promise. Receives their outcomes in request order. */
export class PendingBatch implements Pending {
  /** The average size of a request. */
  readonly sizeBytes: number;
  readonly isPatient: boolean;
  readonly #count: number;
  readonly #decode: Decode<Encoded>;
  readonly #resolve: (replies: Encoded[]) => void;
  readonly #rejectAll: ((error: unknown) => void) | undefined;
  readonly #replies: Encoded[] = [];

  /** Without `rejectAll`, a request that fails gets an error reply. */
  constructor(
    count: number,
    sizeBytes: number,
    decode: Decode<Encoded>,
    resolve: (replies: Encoded[]) => void,
    rejectAll: ((error: unknown) => void) | undefined,
    isPatient: boolean,
  ) {
    this.isPatient = isPatient;
    this.sizeBytes = sizeBytes;
    this.#count = count;
    this.#decode = decode;
    this.#resolve = resolve;
    this.#rejectAll = rejectAll;
  }

  settle(replies: Buffer, start: number, end: number): void {
    try {
      this.#add(this.#decode(replies, start, end));
    } catch (error) {
      this.reject(error);
    }
  }

  reject(error: unknown): void {
    if (this.#rejectAll === undefined) this.#add(failure(error));
    else this.#rejectAll(error);
  }

  #add(reply: Encoded): void {
    if (this.#replies.push(reply) === this.#count) this.#resolve(this.#replies);
  }
}
