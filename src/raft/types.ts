/**
 * Types of the Raft core: its inputs, outputs and messages.
 *
 * The core is a function of its inputs. It reads no clock and does no I/O, and randomness comes from a
 * generator that the driver passes. Times are milliseconds of the local lease clock (CLOCK_BOOTTIME), with
 * fractions.
 */

import type { Log } from './log.ts';

/** A Raft term (thesis, 3.3). Starts at 0 and never decreases. */
export type Term = number;
/** The index of a log entry. The first entry has index 1. */
export type LogIndex = number;
/** I2: identifies a data directory, or a process without one, and is never reused. Less than 2^48. 0: none. */
export type MemberId = number;
/** Milliseconds on the local monotonic clock, which counts from boot. */
export type Milliseconds = number;

/**
 * `noop`: the first entry of a new leader, which contains only its time. `configuration`: the members of the
 * group. `normal`: any other entry.
 */
export type EntryKind = 'noop' | 'normal' | 'configuration';

/** A log entry. Immutable. The core reads `data` only of configurations. */
export interface Entry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly kind: EntryKind;
  readonly data: Uint8Array;
}

/** E2: term and vote, which are durable before the peer sends any message in this term. */
export interface HardState {
  readonly term: Term;
  /** The candidate that received this peer's vote in `term`, or 0. */
  readonly vote: MemberId;
}

/** The index and term that identify a log entry, such as the last one in a snapshot. */
export interface EntryId {
  readonly index: LogIndex;
  readonly term: Term;
}

/**
 * A process's term and last log entry in one shard. It reports them in a roll call, the unanimous election that
 * bootstraps a cluster or replaces a lost majority (rule L1).
 */
export interface Position {
  readonly term: Term;
  readonly last: EntryId;
}

interface Envelope {
  readonly from: MemberId;
  readonly to: MemberId;
  readonly term: Term;
}

/** E1: asks whether the sender could win an election. `term` is the proposed term. */
export interface PreVote extends Envelope {
  readonly type: 'preVote';
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  /** The number of the pre-vote round. Late replies to an earlier round are ignored. */
  readonly round: number;
}
/**
 * The reply to a {@link PreVote}. A grant repeats the proposed term, and a refusal contains the voter's own
 * term.
 */
export interface PreVoteReply extends Envelope {
  readonly type: 'preVoteReply';
  readonly granted: boolean;
  readonly round: number;
}
/** E2: requests a vote in `term`. */
export interface Vote extends Envelope {
  readonly type: 'vote';
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  /** E9: the leader of `term - 1` has transferred leadership, so the winner need not wait for its lease to expire. */
  readonly transfer: boolean;
}
/** The reply to a {@link Vote}. A grant is sent only when it is durable. */
export interface VoteReply extends Envelope {
  readonly type: 'voteReply';
  readonly granted: boolean;
  /** E5: how long an earlier leader may still have a lease that this voter supports. */
  readonly promiseRemaining: Milliseconds;
}
/** The reply to a heartbeat extends the leader's lease and confirms read rounds. */
export interface Heartbeat extends Envelope {
  readonly type: 'heartbeat';
  /** R6: the commit index, as far as the leader has applied it. */
  readonly commit: LogIndex;
  /** The leader's clock when it sent the heartbeat. The reply repeats it. */
  readonly sentAt: Milliseconds;
  /** The latest ReadIndex round. The reply echoes it. */
  readonly readRound: number;
  /** Section 2.6.4: whether the leader held its lease at `sentAt`, so that `commit` was current. */
  readonly leased: boolean;
  /** E16: whether the next heartbeat may take `restHeartbeatMs`. */
  readonly isResting: boolean;
  /**
   * Section 2.6.4: the follower's clock in one of its heartbeat replies, or 0. `commit` covers every write that
   * was acknowledged before this time. With a lease it is the newest reply, otherwise an older one.
   */
  readonly echoAt: Milliseconds;
  /** The leader's encoded timestamps, by which keys expire (rule D3). Opaque to the Raft core. */
  readonly time: Uint8Array;
}
/**
 * Repeats `sentAt` and `readRound` of a {@link Heartbeat}, so that the leader knows which one is
 * acknowledged.
 */
