import { quorumOf } from './configuration.ts';
import type { Core } from './core.ts';
import { ALONE_MS, REST_AFTER_MS } from './limits.ts';
import type { LogIndex, MemberId, Milliseconds, RaftOptions } from './types.ts';

/**
 * The voter's side of the leader lease. Accepting a message from a leader promises that leader `leaseMs` in which no
 * successor commits. This class tracks when the last such promise expires. A new term does not reset it, because an
 * earlier leader may still be serving reads (section 2.3).
 */
export class VoterLease {
  readonly #core: Core;
  #until: Milliseconds = Number.NEGATIVE_INFINITY;
  /**
   * Until this time, a leader's lease may rely on an acknowledgement that this voter sent before it restarted
   * (rule E5). These promises are not persisted, so a voter that restarted quickly and reported none would let a new
   * leader commit while the old one still serves reads.
   */
  readonly #forgottenUntil: Milliseconds;

  constructor(core: Core, { restarted, settledTerm, startedAt = core.now }: RaftOptions) {
    this.#core = core;
    const isSettled = settledTerm !== undefined && core.rules.isSettled(core.term, settledTerm);
    this.#forgottenUntil =
      restarted && !isSettled ? startedAt + core.timers.leaseMs : Number.NEGATIVE_INFINITY;
  }

  /**
   * Promises the leader that no successor commits until `leaseMs` after `at`, when a message from the leader was
   * accepted (rule E4).
   */
  renew(at: Milliseconds): void {
    this.#until = Math.max(this.#until, at + this.#core.timers.leaseMs);
  }

  /**
   * Makes this peer's votes tell the next leader not to commit before `until`, when a read lease that this peer granted
   * as leader expires (rule F5). The leader's own lease ends when it adopts a new term, but the follower's read lease
   * does not. Suppose this peer is the only voter in both the old and the new leader's quorum. If its vote reported no
   * wait, the new leader would commit while the follower still serves reads.
   */
  cover(until: Milliseconds): void {
    this.#until = Math.max(this.#until, until);
  }

  /** How long a new leader elected with this peer's vote must wait for earlier leases to expire (rule E5). */
  get remaining(): Milliseconds {
    return this.#core.rules.promiseRemaining(this.#until, this.#forgottenUntil, this.#core.now);
  }
}

/** The leader's side of the lease (E7, E8), for one term. */
export class Lease {
  readonly #core: Core;
  readonly noopIndex: LogIndex;
  readonly barrierUntil: Milliseconds;
  /** Set when the leader gives up its lease for a transfer. The lease never resumes in this term (rule E9). */
  relinquished = false;
  /** The start of the lease: a majority has acknowledged messages sent at this time or later. */
  #base: Milliseconds;
  /** Whether a majority has acknowledged any message. Before that, there is no lease. */
  #supported = false;
  /**
   * When the wait for a lease renewal began: the lease's start, moved forward by any time in which this thread was
   * paused and could not send heartbeats (rule G4).
   */
  #waitingSince: Milliseconds;
  #isAlone = false;
  #isResting = false;
  #busyAt: Milliseconds = 0;

  constructor(core: Core, noopIndex: LogIndex, barrierUntil: Milliseconds) {
    this.#core = core;
    this.noopIndex = noopIndex;
    this.barrierUntil = barrierUntil;
    this.#base = core.now;
    this.#waitingSince = core.now;
  }

  /**
   * Whether this leader is the only voter and no process is connected. It then ticks rarely and has a long lease
   * (rule E14).
   */
  get isAlone(): boolean {
    return this.#isAlone;
  }

