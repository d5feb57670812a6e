// Generated from native/src by `npm run addon-types`. Do not edit.

/** Offsets into the typed array in which native code publishes the log's state. */
export const Field = {
  baseIndex: 0,
  baseTerm: 1,
  lastIndex: 2,
  lastTerm: 3,
  durable: 4,
  commit: 5,
  commitTerm: 6,
  applied: 7,
  appliedTerm: 8,
  uncommittedBytes: 9,
  /** Sequence number of the last completed disk request. See `storeHardState`. */
  finishedWrite: 10,
  /** How many changes `takeConfigurations` would return. */
  configurationChanges: 11,
  /** On a follower: the highest index that is known to match the leader's log. */
  matched: 12,
  /** The number of accepted `append` messages, when the newest one arrived, and the leader's clock in it. */
  appends: 13,
  appendAt: 14,
  appendSentAt: 15,
  /** I4: the highest commit index that a leader has reported. This log may still be shorter. */
  reportedCommit: 16,
  /** On a leader: when the commit index last advanced, and how many ids `takeSnapshots` would return. */
  committedAt: 17,
  snapshots: 18,
  /** How many commit latency samples the driver has yet to collect. */
  durations: 19,
  /** While another thread executes an entry, the session that needs its results, or 0 for none. Otherwise -1. */
  executing: 20,
  /** 1 if applying is paused until the shard driver has inspected the state after the last applied entry. */
  isPaused: 21,
  /** How many of this process's requests have no result yet, and when the first of them times out. */
  pending: 22,
  deadline: 23,
  /** How many runs of consecutive client requests will get no reply, as after a timeout, and must be rejected. */
  abandoned: 24,
  /** 1 if new client requests are held back, because the shard driver asked to be called before they are sent. */
  hasNewRequests: 25,
} as const;
export type Field = (typeof Field)[keyof typeof Field];

/** Like `Field`, for the state that a leader keeps for each follower. */
export const FollowerField = {
  match: 0,
  state: 1,
  lostState: 2,
  ackedAt: 3,
  replies: 4,
} as const;
export type FollowerField = (typeof FollowerField)[keyof typeof FollowerField];

/** A flag by which the driver reports its state or asks to be notified. */
export const Condition = {
  /** The current term is not durable yet, so no `appendReply` may be sent (section 2.11). */
  termUnsynced: 1 << 0,
  /** A leadership transfer is in progress, so the leader appends no requests (rule E9). */
  transferring: 1 << 1,
  /** A snapshot is being loaded, so entries are neither accepted nor applied (rule S3). */
  installing: 1 << 2,
  /** This process has dropped the shard's data. Only set under partial replication: see `partial.rs`. */
  dropped: 1 << 3,
  /**
   * This follower serves reads under a lease, so it marks each new entry's keys dirty: they cannot be read locally
   * until the entry is applied (rule F3).
   */
  marking: 1 << 4,
  /**
   * The disk queue is full, so a leader appends no requests. When the queue fills or drains, the log notifies the
   * driver, which updates this flag.
   */
  diskFull: 1 << 5,
  /** Applying is paused, because the driver needs the state at a single index, as for a snapshot (rule S1). */
  applyHeld: 1 << 6,
  /** Another process leads, and the connection to it is open. */
  leaderConnected: 1 << 7,
  /** The driver wants to be called after each `appendReply`. */
  reportsReplies: 1 << 8,
  /** The driver wants to be called when entries were applied. */
  reportsApplied: 1 << 9,
  /**
   * The driver wants to be called after every entry, and to see all `propose` frames. Only set under partial
   * replication: see `partial.rs`.
   */
  reportsEntries: 1 << 10,
  /** The driver wants to be called before new requests from this process are sent. */
  reportsRequests: 1 << 11,
  /** The log is larger than the data, so a leader sends a snapshot to a follower with an empty log (rule S6). */
  logExceedsData: 1 << 12,
} as const;
export type Condition = (typeof Condition)[keyof typeof Condition];

/** What a follower may receive. The driver decides that from its connections and heartbeats. */
export const Supply = {
  /** The follower is not connected, is silent (rule E12), or does not want the log. */
  nothing: 0,
  /** Entries, or a snapshot if they are compacted. */
  entries: 1,
  /** Only a snapshot, because the follower has dropped its data under partial replication: see `log/partial.rs`. */
  snapshot: 2,
  /**
   * Like `Supply::Entries`, but each entry only after the leader has applied it, and with few acknowledgements.
   * No commit waits for this follower, which reads through the commit page (rule F11).
   */
  applied: 3,
} as const;
export type Supply = (typeof Supply)[keyof typeof Supply];

