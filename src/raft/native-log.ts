/**
 * The Raft core's interface to the replicated log in `native/src/log/`. The native module owns the entries, follower
 * progress, and the durable, commit and applied indexes. The core owns term, vote, role, membership and leases, and
 * drives the native module.
 */
import type { EntryKind, LogIndex, MemberId, Milliseconds, Term } from './types.ts';

/** Offsets into the typed array in which native code publishes the log's state. Must match `fields_of` there. */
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
  /** Sequence number of the last completed disk request. See {@link NativeLog.storeHardState}. */
  finishedWrite: 10,
  /** How many changes {@link NativeLog.takeConfigurations} would return. */
  configurationChanges: 11,
  /** On a follower: the highest index that is known to match the leader's log. */
  matched: 12,
  /** The number of accepted `append` messages, when the newest one arrived, and the leader's clock in it. */
  appends: 13,
  appendAt: 14,
  appendSentAt: 15,
  /** I4: the highest commit index that a leader has reported. This log may still be shorter. */
  reportedCommit: 16,
  /**
   * On a leader: when the commit index last advanced, and how many ids {@link NativeLog.takeSnapshots} would return.
   */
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

/** Like {@link Field}, for the state that a leader keeps for each follower. */
export const FollowerField = { match: 0, state: 1, lostState: 2, ackedAt: 3, replies: 4 } as const;

/** Flags by which the driver reports its state or asks to be notified. Documented in `native/src/log/conditions.rs`. */
export const Condition = {
  termUnsynced: 1 << 0,
  transferring: 1 << 1,
  installing: 1 << 2,
  dropped: 1 << 3,
  marking: 1 << 4,
  diskFull: 1 << 5,
  applyHeld: 1 << 6,
  leaderConnected: 1 << 7,
  reportsReplies: 1 << 8,
  reportsApplied: 1 << 9,
  reportsEntries: 1 << 10,
  reportsRequests: 1 << 11,
  logExceedsData: 1 << 12,
} as const;

/**
 * What a follower may receive: nothing (rules E12 and H1), entries, only a snapshot (rule H7), or only the entries that
 * the leader has applied (rule F11).
 */
export const Supply = { nothing: 0, entries: 1, snapshot: 2, applied: 3 } as const;

/** A copy of an entry, with its kind as a numeric code. */
export interface NativeEntry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly kind: number;
  readonly data: Buffer;
}

/**
 * The log of one shard. No method sends or applies anything: that happens when the driver next advances the logs. An
 * invariant violation throws an error with the code `FAULTED`, or `LOST_STATE` if a majority has lost a committed entry
 * (rule P4).
 */