  /**
   * Sets the follower count. A leader without followers has an extra-long lease. When the first follower appears, that
   * lease is replaced with one of normal length that starts now.
   */
  setFollowers(count: number): void {
    this.noteWork();
    if (this.#isAlone) this.#renewWithoutAcks();
    this.#isAlone = count === 0;
  }

  /** Whether this leader has only idle standbys as followers, and sends them few heartbeats (rule E16). */
  get isResting(): boolean {
    return this.#isResting;
  }

  /** Whether the lease outlasts a promise. A successor needs this voter's vote or its directory lock (rule E14). */
  get isLong(): boolean {
    return this.#isAlone || this.#isResting;
  }

  /** Starts resting, unless there was work recently. The caller has checked that no follower needs heartbeats. */
  restIfIdle(): void {
    this.#isResting ||= !this.#isAlone && this.#core.now - this.#busyAt >= REST_AFTER_MS;
  }

  /**
   * Ends or postpones a rest. Must be called before a read lease is granted: a promoted standby waits only for a lease of
   * normal length, so a grant within the long lease would let another standby serve stale reads.
   */
  noteWork(): void {
    if (this.#isResting) this.#renewWithoutAcks();
    this.#isResting = false;
    this.#busyAt = this.#core.now;
  }

  #renewWithoutAcks(): void {
    this.#supported = true;
    this.#base = this.#waitingSince = this.#core.now;
  }

  /**
   * Moves the start of the lease to the latest send time that a quorum has acknowledged (rule E8). `ackedAt`
   * returns this time for one voter. The leader itself counts with the current time, if it is a voter.
   *
   * The lease counts from the sending of a message, not from the arrival of its reply. The voter's promise to hold off
   * a successor begins somewhere between the two, so a lease that counted from a late reply could outlast the promise.
   */
  extend(ackedAt: (id: MemberId) => Milliseconds): void {
    // A leader with a long lease ticks rarely. That interval must not be measured as network delay (rule E13).
    if (this.isLong) {
      this.#renewWithoutAcks();
      return;
    }
    const { configuration, rules, id, now, delay, timers } = this.#core;
    const sentAt = (voter: MemberId) => (voter === id ? now : ackedAt(voter));
    const base = quorumOf(configuration, sentAt, (times) => rules.leaseBase(times));
    if (base === Number.NEGATIVE_INFINITY) return;
    this.#supported = true;
    if (base <= this.#base) return;
    // Even on a fast network, quorum acknowledgements are one heartbeat apart, so only the excess is delay (rule E13).
    delay.observe(now - this.#base - timers.heartbeatMs);
    this.#base = base;
    this.#waitingSince = Math.max(this.#waitingSince, base);
  }

  /**
   * Records that this thread was paused for `ms`, which is not the followers' fault (rule G4). This only reduces
   * `overdueMs`. The lease is not extended, because the voters' lease timers kept running during the pause.
   */
  paused(ms: Milliseconds): void {
    this.#waitingSince = Math.min(this.#core.now, this.#waitingSince + ms);
  }

  /** A majority has acknowledged messages that were sent at this time or later. */
  get startsAt(): Milliseconds {
    return this.#base;
  }

  /**
   * When the lease expires, judging by acknowledgements alone. Reads must also meet the conditions of {@link until}.
   */
  get supportedUntil(): Milliseconds {
    const length = this.#core.rules.leaseLength(this.#core.timers) + (this.isLong ? ALONE_MS.lease : 0);
    return this.#supported ? this.#base + length : Number.NEGATIVE_INFINITY;
  }

  /**
   * Whether a quorum is replying about as fast as usual (rules E1 and E12). If a round trip takes longer than the
   * lease, every lease has expired by the time its replies arrive, yet the leader is working and must not be replaced.
   */
  get isInContact(): boolean {
    const { now, delay } = this.#core;
    return now < Math.max(this.supportedUntil, this.#base) + 2 * delay.ms;
  }

  /** How long ago the lease expired without renewal, not counting pauses of this thread (rules E10 and C11). */
  get overdueMs(): Milliseconds {
    const { now, rules, timers } = this.#core;
    return this.isLong ? 0 : now - this.#waitingSince - rules.leaseLength(timers);
  }

  /**
   * Section 2.6.4: this leader has applied every write that was acknowledged before this time. A quorum was still
   * in its term afterwards, so no later leader existed yet. Unlike the lease, this does not depend on clocks.
   */
  get confirmedAt(): Milliseconds {
    return this.#supported && this.#core.applied >= this.noopIndex ? this.#base : Number.NEGATIVE_INFINITY;
  }

  get barrierOver(): boolean {
    return this.#core.now >= this.barrierUntil;
  }

  /**
   * When the lease expires, or 0 if it cannot serve reads. Every leased read checks this against the clock (rule E8).
   */
  get until(): Milliseconds {
    const { relinquished, barrierUntil, noopIndex } = this;
    const view = { relinquished, barrierUntil, noopIndex, applied: this.#core.applied };
    if (!this.#core.rules.leaseServes(view, this.#core.now)) return 0;
    const end = this.supportedUntil;
    return end > this.#core.now ? end : 0;
  }
}
