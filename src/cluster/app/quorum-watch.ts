import type { Timers } from '../../raft/types.ts';
import type { ShardId } from '../../requests/route.ts';
import { type Clock, processClock } from '../clock.ts';

/** A shard may be leaderless for the longer of these two durations. Even an election with split votes takes less. */
const LEADERLESS_MS = 2_000;
const LEADERLESS_TIMEOUTS = 3;

/**
 * Reports quorum loss when a shard has been leaderless for longer than an election takes, and recovery when all shards
 * have a leader again. A timer runs only while a shard is leaderless.
 */
export class QuorumWatch {
  protected readonly waitMs: number;
  protected readonly clock: Clock;
  /** The function that cancels each timer. */
  protected readonly timers = new Map<ShardId, () => void>();
  protected isStopped = false;
  readonly #onChange: (isLost: boolean) => void;
  /** The shards that have never had a leader, or have been leaderless for `waitMs`. */
  readonly #unavailable: Set<ShardId>;
  #isReported = false;

  /** `onChange` is not called for the initial elections. */
  constructor(
    shards: number,
    { electionTimeoutMs }: Timers,
    onChange: (isLost: boolean) => void,
    clock = processClock,
  ) {
    this.clock = clock;
    this.#onChange = onChange;
    this.#unavailable = new Set(Array(shards).keys());
    this.waitMs = Math.max(LEADERLESS_MS, LEADERLESS_TIMEOUTS * electionTimeoutMs);
  }

  get hasQuorum(): boolean {
    return !this.isStopped && this.#unavailable.size === 0;
  }

  /** The shards reported as individually unavailable, in ascending order. Always empty with full replication. */
  get lostShards(): ShardId[] {
    return [];
  }

  /** Called when a shard gets a new leader or loses its leader. */
  leaderChanged(shard: ShardId, hasLeader: boolean): void {
    if (this.isStopped) return;
    if (hasLeader) this.regained(shard);
    else this.startTimer(shard);
  }

  /** Called when `open()` has succeeded. */
  opened(): void {}

  /** Called when the store faults or closes. */
  stop(): void {
    this.isStopped = true;
    for (const cancel of this.timers.values()) cancel();
    this.timers.clear();
  }

  protected regained(shard: ShardId): void {
    this.timers.get(shard)?.();
    this.timers.delete(shard);
    this.#unavailable.delete(shard);
    if (this.hasQuorum) this.report(false);
  }

  protected startTimer(shard: ShardId): void {
    this.timers.get(shard)?.();
    // After the event loop was blocked, timers run before messages. The message that announces the new leader may
    // already be queued, so let I/O run first. Otherwise a long stall could be reported as quorum loss.
    const expire = () => this.timers.get(shard) === cancel && this.expired(shard);
    const cancel: () => void = this.clock.after(this.waitMs, () => this.clock.defer(expire));
    this.timers.set(shard, cancel);
  }

  protected expired(shard: ShardId): void {
    this.#unavailable.add(shard);
    this.report(true);
  }

  protected report(isLost: boolean): void {
    if (isLost === this.#isReported) return;
    this.#isReported = isLost;
    this.#onChange(isLost);
  }
}
