/** The messages between the threads of one peer. */

import type { MessagePort } from 'node:worker_threads';
import type { Target } from '../archive/archive.js';
import type { ShardMarks } from '../archive/layout.js';
import type { Durations } from '../base/histogram.js';
import type { MemberReply, MemberRequest } from '../engine/member-requests.js';
import type { ShardId } from '../engine/router.js';
import type { StoreEvents } from '../events.js';
import type { FoundingRecord, SettledTerms, StoredIdentity } from '../log/identity.js';
import type { NativeAbandoned } from '../native/addon-log.js';
import type { TlsMaterial } from '../net/tls.js';
import type { WorkerSettings } from '../options/open.js';
import type { Electorate } from '../raft/quorum.js';
import type { MemberId, RaftStatus, SnapshotMark } from '../raft/types.js';
import type { PeerInfo } from '../status/opening.js';
import type { RespPort, ShardStatus, StoreStatus, VersionStatus } from '../status/status.js';
import type {
  SpreadEvent,
  SpreadNotice,
  SpreadRequest,
  SpreadStanding,
  SpreadState,
} from './spread-protocol.js';
import type { ShardTimings } from './timings.js';
import type { Unlisted } from './transport.js';

/** The threads that send requests. Each has its own request ids, and its own queue of replies in the mailbox. */
export const CallerId = { application: 0, respWorker: 1 } as const;
export type CallerId = number;

/** Consecutive requests that get no reply. */
export interface Abandoned extends Omit<NativeAbandoned, 'caller'> {
  /** Names the shard and its members, if calls to other shards can still succeed. */
  readonly where?: string | undefined;
  /** For `NO_QUORUM`: what has happened, if that is not a missing majority of the peers. */
  readonly reason?: string | undefined;
  /** For `NO_QUORUM`: what brings the majority back. */
  readonly remedy?: string | undefined;
}

/** From a calling thread to the shard worker, about one shard. Writes use the mailbox instead (`app/mailbox.ts`). */
export type ToShard =
  | SpreadRequest
  /** The callers have cancelled these writes. Those that are not sent yet have no effect. */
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
  /** Returns the status, and the bytes that wait to be sent to other peers. Throws `NOT_READY` before the shards are open. */
  status(): OpenedStatus & { readonly sendQueueBytes: number };
  /** W8: returns the metrics of the other processes of the directory. */
  siblingMetrics(): Promise<readonly unknown[]>;
  /** Returns the place of this process in each open shard. */
  standings(): readonly ShardStanding[];
  /** Requests a change of the members from the leader of shard 0. */
  changeMembers(request: MemberRequest): Promise<MemberReply>;
  /** Transfers the leadership of a shard. Returns false if this peer does not lead it, or if no peer can take over. */
  transfer(shard: ShardId, to: MemberId | undefined): boolean;
  /** The certificates have changed. */
  setTls(tls: TlsMaterial): void;
  /** The port for Redis clients is open, or about to close. */
  setResp(resp: RespPort | undefined): void;
  /** This peer has caught up in all shards. */
  caughtUp(): void;
  /** C13: resolves when this process has its vote, or when none is due to it. */
  joined(): Promise<void>;
  /** W3: this process has got the lock of its directory, and continues as the member. Returns why it remains a replica. */
  takeOver(setup: WorkerSetup): Promise<Failure | undefined>;
  /** I7: this process is about to release the lock. Resolves when it has closed its files, and continues as a replica. */
  handOver(setup: WorkerSetup): Promise<void>;
  /** The store is closing, so writes must fail during a shortage instead of waiting. Also handled during a take-over. */
  stopWaiting(): void;
  /** I7: the differences to the other processes of the directory have changed. They are part of the status. */
  setOptionDifferences(differences: readonly string[]): void;
  /** I8: the file with the identity was deleted, and has to be written again. */
  restoreIdentity(): void;
  /** W3: the take-over has failed for this reason, which calls report until another process has the lock. */
  declined(reason: string): void;
  /** The store closes. Resolves when this peer leads no shard and has no pending request. */
  drain(): Promise<void>;
  /** C12: waits until the cluster can do without this process. Returns why it exits although the cluster needs it. */
  leave(isShared: boolean, timeoutMs: number): Promise<string | undefined>;
  /** B8: makes the last uploads of a process that closes. Returns the reason if some are missing. */
  flush(timeoutMs: number, isLastCopy: boolean): Promise<string | undefined>;
  /** Another thread has failed, so the store is faulted. */
  fault(failure: Failure): void;
  /** Ends the worker, which first sends the notice `stopped`. */
  stop(): void;
}

/** The functions of the application's thread, which the shard worker calls. */
export interface ApplicationCalls {
  /** Returns the metrics of this process alone. */
  metrics(): unknown;
}

