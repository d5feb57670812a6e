/** The read barriers of one calling thread in one shard (section 2.10). */

import type { HoldfastError } from '../../base/errors.ts';
import { type Deferred, deferred } from '../../base/wait.ts';
import type { Milliseconds } from '../../raft/types.ts';

/** After a wait under the read lease is refused, barriers go straight to the leader for this long. */
const REFUSED_MS = 100;

/** The two ways to complete a barrier: locally under a read lease or a commit page, or by asking the leader (ReadIndex). */
export interface ReadBarriersDeps {
  now(): Milliseconds;
  /** Runs `work` after the I/O phase of the current event loop iteration. */
  defer(work: () => void): void;
  /**
   * Waits until the entries that this process has received are applied, provided that it held a read lease at time `at`
   * (rule F8). `onEnd` receives false if the wait was refused.
   */
  waitAsLeaseholder(at: Milliseconds, onEnd: (isPassed: boolean) => void): void;
  /** Whether that wait would also cover a write that is not committed yet, which the leader's reply does not (rule F12). */
  awaitsIntent(): boolean;
  /**
   * Asks the leader for its commit index, and waits until that index is applied. {@link ReadBarriers.ended} receives
   * the results in request order.
   */
  askLeader(): void;
}

/** Coalesces the reads of one event loop iteration into one barrier, and completes barriers in order. */
export class ReadBarriers {
  readonly #deps: ReadBarriersDeps;
  /** The barrier that has not been sent yet. */
  #next: Deferred | undefined;
  /** The barriers in flight, oldest first. */
  #sent: Deferred[] = [];
  /** The barriers that were sent to the leader, in request order. */
  readonly #asked: Deferred[] = [];
  #refusedUntil = 0;

  constructor(deps: ReadBarriersDeps) {
    this.#deps = deps;
  }

  /** Joins the next unsent barrier. A barrier in flight is never reused: it could miss a write acknowledged since. */
  add(): Promise<void> {
    if (this.#next !== undefined) return this.#next.promise;
    this.#next = deferred();
    if (this.#sent.length > 0) this.#deps.defer(this.#send);
    else void Promise.resolve().then(this.#send);
    return this.#next.promise;
  }

  /**
   * Adds a barrier that only the leader can complete, which proves that the leader is alive. It is not ordered with
   * respect to other barriers.
   */
  addForLeader(): Promise<void> {
    const barrier = deferred();
    this.#askLeader(barrier);
    return barrier.promise;
  }

  /** Sends the next barrier immediately, so that it waits for no intent that a read finds from now on. */
  flush(): void {
    this.#send();
  }

  /**
   * Called on `close()`. The worker waits only for read barriers that were sent to the leader, not for those under a
   * read lease, so send the newest one to the leader. Its completion also completes all older barriers.
   */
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
    if (now < this.#refusedUntil && !this.#deps.awaitsIntent()) this.#askLeader(barrier);
    else
      this.#deps.waitAsLeaseholder(now, (isPassed) =>
        isPassed ? this.#pass(barrier) : this.#refused(barrier),
      );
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
   * Completes `barrier`, and all older barriers before it. A barrier under the read lease can overtake one sent to the
   * leader, or vice versa. The newer barrier covers every write that the older ones wait for, so they can be resolved
   * first. Otherwise a later read of a Redis client could run before an earlier one.
   */
  #pass(barrier: Deferred): void {
    for (const passed of this.#sent.splice(0, this.#sent.indexOf(barrier) + 1)) passed.resolve();
    barrier.resolve();
  }

  /** Settles the oldest `count` barriers that were sent to the leader. Rejects them if `error` is set. */
  ended(count: number, error: HoldfastError | undefined): void {
    const ended = new Set(this.#asked.splice(0, count));
    for (const barrier of ended) {
      if (error === undefined) this.#pass(barrier);
      else barrier.reject(error);
    }
    if (error !== undefined) this.#sent = this.#sent.filter((barrier) => !ended.has(barrier));
  }

  /** Returns the barriers that were sent. One that is rejected keeps its place until its result arrives. */
  inFlight(): ReadonlySet<Pick<Deferred, 'reject'>> {
    return new Set([...this.#sent, ...this.#asked]);
  }

  rejectAll(error: HoldfastError): void {
    for (const barrier of [...this.#sent.splice(0), ...this.#asked, this.#next]) barrier?.reject(error);
    this.#next = undefined;
  }
}
