/** A call of the application without a result. */

import { copyError, HoldfastError } from '../../base/errors.ts';
import type { ReplyValue } from '../../native/addon.ts';
import { thrownBy } from '../../resp/codec/encode.ts';
import { decodeReply, replyError } from '../../resp/codec/reply.ts';
import type { Connection } from './connection.ts';

/** What a {@link Call} sends and expects. */
export interface CallOptions {
  /** The encoded request. */
  readonly resp: Buffer;
  /** Whether the request can change data. If so, it is not repeated after the connection was closed. */
  readonly writes: boolean;
  /** Whether bulk strings in the result are Buffers. */
  readonly bytes: boolean;
  /** Number of replies to the request. The last one is the result. Default: 1. */
  readonly replies?: number;
  /** Identifies a blocking command. Its result follows after the replies. */
  readonly waitId?: number;
}

export class Call {
  readonly options: CallOptions;
  readonly promise: Promise<ReplyValue>;
  /** The connection with the request, and the bytes it had received before. `undefined` if the request is not sent. */
  sent: { readonly connection: Connection; readonly receivedBytes: number } | undefined;
  /** Whether a blocking command has to end. */
  isStopped = false;
  isSettled = false;
  readonly #onSettled: () => void;
  /** Why a command of a transaction could not be queued. */
  #refusal: HoldfastError | undefined;
  #resolve: (value: ReplyValue) => void = () => {};
  #reject: (error: HoldfastError) => void = () => {};

  /** `onSettled` is called when the call has a result. */
  constructor(options: CallOptions, onSettled: () => void) {
    this.options = options;
    this.#onSettled = onSettled;
    this.promise = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
  }

  /** Accepts the reply to `MULTI`, or to a command that was queued. */
  queued(reply: Buffer): void {
    const value = decodeReply(reply, false);
    if (value instanceof HoldfastError) this.#refusal ??= value;
  }

  /** Decodes the result. An error is returned, not thrown. */
  decode(reply: Buffer): ReplyValue {
    try {
      const value = decodeReply(reply, this.options.bytes);
      if (!(value instanceof HoldfastError)) return value;
      if (this.#refusal === undefined) return thrownBy(value);
      const text = `${value.code} Transaction discarded: ${this.#refusal.message}`;
      return new HoldfastError(value.code, text, { cause: this.#refusal });
    } catch (error) {
      // A value is too long for a string.
      if (error instanceof HoldfastError) return error;
      return copyError(replyError(error), { mayTakeEffect: this.options.writes });
    }
  }

  /** Sets the result, or the error. Does nothing if there is one already. */
  settle(result: ReplyValue): void {
    if (this.isSettled) return;
    this.isSettled = true;
    this.#onSettled();
    if (result instanceof HoldfastError) this.#reject(result);
    else this.#resolve(result);
  }
}
