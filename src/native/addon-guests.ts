/** The native functions for spread data. See `native/src/binding/guests.rs`. */

/** `id` is that of a state machine. Only `replicaRead` may be called while it executes an entry. */
export interface NativeGuests {
  /** H3: collects the outcomes of these sessions from the next entry on. Each peer with spread data calls it at its start. */
  replicaSetGuests(id: number, sessions: readonly number[]): void;
  /** Returns the outcomes that were collected since the last call, `null` for none. */
  replicaTakeGuestOutcomes(id: number): Buffer | null;
  /** Frees the keys and the sessions. */
  replicaDrop(id: number): void;
  /**
   * Executes the first reads of a request chunk, and returns their outcomes. Returns `false` if another thread still
   * executes them after `waitMs`. The functions that wait for an entry then wait for the reads if `isRead` is set.
   */
  replicaRead(
    id: number,
    requests: Uint8Array,
    firstSeq: number,
    mayInline: boolean,
    waitMs: number,
  ): Buffer | null | false;
}
