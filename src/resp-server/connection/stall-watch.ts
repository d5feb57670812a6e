/** Limits how long the requests of a connection wait for their turn while the store is stalled. */

import { HoldfastError } from '../../base/errors.ts';
import { stopwatchMs } from '../../base/histogram.ts';
import type { Encoded } from '../../native/addon.ts';
import type { RequestPath } from '../../requests/path.ts';
import * as encode from '../../resp/codec/encode.ts';

/** The reply to a request that has reached its deadline, with or without a Redis code in front. */
const TIMED_OUT = /^-(?:[A-Z]+ )?(TIMEOUT|NO_QUORUM)\b/;
const NOT_STARTED =
  'earlier requests of this connection have timed out while this one waited; the request will not take effect';

/** The first and the latest timeout of a stall. */
interface Timeouts {
  readonly firstAtMs: number;
  readonly lastAtMs: number;
}

type Path = Pick<RequestPath, 'timeoutMs'>;

/**
 * What a new connection inherits from the others. A peer without a leader disconnects its clients once, and the requests
 * that they resend have already sat through a timeout.
 */
const latestTimeouts = new WeakMap<Path, Timeouts>();

/**
 * A request has no deadline until it starts, and it may have to wait for the earlier ones, to keep their order or
 * because too many are pending. During a stall, each group of requests would add another `timeoutMs` for all later ones.
 *
 * 1. After the first timeout, the waiting requests start as usual, because they may not need what has stalled. The
 *    connection also reads the backlog that the client could not send.
 * 2. If a request that started after that times out too, all requests that are waiting by then fail without starting.
 *
 * So no request sits through more than two timeouts. Its age alone would not do: the age of unread input is unknown, and
 * requests rightly wait for long in a bulk load, behind `BLPOP`, or during `CLIENT PAUSE`.
 *
 * A patient connection (rule X8) has its own request path without `timeoutMs`, so it neither records nor inherits a stall.
 */
export class StallWatch {
  readonly #timeoutMs: number;
  readonly #path: Path;
  #timeouts: Timeouts | undefined;
  /** The reply to the requests that were waiting at the latest timeout, and the size of the input that came later. */
  #overdue: { readonly reply: string; laterBytes: number } | undefined;

  constructor(path: Path) {
    this.#path = path;
    this.#timeoutMs = path.timeoutMs ?? Number.POSITIVE_INFINITY;
    this.#timeouts = latestTimeouts.get(path);
  }

  /** Whether a request has timed out recently. A success does not end a stall, because it may be that of another shard. */
  get isStalled(): boolean {
    return this.#timeouts !== undefined && stopwatchMs() - this.#timeouts.lastAtMs < 2 * this.#timeoutMs;
  }

  received(bytes: number): void {
    if (this.#overdue !== undefined) this.#overdue.laterBytes += bytes;
  }

  /** Takes the reply to a request that has been pending since `startedAtMs` of `stopwatchMs`. */
  settled(reply: Encoded, startedAtMs: number): void {
    const code = typeof reply === 'string' && reply[0] === '-' ? TIMED_OUT.exec(reply)?.[1] : undefined;
    if (code === undefined) return;
    const nowMs = stopwatchMs();
    // With `failFast`, the same error holds up nobody.
    if (nowMs - startedAtMs < this.#timeoutMs / 2) return;
    const firstAtMs = this.#timeouts && this.isStalled ? this.#timeouts.firstAtMs : nowMs;
    this.#timeouts = { firstAtMs, lastAtMs: nowMs };
    latestTimeouts.set(this.#path, this.#timeouts);
    if (startedAtMs >= firstAtMs)
      this.#overdue = { reply: encode.failure(new HoldfastError(code, NOT_STARTED)), laterBytes: 0 };
  }

  /** Returns the error reply for the request that the connection has just parsed, if it must not start. */
  replyIfOverdue(connection: { readonly inputBytes: number }): string | undefined {
    return this.#overdue && connection.inputBytes >= this.#overdue.laterBytes
      ? this.#overdue.reply
      : undefined;
  }
}
