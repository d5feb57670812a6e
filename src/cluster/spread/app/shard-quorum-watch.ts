import { clearTimeout, setTimeout } from '../../../base/timers.js';
import type { ShardId } from '../../../engine/router.js';
import type { Timers } from '../../../raft/types.js';
import { QuorumWatch } from '../../app/quorum-watch.js';

/**
 * With spread data, two failed members can stop one shard while all others work. Every process sees that loss. If it
 * counted as a lost quorum, a load balancer would remove all of them. So only shard 0 counts, in which all members vote, and
 * the loss of any other shard is reported by itself. The exception is a process that is cut off from members which others
 * reach. A lost shard counts there, because its keys probably work on the other processes.
 */
export class ShardQuorumWatch extends QuorumWatch {
  readonly #onShardChange: (shard: ShardId, lost: boolean) => void;
  /** Shards that have no leader now. */
  readonly #leaderless: Set<ShardId>;
  /** Shards with a reported loss. */
  readonly #lost = new Set<ShardId>();
  #cutOffTimer: NodeJS.Timeout | undefined;
  /** Whether this process has been cut off for `waitMs`. */
  #isCutOff = false;

  constructor(
    shards: number,
    timers: Timers,
    onChange: (lost: boolean) => void,
    onShardChange: (shard: ShardId, lost: boolean) => void,
  ) {
    super(1, timers, onChange);
    this.#onShardChange = onShardChange;
    this.#leaderless = new Set(Array(shards).keys());
  }

  override get hasQuorum(): boolean {
    return super.hasQuorum && !this.#lacksShardAlone;
  }

  get #lacksShardAlone(): boolean {
    return this.#isCutOff && this.#lost.size > 0;
  }

  override get lostShards(): ShardId[] {
    return [...this.#lost].sort((a, b) => a - b);
  }

  /**
   * Another process has begun or ceased to reach more members than this one. A member that returns connects to one process
   * after the other. Without the delay, all but the first would be unready for that moment.
   */
  cutOffChanged(isCutOff: boolean): void {
    if (this.isStopped) return;
    clearTimeout(this.#cutOffTimer);
    this.#isCutOff = false;
    if (this.hasQuorum) this.report(false);
    if (!isCutOff) return;
    this.#cutOffTimer = setTimeout(() => {
      this.#isCutOff = true;
      if (this.#lacksShardAlone) this.report(true);
    }, this.waitMs);
  }

  /** `open()` does not wait for shards that this process lacks, so one may never have had a leader. */
  override opened(): void {
    this.#restartTimers([...this.#leaderless]);
  }

  override stop(): void {
    super.stop();
    clearTimeout(this.#cutOffTimer);
  }

  protected override startTimer(shard: ShardId): void {
    this.#leaderless.add(shard);
    super.startTimer(shard);
  }

  protected override regained(shard: ShardId): void {
    this.#leaderless.delete(shard);
    if (this.#lost.delete(shard)) this.#onShardChange(shard, false);
    super.regained(shard);
    if (shard === 0) this.#restartTimers([...this.timers.keys()]);
  }

  /** Lets the shards other than 0 have the whole time for an election, from now on. */
  #restartTimers(shards: readonly ShardId[]): void {
    for (const shard of shards) if (!this.isStopped && shard !== 0) this.startTimer(shard);
  }

  protected override expired(shard: ShardId): void {
    if (shard === 0) super.expired(shard);
    // A process that is cut off loses all leaders, which is one event and not one for each shard. The timer starts
    // again when shard 0 has a leader.
    if (this.#leaderless.has(0) || this.#lost.has(shard)) return;
    this.#lost.add(shard);
    this.#onShardChange(shard, true);
    if (this.#lacksShardAlone) this.report(true);
  }
}
