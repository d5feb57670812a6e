import type { Core } from './core.ts';
import type { LogIndex, MemberId, ReadIndex, ReadIndexReply } from './types.ts';

interface PendingRead {
  readonly id: number;
  /** The peer that sent the request, or the leader itself. */
  readonly from: MemberId;
  /** The commit index when the read arrived, or -1 if the leader does not know it yet. */
  index: LogIndex;
  /** The heartbeat round that confirms this read, or 0 if none has started. */
  round: number;
}

/**
 * Read barriers, known in Raft as ReadIndex (section 2.10). The leader records its commit index, proves that it is
 * still the leader, and returns the index. The proof is either a valid lease or a round of heartbeats.
 *
 * A read always waits for the next round, never the current one. The followers may have answered the current round
 * before the read arrived, and another leader could have been elected and acknowledged a write in between.
 */
export class Reads {
  readonly #core: Core;
  /** On the leader: reads of all peers that wait for a heartbeat round. */
  #pending: PendingRead[] = [];
  /** On a follower: ids of the reads sent to the leader. */
  readonly #forwarded = new Set<number>();
  /** The number of the latest ReadIndex heartbeat round. Never reused by this process. */
  #round = 0;
  #confirmed = 0;

  constructor(core: Core) {
    this.#core = core;
  }

  get round(): number {
    return this.#round;
  }

  get #full(): boolean {
    return this.#pending.length + this.#forwarded.size >= this.#core.limits.readsMax;
  }

  /** Starts a read barrier for this process. `leased` is true if this peer is the leader and has a valid lease. */
  request(id: number, leased: boolean): void {
    const { role, leader, connected, output, id: self, term, commit } = this.#core;
    if (leased) this.#reply(self, id, commit);
    else if (this.#full) this.#reply(self, id, -1);
    else if (role === 'leader') this.#pending.push({ id, from: self, index: -1, round: 0 });
    else if (leader === 0 || !connected.has(leader)) this.#reply(self, id, -1);
    else {
      this.#forwarded.add(id);
      output.send({ type: 'readIndex', from: self, to: leader, term, id });
    }
  }

  /** Starts a read barrier on behalf of another peer. */
  onReadIndex(message: ReadIndex, leased: boolean): void {
    if (leased) this.#reply(message.from, message.id, this.#core.commit);
    else if (this.#core.role !== 'leader' || this.#full) this.#reply(message.from, message.id, -1);
    else this.#pending.push({ id: message.id, from: message.from, index: -1, round: 0 });
  }

  /**
   * Completes a read barrier that was forwarded to the leader. A reply from any term is valid: its sender has proved
   * that the index was the commit index at some time after the request.
   */
  onReadIndexReply(message: ReadIndexReply): void {
    if (!this.#forwarded.delete(message.id)) return;
    if (message.term === this.#core.term) this.#core.checkLeaderIndex(message.index);
    this.#reply(this.#core.id, message.id, message.index);
  }

  /**
   * Starts a round for the reads that arrived since the last one. E7: `allowed` is false until the commit
   * index covers every acknowledged write.
   */
  startRound(allowed: boolean): void {
    if (!allowed) return;
    let started = false;
    for (let at = this.#pending.length - 1; at >= 0; at--) {
      const read = this.#pending[at];
      if (read === undefined || read.round !== 0) break;
      read.index = this.#core.commit;
      read.round = this.#round + 1;
      started = true;
    }
    if (started) this.#round++;
  }

  /**
   * Whether a ReadIndex heartbeat round awaits a quorum. The next round waits for it, so reads cost at most one extra
   * heartbeat per round trip.
   */
  get roundOpen(): boolean {
    return this.#confirmed < this.#round && this.#pending.some((read) => read.round !== 0);
  }

  get hasNewReads(): boolean {
    return this.#pending.length > 0 && this.#pending[this.#pending.length - 1]?.round === 0;
  }

  /** Completes the reads up to `round`, which a quorum has acknowledged. */
  confirm(round: number): void {
    if (round <= this.#confirmed) return;
    this.#confirmed = Math.min(round, this.#round);
    const open = this.#pending.findIndex((read) => read.round === 0 || read.round > round);
    const confirmed = open < 0 ? this.#pending : this.#pending.slice(0, open);
    if (confirmed.length === 0) return;
    this.#pending = open < 0 ? [] : this.#pending.slice(open);
    for (const read of confirmed) this.#reply(read.from, read.id, read.index);
  }

  /** Fails all pending reads after the leader has changed or disconnected. Their callers retry. */
  fail(): void {
    const pending = this.#pending;
    this.#pending = [];
    for (const read of pending) this.#reply(read.from, read.id, -1);
    for (const id of this.#forwarded) this.#reply(this.#core.id, id, -1);
    this.#forwarded.clear();
  }

  #reply(to: MemberId, id: number, index: LogIndex): void {
    const { id: self, term, output } = this.#core;
    if (to === self) output.reads.push({ id, index });
    else output.send({ type: 'readIndexReply', from: self, to, term, id, index });
  }
}
