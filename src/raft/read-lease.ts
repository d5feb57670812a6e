import type { Core } from './core.js';
import type { LeaseGrant, LogIndex, Milliseconds, ReadLeaseChange } from './types.js';

/**
 * The follower's side of a read lease: requests it, accepts grants, and returns it (rules F1, F4 and F6).
 *
 * While the lease lasts, the leader commits nothing that this peer has not acknowledged. The host marks the keys of
 * each entry before the acknowledgement leaves, so a read of an unmarked key misses no committed write.
 */
export class ReadLease {
  readonly #core: Core;
  /** F7: whether the host wants a lease. */
  #isWanted = false;
  /** `repliedAt` of the requests for which a grant may still arrive, ascending. */
  #requests: Milliseconds[] = [];
  /** When the lease was last returned. */
  #returnedAt: Milliseconds = Number.NEGATIVE_INFINITY;
  /** The end of the lease. While it is not 0, the host marks all new entries. */
  #until: Milliseconds = 0;
  /** The host must apply the log up to this index before any read. It never falls within a term. */
  #boundIndex: LogIndex = 0;
  /** What the next {@link takeChange} has to report. */
  #hasChanged = false;
  #restartsMarks = false;

  constructor(core: Core) {
    this.#core = core;
  }

  /** Starts or stops the requests. A lease that is no longer wanted is returned, so that writes need not wait. */
  want(isWanted: boolean): void {
    if (this.#isWanted && !isWanted) this.giveBack();
    this.#isWanted = isWanted;
  }

  /** Called for each heartbeat. Returns whether its reply requests a lease. */
  request(): boolean {
    const { now, timers, installing } = this.#core;
    // The leader has not renewed the lease, so marking further entries would be wasted.
    if (this.#until <= now) this.#setUntil(0);
    // A return cancels the grants for all requests up to its time. If a new request had the same time, a delayed
    // return could cancel a lease that this peer uses.
    if (!this.#isWanted || installing !== undefined || now <= this.#returnedAt) return false;
    this.#requests = [...this.#requests.filter((at) => at > now - timers.leaseMs), now];
    return true;
  }

  /**
   * Accepts a grant of the current leader. `matched` is the end of the log that is known to match the leader's.
   *
   * The lease counts from the request, because the grant may have been under way for any time (rule F1). Only a grant
   * for a known request counts. Others were overtaken by a newer grant or by a return, or belong to an earlier run.
   */
  onGrant({ repliedAt, durationMs, index }: LeaseGrant, matched: LogIndex): void {
    const { rules, now, log } = this.#core;
    const position = this.#requests.indexOf(repliedAt);
    if (position < 0) return;
    this.#requests.splice(0, position + 1);
    const until = rules.readLeaseEnd(repliedAt, durationMs, now);
    if (until <= now) return;
    // Two kinds of entries have no marks: those that arrived without a lease, and those that the leader has committed
    // without this peer. Reads wait until both are applied (rule F4). A renewal usually has neither, so it delays no read.
    if (this.#until === 0 || index > matched) {
      this.#boundIndex = Math.max(this.#boundIndex, rules.readLeaseBound(index, log.lastIndex));
      this.#restartsMarks = true;
    }
    this.#setUntil(Math.max(this.#until, until));
  }

  /**
   * Returns the lease (rule F6). The host ends it before it sends the message, because `Ready.readLease` precedes
   * `Ready.messages`. Grants that are still under way find no request, and are ignored.
   */
  giveBack(): void {
    const { id, leader, term, now, output } = this.#core;
    this.end();
    this.#returnedAt = now;
    if (leader !== 0 && leader !== id)
      output.send({ type: 'leaseReturn', from: id, to: leader, term, returnedAt: now });
  }

  /** Ends the lease without a message. */
  end(): void {
    this.#requests = [];
    this.#setUntil(0);
  }

  /** Ends the lease for a new term. Its leader may replace entries, so the log may never reach the old bound. */
  reset(): void {
    this.end();
    this.#boundIndex = 0;
    this.#restartsMarks = false;
  }

  /** Returns what the host has to publish, or undefined if nothing has changed since the last call. */
  takeChange(): ReadLeaseChange | undefined {
    if (!this.#hasChanged) return undefined;
    const change = { until: this.#until, boundIndex: this.#restartsMarks ? this.#boundIndex : undefined };
    this.#hasChanged = false;
    this.#restartsMarks = false;
    return change;
  }

  #setUntil(until: Milliseconds): void {
    this.#hasChanged ||= until !== this.#until || this.#restartsMarks;
    this.#until = until;
  }
}
