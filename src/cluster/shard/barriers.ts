/**
 * Read barriers (Raft's ReadIndex): a read waits until this process has applied every write that was acknowledged
 * before the read began (section 2.10). One request to the leader covers all barriers that are waiting when it is sent.
 * This file only does the bookkeeping. The shard driver sends the requests.
 */

/** The pending read barriers of one shard, oldest first. */
export class Barriers {
  #nextId: number;
  /** The deadline of each barrier, ascending. */
  #deadlines: number[] = [];
  /**
   * The first `#covered` barriers wait for the request in flight or for `#index`. Later barriers need a new request,
   * because a write may have been acknowledged after the leader chose that index but before they began.
   */
  #covered = 0;
  /** The id of the request in flight. */
  #requested: number | undefined;
  /**
   * The leader's read index. The barriers that requested it complete once this process has applied the log up to it.
   */
  #index: number | undefined;

  /**
   * @param firstId - Random, below 2^48. If a restarted process reused an id, a delayed reply could confirm a
   * newer read.
   */
  constructor(firstId: number) {
    this.#nextId = firstId;
  }

  /** Adds a barrier. `deadlineMs` must not be lower than that of the previous one. */
  add(deadlineMs: number): void {
    this.#deadlines.push(deadlineMs);
  }

  /** The id of the request in flight, if any. */
  get requested(): number | undefined {
    return this.#requested;
  }

  /** Whether barriers are waiting with neither a request in flight nor a read index. */
  get needsRequest(): boolean {
    return this.#deadlines.length > 0 && this.#requested === undefined && this.#index === undefined;
  }

  /**
   * Whether the leader has sent a read index, so the reads that asked for it only wait for that index to be applied.
   */
  get hasIndex(): boolean {
    return this.#index !== undefined;
  }

  /** When the oldest barrier times out. Infinity if there is none. */
  get deadlineMs(): number {
    return this.#deadlines[0] ?? Number.POSITIVE_INFINITY;
  }

  /** Returns the id of a request to send now, or undefined if none is needed. */
  nextRequest(): number | undefined {
    if (!this.needsRequest) return undefined;
    this.#covered = this.#deadlines.length;
    this.#requested = this.#nextId++;
    return this.#requested;
  }

  /** Handles the leader's reply: a read index, or -1 for a refusal. Replies to earlier requests are ignored. */
  onReply(id: number, index: number): void {
    if (id !== this.#requested) return;
    this.#requested = undefined;
    if (index >= 0) this.#index = index;
  }

  /** Forgets the request in flight after a leader change. The next {@link nextRequest} retries with a new id. */
  reset(): void {
    this.#requested = undefined;
  }

  /**
   * Called in a new term with the local commit index. A read index beyond `commit` may refer to an entry that was lost
   * in a power failure, or when the cluster resumed after losing its majority. An idle log would never reach that index
   * again, so the barriers request a new one.
   */
  forgetIndexAfter(commit: number): void {
    if (this.#index !== undefined && this.#index > commit) this.#index = undefined;
  }

  /** Removes the barriers that are complete now that the log is applied up to `applied`. Returns their count. */
  takePassed(applied: number): number {
    return this.#index === undefined || applied < this.#index ? 0 : this.#remove(this.#covered);
  }

  /** Removes the barriers that have timed out. Returns their count. */
  takeExpired(nowMs: number): number {
    const firstValid = this.#deadlines.findIndex((deadlineMs) => deadlineMs > nowMs);
    return this.#remove(firstValid === -1 ? this.#deadlines.length : firstValid);
  }

  #remove(count: number): number {
    if (count === 0) return 0;
    this.#deadlines.splice(0, count);
    this.#covered = Math.max(0, this.#covered - count);
    // Once no barrier is waiting for the current ReadIndex request, forget the request and its index, so that later
    // barriers send a new one.
    if (this.#covered > 0) return count;
    this.#requested = undefined;
    this.#index = undefined;
    return count;
  }
}
