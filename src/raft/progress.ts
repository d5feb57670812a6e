import { invariant } from './invariant.js';
import type { FollowerStatus, LogIndex, MemberId, Milliseconds } from './types.js';

interface InflightMessage {
  readonly last: LogIndex;
  readonly bytes: number;
}

/** R3: `append` messages with entries that one follower has not acknowledged yet. */
export class Inflights {
  #messages: InflightMessage[] = [];
  #bytes = 0;

  get count(): number {
    return this.#messages.length;
  }

  get bytes(): number {
    return this.#bytes;
  }

  add(last: LogIndex, bytes: number): void {
    this.#messages.push({ last, bytes });
    this.#bytes += bytes;
  }

  /** Removes the messages up to `index`, which the follower has acknowledged. */
  removeUpTo(index: LogIndex): void {
    const first = this.#messages.findIndex((message) => message.last > index);
    this.#messages = first < 0 ? [] : this.#messages.slice(first);
    this.#bytes = this.#messages.reduce((sum, message) => sum + message.bytes, 0);
  }

  clear(): void {
    this.#messages = [];
    this.#bytes = 0;
  }
}

/**
 * What a leader knows about one follower (R3). `match` is always less than `next`, and never decreases (I4).
 *
 * - `probe`: the leader searches the last matching entry, and sends one message at a time.
 * - `replicate`: the leader sends entries without waiting for acknowledgements, up to the limits.
 * - `snapshot`: the log no longer contains the next entry, and the host sends a snapshot.
 */
export class Progress {
  readonly id: MemberId;
  /** The highest index that is durable on the follower. */
  match: LogIndex = 0;
  /** When `match` last increased, by the leader's clock. */
  matchedAt: Milliseconds;
  /** The index of the next entry to send. */
  next: LogIndex;
  state: FollowerStatus['state'] = 'probe';
  /** In the state `probe`: when the next probe may be sent. */
  probeAt: Milliseconds = 0;
  /** Whether a probe was sent since the state became `probe`. Only the first one contains entries. */
  probed = false;
  readonly inflights = new Inflights();
  /**
   * When the oldest unacknowledged message was sent, or the last acknowledgement arrived if that was later.
   */
  waitingSince: Milliseconds;
  /** E8: the newest `sentAt` that the follower has acknowledged in this term. */
  ackedAt: Milliseconds = Number.NEGATIVE_INFINITY;
  /** The newest read round that the follower has acknowledged. */
  round = 0;
  /** The follower's clock in its newest heartbeat reply. */
  repliedAt: Milliseconds = 0;
  /** How long the newest heartbeat reply took. */
  roundTripMs: Milliseconds = 0;
  /** The oldest heartbeat reply that {@link echo} could not return yet, and when it arrived by the leader's clock. */
  #unconfirmed: { readonly repliedAt: Milliseconds; readonly arrivedAt: Milliseconds } | undefined;
  #echoAt: Milliseconds = 0;
  /** The highest commit index sent to the follower. */
  sentCommit: LogIndex = 0;
  /** R10: the highest index for which a caller on the follower waits. */
  awaited: LogIndex = 0;
  /**
   * Whether the follower has lost entries that it had acknowledged (rule I4). For the rest of this term it
   * receives no entries, and its replies count for no quorum.
   */
  lostState = false;
  /** The follower may be loading a snapshot until this time, so no other one is sent. */
  loadingUntil: Milliseconds = Number.NEGATIVE_INFINITY;
  /** H1, H7: what the follower has reported in its newest heartbeat reply. */
  wantsLog = false;
  lacksData = false;
  /** G9: what the follower has reported in the same reply. */
  isReplaying = false;
  /** Replies to heartbeats up to this time are outdated for these three fields. */
  reportedAt: Milliseconds = Number.NEGATIVE_INFINITY;

  constructor(id: MemberId, next: LogIndex, now: Milliseconds) {
    this.id = id;
    this.next = next;
    this.matchedAt = now;
    this.waitingSince = now;
  }

  /**
   * Begins to search for the last matching entry, with a first probe for `next` at the time `at`. The search
   * never goes below `match`, because the follower has acknowledged those entries.
   */
  becomeProbe(next: LogIndex, at: Milliseconds): void {
    this.state = 'probe';
    this.next = Math.max(next, this.match + 1);
    this.probeAt = at;
    this.probed = false;
    this.inflights.clear();
  }

  /**
   * Begins to send entries without waiting for replies. It continues after `match`, because the entries of an
   * earlier probe may not have arrived.
   */
  becomeReplicate(now: Milliseconds): void {
    this.state = 'replicate';
    this.next = this.match + 1;
    this.loadingUntil = Number.NEGATIVE_INFINITY;
    this.waitingSince = now;
    this.inflights.clear();
  }

  becomeSnapshot(): void {
    this.state = 'snapshot';
    this.inflights.clear();
  }

  /**
   * Records that the follower has all entries up to `index` on disk. Replies can be repeated or reordered, so
   * a lower index than `match` changes neither `match` nor `next`.
   */
  acknowledge(index: LogIndex, now: Milliseconds): void {
    this.inflights.removeUpTo(index);
    this.waitingSince = now;
    if (index <= this.match) return;
    this.match = index;
    this.matchedAt = now;
    this.next = Math.max(this.next, index + 1);
  }

  /**
   * Records a heartbeat reply with the time `repliedAt` of the follower's clock. The oldest unconfirmed reply
   * is kept. On a slow network, a newer one always arrives before the confirmation, so the newest would never
   * be confirmed.
   */
  replied(repliedAt: Milliseconds, now: Milliseconds): void {
    this.repliedAt = Math.max(this.repliedAt, repliedAt);
    this.#unconfirmed ??= { repliedAt: this.repliedAt, arrivedAt: now };
  }

  /**
   * Section 2.6.4: returns a time of the follower's clock before which the leader has applied every acknowledged
   * write, or 0. That is the time in any reply that arrived before `confirmedAt`.
   *
   * @param confirmedAt - See `Lease.confirmedAt`. Infinity while the lease is valid.
   */
  echo(confirmedAt: Milliseconds): Milliseconds {
    if (this.#unconfirmed !== undefined && this.#unconfirmed.arrivedAt < confirmedAt) {
      this.#echoAt = confirmedAt === Number.POSITIVE_INFINITY ? this.repliedAt : this.#unconfirmed.repliedAt;
      this.#unconfirmed = undefined;
    }
    return this.#echoAt;
  }

  /**
   * Forgets all times of the follower's clock when its connection closes. Its host may reboot before it
   * connects again, and the clock then starts anew. An echo of an old time could make the follower take stale
   * data for fresh.
   */
  forgetClock(): void {
    this.repliedAt = 0;
    this.#echoAt = 0;
    this.#unconfirmed = undefined;
  }

  checkInvariants(): void {
    invariant(this.match < this.next, 'R3: match is below next');
    invariant(
      this.state === 'replicate' || this.inflights.count === 0,
      'R3: messages are in flight only in state `replicate`',
    );
  }

  status(votes: boolean): FollowerStatus {
    const { id, match, lostState, lacksData, isReplaying } = this;
    const state = lacksData && this.state === 'replicate' ? 'probe' : this.state;
    return { id, votes, match, state, lostState, lacksData, isReplaying };
  }
}
