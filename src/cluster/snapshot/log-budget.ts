import { limits } from '../../base/limits.ts';
import type { ShardId } from '../../requests/route.ts';
import type { Allowance } from '../shard/compaction.ts';
import { replayBytesMax, replayMsMax } from './replay-cost.ts';

/** What a shard has recorded about its log at its last tick. */
export interface LogUsage {
  /** The size of the entries after the last snapshot. */
  bytes: number;
  /** The part of `bytes` that a snapshot would cover. 0 if the shard cannot take one now. */
  coverableBytes: number;
  /** The time that a snapshot would save the next start. 0 if the shard cannot take one now. */
  coverableMs: number;
  /** On the leader: how many bytes of entries the slowest follower is behind. */
  lagBytes: number;
  /** Like `lagBytes`, without replicas. */
  memberLagBytes: number;
  /** 1 while the shard takes a snapshot, and otherwise 0. */
  saves: number;
  /** The keyspace's memory usage. */
  dataBytes: number;
}

/** With this many snapshots running, a requested or post-upgrade snapshot waits. Each needs threads and buffers. */
const SAVES_MAX = 2;

/** Logs that grow by this share of their budget between two maintenance passes need frequent passes. */
const FAST_GROWTH = 1 / 256;

/** Divides the log budget among the shards of a process, and chooses the shard that takes a snapshot (rule S5). */
export class LogBudget {
  /** The option `snapshotLogBytes`. */
  readonly #configuredBytes: number | undefined;
  readonly #isDurable: boolean;
  readonly #usages: readonly LogUsage[];
  /** The share of each shard in the recent writes. The sum is 1. */
  #shares: readonly number[];
  #compactions = 0;
  #sampledBytes = 0;

  constructor(configuredBytes: number | undefined, shardCount: number, isDurable = false) {
    this.#isDurable = isDurable;
    this.#configuredBytes = configuredBytes;
    this.#usages = Array.from({ length: shardCount }, () => ({
      bytes: 0,
      coverableBytes: 0,
      coverableMs: 0,
      lagBytes: 0,
      memberLagBytes: 0,
      saves: 0,
      dataBytes: 0,
    }));
    this.#shares = this.#usages.map(() => 1 / shardCount);
  }

  /** The combined size of all logs that triggers a snapshot. A log in memory is compacted for free, so it stays small. */
  get bytesMax(): number {
    if (this.#configuredBytes !== undefined) return this.#configuredBytes;
    return this.#isDurable ? replayBytesMax(this.total('dataBytes')) : limits.snapshotLogBytes;
  }

  /** The combined execution time of all logs that triggers a snapshot. */
  get workMsMax(): number {
    return replayMsMax(this.total('dataBytes'));
  }

  /** Returns the mutable log size statistics of `shard`, which the shard must keep up to date. */
  usageOf(shard: ShardId): LogUsage {
    const usage = this.#usages[shard];
    if (usage === undefined) throw new RangeError(`there is no shard ${shard}`);
    return usage;
  }

  /** Returns the sum of a field over all shards. */
  total(field: keyof LogUsage): number {
    return this.#usages.reduce((sum, usage) => sum + usage[field], 0);
  }

  /**
   * Returns whether the logs together exceed `fraction` of the budget, in bytes or in work, and a snapshot of `shard`
   * would save the most.
   *
   * Each running snapshot raises the limit, or heavy writes would start snapshots of all shards simultaneously. A
   * running snapshot does not block others outright, because it can be stuck behind a slow entry or a save while the
   * other logs keep growing.
   */
  isDue(shard: ShardId, fraction: number): boolean {
    const exceeds = (cost: 'coverableBytes' | 'coverableMs', budget: number): boolean =>
      this.total(cost) > budget * fraction * (1 + this.total('saves')) &&
      this.#usages.every((usage) => usage[cost] <= this.usageOf(shard)[cost]);
    return exceeds('coverableBytes', this.bytesMax) || exceeds('coverableMs', this.workMsMax);
  }

  /** Returns whether the size of the logs has changed by a noticeable share of the budget since the last call. */
  takeFastGrowth(): boolean {
    const before = this.#sampledBytes;
    this.#sampledBytes = this.total('bytes');
    return Math.abs(this.#sampledBytes - before) > FAST_GROWTH * this.bytesMax;
  }

  /** Whether a snapshot may start for a reason other than log size. Such reasons affect all shards simultaneously. */
  get mayBeginSave(): boolean {
    return this.total('saves') < SAVES_MAX;
  }

  /**
   * The number of log compactions across all shards. Each one shifts some of the shared log budget to the compacted
   * shard, so the other shards trim their logs when this number changes.
   */
  get compactions(): number {
    return this.#compactions;
  }

  /** Records that a snapshot of `shard` has covered `bytes` of its log. */
  compacted(shard: ShardId, bytes: number): void {
    const weight = Math.min(1, bytes / this.bytesMax);
    // An exponential moving average: the share of this shard moves towards 1, and the others towards 0.
    this.#shares = this.#shares.map((share, one) => {
      const target = one === shard ? 1 : 0;
      return share + weight * (target - share);
    });
    this.#compactions += 1;
  }

  /** Returns the limits on how much already snapshotted log `shard` may retain for lagging followers. */
  allowanceOf(shard: ShardId): Allowance {
    return {
      logBytesMax: this.bytesMax,
      share: this.#shares[shard] ?? 0,
      shardCount: this.#usages.length,
      otherLagBytes: this.total('lagBytes') - this.usageOf(shard).lagBytes,
    };
  }
}
