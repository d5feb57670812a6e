/** Observes the leaders of one shard, and reports changes as events. It does no I/O. */

import type { ShardId } from '../../engine/router.js';
import type { MemberId, RaftStatus, Term } from '../../raft/types.js';
import type { HostEvent } from '../protocol.js';

/** The host calls {@link Observer.tick} with each maintenance. After a longer gap, this process was suspended. */
const SUSPENDED_MS = 600;

/**
 * Turns the states of a shard into the events `role`, `leader` and `failover`, and measures for how long no
 * leader has served. All times are from the lease clock.
 */
export class Observer {
  readonly #shard: ShardId;
  readonly #emit: (event: HostEvent) => void;
  #role: RaftStatus['role'] = 'follower';
  /** 0 while no leader is known, as during an election. */
  #leader: MemberId = 0;
  #term: Term = 0;
  /** The newest term in which an entry was applied. */
  #servedTerm: Term = 0;
  /** When the leader of that term was last heard. 0 if not since the start of this process. */
  #servedAtMs = 0;
  #tickedAtMs = 0;

  constructor(shard: ShardId, emit: (event: HostEvent) => void) {
    this.#shard = shard;
    this.#emit = emit;
  }

  /**
   * Called often, and before events at `nowMs` are reported. The time of a suspension does not count as
   * silence.
   */
  tick(nowMs: number): void {
    const gapMs = nowMs - this.#tickedAtMs;
    if (this.#servedAtMs > 0 && gapMs > SUSPENDED_MS) this.#servedAtMs += gapMs;
    this.#tickedAtMs = nowMs;
  }

  /** The leader of this term was heard, or this peer is the leader and in contact with a quorum. */
  heard(term: Term, nowMs: number): void {
    // A peer that starts from a snapshot may apply no entry at all, so the first leader that it hears counts
    // as serving.
    if (this.#servedTerm === 0) this.#servedTerm = term;
    if (term === this.#servedTerm) this.#servedAtMs = nowMs;
  }

  /** Returns the milliseconds since the leader was heard. */
  silentMs(nowMs: number): number {
    return this.#servedAtMs === 0 ? 0 : Math.max(0, nowMs - this.#servedAtMs);
  }

  /** Handles a new status. Returns whether the leader or the term has changed, also if no leader is known now. */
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
   * Records that an entry of `term` was applied. The first one of the current term shows that its leader
   * serves, and so ends a failover. `live` is false while this peer still catches up after its start: the
   * changes of leaders that it replays are no events.
   */
  applied(term: Term, nowMs: number, live: boolean): void {
    if (term <= this.#servedTerm) return;
    this.#servedTerm = term;
    if (term !== this.#term) return;
    if (live && this.#servedAtMs > 0) {
      const unavailableMs = Math.round(this.silentMs(nowMs));
      this.#emit({ event: 'failover', shard: this.#shard, leader: this.#leader, term, unavailableMs });
    }
    this.#servedAtMs = nowMs;
  }
}
