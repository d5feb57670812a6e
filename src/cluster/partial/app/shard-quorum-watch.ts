import type { Timers } from '../../../raft/types.ts';
import type { ShardId } from '../../../requests/route.ts';
import { QuorumWatch } from '../../app/quorum-watch.ts';
import type { Clock } from '../../clock.ts';

/**
 * Tracks the quorum under partial replication, where two failed members can take down one shard while the rest work.
 *
 * Every process sees such an outage, so if it counted as a lost quorum, a load balancer would remove all of them. Only
 * shard 0, in which all members vote, therefore determines the quorum, and other shards are reported individually. The
 * exception is a process that is partitioned from members that other processes can reach. There a lost shard does
 * count, because its keys are probably available through the other processes.
 */
export class ShardQuorumWatch extends QuorumWatch {
  readonly #onShardChange: (shard: ShardId, isLost: boolean) => void;
  /** Shards that have no leader now. */
  readonly #leaderless: Set<ShardId>;
  /** Shards that have been reported as lost. */
  readonly #isLost = new Set<ShardId>();
  #cancelCutOff: (() => void) | undefined;
  /** Whether another process has been better connected than this process for at least `waitMs`. */
  #isCutOff = false;

  constructor(
    shards: number,
    timers: Timers,
    onChange: (isLost: boolean) => void,
    onShardChange: (shard: ShardId, isLost: boolean) => void,
    clock?: Clock,
  ) {
    super(1, timers, onChange, clock);
    this.#onShardChange = onShardChange;
    this.#leaderless = new Set(Array(shards).keys());
  }

  override get hasQuorum(): boolean {
    return super.hasQuorum && !this.#lacksShardAlone;
  }

  get #lacksShardAlone(): boolean {
    return this.#isCutOff && this.#isLost.size > 0;
  }

  override get lostShards(): ShardId[] {
    return [...this.#isLost].sort((a, b) => a - b);
  }

  /**
   * Called when another process starts or stops reaching more members than this process does. The partition counts only
   * after `waitMs`: a returning member reconnects to one process at a time, and all but the first would otherwise
   * briefly report that they are not ready.
   */
  cutOffChanged(isCutOff: boolean): void {
    if (this.isStopped) return;
    this.#cancelCutOff?.();
    this.#isCutOff = false;
    if (this.hasQuorum) this.report(false);
    if (!isCutOff) return;
    this.#cancelCutOff = this.clock.after(this.waitMs, () => {
      this.#isCutOff = true;
      if (this.#lacksShardAlone) this.report(true);
    });
  }

  /**
   * Starts the timers of leaderless shards. `open()` does not wait for shards hosted elsewhere, so some may never have
   * had a leader.
   */
  override opened(): void {
    this.#restartTimers([...this.#leaderless]);
  }

  override stop(): void {
    super.stop();
    this.#cancelCutOff?.();
  }

  protected override startTimer(shard: ShardId): void {
    this.#leaderless.add(shard);
    super.startTimer(shard);
  }

  protected override regained(shard: ShardId): void {
    this.#leaderless.delete(shard);
    if (this.#isLost.delete(shard)) this.#onShardChange(shard, false);
    super.regained(shard);
    if (shard === 0) this.#restartTimers([...this.timers.keys()]);
  }

  /** Gives each of `shards`, except shard 0, a fresh timeout in which to elect a leader. */
  #restartTimers(shards: readonly ShardId[]): void {
    for (const shard of shards) if (!this.isStopped && shard !== 0) this.startTimer(shard);
  }

  protected override expired(shard: ShardId): void {
    if (shard === 0) super.expired(shard);
    // A partitioned process loses all leaders, which should be reported once rather than per shard. The shard's timer
    // restarts when shard 0 has a leader again.
    if (this.#leaderless.has(0) || this.#isLost.has(shard)) return;
    this.#isLost.add(shard);
    this.#onShardChange(shard, true);
    if (this.#lacksShardAlone) this.report(true);
  }
}
