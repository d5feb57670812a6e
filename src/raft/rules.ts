import { type Configuration, quorumOf } from './configuration.js';
import { rollCallGenerationOf } from './generation.js';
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
 * The decisions about votes, leases and members that safety depends on, as pure functions. The simulator replaces each one by a
 * wrong version, and its checkers must find the violation. The commit rule (R5) is `Leader::commit` in the native log.
 */
export class Rules {
  /** E2: a log is up to date if its last term is higher, or equal and the log is not shorter. */
  upToDate(candidate: SnapshotMark, own: SnapshotMark): boolean {
    if (candidate.term !== own.term) return candidate.term > own.term;
    return candidate.index >= own.index;
  }

  /**
   * L4: whether a process must not campaign, because its log is of an earlier generation than its term. The voters in
   * that log were given up. If a majority of them were alive after all, they could elect a second leader in the new terms.
   */
  isFenced(last: SnapshotMark, term: Term): boolean {
    return rollCallGenerationOf(last.term) < rollCallGenerationOf(term);
  }

  /** E5: how long an earlier leader may still have a lease that this voter supports. */
  promiseRemaining(until: Milliseconds, forgottenUntil: Milliseconds, now: Milliseconds): Milliseconds {
    return Math.max(0, until - now, forgottenUntil - now);
  }

  /**
   * E15: whether a restarted voter is certainly free of promises. It has ended a run as the leader of `settledTerm`, without any.
   * A later run cannot lead that term or follow a leader in it, so it must store a higher term before it promises anything.
   */
  isSettled(storedTerm: Term, settledTerm: Term): boolean {
    return storedTerm === settledTerm;
  }

  /**
   * Returns the end of the commit barrier that results from one vote (rule E6). The voter has measured
   * `remaining` with its own clock, which may run slow while that of the candidate runs fast. The factor
   * covers both.
   */
  barrierEnd(receivedAt: Milliseconds, remaining: Milliseconds, timers: Timers): Milliseconds {
    return receivedAt + (remaining * (1 + timers.drift)) / (1 - timers.drift);
  }

  /** C1: the largest value that a quorum has reached: of votes or read rounds. */
  quorum(configuration: Configuration, reachedBy: (id: MemberId) => number): number {
    return quorumOf(configuration, reachedBy);
  }

  /**
   * Whether a leader may change the members (rule C2). `changedAt` is the index of the newest configuration,
   * which must be committed. The leader must also have committed an entry of its own term. Before that,
   * another peer may have an uncommitted configuration that this leader lacks, and could still win an
   * election with it.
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

  /**
   * Whether a leader may transfer its leadership (rule E9). The target will not wait for a commit barrier. If
   * this leader had not waited for its own either, the target could commit while the leader before both still
   * serves reads.
   */
  mayTransfer(barrierUntil: Milliseconds, now: Milliseconds): boolean {
    return now >= barrierUntil;
  }

  /**
   * F1: the duration of a read lease, if the leader's own lease lasts for `restMs`. The holder's clock may run slow while
   * that of the leader runs fast, and the read lease must still end first.
   */
  grantDuration(restMs: Milliseconds, timers: Timers): Milliseconds {
    return (restMs * (1 - timers.drift)) / (1 + timers.drift);
  }

  /** F1: the end of a read lease. It counts from the request, which was certainly before the grant. */
  readLeaseEnd(repliedAt: Milliseconds, durationMs: Milliseconds, _arrivedAt: Milliseconds): Milliseconds {
    return repliedAt + durationMs;
  }

  /** F4: the index up to which entries may be committed although the holder has not marked their keys. */
  readLeaseBound(grantIndex: LogIndex, lastIndex: LogIndex): LogIndex {
    return Math.max(grantIndex, lastIndex);
  }

  /** E1: a voter agrees to an election after this time without a message of the leader. */
  silence(electionTimeoutMs: Milliseconds): Milliseconds {
    return 0.9 * electionTimeoutMs;
  }
}
