import { type Configuration, quorumOf } from './configuration.ts';
import { rollCallGenerationOf } from './generation.ts';
import { quorumValue } from './quorum.ts';
import type { EntryId, LogIndex, MemberId, Milliseconds, Term, Timers } from './types.ts';

/** The state that decides whether a lease serves reads. */
export interface LeaseState {
  readonly relinquished: boolean;
  readonly barrierUntil: Milliseconds;
  readonly applied: LogIndex;
  readonly noopIndex: LogIndex;
}

/**
 * The safety-critical decisions about votes, leases and membership, as pure functions. The simulator swaps each for a
 * broken version, and its checkers must detect the violation. The commit rule (R5) is `Leader::commit` in the native
 * log.
 */
export class Rules {
  /** E2: a log is up to date if its last term is higher, or equal and the log is not shorter. */
  upToDate(candidate: EntryId, own: EntryId): boolean {
    if (candidate.term !== own.term) return candidate.term > own.term;
    return candidate.index >= own.index;
  }

  /**
   * Whether a process must not campaign (rule L4). After quorum loss, a shard jumps to a higher range of terms. A
   * process whose term is in that range but whose log is not still lists the old voters, which were presumed dead. If a
   * majority of them were alive after all, they could elect a second leader in the new range.
   */
  isFenced(last: EntryId, term: Term): boolean {
    return rollCallGenerationOf(last.term) < rollCallGenerationOf(term);
  }

  /** E5: how long an earlier leader may still have a lease that this voter supports. */
  promiseRemaining(until: Milliseconds, forgottenUntil: Milliseconds, now: Milliseconds): Milliseconds {
    return Math.max(0, until - now, forgottenUntil - now);
  }

  /**
   * Whether a restarted voter can be sure that no lease still relies on it (rule E15). That was true when it
   * shut down as the leader of `settledTerm`. After a restart it can neither lead that term nor follow a leader in it,
   * so if it had supported a lease since, it would have stored a higher term.
   */
  isSettled(storedTerm: Term, settledTerm: Term): boolean {
    return storedTerm === settledTerm;
  }

  /**
   * Returns when a new leader may start committing, given one voter's report that an earlier leader's lease may last
   * for `remaining` (rule E6). The voter has measured `remaining` with its own clock, which may run slow while that of
   * the candidate runs fast. The factor covers both.
   */
  barrierEnd(receivedAt: Milliseconds, remaining: Milliseconds, timers: Timers): Milliseconds {
    return receivedAt + (remaining * (1 + timers.drift)) / (1 - timers.drift);
  }

  /** Returns the largest value that a quorum has reached, for votes and read rounds (rule C1). */
  quorum(configuration: Configuration, reachedBy: (id: MemberId) => number): number {
    return quorumOf(configuration, reachedBy);
  }

  /**
   * Whether a leader may start a membership change (rule C2). `changedAt` is the index of the newest configuration,
   * which must be committed. The leader must also have committed an entry of its own term. Until then, another peer may
   * have an uncommitted configuration that this leader does not, and could still win an election with it.
   */
  mayChange(commit: LogIndex, noopIndex: LogIndex, changedAt: LogIndex): boolean {
    return commit >= noopIndex && commit >= changedAt;
  }

  /** E8: the latest time such that a majority has acknowledged messages sent at that time or later. */
  leaseBase(sendTimes: readonly Milliseconds[]): Milliseconds {
    return quorumValue(sendTimes);
  }

  /**
   * The lease duration, chosen to expire before the voters let a new leader commit, at any clock rate within `drift`
   * (rule E8).
   */
  leaseLength(timers: Timers): Milliseconds {
    return (timers.leaseMs * (1 - timers.drift)) / (1 + timers.drift) - 1;
  }

  /** E8: whether the lease may serve reads. Each read also compares the end of the lease with the clock. */
  leaseServes(view: LeaseState, now: Milliseconds): boolean {
    return !view.relinquished && now >= view.barrierUntil && view.applied >= view.noopIndex;
  }

  /**
   * Whether a leader may transfer leadership (rule E9). The target will not wait for earlier leases to expire. If this
   * leader had not waited for them either (`barrierUntil`), the target could commit while this leader's predecessor
   * still serves reads.
   */
  mayTransfer(barrierUntil: Milliseconds, now: Milliseconds): boolean {
    return now >= barrierUntil;
  }

  /**
   * The duration of a read lease when the leader's own lease has `restMs` left (rule F1). The read lease must expire
   * first, even if the leaseholder's clock runs slow and the leader's runs fast.
   */
  grantDuration(restMs: Milliseconds, timers: Timers): Milliseconds {
    return (restMs * (1 - timers.drift)) / (1 + timers.drift);
  }

  /** When a read lease expires. It runs from the request, which certainly preceded the grant (rule F1). */
  readLeaseEnd(repliedAt: Milliseconds, durationMs: Milliseconds, _arrivedAt: Milliseconds): Milliseconds {
    return repliedAt + durationMs;
  }

  /**
   * The index that a follower must apply before it reads under a new lease (rule F4). Entries up to it may be
   * committed, but the follower has not tracked which keys they change.
   */
  readLeaseBound(grantIndex: LogIndex, lastIndex: LogIndex): LogIndex {
    return Math.max(grantIndex, lastIndex);
  }

  /** How long the leader must have been silent before a voter grants a pre-vote (rule E1). */
  silence(electionTimeoutMs: Milliseconds): Milliseconds {
    return 0.9 * electionTimeoutMs;
  }
}
