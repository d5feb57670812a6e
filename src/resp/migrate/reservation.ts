/**
 * Lets the `MIGRATE` commands of all peers and threads take turns for a key. Suppose that one command has dumped a key,
 * and the key is then written. A second command could move the new value and delete the key. With `REPLACE`, the first
 * one would then overwrite the only copy of that write.
 *
 * A reservation is replicated state, so it survives a change of the leader. It expires, because its process can die.
 */
import { randomBytes } from 'node:crypto';
import { backOff } from '../../backoff.js';
import { requestOf } from '../../commands/client-api.js';
import type { EncodedExecutor } from '../../commands/executor.js';
import { HoldfastError } from '../../errors.js';
import { native } from '../../native/addon.js';
import { decodeOrThrow } from '../../resp-codec/reply.js';
import { clearInterval, setInterval } from '../../timers.js';
import { excerpt } from '../command.js';

/** Another command can have the keys this long after the last renewal. */
const LIFETIME_MS = 10_000;
const RENEW_MS = 1_000;
/** The owner stops this long after it has sent the last successful renewal. The rest covers a late timer and clock drift. */
const TRUSTED_MS = 7_000;

/** The reservation of some keys by one command. */
export class Reservation {
  readonly #owner = randomBytes(8).readBigInt64LE();
  readonly #keys: readonly Buffer[];
  readonly #executor: EncodedExecutor;
  readonly #lost = new AbortController();
  /** Aborted when another command may soon have the keys. Nothing may be sent to the target from then on. */
  readonly lost: AbortSignal = this.#lost.signal;
  #trustedUntilMs = 0;
  #timer: NodeJS.Timeout | undefined;
  #renewal: Promise<void> | undefined;

  constructor(keys: readonly Buffer[], executor: EncodedExecutor) {
    this.#keys = keys;
    this.#executor = executor;
  }

  /** Waits until no other command has one of the keys. Rejects with `TRYAGAIN` after `timeoutMs`. */
  async take(timeoutMs: number, signal: AbortSignal): Promise<void> {
    const deadlineMs = native.boottimeMs() + timeoutMs;
    let wanted = this.#keys;
    for (let pauses = 1; ; pauses++) {
      signal.throwIfAborted();
      this.#trustedUntilMs = native.boottimeMs() + TRUSTED_MS;
      const taken = wanted[(await this.#reserve(wanted, LIFETIME_MS)).indexOf('TAKEN')];
      if (taken === undefined && wanted === this.#keys) break;
      if (taken !== undefined) {
        // Two commands that each kept a part of the keys would wait for each other.
        if (wanted.length > 1) await this.#reserve(wanted, 0);
        if (native.boottimeMs() >= deadlineMs) throw tryAgain(taken);
        await backOff(pauses);
      }
      // Each try is a write, so the wait asks only for the key that was missing.
      wanted = taken === undefined ? this.#keys : [taken];
    }
    this.#timer = setInterval(() => this.#tick(), RENEW_MS);
  }

  /** Aborts {@link lost} if the time is over. After a pause of the process, the timer may not have run yet. */
  check(): void {
    if (native.boottimeMs() >= this.#trustedUntilMs) this.#lost.abort();
  }

  /** Stops the renewals, so that the reservation expires. */
  abandon(): void {
    clearInterval(this.#timer);
  }

  /** Ends the reservation. Never rejects, because it also ends by time. */
  async release(): Promise<void> {
    this.abandon();
    await this.#renewal;
    await this.#reserve(this.#keys, 0).catch(() => {});
  }

  #tick(): void {
    this.check();
    if (!this.lost.aborted) this.#renewal ??= this.#renew();
  }

  async #renew(): Promise<void> {
    const sentMs = native.boottimeMs();
    const states = await this.#reserve(this.#keys, LIFETIME_MS).catch(() => undefined);
    this.#renewal = undefined;
    if (states === undefined) return;
    if (states.every((state) => state === 'OWN')) this.#trustedUntilMs = sentMs + TRUSTED_MS;
    else this.#lost.abort();
  }

  /** Returns the previous state of each key: `FREE`, `OWN` or `TAKEN`. */
  #reserve(keys: readonly Buffer[], ms: number): Promise<string[]> {
    const reserve = async (key: Buffer): Promise<string> => {
      const request = requestOf(['HOLDFAST.RESERVE', key, this.#owner, ms]);
      return String(decodeOrThrow(await this.#executor.execute(request, 2, 'log')));
    };
    return Promise.all(keys.map(reserve));
  }
}

function tryAgain(key: Buffer): HoldfastError {
  const text = `another MIGRATE is transferring the key ${JSON.stringify(excerpt(key))}`;
  return new HoldfastError('TRYAGAIN', `TRYAGAIN ${text}, or has failed in the last ${LIFETIME_MS} ms`);
}