export interface HeartbeatReply extends Envelope {
  readonly type: 'heartbeatReply';
  readonly sentAt: Milliseconds;
  readonly readRound: number;
  /** The follower's clock when it replied. The leader returns it as `echoAt`. */
  readonly repliedAt: Milliseconds;
  /** F1: whether the follower requests a read lease. */
  readonly wantsLease: boolean;
  /** E16: whether the sender is a standby of the leader, and can do with few heartbeats. */
  readonly allowsRest: boolean;
  /** H1: whether the follower requests the log. A voter receives it in any case. */
  readonly wantsLog: boolean;
  /** Whether the follower has dropped its copy of the shard, and needs a snapshot before any entries (rule H7). */
  readonly lacksData: boolean;
  /** G9: whether the follower still has to apply many committed entries. */
  readonly isReplaying: boolean;
}
/**
 * Entries of the leader's log, a probe or a commit index. The native log handles most of these messages by itself. The
 * core sees one only if it has to decide something first, such as a new term, and then passes `body` back.
 */
export interface Append extends Envelope {
  readonly type: 'append';
  /** The whole encoded message. `native/src/log/frames.rs` describes it. */
  readonly body: Uint8Array;
}
/** Acknowledges or rejects an {@link Append}. The native log usually handles this message by itself, too. */
export interface AppendReply extends Envelope {
  readonly type: 'appendReply';
  readonly body: Uint8Array;
}
/** Accompanies each chunk of a snapshot, so that the follower keeps honoring the leader's lease (E4, S3). */
export interface SnapshotChunk extends Envelope {
  readonly type: 'snapshotChunk';
  readonly entryId: EntryId;
  readonly sentAt: Milliseconds;
}
/** The follower has loaded a snapshot or refused it. `index` is the durable end of its matching log. */
export interface SnapshotReply extends Envelope {
  readonly type: 'snapshotReply';
  readonly ok: boolean;
  readonly index: LogIndex;
  readonly sentAt: Milliseconds;
}
/** E9: transfers leadership to the receiver, which campaigns in exactly `term + 1`. */
export interface TimeoutNow extends Envelope {
  readonly type: 'timeoutNow';
}
/** Section 2.10: requests the index that a follower must have applied before a read. */
export interface ReadIndex extends Envelope {
  readonly type: 'readIndex';
  /** Never reused by the process that sends it. */
  readonly id: number;
}
/** The reply to a {@link ReadIndex} with the same `id`. */
export interface ReadIndexReply extends Envelope {
  readonly type: 'readIndexReply';
  readonly id: number;
  /** -1 if the peer is not the leader or does not know the index yet. The caller must ask again. */
  readonly index: LogIndex;
}

/** F1: grants or renews a read lease. */
export interface LeaseGrant extends Envelope {
  readonly type: 'leaseGrant';
  /** When the follower requested the lease, on its own clock. The lease runs from this time. */
  readonly repliedAt: Milliseconds;
  readonly durationMs: Milliseconds;
  /**
   * F4: the highest index that has committed, or can commit, without a further acknowledgement of the follower.
   * The leader may not have applied it yet, so it must not be taken for a commit index (rule R6).
   */
  readonly index: LogIndex;
}
/** F6: asks a follower to give up its read lease. */
export interface LeaseRecall extends Envelope {
  readonly type: 'leaseRecall';
}
/** F6: the sender has ended its read lease, and ignores the grants for all earlier requests. */
export interface LeaseReturn extends Envelope {
  readonly type: 'leaseReturn';
  /** When the follower gave up its read lease, on its own clock. */
  readonly returnedAt: Milliseconds;
}

/** Any message between the Raft cores of two peers. */
export type Message =
  | PreVote
  | PreVoteReply
  | Vote
  | VoteReply
  | Heartbeat
  | HeartbeatReply
  | Append
  | AppendReply
  | SnapshotChunk
  | SnapshotReply
  | TimeoutNow
  | ReadIndex
  | ReadIndexReply
  | LeaseGrant
  | LeaseRecall
  | LeaseReturn;

