import type { RequestBatch } from '../../commands/executor.ts';
import type { Encoded } from '../../native/addon.ts';
import type { Decode, Pending } from './client.ts';

/** A batch of requests that share one promise. Receives their outcomes in request order. */
export class PendingBatch implements Pending {
  /** The average size of a request. */
  readonly sizeBytes: number;
  readonly isPatient: boolean;
  readonly #batch: RequestBatch;
  readonly #decode: Decode<Encoded>;
  readonly #resolve: (replies: Encoded[]) => void;
  readonly #replies: Encoded[] = [];

  constructor(
    batch: RequestBatch,
    decode: Decode<Encoded>,
    resolve: (replies: Encoded[]) => void,
    isPatient: boolean,
  ) {
    this.isPatient = isPatient;
    this.sizeBytes = Math.ceil(batch.requests.length / batch.count);
    this.#batch = batch;
    this.#decode = decode;
    this.#resolve = resolve;
  }

  settle(replies: Buffer, start: number, end: number): void {
    try {
      this.#add(this.#decode(replies, start, end));
    } catch (error) {
      this.reject(error);
    }
  }

  reject(error: unknown): void {
    this.#add(this.#batch.failure(error));
  }

  #add(reply: Encoded): void {
    if (this.#replies.push(reply) === this.#batch.count) this.#resolve(this.#replies);
  }
}
