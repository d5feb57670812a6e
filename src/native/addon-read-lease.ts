/** The native functions for read leases. See `native/src/binding/read_lease.rs`. */

/** The linearizable reads of one shard in this process, by the reason why they could use its memory. */
export interface ReadCounts {
  /** This process was the leader, and held its lease. */
  readonly leaderLease: number;
  /** This process was a follower, and held a read lease. */
  readonly readLease: number;
  /** The read had waited for a round trip to the leader, or from the leader to a majority. */
  readonly barrier: number;
}

/** `id` is that of a state machine. All of these functions also work while it executes an entry on another thread. */
export interface NativeReadLease {
  /** Sets the end of the read lease in milliseconds of the lease clock, 0 for none. All threads see it at once. */
  machineSetReadLease(id: number, untilMs: number): void;
  /** Marks the keys that the entry at `index` can change. */
  machineMarkDirty(id: number, index: number, payload: Uint8Array): void;
  /** Marks all keys up to `index`, and drops the dirty keys of later entries. */
  machineRestartDirtyKeys(id: number, index: number): void;
  /** Returns whether a read has needed a read lease since the last call. */
  machineTakeDemand(id: number): boolean;
  /** Returns the number of reads since the state machine was created. */
  machineReads(id: number): ReadCounts;
}