/**
 * The role of a peer in a shard. `leader`: accepts the writes of the shard. `follower`: applies the log of
 * the leader. `candidate`: requests votes, because it has no leader.
 */
export type Role = 'follower' | 'candidate' | 'leader';

/**
 * Timers in milliseconds, except for `drift`. `leaseMs` must be at least three heartbeats, and at most
 * `electionTimeoutMs`. `electionTimeoutMs` and `stepDownMs` are lower limits: they grow by themselves while
 * messages arrive late.
 */
export interface Timers {
  /** Time between two heartbeats of a leader. Default: 50. */
  readonly heartbeatMs: Milliseconds;
  /**
   * How long after each message from the leader a voter guarantees that no new leader commits. Bounds the outage after
   * a crash. Default: 150.
   */
  readonly leaseMs: Milliseconds;
  /** A follower campaigns after a random silence of one to two times this value. Default: 300. */
  readonly electionTimeoutMs: Milliseconds;
  /** A leader steps down this long after its lease has expired. Default: 600. */
  readonly stepDownMs: Milliseconds;
  /**
   * Largest deviation of a lease clock from real time, as a fraction from 0 to less than 0.5. Default: 0.1.
   */
  readonly drift: number;
}

/** Limits of the queues of a Raft core. */
export interface Limits {
  /** Bytes of entries in one `append`. A larger entry is sent alone. */
  readonly appendBytesMax: number;
  /** R3: bytes of entries that one follower has not acknowledged. */
  readonly inflightBytesMax: number;
  /** R3: messages with entries that one follower has not acknowledged. */
  readonly inflightMessagesMax: number;
  /** R8: bytes of uncommitted entries. Above this limit, the leader refuses proposals. */
  readonly uncommittedBytesMax: number;
  /** R11, R12: bytes of entries, summed over all shards, that stay in memory although they could be read from a disk. */
  readonly memoryBytesMax: number;
  /** A follower with more bytes than this of committed but unapplied entries reports `isReplaying` (rule G9). */
  readonly replayBytesMax: number;
  /** Up to this log size, summed over all shards, a new process always gets entries, not a snapshot (rule S6). */
  readonly joinReplayBytesMin: number;
  /** Read barriers pending on one peer, including those forwarded by other peers. */
  readonly readsMax: number;
}

/** Prints a decision and its reason, for `NODE_DEBUG=holdfast`. The line must not contain keys, values or secrets. */
export type Debug = (line: string) => void;

/** Options of a Raft core, and the state recovered from storage. */
export interface RaftOptions {
  /** Overrides individual values of `LIMITS`. */
  readonly limits?: Partial<Limits>;
  readonly id: MemberId;
  /** The durable log. The content of the snapshot before it is already applied. */
  readonly log: Log;
  readonly timers: Timers;
  /** Returns a random number, uniform in [0, 1). */
  readonly random: () => number;
  /** Returns the encoded timestamps for heartbeats and a new leader's no-op entry (rule D3). Default: no bytes. */
  readonly time?: () => Uint8Array;
  /** Whether a leader with a lease confirms reads without a round of heartbeats. Default: true. */
  readonly leaseReads?: boolean;
  /** E16: whether this process is `leader` or one of its standbys, and can do with few heartbeats. Default: false. */
  readonly allowsRest?: (leader: MemberId) => boolean;
  /** F11: whether a follower is a standby of this leader, and the leader has a commit page. Default: false. */
  readonly sharesPageWith?: (follower: MemberId) => boolean;
  readonly debug?: Debug | undefined;
  /** For `debug`: returns the name of a process that the configuration does not list. */
  readonly nameOf?: (id: MemberId) => string | undefined;
  /** For `debug`: returns what the driver knows about a voter that does not reply, such as that its disk is full. */
  readonly remarkOn?: (id: MemberId, name: string) => string | undefined;
  /** The current time. */
  readonly now: Milliseconds;
  readonly hardState: HardState;
  /** Whether this voter has restarted, so a leader's lease may rely on acknowledgements it has forgotten (rule E5). */
  readonly restarted: boolean;
  /** A time by which every earlier process with this id had certainly exited (rule E5). Default: `now`. */
  readonly startedAt?: Milliseconds;
  /**
   * The term that this peer led at an earlier shutdown, if no other process's lease relied on it then. If the stored
   * term is still the same, the peer need not wait for leases to expire after its restart (rule E15).
   */
  readonly settledTerm?: Term | undefined;
  /** P1: whether the driver reports normal entries as durable before they are synced. Default: false. */
  readonly unsynced?: boolean;
  /** Whether a power failure may have removed acknowledged entries from `log` (rule P2). Default: false. */
  readonly incomplete?: boolean;
}

