/** The messages between the threads of one peer. */

import type { MessagePort } from 'node:worker_threads';
import type { Durations } from '../base/histogram.ts';
import type { BootstrapRecord, SettledTerms, StoredIdentity } from '../disk/identity.ts';
import type { SiblingRequest } from '../engine/engine.ts';
import type { MemberReply, MemberRequest } from '../engine/member-requests.ts';
import type { NativeAbandoned } from '../native/addon.ts';
import type { SecretKeys } from '../net/secret-keys.ts';
import type { TlsMaterial } from '../net/tls.ts';
import type { WorkerSettings } from '../options/open.ts';
import type { Electorate } from '../raft/quorum.ts';
import type { EntryId, MemberId, RaftStatus } from '../raft/types.ts';
import type { ShardId } from '../requests/route.ts';
import type { DiskWait } from '../status/disk-stall.ts';
import type { StoreEvents } from '../status/events.ts';
import type { PeerInfo } from '../status/opening.ts';
import type { Work } from '../status/progress.ts';
import type { RespPort, ShardStatus, StoreStatus, VersionStatus } from '../status/status.ts';
import type { Target } from './archive/archive.ts';
import type { ShardProgress } from './archive/layout.ts';
import type {
  PartialModeEvent,
  PartialModeNotice,
  PartialModeRequest,
  PartialModeState,
  PartialModeVoteState,
} from './partial-protocol.ts';
import type { ShardTimings } from './timings.ts';
import type { Unlisted } from './transport.ts';

/** The threads that send requests. Each has its own request ids and its own reply queue in the mailbox. */
export const CallerId = { application: 0, respWorker: 1 } as const;
export type CallerId = number;

/** A range of consecutive requests that failed without a reply. */
export interface Abandoned extends Omit<NativeAbandoned, 'caller'> {
  /** Identifies the shard and its members in the error message. Set if calls to other shards can still succeed. */
  readonly where?: string | undefined;
  /** For `NO_QUORUM`: the cause, if it is something other than an unreachable majority. */
  readonly reason?: string | undefined;
  /** For `NO_QUORUM`: what the operator can do to restore the majority. */
  readonly remedy?: string | undefined;
  /** Which log cannot be written at the moment, and why. */
  readonly stall?: string | undefined;
}

/** A per-shard message from a calling thread to the shard worker. Writes use `app/mailbox.ts` instead. */
export type ToShard =
  | PartialModeRequest
  /** Cancels these writes. A write that has not been sent yet will never take effect. */
  | {
      readonly type: 'withdraw';
      readonly shard: ShardId;
      readonly caller: CallerId;
      readonly ids: readonly number[];
    }
  | { readonly type: 'barrier'; readonly shard: ShardId }
  | { readonly type: 'compact'; readonly shard: ShardId };

