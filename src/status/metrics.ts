/** The metrics that extend the status, and those that the diagnosis reads. `StoreMetrics` contains them. */
import type { Histogram } from '../base/histogram.ts';
import type { MaxMemoryPolicy, ReadCounts } from '../native/addon.ts';
import type { ShardStatus, StoreStatus } from './status.ts';

/** Metrics for the data in this process's memory. With `copies`, they cover only the shards it hosts. */
export interface KeyspaceMetrics {
  /** Number of keys, including expired keys that are not yet removed. */
  readonly keys: number;
  /** Number of keys with an expiry. */
  readonly expires: number;
  /** Bytes of keys, values and their tables. */
  readonly memoryBytes: number;
  /** The limit on `memoryBytes`, or 0 if there is none. */
  readonly maxMemory: number;
  readonly maxMemoryPolicy: MaxMemoryPolicy;
  /**
   * With `copies` and `maxMemory`: the size of this process's largest shard and the per-shard budget, in bytes. A shard
   * can exhaust its budget while `memoryBytes` is far below `maxMemory`.
   */
  readonly largestShard?: { readonly usedBytes: number; readonly budgetBytes: number } | undefined;
  /** Number of keys removed because they expired. */
  readonly expiredKeys: number;
  /** Number of keys evicted because of `maxMemory`. */
  readonly evictedKeys: number;
  /** Number of reads that found their key. */
  readonly hits: number;
  /** Number of reads that did not find their key. */
  readonly misses: number;
}

/** The state of a shard on this peer. */
export interface ShardMetrics extends ShardStatus {
  /** Number of successful elections this peer has seen since its first leader, including leadership transfers. */
  readonly elections: number;
  /** Number of `failover` events without `isPlanned`: the leader was lost, and did not hand over or close. */
  readonly unplannedFailovers: number;
  /** This process's linearizable read counts. Only `barrier` reads had to wait for the network. */
  readonly reads: ReadCounts;
  /** On the leader: how many log entries each follower is behind, by name. Otherwise empty. */
  readonly lag: Readonly<Record<string, number>>;
  /** With `copies`: the shard's size, if this process hosts it. */
  readonly data?: ShardData | undefined;
}

/** The size of one shard. Every host reports the same values, so count each shard only once when summing. */
export interface ShardData extends Pick<KeyspaceMetrics, 'keys' | 'memoryBytes'> {}

/** Status and metrics for a store with `dir` or `peers`. */
export interface ClusterMetrics extends StoreStatus {
  /**
   * False until all shards have had a leader, while the `quorum` event reports a loss, and after a fault. With
   * `copies`, shards other than 0 count only as in that event.
   */
  readonly hasQuorum: boolean;
  /** With `copies`: the shards for which the `shardQuorum` event has reported a loss. */
  readonly unavailableShards: readonly number[];
  /** Whether the disk has no space for the log. */
  readonly isDiskFull: boolean;
  /** Empty before the shards are open, after a fault, and if their threads do not reply within 5 s. */
  readonly shards: readonly ShardMetrics[];
  /** Upper bound on how stale this peer's data is, in milliseconds. Absent if unknown. */
  readonly stalenessMs?: number | undefined;
  /** Bytes queued for sending to other peers. */
  readonly sendQueueBytes: number;
  /** Commit latency on leaders: from proposing a log entry until a majority has stored it. */
  readonly commit: Histogram;
  /** Log fsync latency. One sync can cover several shards. Empty without `dir`. */
  readonly fsync: Histogram;
  /** How long shards were unavailable, as reported by the `failover` event. */
  readonly failover: Histogram;
  /** How long snapshots took to write. */
  readonly snapshotSave: Histogram;
  /** How long snapshots took to load, at startup or from a leader. */
  readonly snapshotLoad: Histogram;
}
