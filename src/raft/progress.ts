import type { Log } from './log.ts';
import { FollowerField, Supply } from './native-log.ts';
import type { FollowerStatus, LogIndex, MemberId, Milliseconds } from './types.ts';

const STATES = ['probe', 'replicate', 'snapshot'] as const;
/**
 * After more consecutive failed snapshot transfers than this, the leader stops expecting the follower to catch up. A
 * few are tolerated, because a closed connection or the end of an earlier term's transfer also counts as a failure, and
 * says nothing about the next attempt.
 */
const FAILED_SNAPSHOTS_MAX = 2;

/**
 * What a leader knows about one follower. Heartbeat replies are recorded here. Replies to `append` are handled by the
 * native log (`native/src/log/raft/progress.rs`), which publishes its results in `fields`.
 */
export class Progress {
  readonly id: MemberId;
  readonly #log: Pick<Log, 'reclaim'>;
  fields: Float64Array = new Float64Array(0);
  /** What the native log was last told it may send to this follower. */
  supply: number = Supply.nothing;
  /** The number of replies to entries at the last {@link takeReplies}. */
  #replies = 0;
  /** The newest `sentAt` in a reply to a heartbeat or snapshot. */
  #ackedAt: Milliseconds = Number.NEGATIVE_INFINITY;
  /** The newest ReadIndex heartbeat round that the follower has acknowledged. */
  round = 0;
  /** The follower's clock in its newest heartbeat reply. */
  repliedAt: Milliseconds = 0;
  /** How long the newest heartbeat reply took. */
  roundTripMs: Milliseconds = 0;
  /**
   * The oldest heartbeat reply since which this leader has not proved that it still leads. Its `repliedAt` is only
   * echoed to the follower after that proof. `arrivedAt` is on the leader's clock.
   */
  #unconfirmed: { readonly repliedAt: Milliseconds; readonly arrivedAt: Milliseconds } | undefined;
  #echoAt: Milliseconds = 0;
  /** Whether the follower's latest heartbeat reply reported a large backlog of unapplied entries (rule G9). */
  isReplaying = false;
  /** See `HeartbeatReply.allowsRest`. */
  allowsRest = false;
  /** Whether the follower's latest heartbeat reply requested a read lease. */
  wantsLease = false;
  /** The follower's self-reported state is stale, and ignored, in replies to heartbeats sent at or before this time. */
  reportedAt: Milliseconds = Number.NEGATIVE_INFINITY;
  /** The number of snapshot transfers that have failed in a row. */
  failedSnapshots = 0;

  constructor(id: MemberId, log: Pick<Log, 'reclaim'>) {
    this.id = id;
    this.#log = log;
  }

  #get(field: number): number | undefined {
    this.#log.reclaim();
    return this.fields[field];
  }

  /** The highest index that is durable on the follower. It never decreases (rule I4). */
  get match(): LogIndex {
    return this.#get(FollowerField.match) ?? 0;
  }

  get state(): FollowerStatus['state'] {
    return STATES[this.#get(FollowerField.state) ?? 0] ?? 'probe';
  }

  /** Whether the follower is receiving or loading a snapshot, and is expected to acknowledge entries afterwards. */
  get isCopying(): boolean {
    return this.state === 'snapshot' && this.failedSnapshots <= FAILED_SNAPSHOTS_MAX;
  }

  /** I4: whether the follower has lost entries that it had acknowledged. */
  get lostState(): boolean {
    return this.#get(FollowerField.lostState) === 1;
  }

  /** E8: the newest `sentAt` that the follower has acknowledged in this term, by any kind of reply. */
  get ackedAt(): Milliseconds {
    return Math.max(this.#ackedAt, this.#get(FollowerField.ackedAt) ?? this.#ackedAt);
  }

  acknowledged(sentAt: Milliseconds): void {
    this.#ackedAt = Math.max(this.#ackedAt, sentAt);
  }

  /** Returns whether the follower has replied to entries since the last call. */
  takeReplies(): boolean {
    const before = this.#replies;
    this.#replies = this.#get(FollowerField.replies) ?? 0;
    return this.#replies !== before;
  }

  /**
   * Records a heartbeat reply sent at `repliedAt` on the follower's clock. The leader echoes that timestamp once it has
   * confirmed that it still leads, which tells the follower how fresh its data is. The oldest waiting timestamp is
   * kept: on a slow network, a newer reply always arrives before the confirmation, so none would ever be echoed.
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
   * Forgets the follower's timestamps when its connection closes. Its machine may reboot before it reconnects, which
   * resets its clock. Echoing an old timestamp could then make the follower mistake stale data for fresh.
   */
  forgetClock(): void {
    this.repliedAt = 0;
    this.#echoAt = 0;
    this.#unconfirmed = undefined;
  }

  status(votes: boolean): FollowerStatus {
    const { id, match, state, lostState, isReplaying } = this;
    return { id, votes, match, state, lostState, isReplaying };
  }
}