/** The functions of the shard worker, which other threads call through a `ThreadLink`. */
export interface WorkerCalls {
  /** Returns the status and the size of the send queues. Throws `NOT_READY` until the shards are open. */
  status(): OpenedStatus & { readonly sendQueueBytes: number };
  /** Returns the answers of the other processes of this directory, or of the store (rule W8). */
  askSiblings(request: SiblingRequest): Promise<readonly unknown[]>;
  /** Resolves once the other processes have this process's subscriber counts, or are late (rule W8). */
  confirmSubscribers(): Promise<void>;
  /** Returns the role and voting status of this process in each open shard. */
  voteStates(): readonly ShardVoteState[];
  /** Asks the leader of shard 0 for a membership change. */
  changeMembers(request: MemberRequest): Promise<MemberReply>;
  /** Starts a leadership transfer. Returns false if this peer does not lead the shard, or no peer can take over. */
  transfer(shard: ShardId, to: MemberId | undefined): boolean;
  /** Installs new TLS certificates. */
  setTls(tls: TlsMaterial): void;
  /** Announces the address of the RESP server, or undefined when the server is about to close. */
  setResp(resp: RespPort | undefined): void;
  /**
   * Called once all shards have caught up. Resolves when this process is a voter, or is not in line to become one (C13),
   * and has the subscriber counts (W8). `standbys` is how many open processes are expected to connect to its directory socket.
   */
  waitUntilJoined(standbys: number): Promise<void>;
  /**
   * Makes this in-memory replica take over the identity and log files in its data directory, now that it has the
   * directory lock (rule W3). Resolves to undefined on success, or to the reason why it remains a replica.
   * `previousRunId` is the run that had the lock last, if the lock file names it.
   */
  promote(setup: WorkerSetup, previousRunId: string | undefined): Promise<Failure | undefined>;
  /**
   * Demotes this member so that it can release the directory lock (rule W7). Resolves once the worker has closed its
   * files and runs as a replica.
   */
  handOver(setup: WorkerSetup): Promise<void>;
  /**
   * Makes disk writes fail instead of retrying on a full disk or another resource shortage, because the store is
   * closing. Unlike most calls, this is handled immediately even during `promote`.
   */
  stopWaiting(): void;
  /** Updates, for the status, which options differ between the processes that share the directory (rule I7). */
  setOptionDifferences(differences: readonly string[]): void;
  /** Rewrites the `identity` file after it was deleted or damaged (rule S12). */
  restoreIdentity(): void;
  /** First step of `close()`. Resolves once leadership is transferred where possible and no request is pending. */
  drain(): Promise<void>;
  /**
   * Waits until the cluster no longer needs this process (rule C12). Resolves to undefined if exiting is safe, and
   * otherwise to the reason why it is not.
   */
  leave(timeoutMs: number): Promise<UnsafeClose | undefined>;
  /** Polled on close: samples the search for damaged files and their replacement (rules S9, S10), until both are over. */
  replaceDamage(isFirst: boolean): readonly Work[];
  /** Polled after a fault: the first call starts saving the memory into the rescue file in `dir` (rule S11). */
  rescue(dir: string): RescueProgress;
  /** Uploads the last writes to the archive on close (rule B8). Resolves to the reason if the upload is incomplete. */
  uploadFinalWrites(timeoutMs: number, isLastCopy: boolean): Promise<string | undefined>;
  /** Faults the store because another thread has failed. */
  fault(failure: Fault): void;
  /** Shuts the worker down. The worker posts `stopped` before it exits. */
  stop(): void;
}

/** How much of the rescue file is written. */
export interface RescueProgress {
  readonly bytes: number;
  /** Set once the rescue has succeeded or failed. */
  readonly outcome?: { readonly failure: string | undefined };
}

/** Why the cluster still needs a process that is about to exit. */
export interface UnsafeClose {
  readonly reason: string;
  /** C19: set if no other process is known to have the data. */
  readonly isLastCopy?: boolean;
}

/** The functions of the application's thread, which the shard worker calls. */
export interface ApplicationCalls {
  /** Answers another process that shares the directory. */
  answerSibling(request: SiblingRequest): unknown;
}

/** Announces that this peer has bootstrapped or joined a cluster, or is restarting in one. */
export interface Bootstrapped {
  readonly type: 'bootstrapped';
  readonly bootstrap: BootstrapRecord;
  /** The id of this process. */
  readonly self: MemberId;
  /** Whether this member is restarting, and so may have forgotten a promise not to vote during a lease (rule E5). */
  readonly restarted: boolean;
  readonly settledTerms?: SettledTerms;
  /** Whether the machine has not rebooted since the store was last open, so its wall clock can be trusted (rule D3). */
  readonly isSameBoot: boolean;
  /** Whether a power failure may have dropped the last second of the logs (rule P2). */
  readonly incomplete: boolean;
}

/**
 * The voting status of a process in a shard.
 *
 * `voter`: a committed configuration lists it as a voter. `spare`: it has the data but is not in line for a vote,
 * because it is not a member or another process votes under its name. `joining`: it is waiting for the data or for its
 * vote. `nonHost`: with partial replication, the placement table does not assign the shard to this process.
 */
export type VoteState = 'voter' | 'spare' | 'joining' | 'nonHost';

