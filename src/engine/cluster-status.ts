/** What a store with a log reports about its shards and its cluster. */
import type { BackupStatus } from '../archive/options.js';
import type { Histogram } from '../base/histogram.js';
import type { PeerStatus } from '../events.js';
import type { ReadCounts } from '../native/addon-read-lease.js';
import type { ShardStatus } from './engine.js';
import type { MoveProgress } from './moves.js';

/** The cluster version as one peer sees it. See docs/operations/members.md in the repository. */
export interface VersionStatus {
  /** The version in use. Releases without it cannot join the cluster. */
  readonly current: number;
  /** The newest version that this process or a connected one supports. */
  readonly available: number;
  /** The peers that prevent the rise to `available`. Empty if this version is in use. */
  readonly blockedBy: readonly { readonly name: string; readonly reason: string }[];
  /** Unix time in milliseconds at which the rollback window ends. Missing if no window has begun. */
  readonly rollbackUntilMs?: number;
}

/** The change of one copy of a shard, in a cluster with `copies`. */
export interface MoveStatus extends MoveProgress {
  readonly shard: number;
  /** The member that loses its copy. Missing if the shard gains a copy. */
  readonly from?: string | undefined;
  /** The member that receives a copy. Missing if the shard loses one, because there are fewer members than `copies`. */
  readonly to?: string | undefined;
  /** Whether the move has begun. Otherwise it is planned, and can still change. */
  readonly isRunning: boolean;
}

/** The snapshots of a shard since this peer was opened. */
export interface SnapshotCounts {
  /** Number of started snapshots. */
  readonly count: number;
  /** Number of failures since the last success. */
  readonly failures: number;
  /** Duration of the last snapshot, or -1. */
  readonly lastMs: number;
  /** Time since the running snapshot began, or -1. */
  readonly runningMs: number;
}

/** The state of a shard on this peer. */
export interface ShardMetrics extends ShardStatus {
  /** Number of elections with a winner that this peer has seen after its first leader, including transfers. */
  readonly elections: number;
  /** The linearizable reads of this process. Those with `barrier` have waited for the network, the others have not. */
  readonly reads: ReadCounts;
  /** On the leader: the number of log entries that each follower lacks, by name. Otherwise empty. */
  readonly lag: Readonly<Record<string, number>>;
  /** With `copies`, for a shard that this process holds. */
  readonly data?: ShardData | undefined;
}

/** The size of one shard. It is the same in each process that holds the shard, so a sum must count each shard once. */
export interface ShardData {
  /** Number of keys, including expired keys that are not yet removed. */
  readonly keys: number;
  /** Bytes of keys, values and their tables. */
  readonly memoryBytes: number;
}

/** The metrics of a cluster with spread data. */
export interface SpreadMetrics {
  /** The option `copies`. */
  readonly copies: number;
  /** The running and the planned moves. Missing if the threads of the shards do not reply. */
  readonly moves: readonly MoveStatus[] | undefined;
  /** The shards for which the event `shardQuorum` has reported a loss. */
  readonly unavailableShards: readonly number[];
}

/** The metrics of the log and of the cluster. */
export interface ClusterMetrics {
  /**
   * False before all shards have had a leader, while the event `quorum` reports a loss, and after a fault. With `copies`,
   * other shards than 0 count only as in that event.
   */
  readonly hasQuorum: boolean;
  /** The uploads to the archive, as in the status. Missing without the option `backup`. */
  readonly backup?: BackupStatus | undefined;
  /** Missing without `copies`. */
  readonly spread?: SpreadMetrics | undefined;
  /** Whether the disk has no space for the log. */
  readonly isDiskFull: boolean;
  /** All members and the connected replicas. */
  readonly peers: readonly PeerStatus[];
  /** Empty before the shards are open, after a fault, and if their threads do not reply within 5 s. */
  readonly shards: readonly ShardMetrics[];
  /** The cluster version. Missing if `shards` is empty. */
  readonly version?: VersionStatus | undefined;
  /** The greatest possible age of this peer's data in milliseconds. Missing if it is unknown. */
  readonly stalenessMs?: number | undefined;
  /** Bytes that wait to be sent to other peers. */
  readonly sendQueueBytes: number;
  /** On leaders: the time from the proposal of a log entry until a majority has stored it. */
  readonly commit: Histogram;
  /** The time of each sync of written log entries, which can cover several shards. Empty without `dir`. */
  readonly fsync: Histogram;
  /** The time for which a shard was unavailable, as in the event `failover`. */
  readonly failover: Histogram;
  /** The time to write a snapshot. */
  readonly snapshotSave: Histogram;
  /** The time to load a snapshot, at the start or from a leader. */
  readonly snapshotLoad: Histogram;
}
