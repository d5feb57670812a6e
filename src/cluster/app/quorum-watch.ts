/** Decides from the leaders of the shards whether this peer is connected to a working majority. */

import type { ShardId } from '../../engine/router.js';
import type { Timers } from '../../raft/types.js';
import { clearTimeout, setImmediate, setTimeout } from '../../timers.js';

/** A shard may lack a leader for the longer of both times. An election with split votes takes less. */
const LEADERLESS_MS = 2_000;
const LEADERLESS_TIMEOUTS = 3;

/**
 * Reports the loss of the quorum when a shard has had no leader for longer than an election takes. The quorum
 * returns when all shards have a leader again. There are timers only while a shard has none.
 */
export class QuorumWatch {
  readonly #waitMs: number;
  readonly #onChange: (lost: boolean) => void;
  /** Shards that have had no leader yet, or none for `#waitMs`. */
  readonly #unavailable: Set<ShardId>;
  readonly #timers = new Map<ShardId, NodeJS.Timeout>();
  #isReported = false;
  #isStopped = false;

  /** `onChange` is not called for the first leaders. */
  constructor(shards: number, { electionTimeoutMs }: Timers, onChange: (lost: boolean) => void) {
    this.#unavailable = new Set(Array(shards).keys());
    this.#waitMs = Math.max(LEADERLESS_MS, LEADERLESS_TIMEOUTS * electionTimeoutMs);
    this.#onChange = onChange;
  }

  get hasQuorum(): boolean {
    return !this.#isStopped && this.#unavailable.size === 0;
  }

  /** A shard has another leader, or none. */
  leaderChanged(shard: ShardId, hasLeader: boolean): void {
    if (this.#isStopped) return;
    clearTimeout(this.#timers.get(shard));
    this.#timers.delete(shard);
    if (hasLeader) {
      this.#unavailable.delete(shard);
      if (this.hasQuorum) this.#report(false);
      return;
    }
    // After a blocked event loop, timers run before messages. The message with the new leader may already
    // wait, so the timer lets the I/O run first. Otherwise a long block could report a lost quorum.
    const timer = setTimeout(() => setImmediate(() => this.#expire(shard, timer)), this.#waitMs);
    this.#timers.set(shard, timer);
  }

  /** The store is faulted or closes. */
  stop(): void {
    this.#isStopped = true;
    for (const timer of this.#timers.values()) clearTimeout(timer);
    this.#timers.clear();
  }

  #expire(shard: ShardId, timer: NodeJS.Timeout): void {
    if (this.#timers.get(shard) !== timer) return;
    this.#unavailable.add(shard);
    this.#report(true);
  }

  #report(lost: boolean): void {
    if (lost === this.#isReported) return;
    this.#isReported = lost;
    this.#onChange(lost);
  }
}
