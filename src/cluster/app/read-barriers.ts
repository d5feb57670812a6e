/** The read barriers of one calling thread in one shard (section 2.10). */

import { type Deferred, deferred } from '../../base/wait.js';
import type { HoldfastError } from '../../errors.js';
import type { Milliseconds } from '../../raft/types.js';

/** After the worker has refused to wait under a read lease, the next barriers ask the leader at once for this time. */
const REFUSED_MS = 100;

/** The two ways to end a barrier. */
export interface ReadBarriersDeps {
  now(): Milliseconds;
  /** Runs `work` after the I/O of this turn of the event loop. */
  defer(work: () => void): void;
  /** F8: waits for the entries that this process has received, if it holds a read lease at the time `at`. */
  waitAsHolder(at: Milliseconds, onEnd: (isPassed: boolean) => void): void;
  /** Asks the leader for its commit index, and waits for that. {@link ReadBarriers.ended} reports the results in order. */
  askLeader(): void;
}

/** Lets the callers of a turn share a barrier, and ends the barriers in their order. */
export class ReadBarriers {
  readonly #deps: ReadBarriersDeps;
  /** The barrier that has not been sent yet. */
  #next: Deferred | undefined;
  /** The barriers that were sent and have not ended, oldest first. */
  #sent: Deferred[] = [];
  /** The barriers for which the leader was asked, in the order of these requests. */
  readonly #asked: Deferred[] = [];
  #refusedUntil = 0;

  constructor(deps: ReadBarriersDeps) {
    this.#deps = deps;
  }

  /** A call never joins a barrier that was already sent, because that one could miss a write acknowledged in between. */
  add(): Promise<void> {
    if (this.#next !== undefined) return this.#next.promise;
    this.#next = deferred();
    if (this.#sent.length > 0) this.#deps.defer(this.#send);
    else void Promise.resolve().then(this.#send);
    return this.#next.promise;
  }

  /** Adds a barrier that only the leader can end, which proves that it lives. It is not ordered with the others. */
  addForLeader(): Promise<void> {
    const barrier = deferred();
    this.#askLeader(barrier);
    return barrier.promise;
  }

  /** Asks the leader for the newest barrier, which ends all others. A closing worker waits only for such requests. */
  close(): void {
    this.#refusedUntil = Number.POSITIVE_INFINITY;
    this.#send();
    const newest = this.#sent.at(-1);
    if (newest !== undefined && !this.#asked.includes(newest)) this.#askLeader(newest);
  }

  readonly #send = (): void => {
    const barrier = this.#next;
    if (barrier === undefined) return;
    this.#next = undefined;
    this.#sent.push(barrier);
    const now = this.#deps.now();
    if (now < this.#refusedUntil) this.#askLeader(barrier);
    else
      this.#deps.waitAsHolder(now, (isPassed) => (isPassed ? this.#pass(barrier) : this.#refused(barrier)));
  };

  #refused(barrier: Deferred): void {
    this.#refusedUntil = this.#deps.now() + REFUSED_MS;
    if (this.#sent.includes(barrier)) this.#askLeader(barrier);
  }

  #askLeader(barrier: Deferred): void {
    this.#asked.push(barrier);
    this.#deps.askLeader();
  }

  /**
   * A barrier that has taken one way can end before an older one on the other way. It covers all writes that the older one
   * waits for, so that one ends first. Otherwise a later read of a Redis client could run before an earlier one.
   */
  #pass(barrier: Deferred): void {
    for (const passed of this.#sent.splice(0, this.#sent.indexOf(barrier) + 1)) passed.resolve();
    barrier.resolve();
  }

  /** The first `count` requests to the leader have ended, with an error if there is one. */
  ended(count: number, error: HoldfastError | undefined): void {
    const ended = new Set(this.#asked.splice(0, count));
    for (const barrier of ended) {
      if (error === undefined) this.#pass(barrier);
      else barrier.reject(error);
    }
    if (error !== undefined) this.#sent = this.#sent.filter((barrier) => !ended.has(barrier));
  }

  rejectAll(error: HoldfastError): void {
    for (const barrier of [...this.#sent.splice(0), ...this.#asked, this.#next]) barrier?.reject(error);
    this.#next = undefined;
  }
}
