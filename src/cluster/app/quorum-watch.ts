import { clearTimeout, setImmediate, setTimeout } from '../../base/timers.js';
import type { ShardId } from '../../engine/router.js';
import type { Timers } from '../../raft/types.js';

/** A shard may lack a leader for the longer of both times. An election with split votes takes less. */
const LEADERLESS_MS = 2_000;
const LEADERLESS_TIMEOUTS = 3;

/**
 * Reports the loss of the quorum when a shard has had no leader for longer than an election takes. The quorum
 * returns when all shards have a leader again. There are timers only while a shard has none.
 */
export class QuorumWatch {
  protected readonly waitMs: number;
  protected readonly timers = new Map<ShardId, NodeJS.Timeout>();
  protected isStopped = false;
  readonly #onChange: (lost: boolean) => void;
  /** The shards that have had no leader yet, or none for `waitMs`. */
  readonly #unavailable: Set<ShardId>;
  #isReported = false;

  /** `onChange` is not called for the first leaders. */
  constructor(shards: number, { electionTimeoutMs }: Timers, onChange: (lost: boolean) => void) {
    this.#onChange = onChange;
    this.#unavailable = new Set(Array(shards).keys());
    this.waitMs = Math.max(LEADERLESS_MS, LEADERLESS_TIMEOUTS * electionTimeoutMs);
  }

  get hasQuorum(): boolean {
    return !this.isStopped && this.#unavailable.size === 0;
  }

  /** The shards whose loss was reported apart from the quorum, in ascending order. */
  get lostShards(): ShardId[] {
    return [];
  }

  /** A shard has another leader, or none. */
  leaderChanged(shard: ShardId, hasLeader: boolean): void {
    if (this.isStopped) return;
    if (hasLeader) this.regained(shard);
    else this.startTimer(shard);
  }

  /** `open()` has resolved. */
  opened(): void {}

  /** The store is faulted or closes. */
  stop(): void {
    this.isStopped = true;
    for (const timer of this.timers.values()) clearTimeout(timer);
    this.timers.clear();
  }

  protected regained(shard: ShardId): void {
    clearTimeout(this.timers.get(shard));
    this.timers.delete(shard);
    this.#unavailable.delete(shard);
    if (this.hasQuorum) this.report(false);
  }

  protected startTimer(shard: ShardId): void {
    clearTimeout(this.timers.get(shard));
    // After a blocked event loop, timers run before messages. The message with the new leader may already
    // wait, so the timer lets the I/O run first. Otherwise a long block could report a lost quorum.
    const expire = () => this.timers.get(shard) === timer && this.expired(shard);
    const timer: NodeJS.Timeout = setTimeout(() => setImmediate(expire), this.waitMs);
    this.timers.set(shard, timer);
  }

  protected expired(shard: ShardId): void {
    this.#unavailable.add(shard);
    this.report(true);
  }

  protected report(lost: boolean): void {
    if (lost === this.#isReported) return;
    this.#isReported = lost;
    this.#onChange(lost);
  }
}