/** A copy of an entry, with its kind as a numeric code. */
export interface NativeEntry {
  /** The position in the log. */
  readonly index: number;
  /** The term of the leader that has created it. */
  readonly term: number;
  /** The number of its `EntryKind`. */
  readonly kind: number;
  /** A payload or a configuration. */
  readonly data: Buffer;
}

/** See `crate::log::ConfigurationChange`. */
export interface ConfigurationChange {
  /** The index of the new entry, or of the first removed one. */
  readonly index: number;
  /** Missing for a truncation. */
  readonly data?: Buffer;
}

/** The Raft core's part of `NativeShardLog`, which describes the errors. */
export interface NativeLog {
  setConditions(bits: number): void;
  /** Becomes a follower that accepts `append` messages from `leader` in `term`, or from nobody if `leader` is 0. */
  follow(term: number, leader: number): void;
  /** Leads the current term. Nothing commits before `barrierUntil` (rule E7), or before `setMembers`. */
  lead(barrierUntil: number): void;
  /** Adds an entry of the current term, and returns its index. It does not commit within this call. */
  append(now: number, kind: number, data: Uint8Array): number;
  /** Whether this process leads, and may append requests of this size (rules R8 and E9). */
  accepts(bytes: number): boolean;
  /** Returns null unless the entry is in memory. The one that was applied last, or is being applied, always is. */
  entry(index: number): NativeEntry | null;
  termAt(index: number): number | null;
  /** Returns the size of all entries after `index`. It is an estimate if that entry is only on disk (rule R11). */
  bytesAfter(index: number): number;
  /** Returns how far to compact the log so that the remaining entries up to `index` total at most `bytes`. */
  lowestIndexWithin(index: number, bytes: number): number;
  /** Returns the configurations appended since the last call. An item without `data` is a truncation (rule C1). */
  takeConfigurations(): Array<ConfigurationChange>;
  /**
   * Queues the term and vote for the disk, after all existing entries and before all later ones. They are durable
   * once `Field.finishedWrite` reaches the returned sequence number, and the log then notifies the driver.
   */
  storeHardState(term: number, vote: number): number;
  /** Returns the slowest recent disk write latency, or the age of the oldest in-flight write if that is longer. */
  writeLatencyMs(now: number): number;
  /** P4: throws if this entry of the leader contradicts the committed part of the log. */
  checkCommitted(index: number, term: number): void;
  compact(index: number): void;
  /** Restarts the log after an installed snapshot (rule S3). Keeps later entries if the one at `index` has `term`. */
  restore(index: number, term: number): void;
  /**
   * Checks an `append` or `appendReply`, and changes nothing. Returns its configurations, and its entries of an
   * unknown cluster version. Throws an error with the code `PROTOCOL` if it is malformed.
   */
  inspect(body: Uint8Array): Array<NativeEntry>;
  /** Handles an `append` of the current leader, or on the leader an `appendReply` of the current term. */
  receive(now: number, body: Uint8Array): void;
  /** Follows the commit index and the clocks in a heartbeat of the current leader. */
  heartbeat(now: number, commit: number, time: Uint8Array): void;
  forgetReportedCommit(): void;
  /** Sets the version of the command semantics to stamp on new entries (rule V1). */
  setVersion(version: number): void;
  /** Sets the voters and the followers of a leader. `fields` receives each `FollowerField` of each follower. */
  setMembers(now: number, voters: ReadonlyArray<number>, outgoing: ReadonlyArray<number>, followers: ReadonlyArray<number>, fields: Float64Array): void;
  /** F2: nothing commits until these processes have acknowledged it. */
  setLeaseholders(leaseholders: ReadonlyArray<number>): void;
  /** R5: returns the index that a quorum has on disk. */
  quorumIndex(): number;
  /**
   * Retries a commit that was waiting for a lease to expire, and probes followers that have left entries
   * unacknowledged for more than `timeoutMs` (rule R3).
   */
  tick(now: number, timeoutMs: number): void;
  /** Returns the followers that have come to need a snapshot since the last call. */
  takeSnapshots(): Array<number>;
  setSupply(id: number, supply: number): void;
  /** Notes that a caller on follower `id` is waiting for `index`, so its commit is announced without delay (rule R10). */
  awaits(id: number, index: number): void;
  setConnected(now: number, id: number, isConnected: boolean): void;
  /**
   * Records that the snapshot at `index` was sent. No other snapshot is requested before `replyingUntil`, unless the
   * follower replies.
   */
  snapshotSent(now: number, id: number, index: number, replyingUntil: number): void;
  snapshotFailed(id: number, retryAt: number): void;
  /** The follower has all entries up to `index` on its disk. */
  snapshotReplied(now: number, id: number, index: number): void;
  commitAll(): void;
  /** Puts a follower back into the probe state, starting from the end of the log. */
  probeEnd(now: number, id: number): void;
}
