/**
 * Read barriers: a read waits until this process has applied every write that was acknowledged before the
 * read (section 2.10). One request to the leader covers all callers that wait when it is sent. The host sends
 * the request and applies entries.
 */

/** The read barriers that the application's thread waits for, in order. */
export class Barriers {
  #nextId: number;
  /** The deadline of each barrier, ascending. */
  #deadlines: number[] = [];
  /**
   * The first `#covered` barriers wait for the current request or for `#index`. Later ones need a request of
   * their own: a write may have been acknowledged after the leader chose that index, but before they began.
   */
  #covered = 0;
  /** The id of the request in progress. */
  #requested: number | undefined;
  /** The leader's reply. The barriers end when this process has applied the log up to this index. */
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

  /** The id of the request in progress, if any. */
  get requested(): number | undefined {
    return this.#requested;
  }

  /** Whether barriers wait, and neither a request nor its reply exists. */
  get needsRequest(): boolean {
    return this.#deadlines.length > 0 && this.#requested === undefined && this.#index === undefined;
  }

  /** Whether the leader has replied, so that barriers only wait for entries. */
  get hasIndex(): boolean {
    return this.#index !== undefined;
  }

  /** When the next barrier is overdue. Infinity if there is none. */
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

  /** Handles the leader's reply: an index, or -1 if it has none. Replies to earlier requests are ignored. */
  onReply(id: number, index: number): void {
    if (id !== this.#requested) return;
    this.#requested = undefined;
    if (index >= 0) this.#index = index;
  }

  /** Called when the leader has changed. The next {@link nextRequest} asks again, with another id. */
  reset(): void {
    this.#requested = undefined;
  }

  /**
   * Called in a new term, with the commit index of this process. If the last reply has named a later entry, a roll call, a
   * recovery or a power failure may have lost it. An idle log would never reach that index again, so the barriers ask anew.
   */
  forgetIndexAfter(commit: number): void {
    if (this.#index !== undefined && this.#index > commit) this.#index = undefined;
  }

  /** Removes the barriers that end because the log is applied up to `applied`. Returns their number. */
  takePassed(applied: number): number {
    return this.#index === undefined || applied < this.#index ? 0 : this.#remove(this.#covered);
  }

  /** Removes the overdue barriers. Returns their number. */
  takeExpired(nowMs: number): number {
    const firstValid = this.#deadlines.findIndex((deadlineMs) => deadlineMs > nowMs);
    return this.#remove(firstValid === -1 ? this.#deadlines.length : firstValid);
  }

  #remove(count: number): number {
    if (count === 0) return 0;
    this.#deadlines.splice(0, count);
    this.#covered = Math.max(0, this.#covered - count);
    // When the last covered barrier has ended or expired, request and index are dropped, so that later
    // barriers ask anew.
    if (this.#covered > 0) return count;
    this.#requested = undefined;
    this.#index = undefined;
    return count;
  }
}