/** The state of a shard that `open()` and `close()` check to decide whether they have to keep waiting. */
export interface ShardVoteState
  extends Pick<RaftStatus, 'id' | 'role' | 'leader' | 'commit'>,
    Electorate,
    PartialModeVoteState {
  readonly shard: ShardId;
  readonly isReady: boolean;
  readonly voteState: VoteState;
  /** Set if this process cannot become a voter because a `peers` option omits it or one of the voters (rule C8). */
  readonly unlisted?: Unlisted;
  /**
   * On a leader: the names of the members that have been disconnected for so long that a non-member may replace them
   * (rule C8).
   */
  readonly givenUp?: readonly string[];
  /**
   * The sequence number of the committed membership (rule C7), or 0 during a membership change. A follower may also
   * learn it from the leader's reports.
   */
  readonly revision: number;
  /** Whether this peer is connected to the leader or to a quorum of the voters. Slow peers count as connected. */
  readonly hasMajority: boolean;
  /** The match index of each follower. Followers learn these from the leader's reports. */
  readonly matches?: readonly (readonly [MemberId, number])[] | undefined;
}

/**
 * The state of one shard, from which the shard worker makes its reports and its decisions. A field that is only for display
 * belongs in `ShardStatus` instead, which `shardStatusOf` fills in.
 */
export interface DriverStatus
  extends RaftStatus,
    ShardVoteState,
    Pick<
      ShardStatus,
      | 'hasLeaderLease'
      | 'hasReadLease'
      | 'silentMs'
      | 'logBytes'
      | 'snapshotIndex'
      | 'usedBytes'
      | 'connectedVoters'
    >,
    PartialModeState {
  /** The index of the last entry that this process has stored, committed or not. */
  readonly durable?: number | undefined;
  /** What the log writes of this process are waiting for. The same in all shards. */
  readonly diskWait?: DiskWait | undefined;
  readonly version: VersionStatus;
  /** On the leader: the voters that are connected and caught up. Empty on other peers. */
  readonly current: readonly MemberId[];
  /** On the leader: the voters with a large backlog of unapplied entries (rule G9). */
  readonly replaying?: readonly MemberId[];
  /** With `backup`: the upload progress of this shard. */
  readonly backup?: ShardBackup | undefined;
}

/** The part of the public status that describes the settings (rule D8). */
export type SettingsStatus = Pick<StoreStatus, 'settings' | 'pendingOptions' | 'unusedArchive'>;

/** The parts of the public status that are available once the shards are open. `id` identifies this process. */
export interface OpenedStatus
  extends Pick<StoreStatus, 'shards' | 'version' | 'backup' | 'optionDifferences'>,
    SettingsStatus,
    Pick<DriverStatus, 'id' | 'moves' | 'storedTable'> {}

/** The backup progress of one shard. */
export interface ShardBackup {
  /** Where backups are uploaded. Undefined until this cluster has its own timeline in the archive. */
  readonly target: Target | undefined;
  /** The last committed entry (`applied`), and the last entry in the archive (`archived`). */
  readonly applied: ShardProgress['applied'];
  readonly archived: EntryId;
  /** The backup lag: how many milliseconds of acknowledged writes may be missing from the archive (RPO). */
  readonly lagMs: number | undefined;
  /** The wall-clock time at which `lagMs` was measured, so that a recipient can account for the report's delay. */
  readonly wallMs: number;
  readonly problem: Failure | undefined;
}

/** What a process with the option `backup` reports about itself. */
export interface BackupReport {
  /** Undefined until the process has read its archive. */
  readonly archiveId: string | undefined;
  /** The cluster of the process. `runId` is set only if the process may write to the archive. */
  readonly clusterId: string | undefined;
  readonly runId: string | undefined;
  /**
   * The `runId` of the process that wrote the archive's newest manifest, if that manifest belongs to this cluster (rule
   * B4).
   */
  readonly writer: string | undefined;
  /** The number of the timeline that this cluster uploads to. */
  readonly timeline: number | undefined;
  /**
   * The number of the newest manifest that the process has read from the backup archive. If the process is configured
   * with a copy of the archive by mistake, this number falls behind its peers' (rule B1).
   */
  readonly manifestNumber: number | undefined;
  /** Why the process is waiting for the archive, while that wait makes progress. Its peers then keep waiting too. */
  readonly progress: string | undefined;
  /**
   * Set while the process is closing. `begun`: it still needs leaders for its pending calls and to leave the cluster.
   * `uploaded`: the archive has every write that the process has acknowledged.
   */
  readonly closing: 'begun' | 'uploading' | 'uploaded' | undefined;
  /** Set when the process abandons its cluster because the archive has newer data (rule B6). */
  readonly outdated: (Failure & { readonly clusterId: string }) | undefined;
}