export interface NativeLog {
  setConditions(bits: number): void;
  /** Becomes a follower that accepts `append` messages from `leader` in `term`, or from nobody if `leader` is 0. */
  follow(term: Term, leader: MemberId): void;
  /** Leads the current term. Nothing commits before `barrierUntil` (rule E7), or before {@link setMembers}. */
  lead(barrierUntil: Milliseconds): void;
  /** For a test that acts as the disk: adds a durable entry at startup. */
  recover(term: Term, kind: number, data: Uint8Array): void;
  /** Adds an entry of the current term, and returns its index. It does not commit within this call. */
  append(now: Milliseconds, kind: number, data: Uint8Array): LogIndex;
  /** Whether this process leads, and may append requests of this size (rules R8 and E9). */
  accepts(bytes: number): boolean;
  /** Returns null unless the entry is in memory. The one that was applied last, or is being applied, always is. */
  entry(index: LogIndex): NativeEntry | null;
  termAt(index: LogIndex): Term | null;
  /** Returns the size of all entries after `index`. It is an estimate if that entry is only on disk (rule R11). */
  bytesAfter(index: LogIndex): number;
  /** Returns how far to compact the log so that the remaining entries up to `index` total at most `bytes`. */
  lowestIndexWithin(index: LogIndex, bytes: number): LogIndex;
  /** Returns the configurations appended since the last call. An item without `data` is a truncation (rule C1). */
  takeConfigurations(): { readonly index: LogIndex; readonly data?: Buffer }[];
  /**
   * Queues the term and vote for the disk, after all existing entries and before all later ones. They are durable once
   * `Field.finishedWrite` reaches the returned sequence number, and the log then notifies the driver.
   */
  storeHardState(term: Term, vote: MemberId): number;
  /** Returns the slowest recent disk write latency, or the age of the oldest in-flight write if that is longer. */
  writeLatencyMs(now: Milliseconds): Milliseconds;
  commitAll(): void;
  /** P4: throws if this entry of the leader contradicts the committed part of the log. */
  checkCommitted(index: LogIndex, term: Term): void;
  compact(index: LogIndex): void;
  /** Restarts the log after an installed snapshot (rule S3). Keeps later entries if the one at `index` has `term`. */
  restore(index: LogIndex, term: Term): void;
  /**
   * Checks an `append` or `appendReply`, and changes nothing. Returns its configurations, and its entries of an unknown
   * cluster version. Throws an error with the code `PROTOCOL` if it is malformed.
   */
  inspect(body: Uint8Array): NativeEntry[];
  /** Handles an `append` of the current leader, or on the leader an `appendReply` of the current term. */
  receive(now: Milliseconds, body: Uint8Array): void;
  /** Follows the commit index and the clocks in a heartbeat of the current leader. */
  heartbeat(now: Milliseconds, commit: LogIndex, time: Uint8Array): void;
  forgetReportedCommit(): void;
  /** Sets the version of the command semantics to stamp on new entries (rule V1). */
  setVersion(version: number): void;
  /** Sets the voters and the followers of a leader. `fields` receives each {@link FollowerField} of each follower. */
  setMembers(
    now: Milliseconds,
    voters: readonly MemberId[],
    outgoing: readonly MemberId[],
    followers: readonly MemberId[],
    fields: Float64Array,
  ): void;
  /** F2: nothing commits until these processes have acknowledged it. */
  setLeaseholders(leaseholders: readonly MemberId[]): void;
  /** R5: returns the index that a quorum has on disk. */
  quorumIndex(): LogIndex;
  /**
   * Retries a commit that was waiting for a lease to expire, and probes followers that have left entries unacknowledged
   * for more than `timeoutMs` (rule R3).
   */
  tick(now: Milliseconds, timeoutMs: Milliseconds): void;
  /** Returns the followers that have come to need a snapshot since the last call. */
  takeSnapshots(): MemberId[];
  setSupply(id: MemberId, supply: number): void;
  /**
   * Notes that a caller on follower `id` is waiting for `index`, so its commit is announced without delay (rule R10).
   */
  awaits(id: MemberId, index: LogIndex): void;
  /** Puts a follower back into the probe state, starting from the end of the log. */
  probeEnd(now: Milliseconds, id: MemberId): void;
  setConnected(now: Milliseconds, id: MemberId, isConnected: boolean): void;
  /**
   * Records that the snapshot at `index` was sent. No other snapshot is requested before `replyingUntil`, unless the
   * follower replies.
   */
  snapshotSent(now: Milliseconds, id: MemberId, index: LogIndex, replyingUntil: Milliseconds): void;
  snapshotFailed(id: MemberId, retryAt: Milliseconds): void;
  /** The follower has all entries up to `index` on its disk. */
  snapshotReplied(now: Milliseconds, id: MemberId, index: LogIndex): void;
}

/** The numeric codes of the entry kinds, as used in log files and native code. */
const codes: { readonly [K in EntryKind]: number } = { noop: 1, normal: 2, configuration: 3 };
const kinds = new Map((Object.entries(codes) as [EntryKind, number][]).map(([kind, code]) => [code, kind]));

/** Returns the numeric code of an entry kind. */
export function entryKindCode(kind: EntryKind): number {
  return codes[kind];
}

/** Returns the entry kind for a numeric code, or `undefined` if the code is unknown. */
export function entryKindOf(code: number): EntryKind | undefined {
  return kinds.get(code);
}
