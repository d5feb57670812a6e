/**
 * The clock of a shard's log (rule D3). It never runs backwards, and it jumps only after an outage. The
 * leader reads it for its entries and heartbeats, and the other peers follow these times.
 */
import type { NativeGroupTime } from '../../native/addon.js';
import type { Clock } from '../clock.js';

/** The clocks in log entries, heartbeats and snapshots. */
export type GroupTime = NativeGroupTime;

/** The group clock approaches the wall clock by at most this part of the elapsed time. */
const SLEW = 0.005;
/**
 * Entries contain the difference between the two clocks in steps of this size. Expiry times are converted by
 * this difference, so they read as they were set while it is constant. The clocks of two leaders often differ
 * by some milliseconds.
 */
const STEP_MS = 1_000;
/**
 * The difference in entries changes when its error exceeds this value. It is more than half a step, so that
 * the difference does not alternate.
 */
const TOLERANCE_MS = 600;

/** The group clock of one peer. */
export class GroupClock {
  readonly #clock: Clock;
  /** The newest known time, with fractions. */
  #time: GroupTime | undefined;
  /** When `#time` was current, on the lease clock. */
  #atMs = 0;
  /** The difference between the wall clock and the group clock, as entries contain it. */
  #offsetMs = 0;
  /** The time in the newest log entry. */
  #logged: GroupTime | undefined;
  /** Whether `#time` is from an earlier run, and this process has neither led nor heard a leader since. */
  #isRecovered = false;
  /** Whether the host has not been rebooted since that run. */
  #isSameBoot = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Continues from the newest time in storage. The length of the outage is not known yet, so {@link read}
   * adds it later, unless a leader is heard first. `isSameBoot` is true if the host has not been rebooted
   * since the last run.
   */
  recover(time: GroupTime, isSameBoot: boolean): void {
    this.#time = { ...time, outagePending: time.trustedMs > 0 };
    this.#offsetMs = time.wallMs - time.groupMs;
    this.#logged = time;
    this.#atMs = this.#clock.now();
    this.#isRecovered = true;
    this.#isSameBoot = isSameBoot;
  }

  /** Follows a log entry or snapshot. */
  observeEntry(time: GroupTime): void {
    this.#logged = time;
    this.observe(time);
  }

  /**
   * Follows the clocks of a leader. Messages can arrive late, so an older time is ignored. The exception is
   * the first time after a restart: that leader knows whether there was an outage, and the stored time does
   * not.
   */
  observe(time: GroupTime): void {
    const known = this.#time;
    if (known !== undefined && time.groupMs <= known.groupMs && !this.#isRecovered) return;
    // The stored time can be ahead of the leader's, for example from an entry that was never committed. The
    // group clock must not fall, so it keeps this lead. The lead counts as added time, by which sessions do
    // not age (rule X4).
    const aheadMs = Math.max(0, (known?.groupMs ?? 0) - time.groupMs);
    this.#time = { ...time, groupMs: time.groupMs + aheadMs, addedMs: time.addedMs + aheadMs };
    this.#offsetMs = time.wallMs - time.groupMs;
    this.#atMs = this.#clock.now();
    this.#isRecovered = false;
  }

  /** The present time, for a leader. */
  read(): GroupTime {
    const now = this.#clock.now();
    const wallMs = this.#clock.wall();
    const elapsedMs = Math.max(0, now - this.#atMs);
    const time =
      this.#time === undefined ? this.#first(wallMs) : this.#advance(this.#time, elapsedMs, wallMs);
    this.#time = time;
    this.#atMs = Math.max(this.#atMs, now);
    this.#isRecovered = false;
    return this.#rounded(time);
  }

  /**
   * Whether an idle leader has to append an entry. Keys expire only by the time in an applied entry, so a key
   * that is due at `dueMs` would otherwise stay readable. Peers also need an entry to learn of an added
   * outage, or of a wall clock that was set.
   */
  needsEntry(dueMs: number | undefined): boolean {
    const time = this.read();
    if (dueMs !== undefined && dueMs <= time.groupMs) return true;
    const logged = this.#logged;
    if (logged === undefined) return false;
    return time.addedMs !== logged.addedMs || time.wallMs - time.groupMs !== logged.wallMs - logged.groupMs;
  }

  #first(wallMs: number): GroupTime {
    const trustedMs = this.#clock.isWallAccepted() ? wallMs : 0;
    return { groupMs: wallMs, wallMs, trustedMs, addedMs: 0, outagePending: false };
  }

  /**
   * Returns the clocks `elapsedMs` after `before`. The group clock follows the lease clock, and only drifts
   * slowly towards an accepted wall clock. If it followed a wall clock that is set forward, keys would expire
   * early.
   */
  #advance(before: GroupTime, elapsedMs: number, wallMs: number): GroupTime {
    const isAccepted = this.#clock.isWallAccepted();
    const missingMs = this.#missing(before, elapsedMs, wallMs, isAccepted);
    const straightMs = before.groupMs + elapsedMs + missingMs;
    const slewMs = isAccepted ? elapsedMs * SLEW : 0;
    const continuedMs = before.trustedMs === 0 ? 0 : before.trustedMs + elapsedMs + missingMs;
    return {
      groupMs: straightMs + Math.min(Math.max(wallMs - straightMs, -slewMs), slewMs),
      wallMs,
      trustedMs: isAccepted ? wallMs : continuedMs,
      addedMs: before.addedMs + missingMs,
      outagePending: before.outagePending && !isAccepted,
    };
  }

  /**
   * Returns the part of the last outage that the group clock does not count yet, as far as it is known
   * (rule D3).
   *
   * After a boot, the wall clock can be wrong by years, and a jump would expire keys for ever. So the outage
   * is added when the wall clock is accepted, by comparison with the last accepted one. Without a reboot, the
   * wall clock is the same that wrote the last entry, so its progress counts at once.
   */
  #missing(before: GroupTime, elapsedMs: number, wallMs: number, isAccepted: boolean): number {
    if (before.outagePending && isAccepted) return Math.max(0, wallMs - before.trustedMs - elapsedMs);
    if (!this.#isRecovered || !this.#isSameBoot) return 0;
    // Without a reboot, the outage cannot be longer than the uptime. That limits the jump if the wall clock
    // was set meanwhile.
    return Math.min(Math.max(0, wallMs - before.wallMs - elapsedMs), this.#clock.now());
  }

  /** Whole milliseconds, and the difference between the clocks in steps. */
  #rounded(time: GroupTime): GroupTime {
    const offsetMs = time.wallMs - time.groupMs;
    if (Math.abs(offsetMs - this.#offsetMs) > TOLERANCE_MS) {
      this.#offsetMs = Math.round(offsetMs / STEP_MS) * STEP_MS;
    }
    const groupMs = Math.floor(time.groupMs);
    return {
      groupMs,
      wallMs: groupMs + this.#offsetMs,
      trustedMs: Math.floor(time.trustedMs),
      addedMs: Math.floor(time.addedMs),
      outagePending: time.outagePending,
    };
  }
}