/** Why `open()` waits for the archive. */
export interface ArchiveWait {
  readonly reason: string;
  /** Whether the wait is making progress, in which case it does not count against `openTimeoutMs`. */
  readonly endsByItself: boolean;
}

/** The fields of {@link DriverStatus} that a leader copies verbatim into its reports. */
export const REPORTED_FIELDS = [
  'shard',
  'term',
  'voters',
  'joint',
  'current',
  'matches',
  'durable',
  'revision',
  'commit',
  'copies',
  'usedBytes',
  'memoryLimit',
  'copying',
  'backup',
] as const;

/** The voters and the version of a shard, as its leader reports them. */
export type ShardReport = Pick<DriverStatus, Exclude<(typeof REPORTED_FIELDS)[number], 'commit'>> & {
  readonly version: Pick<DriverStatus['version'], 'current'>;
  /** The commit index, for processes that do not host the shard. */
  readonly commit?: number;
  /** Set if the leader is about to give up the shard, because it is closing or rebalancing. */
  readonly isResigning?: boolean;
};

export type { PeerInfo };

/** Why a process is waiting for the `peers` option to resolve, or for the processes at those addresses. */
export interface ListWait {
  /** User-facing text: what the process is waiting for (`reason`), and what the user can do about it (`step`). */
  readonly reason: string;
  readonly step: string;
  /**
   * When the wait should be over, in milliseconds since boot. If set, the wait does not count against `openTimeoutMs`.
   */
  readonly untilMs?: number;
}

/** Events of the store that the worker sends with their public fields. */
type Public<Name extends keyof StoreEvents> = Name extends unknown
  ? { readonly event: Name } & StoreEvents[Name][0]
  : never;

/** An event that the store reports to the application. */
export type WorkerEvent =
  | Public<'role' | 'peer' | 'refused' | 'voters' | 'tooFewMembers' | 'move' | 'listFailed' | 'slowEntry'>
  | Public<'disk' | 'directory' | 'directoryFailed' | 'optionsDiffer' | 'snapshotFailed'>
  | Public<'backup' | 'backupFailed' | 'emptyArchive' | 'restore'>
  | { readonly event: 'leader'; readonly shard: ShardId; readonly leader: MemberId; readonly term: number }
  | {
      readonly event: 'failover';
      readonly shard: ShardId;
      readonly leader: MemberId;
      readonly term: number;
      readonly unavailableMs: number;
      readonly isPlanned: boolean;
    }
  | PartialModeEvent
  | { readonly event: 'repair'; readonly path: string }
  | { readonly event: 'rollCall'; readonly shard: ShardId; readonly leader: MemberId }
  /** Why a process without a leader or a vote is waiting for the processes in `peers`. `wait` is undefined afterwards. */
  | { readonly event: 'listWait'; readonly wait: ListWait | undefined }
  | { readonly event: 'archiveWait'; readonly wait: ArchiveWait | undefined }
  /** During `open()`: the work of this process, followed by that of the processes that it may be waiting for. */
  | { readonly event: 'work'; readonly work: readonly Work[] }
  /** A step that `open()` may be waiting for has failed, and will be retried. */
  | { readonly event: 'retry'; readonly reason: string }
  /** Why the active process cannot listen for its standbys, or undefined once it does. */
  | { readonly event: 'socket'; readonly failure: string | undefined }
  /** `close()` has started waiting for a process that can take over the last copy of the data (rule C19). */
  | { readonly event: 'awaitsSuccessor' }
  /** The archive has newer data than the cluster. An open store then faults, while a pending `open()` retries. */
  | { readonly event: 'outdated' };

