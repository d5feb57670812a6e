/** Observes the leaders of one shard, and reports changes as events. It does no I/O. */

import type { MemberId, Message, RaftStatus, Term } from '../../raft/types.ts';
import type { ShardId } from '../../requests/route.ts';
import type { WorkerEvent } from '../protocol.ts';

/**
 * The driver calls {@link FailoverObserver.tick} in every maintenance pass. A longer gap means that the process was suspended.
 */
const SUSPENDED_MS = 600;
/** How many earlier resignations a peer remembers while it lags behind the leaders' reports. */
const RESIGNATIONS_KEPT = 4;

/**
 * Turns a shard's Raft status changes into `role`, `leader` and `failover` events, and measures how long the shard was
 * unavailable. All times are on the lease clock.
 */
export class FailoverObserver {
  readonly #shard: ShardId;
  readonly #emit: (event: WorkerEvent) => void;
  #role: RaftStatus['role'] = 'follower';
  /** 0 while no leader is known, as during an election. */
  #leader: MemberId = 0;
  #term: Term = 0;
  /** The newest term in which an entry was applied. */
  #servedTerm: Term = 0;
  /**
   * When the leader of the newest term in which this peer applied an entry was last heard from. 0 if never since
   * startup.
   */
  #servedAtMs = 0;
  #tickedAtMs = 0;
  /**
   * The terms whose leaders have announced that they give up the shard. There can be several, because a new leader may start
   * rebalancing before this peer has applied its first entry.
   */
  #resigningTerms: Term[] = [];
  /** The term that the last leadership transfer has started. Only voters see a transfer's messages. */
  #transferTerm: Term | undefined;

  constructor(shard: ShardId, emit: (event: WorkerEvent) => void) {
    this.#shard = shard;
    this.#emit = emit;
  }

  /**
   * Must be called regularly, and before events at `nowMs` are reported. Time that this process spent suspended does
   * not count as silence of the leader.
   */
  tick(nowMs: number): void {
    const gapMs = nowMs - this.#tickedAtMs;
    if (this.#servedAtMs > 0 && gapMs > SUSPENDED_MS) this.#servedAtMs += gapMs;
    this.#tickedAtMs = nowMs;
  }

  /** Records contact with the leader of `term`, or on the leader itself, contact with a quorum. */
  heard(term: Term, nowMs: number): void {
    // Applying an entry of a term normally proves that its leader can commit. A peer that starts from a snapshot may
    // have no entry to apply, so assume this of the first leader that it hears from.
    if (this.#servedTerm === 0) this.#servedTerm = term;
    if (term === this.#servedTerm) this.#servedAtMs = nowMs;
  }

  /** Records whether the leader of `term` is about to give up the shard. After a failed transfer, it withdraws that. */
  announced(term: Term, isResigning: boolean): void {
    this.#resigningTerms = this.#resigningTerms.filter((other) => other !== term).slice(-RESIGNATIONS_KEPT);
    if (isResigning) this.#resigningTerms.push(term);
  }

  /** Watches Raft messages for a leadership transfer (rule E9). */
  received(message: Message): void {
    if (message.type === 'timeoutNow') this.#transferTerm = message.term + 1;
    else if (message.type === 'vote' && message.transfer) this.#transferTerm = message.term;
  }

  /** Returns the milliseconds since the leader was last heard from. */
  silentMs(nowMs: number): number {
    return this.#servedAtMs === 0 ? 0 : Math.max(0, nowMs - this.#servedAtMs);
  }

  /** Handles a new Raft status. Returns whether the leader or the term changed, including a change to no leader. */
  status(status: RaftStatus): boolean {
    const changed = status.leader !== this.#leader || status.term !== this.#term;
    if (status.role !== this.#role) {
      this.#role = status.role;
      this.#emit({ event: 'role', shard: this.#shard, role: status.role, term: status.term });
    }
    if (status.leader !== this.#leader) {
      this.#leader = status.leader;
      this.#emit({ event: 'leader', shard: this.#shard, leader: status.leader, term: status.term });
    }
    this.#term = status.term;
    return changed;
  }

  /**
   * Records that an entry of `term` was applied. The first entry of the current term proves that the new leader can
   * commit, which completes a failover. `live` is false while this peer is catching up after startup, so that replayed
   * leader changes emit no events.
   */
  applied(term: Term, nowMs: number, live: boolean): void {
    if (term <= this.#servedTerm) return;
    const isPlanned = term === this.#transferTerm || this.#resigningTerms.includes(this.#servedTerm);
    this.#servedTerm = term;
    if (term !== this.#term) return;
    if (live && this.#servedAtMs > 0) {
      const unavailableMs = Math.round(this.silentMs(nowMs));
      this.#emit({
        event: 'failover',
        shard: this.#shard,
        leader: this.#leader,
        term,
        unavailableMs,
        isPlanned,
      });
    }
    this.#servedAtMs = nowMs;
  }
}
