/** One process's load for the duration of a step. Unlike other loads, it continues after a failed call. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { SeededRandom } from '../../../test/support/random.ts';
import { clockMs, follow } from '../../applications/load.ts';
import type { Client } from '../../systems/clients/client.ts';
import { GROUP_KEYS, type OwnKeys } from './data.ts';

/** Full-speed callers per process, which measure throughput. */
export const CALLERS = 4;
/** Extra calls arrive at this rate per process, even during a stall, to measure user-visible latency. */
export const ARRIVALS_PER_SECOND = 200;

/** What a process has seen under the load. */
export interface Observed {
  readonly perSecond: number;
  /** Latencies of the fixed-rate calls, measured from their scheduled arrival. */
  readonly latenciesMs: Float64Array;
  /** The highest latency of any call. */
  readonly longestMs: number;
  /** The message of each failed call. */
  readonly errors: readonly string[];
}

/** A running load of reads and writes in equal parts, on random keys. */
export class Traffic {
  readonly #client: Client;
  readonly #keys: OwnKeys;
  readonly #random: SeededRandom;
  readonly #startMs = clockMs();
  readonly #latenciesMs: number[] = [];
  readonly #errors: string[] = [];
  readonly #pending = new Map<number, Promise<unknown>>();
  readonly #finished: Promise<unknown>;
  #calls = 0;
  #longestMs = 0;
  #isStopped = false;
  #wrongResult: unknown;

  constructor(client: Client, keys: OwnKeys, random: SeededRandom) {
    this.#client = client;
    this.#keys = keys;
    this.#random = random;
    const arrive = (plannedMs: number, nowMs: number) =>
      void this.#call(Math.min(plannedMs, nowMs)).then((ms) => this.#latenciesMs.push(ms));
    const callers = Array.from({ length: CALLERS }, () => this.#callAtFullSpeed());
    this.#finished = Promise.all([follow(this.#arrivals(), arrive), ...callers]);
  }

  /** Stops the load and waits for pending calls. Rejects if any read returned a wrong value. */
  async stop(): Promise<Observed> {
    this.#isStopped = true;
    await this.#finished;
    await Promise.all(this.#pending.values());
    await nextTurn(); // The last calls record their latencies.
    if (this.#wrongResult !== undefined) throw this.#wrongResult;
    return {
      perSecond: (1_000 * (this.#calls - this.#errors.length)) / (clockMs() - this.#startMs),
      latenciesMs: Float64Array.from(this.#latenciesMs),
      longestMs: this.#longestMs,
      errors: this.#errors,
    };
  }

  *#arrivals(): Iterable<number> {
    for (let atMs = this.#startMs; !this.#isStopped; atMs += 1_000 / ARRIVALS_PER_SECOND) yield atMs;
  }

  async #callAtFullSpeed(): Promise<void> {
    while (!this.#isStopped) {
      await this.#call(clockMs());
      // Yield, or in-memory reads would starve the arrival timers.
      await nextTurn();
    }
  }

  /** Returns the milliseconds from `arrivalMs` to the reply or the error. */
  async #call(arrivalMs: number): Promise<number> {
    const at = this.#random.below(this.#keys.groups * GROUP_KEYS);
    const isWrite = this.#random.once(2);
    // Serialize calls per key, so that each read has exactly one correct result.
    const call = Promise.resolve(this.#pending.get(at))
      .then(() => (isWrite ? this.#keys.write(at, this.#client.set) : this.#read(at)))
      .catch((error: Error) => this.#errors.push(error.message));
    this.#pending.set(at, call);
    await call;
    if (this.#pending.get(at) === call) this.#pending.delete(at);
    const ms = clockMs() - arrivalMs;
    this.#calls++;
    this.#longestMs = Math.max(this.#longestMs, ms);
    return ms;
  }

  async #read(at: number): Promise<void> {
    const value = await this.#client.get(this.#keys.keyOf(at));
    try {
      this.#keys.check(at, value);
    } catch (error) {
      this.#wrongResult ??= error;
    }
  }
}
