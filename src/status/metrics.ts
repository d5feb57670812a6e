/** The metrics that extend the status, and those that the diagnosis reads. `StoreMetrics` contains them. */
import type { Histogram } from '../base/histogram.js';
import type { MaxMemoryPolicy } from '../native/addon.js';
import type { ReadCounts } from '../native/addon-read-lease.js';
import type { ShardStatus, StoreStatus } from './status.js';

/** The data in the memory of this process. With `copies`, these are only the shards that it holds. */
export interface KeyspaceMetrics {
  /** Number of keys, including expired keys that are not yet removed. */
  readonly keys: number;
  /** Number of keys with an expiry. */
  readonly expires: number;
  /** Bytes of keys, values and their tables. */
  readonly memoryBytes: number;
  /** The limit of `memoryBytes`, or 0 if there is none. */
  readonly maxMemory: number;
  readonly maxMemoryPolicy: MaxMemoryPolicy;
  /**
   * With `copies` and a limit: the bytes of the largest shard in this process, and the part of `maxMemory` that each shard
   * may use. A shard can reach its part while `memoryBytes` is far below `maxMemory`.
   */
  readonly largestShard?: { readonly usedBytes: number; readonly budgetBytes: number } | undefined;
  /** Number of keys removed because they expired. */
  readonly expiredKeys: number;
  /** Number of keys removed because of the limit. */
  readonly evictedKeys: number;
  /** Number of reads that found their key. */
  readonly hits: number;
  /** Number of reads that did not find their key. */
  readonly misses: number;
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
export interface ShardData extends Pick<KeyspaceMetrics, 'keys' | 'memoryBytes'> {}

/** The status of a store with a log, and its measurements. */
export interface ClusterMetrics extends StoreStatus {
  /**
   * False before all shards have had a leader, while the event `quorum` reports a loss, and after a fault. With `copies`,
   * other shards than 0 count only as in that event.
   */
  readonly hasQuorum: boolean;
  /** With `copies`: the shards for which the event `shardQuorum` has reported a loss. */
  readonly unavailableShards: readonly number[];
  /** Whether the disk has no space for the log. */
  readonly isDiskFull: boolean;
  /** Empty before the shards are open, after a fault, and if their threads do not reply within 5 s. */
  readonly shards: readonly ShardMetrics[];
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
