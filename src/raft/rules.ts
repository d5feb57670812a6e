import { type Configuration, quorumOf } from './configuration.js';
import { quorumValue } from './quorum.js';
import type { LogIndex, MemberId, Milliseconds, SnapshotMark, Term, Timers } from './types.js';

/** The state that decides whether a lease serves reads. */
export interface LeaseState {
  readonly relinquished: boolean;
  readonly barrierUntil: Milliseconds;
  readonly applied: LogIndex;
  readonly noopIndex: LogIndex;
}

/**
 * The decisions that safety depends on, as pure functions. The simulator replaces each one by a wrong
 * version, and its checkers must find the violation.
 */
export class Rules {
  /** E2: a log is up to date if its last term is higher, or equal and the log is not shorter. */
  upToDate(candidate: SnapshotMark, own: SnapshotMark): boolean {
    if (candidate.term !== own.term) return candidate.term > own.term;
    return candidate.index >= own.index;
  }

  /** E5: how long an earlier leader may still have a lease that this voter supports. */
  promiseRemaining(until: Milliseconds, forgottenUntil: Milliseconds, now: Milliseconds): Milliseconds {
    return Math.max(0, until - now, forgottenUntil - now);
  }

  /** E6: the end of the commit barrier that results from one vote. Both clocks may drift. */
  barrierEnd(receivedAt: Milliseconds, remaining: Milliseconds, timers: Timers): Milliseconds {
    return receivedAt + (remaining * (1 + timers.drift)) / (1 - timers.drift);
  }

  /** C1: the largest value that a quorum has reached: of votes, match indexes or read rounds. */
  quorum(configuration: Configuration, reachedBy: (id: MemberId) => number): number {
    return quorumOf(configuration, reachedBy);
  }

  /**
   * C2: a leader changes the members after it has committed an entry of its term, and when no other change
   * is in progress. `changedAt`: the index of the newest configuration.
   */
  mayChange(commit: LogIndex, noopIndex: LogIndex, changedAt: LogIndex): boolean {
    return commit >= noopIndex && commit >= changedAt;
  }

  /** E8: the latest time such that a majority has acknowledged messages sent at that time or later. */
  leaseBase(sendTimes: readonly Milliseconds[]): Milliseconds {
    return quorumValue(sendTimes);
  }

  /**
   * E8: the length of a lease. It ends before the promises of the voters, at all clock rates within `drift`.
   */
  leaseLength(timers: Timers): Milliseconds {
    return (timers.leaseMs * (1 - timers.drift)) / (1 + timers.drift) - 1;
  }

  /** E8: whether the lease may serve reads. Each read also compares the end of the lease with the clock. */
  leaseServes(view: LeaseState, now: Milliseconds): boolean {
    return !view.relinquished && now >= view.barrierUntil && view.applied >= view.noopIndex;
  }

  /** E9: a leader transfers leadership only when no earlier leader can have a lease. */
  mayTransfer(barrierUntil: Milliseconds, now: Milliseconds): boolean {
    return now >= barrierUntil;
  }

  /** The commit index that applies to a log which matches the leader's log up to `matched`. */
  knownCommit(commit: LogIndex, matched: LogIndex, _last: LogIndex): LogIndex {
    return Math.min(commit, matched);
  }

  /**
   * R5: only entries of the current term commit by counting. E7: nothing commits before the commit barrier.
   */
  mayCommit(entryTerm: Term, term: Term, barrierUntil: Milliseconds, now: Milliseconds): boolean {
    return entryTerm === term && now >= barrierUntil;
  }

  /** R1: whether a received entry is equal to the stored entry with the same index. */
  sameEntry(ownTerm: Term | undefined, arrivedTerm: Term): boolean {
    return ownTerm === arrivedTerm;
  }

  /** E1: a voter agrees to an election after this time without a message of the leader. */
  silence(electionTimeoutMs: Milliseconds): Milliseconds {
    return 0.9 * electionTimeoutMs;
  }
}