/** This peer belongs to a cluster. */
export interface Founded {
  readonly type: 'founded';
  readonly founding: FoundingRecord;
  /** The id of this process. */
  readonly self: MemberId;
  /** Rule E5: whether this incarnation ran before. */
  readonly restarted: boolean;
  readonly settledTerms?: SettledTerms;
  /** Rule D3: whether the system has not restarted since the last run. */
  readonly isSameBoot: boolean;
  /** Rule P2: whether the logs may lack their last second. */
  readonly incomplete: boolean;
}

/**
 * The place of a process in a shard. `voter`: its vote is committed. `spare`: it has the data, and no vote is due to it,
 * because it is no member or another process votes under its name. `joining`: it waits for the data or for its vote.
 * `guest`: the placement table does not name the process for this shard.
 */
export type Standing = 'voter' | 'spare' | 'joining' | 'guest';

/** What `open()` and `close()` wait for. */
export interface ShardStanding
  extends Pick<RaftStatus, 'id' | 'role' | 'leader' | 'commit'>,
    Electorate,
    SpreadStanding {
  readonly shard: ShardId;
  readonly ready: boolean;
  readonly standing: Standing;
  /** For a spare: why the list of peers keeps it from getting a vote, if it does (rule C8). */
  readonly unlisted?: Unlisted;
  /** On a leader: the names of the members that a spare may replace, if there are any (rule C8). */
  readonly givenUp?: readonly string[];
  /** The revision of the committed members (rule C7), or 0 while they change. A follower also learns it from reports. */
  readonly revision: number;
  /** Whether this peer is connected to the leader, or to a quorum of the voters. A slow peer still counts. */
  readonly hasMajority: boolean;
  /** The last index that each follower has stored. Other peers than the leader know it from its reports. */
  readonly matches?: readonly (readonly [MemberId, number])[] | undefined;
}

/**
 * The state of one shard, from which the shard worker makes its reports and its decisions. A field that is only for display
 * belongs in `ShardStatus` instead, which `shardStatusOf` fills in.
 */
export interface HostStatus
  extends RaftStatus,
    ShardStanding,
    Pick<
      ShardStatus,
      'leased' | 'hasReadLease' | 'silentMs' | 'logBytes' | 'snapshotIndex' | 'usedBytes' | 'connectedVoters'
    >,
    SpreadState {
  /** The last entry of the log that this process has stored, committed or not. */
  readonly durable?: number | undefined;
  readonly version: VersionStatus;
  /** On the leader: the voters that are connected and have almost the whole log. Empty on other peers. */
  readonly current: readonly MemberId[];
  /** On the leader: the voters that still have to apply many entries (rule G9). */
  readonly replaying?: readonly MemberId[];
  /** With `backup`: the uploads of this shard. */
  readonly backup?: ShardBackup | undefined;
}

/** The parts of the public status that exist as soon as the shards are open. `id` is that of this process. */
export interface OpenedStatus
  extends Pick<StoreStatus, 'shards' | 'version' | 'backup' | 'optionDifferences'>,
    Pick<HostStatus, 'id' | 'moves' | 'storedTable'> {}

/** How far the uploads of a shard have come. */
export interface ShardBackup {
  /** Undefined while the cluster owns no timeline. */
  readonly target: Target | undefined;
  /** The last entry that is committed, and the last one that is in the archive. */
  readonly applied: ShardMarks['applied'];
  readonly archived: SnapshotMark;
  /** See `BackupStatus.ageMs`. */
  readonly ageMs: number | undefined;
  /** When `ageMs` was measured, by the wall clock. Another process learns from it how long the report has travelled. */
  readonly wallMs: number;
  readonly problem: Failure | undefined;
}

/** What a process with the option `backup` reports about itself. */
export interface BackupReport {
  /** Undefined until it has read its archive. */
  readonly archiveId: string | undefined;
  /** Its cluster, and its run if it may write to the archive. */
  readonly clusterId: string | undefined;
  readonly runId: string | undefined;
  /** The run that has stored the newest status, if it belongs to that cluster (rule B4). */
  readonly writer: string | undefined;
  /** The timeline that its cluster owns there. */
  readonly timeline: number | undefined;
  /** The number of the newest status that it has read in that timeline. A copy of the archive falls behind it (rule B1). */
  readonly statusNumber: number | undefined;
  /** Why it waits for the archive, if that makes progress. The others then keep waiting, too. */
  readonly progress: string | undefined;
  /**
   * Set when it closes. With `begun`, it still needs leaders for its calls and its departure. With `uploaded`, the archive has
   * all that it has acknowledged.
   */
  readonly closing: 'begun' | 'uploading' | 'uploaded' | undefined;
  /** Set when it gives its cluster up, because the archive has more (rule B6). */
  readonly outdated: (Failure & { readonly clusterId: string }) | undefined;
}