/** The result of a `readIndex` call. */
export interface ReadState {
  readonly id: number;
  /**
   * The read may run when this index is applied. -1: the leader changed or is unknown, so the caller must ask
   * again.
   */
  readonly index: LogIndex;
}

/** A change of the read lease of this peer. */
export interface ReadLeaseChange {
  /**
   * When the lease expires, or 0. While nonzero, the keys that new entries change must be marked dirty, which blocks
   * local reads of them (rule F3).
   */
  readonly until: Milliseconds;
  /**
   * If set, no key may be read locally until this index is applied, and the tracking of keys changed by later entries
   * starts afresh (rule F4).
   */
  readonly boundIndex: LogIndex | undefined;
}

/**
 * The work that results from one or more inputs, returned by `ready()`. The driver does it in the order of the
 * fields, and only then advances the native log.
 */
export interface Ready {
  /** The new lease expiry, to publish before any other step. 0 if there is no lease, undefined if unchanged. */
  readonly leaseUntil: Milliseconds | undefined;
  /**
   * Set if this follower's read lease changed. Before sending any message, the driver must make the change visible to
   * readers, along with the keys that unapplied entries will modify.
   */
  readonly readLease: ReadLeaseChange | undefined;
  /** Set if role, leader or term changed. */
  readonly status: RaftStatus | undefined;
  /** Messages to send immediately. */
  readonly messages: readonly Message[];
  readonly reads: readonly ReadState[];
  /** Followers that need a snapshot. The driver sends one and calls `snapshotSent` or `snapshotFailed`. */
  readonly snapshots: readonly MemberId[];
}

/** The observable state of a member. */
export interface RaftStatus {
  readonly id: MemberId;
  readonly role: Role;
  readonly term: Term;
  /** The leader that accepts requests, or 0 if none is known. */
  readonly leader: MemberId;
  readonly commit: LogIndex;
  readonly applied: LogIndex;
  readonly lastIndex: LogIndex;
  /** E7: before this time, the leader neither commits entries nor serves reads. */
  readonly barrierUntil: Milliseconds;
}

/**
 * Why a proposal was rejected. `busy`: too many bytes are uncommitted, or a leadership transfer or another membership
 * change is in progress.
 */
export type ProposalRefusal = 'notLeader' | 'busy';

/**
 * S3: how the driver handles a complete snapshot. `refused`: it drops the snapshot. `keepLog`: it loads the
 * snapshot and keeps later log entries. `dropLog`: it also removes the whole log, in the same durable step.
 */
export type SnapshotVerdict = 'refused' | 'keepLog' | 'dropLog';

/** What a leader knows about one follower. */
export interface FollowerStatus {
  readonly id: MemberId;
  /** Whether the follower is a voter. */
  readonly votes: boolean;
  /** The highest index known to be durable on the follower. */
  readonly match: LogIndex;
  readonly state: 'probe' | 'replicate' | 'snapshot';
  /** I4: the follower lost acknowledged data, and no longer counts for commits. */
  readonly lostState: boolean;
  /** H7: the follower has dropped its data, and needs a snapshot that is not older than its commit index. */
  readonly lacksData?: boolean;
  /** The follower has a large backlog of unapplied entries, which it would have to apply before leading (rule G9). */
  readonly isReplaying: boolean;
}