/** What the shard worker sends besides the replies to {@link WorkerCalls}. */
export type FromWorker =
  /** X7: full disks have begun to block a shard's commits, or no longer do. `fullDisk` describes one of them. */
  | { readonly type: 'space'; readonly shard: ShardId; readonly fullDisk: string | undefined }
  | PartialModeNotice
  | {
      readonly type: 'abandoned';
      readonly shard: ShardId;
      /** The thread that sent these writes. Absent for reads. */
      readonly caller?: CallerId;
      readonly abandoned: readonly Abandoned[];
    }
  /** The oldest `count` pending read barriers have completed, or have failed with `failure`. */
  | {
      readonly type: 'barriers';
      readonly shard: ShardId;
      readonly count: number;
      readonly failure: Failure | undefined;
    }
  /** All processes known to the worker. Sent whenever the list changes. */
  | { readonly type: 'peers'; readonly peers: readonly PeerInfo[] }
  | Bootstrapped
  | { readonly type: 'ready'; readonly shard: ShardId }
  | { readonly type: 'event'; readonly event: WorkerEvent }
  | { readonly type: 'fault'; readonly failure: Fault }
  /** The worker no longer uses the directory or the keyspaces, and is about to exit. `damage` may prevent the next start. */
  | { readonly type: 'stopped'; readonly damage?: string | undefined };

/** Posts a message from a shard to the calling threads. */
export type PostFromShard = (message: FromWorker) => void;

/** An error in a form that can be posted to another thread. */
export interface Failure {
  readonly code: string;
  readonly message: string;
}

/** A failure that may stop the store. */
export interface Fault extends Failure {
  /** Set if the directory or an open file is no longer at its path. */
  readonly isMoved?: true;
  /** See `DamageError.description`. */
  readonly description?: string;
  /** After a bug: its message and stack, from `postableBug`. Only for the application's error, not for events or peers. */
  readonly cause?: unknown;
}

/** The code of a {@link Failure} after which `open()` starts over from the files (rule S8). The application never sees it. */
export const KEYS_DROPPED = 'KEYS_DROPPED';

/** What the shard worker receives at startup: the store's options and the peer's resources. */
export interface WorkerSetup {
  readonly settings: WorkerSettings;
  readonly pid: number;
  /** A random id that changes each time the process starts (rule I3). */
  readonly runId: string;
  /**
   * A time (since boot) at which this process already held the directory lock. The previous process on this directory
   * may have promised a leader not to vote during its lease, but only before this time. The wait for such a promise to
   * expire therefore counts from here, and overlaps with starting the threads and reading the logs (rule E5).
   */
  readonly lockedAtMs: number;
  /** All shards in order, with the ids of their keyspaces. */
  readonly shards: readonly { readonly shard: ShardId; readonly keyspace: number }[];
  /** For each shard, the time (since boot) before which every acknowledged write is known to be applied locally. */
  readonly freshness: Float64Array;
  /** See `LocalShards.watchesStaleness`. */
  readonly watchesStaleness: Uint8Array;
  /** The shared memory for the metrics, by shard. Without it, nothing is measured. */
  readonly timings?: readonly ShardTimings[];
  /** The shared memory in which fsync latency is recorded. */
  readonly syncDurations?: Durations;
  /** The message port to the RESP worker, if there is one. */
  readonly respWorkerPort?: MessagePort | undefined;
  /** The message port through which the worker calls the `peers` option, if that is a function. */
  readonly listPort?: MessagePort | undefined;
  readonly secret?: SecretKeys | undefined;
  readonly tls?: TlsMaterial | undefined;
  /** Whether the files in the directory have lost data. They are replaced once the cluster is working without them. */
  readonly lostData: boolean;
  /** Whether `open()` is pending and can start over, so that rule S8 applies. */
  readonly dropsStaleKeys?: boolean;
  /** Set while another process holds the directory lock. `settings` then describe a replica (rule W1). */
  readonly standbyOf?:
    | { readonly dir: string; readonly identity: StoredIdentity; readonly backup?: WorkerSettings['backup'] }
    | undefined;
}