/** Why `open()` waits for the archive. */
export interface ArchiveWait {
  readonly reason: string;
  /** Whether the wait makes progress. It then does not count against `openTimeoutMs`. */
  readonly endsByItself: boolean;
}

/** The fields of its state that a leader reports unchanged. */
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
export type ShardReport = Pick<HostStatus, Exclude<(typeof REPORTED_FIELDS)[number], 'commit'>> & {
  readonly version: Pick<HostStatus['version'], 'current'>;
  /** The commit index, for processes that lack the shard. */
  readonly commit?: number;
};

export type { PeerInfo };

/** Why a process waits for the list of peers or for the processes in it. */
export interface ListWait {
  /** What it waits for, and what the user can do. */
  readonly reason: string;
  readonly step: string;
  /** Set if the wait ends by itself at this time of the lease clock. It then does not count against `openTimeoutMs`. */
  readonly untilMs?: number;
}

/** Events of the store that the worker sends with their public fields. */
type Public<Name extends keyof StoreEvents> = Name extends unknown
  ? { readonly event: Name } & StoreEvents[Name][0]
  : never;

/** An event that the store reports to the application. */
export type HostEvent =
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
    }
  | SpreadEvent
  | { readonly event: 'repair'; readonly path: string }
  | { readonly event: 'rollCall'; readonly shard: ShardId; readonly leader: MemberId }
  /** What a process without a leader or a vote expects of the listed processes. Undefined when that wait is over. */
  | { readonly event: 'listWait'; readonly wait: ListWait | undefined }
  | { readonly event: 'archiveWait'; readonly wait: ArchiveWait | undefined }
  /** C19: `close()` has begun to wait for a process that can take over the last copy of the data. */
  | { readonly event: 'awaitsSuccessor' }
  /** The archive has more than the cluster. A fault follows, but a process that is still opening starts again instead. */
  | { readonly event: 'outdated' };

/** What the shard worker sends besides the replies to {@link WorkerCalls}. */
export type FromWorker =
  | SpreadNotice
  | {
      readonly type: 'abandoned';
      readonly shard: ShardId;
      /** The thread that has sent these writes. Missing for reads. */
      readonly caller?: CallerId;
      readonly abandoned: readonly Abandoned[];
    }
  /** The first `count` pending barriers have ended or failed. */
  | {
      readonly type: 'barriers';
      readonly shard: ShardId;
      readonly count: number;
      readonly failure: Failure | undefined;
    }
  /** The processes that the worker knows. Sent after each change. */
  | { readonly type: 'peers'; readonly peers: readonly PeerInfo[] }
  | Founded
  | { readonly type: 'ready'; readonly shard: ShardId }
  | { readonly type: 'event'; readonly event: HostEvent }
  | { readonly type: 'fault'; readonly failure: Failure }
  /** The worker no longer uses the directory or the keys, and is about to end. */
  | { readonly type: 'stopped' };

/** Sends a message of a shard to the threads of its callers. */
export type PostFromShard = (message: FromWorker) => void;

/** An error that is sent to another thread. */
export interface Failure {
  readonly code: string;
  readonly message: string;
}

/** What the shard worker receives at its start: the options of the store, and the peer's resources. */
export interface WorkerSetup {
  readonly settings: WorkerSettings;
  /** The random id of this start of the process (rule I3). */
  readonly runId: string;
  /**
   * When this process had the lock of its directory, by the lease clock. No earlier run can have promised anything
   * since then (rule E5). Most of that promise has passed when the threads have started and read their logs.
   */
  readonly lockedAtMs: number;
  /** All shards in order, with the ids of their keyspaces. */
  readonly shards: readonly { readonly shard: ShardId; readonly keyspace: number }[];
  /** For each shard, until when the memory of this process is known to be complete, by the lease clock. See `freshness.ts`. */
  readonly freshness: Float64Array;
  /** The shared memory for the metrics, by shard. Without it, nothing is measured. */
  readonly timings?: readonly ShardTimings[];
  /** The shared memory for the latency of syncs. */
  readonly syncDurations?: Durations;
  /** The port to the worker for Redis clients, if there is one. */
  readonly respPort?: MessagePort | undefined;
  /** The port through which the worker calls the option `peers`, if that is a function. */
  readonly listPort?: MessagePort | undefined;
  readonly secret?: string | undefined;
  readonly tls?: TlsMaterial | undefined;
  /** Whether the files in the directory lack data. They are replaced when the cluster works without them. */
  readonly lostData: boolean;
  /** Set while another process has the lock of the directory. `settings` are then those of a replica (rule W1). */
  readonly joined?:
    | { readonly dir: string; readonly identity: StoredIdentity; readonly backup?: WorkerSettings['backup'] }
    | undefined;
}
