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
  /** When the lease expires, or 0. While nonzero, the host marks the keys that each new entry can change. */
  #until: Milliseconds = 0;
  /** The host must apply the log up to this index before any read. Never decreases within a term. */
  #boundIndex: LogIndex = 0;
  /** What the next {@link takeChange} has to report. */
  #hasChanged = false;
  #restartsMarks = false;

  constructor(core: Core) {
    this.#core = core;
  }

  /** Starts or stops requesting leases. A lease that is no longer wanted is returned, so that writes need not wait. */
  want(isWanted: boolean): void {
    if (this.#isWanted && !isWanted) this.giveBack();
    this.#isWanted = isWanted;
  }

  /** Called for each heartbeat. Returns whether its reply requests a lease. */
  request(): boolean {
    const { now, timers, installing } = this.#core;
    // The leader has let the lease expire, so stop marking the keys of new entries.
    if (this.#until <= now) this.#setUntil(0);
    // A return cancels the grants for all requests up to its time. If a new request had the same time, a delayed
    // return could cancel a lease that this peer uses.
    if (!this.#isWanted || installing !== undefined || now <= this.#returnedAt) return false;
    this.#requests = [...this.#requests.filter((at) => at > now - timers.leaseMs), now];
    return true;
  }

  /**
   * Accepts a grant from the current leader. `matched` is the highest index known to match the leader's log.
   *
   * The lease runs from the request, because the grant may have been in flight for any length of time (rule F1). A
   * grant for an unknown request is ignored: it was superseded by a newer grant or a return, or predates a restart.
   */
  onGrant({ repliedAt, durationMs, index }: LeaseGrant, matched: LogIndex): void {
    const { rules, now, log } = this.#core;
    const position = this.#requests.indexOf(repliedAt);
    if (position < 0) return;
    this.#requests.splice(0, position + 1);
    const until = rules.readLeaseEnd(repliedAt, durationMs, now);
    if (until <= now) return;
    // Two kinds of entries do not have their keys marked: those that arrived while this peer had no lease, and those
    // that the leader committed without this peer. Reads wait until both are applied (rule F4). A renewal usually
    // involves neither, so it delays no read.
    if (this.#until === 0 || index > matched) {
      this.#boundIndex = Math.max(this.#boundIndex, rules.readLeaseBound(index, log.lastIndex));
      this.#restartsMarks = true;
    }
    this.#setUntil(Math.max(this.#until, until));
  }

  /**
   * Gives the lease back to the leader (rule F6). The host stops serving reads before it sends the message, because
   * `Ready.readLease` precedes `Ready.messages`. Grants still in flight match no request, and are ignored.
   */
  giveBack(): void {
    const { id, leader, term, now, output } = this.#core;
    this.end();
    this.#returnedAt = now;
    if (leader !== 0 && leader !== id)
      output.send({ type: 'leaseReturn', from: id, to: leader, term, returnedAt: now });
  }

  /** Drops the lease without telling the leader. */
  end(): void {
    this.#requests = [];
    this.#setUntil(0);
  }

  /**
   * Drops the lease and `#boundIndex` on a new term. The new leader may replace entries, so the log may never reach the
   * old bound.
   */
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
