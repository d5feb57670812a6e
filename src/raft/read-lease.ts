import type { Core } from './core.ts';
import type { LeaseGrant, LogIndex, Milliseconds, ReadLeaseChange } from './types.ts';

/**
 * The follower's side of a read lease: requests it, accepts grants, and returns it (rules F1, F4 and F6).
 *
 * While the lease lasts, the leader commits nothing that this peer has not acknowledged. The driver marks each entry's
 * keys dirty before the acknowledgement leaves, so a local read of a clean key misses no committed write.
 */
export class ReadLease {
  readonly #core: Core;
  /** F7: whether the driver wants a lease. */
  #isWanted = false;
  /** The send times of this follower's lease requests that the leader may still grant, ascending. */
  #requests: Milliseconds[] = [];
  /** When this follower last gave its read lease back to the leader. */
  #returnedAt: Milliseconds = Number.NEGATIVE_INFINITY;
  /**
   * When the lease expires, or 0. While nonzero, the keys that a new entry can change are marked dirty, which blocks
   * local reads of them until the entry is applied.
   */
  #until: Milliseconds = 0;
  /** The driver must apply the log up to this index before any read. Never decreases within a term. */
  #boundIndex: LogIndex = 0;
  /** Whether the read lease has changed since the last {@link takeChange}. */
  #hasChanged = false;
  #restartsDirtyKeys = false;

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
    // The leader has let the lease expire, so stop tracking which keys new entries change.
    if (this.#until <= now) this.#setUntil(0);
    // Giving a lease back makes the leader cancel everything requested up to `#returnedAt`. A new request must have a
    // later timestamp, or a delayed `leaseReturn` message could cancel the new lease while this peer reads under it.
    if (!this.#isWanted || installing !== undefined || now <= this.#returnedAt) return false;
    this.#requests = [...this.#requests.filter((at) => at > now - timers.leaseMs), now];
    return true;
  }

  /**
   * Accepts a read lease from the current leader. `matched` is the highest index known to match the leader's log.
   *
   * The lease runs from the request, because the grant may have been in flight for any length of time (rule F1). A
   * grant for an unknown request is ignored: since that request, this peer has accepted a newer grant, given its lease
   * back, or restarted.
   */
  onGrant({ repliedAt, durationMs, index }: LeaseGrant, matched: LogIndex): void {
    const { rules, now, log } = this.#core;
    const position = this.#requests.indexOf(repliedAt);
    if (position < 0) return;
    this.#requests.splice(0, position + 1);
    const until = rules.readLeaseEnd(repliedAt, durationMs, now);
    if (until <= now) return;
    // Local reads wait on keys that unapplied entries change, but those keys are unknown for two kinds of entries:
    // those that arrived while this peer had no lease, and those that the leader committed without this peer. Reads
    // wait until both are applied (rule F4). A renewal usually involves neither, so it delays no read.
    if (this.#until === 0 || index > matched) {
      this.#boundIndex = Math.max(this.#boundIndex, rules.readLeaseBound(index, log.lastIndex));
      this.#restartsDirtyKeys = true;
    }
    this.#setUntil(Math.max(this.#until, until));
  }

  /**
   * Gives the lease back to the leader (rule F6). The driver stops serving reads before it sends the message, because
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
   * On a new term, drops the read lease and the index that local reads wait for (`#boundIndex`). The new leader may
   * truncate the log, so that index might never be reached.
   */
  reset(): void {
    this.end();
    this.#boundIndex = 0;
    this.#restartsDirtyKeys = false;
  }

  /** Returns the read lease's new state, or undefined if it has not changed since the last call. */
  takeChange(): ReadLeaseChange | undefined {
    if (!this.#hasChanged) return undefined;
    const change = { until: this.#until, boundIndex: this.#restartsDirtyKeys ? this.#boundIndex : undefined };
    this.#hasChanged = false;
    this.#restartsDirtyKeys = false;
    return change;
  }

  #setUntil(until: Milliseconds): void {
    this.#hasChanged ||= until !== this.#until || this.#restartsDirtyKeys;
    this.#until = until;
  }
}
