/** Decides from the leaders of the shards whether this peer is connected to a working majority. */

import { clearTimeout, setImmediate, setTimeout } from '../../base/timers.js';
import type { ShardId } from '../../engine/router.js';
import type { Timers } from '../../raft/types.js';

/** A shard may lack a leader for the longer of both times. An election with split votes takes less. */
const LEADERLESS_MS = 2_000;
const LEADERLESS_TIMEOUTS = 3;

/** The listeners of a {@link QuorumWatch}. They are not called for the first leaders. */
export interface QuorumListeners {
  onChange(lost: boolean): void;
  /** Set with spread data, where the loss of a shard other than 0 is reported by itself. */
  readonly onShardChange?: ((shard: ShardId, lost: boolean) => void) | undefined;
}

/**
 * Reports the loss of the quorum when a shard has had no leader for longer than an election takes. The quorum
 * returns when all shards have a leader again. There are timers only while a shard has none, or the process is cut off.
 *
 * With spread data, two failed members can stop one shard while all others work. Every process sees that loss. If it
 * counted as a lost quorum, a load balancer would remove all of them. So only shard 0 counts, in which all members vote.
 * The exception is a process that is cut off from members which others reach. A lost shard counts there, because its keys
 * probably work on the other processes.
 */
export class QuorumWatch {
  readonly #waitMs: number;
  readonly #listeners: QuorumListeners;
  /** Shards that have no leader now. */
  readonly #leaderless: Set<ShardId>;
  /** Of the shards that count for the quorum: those that have had no leader yet, or none for `#waitMs`. */
  readonly #unavailable: Set<ShardId>;
  /** Of the other shards: those with a reported loss. */
  readonly #lost = new Set<ShardId>();
  readonly #timers = new Map<ShardId, NodeJS.Timeout>();
  #cutOffTimer: NodeJS.Timeout | undefined;
  /** Whether this process has been cut off for `#waitMs`. */
  #isCutOff = false;
  #isReported = false;
  #isStopped = false;

  constructor(shards: number, { electionTimeoutMs }: Timers, listeners: QuorumListeners) {
    this.#listeners = listeners;
    this.#leaderless = new Set(Array(shards).keys());
    this.#unavailable = new Set([...this.#leaderless].filter((shard) => this.#counts(shard)));
    this.#waitMs = Math.max(LEADERLESS_MS, LEADERLESS_TIMEOUTS * electionTimeoutMs);
  }

  get hasQuorum(): boolean {
    return !this.#isStopped && this.#unavailable.size === 0 && !this.#lacksShardAlone;
  }

  get #lacksShardAlone(): boolean {
    return this.#isCutOff && this.#lost.size > 0;
  }

  /** The shards with a loss that `onShardChange` has reported, in ascending order. */
  get lostShards(): ShardId[] {
    return [...this.#lost].sort((a, b) => a - b);
  }

  /** A shard has another leader, or none. */
  leaderChanged(shard: ShardId, hasLeader: boolean): void {
    if (this.#isStopped) return;
    if (!hasLeader) {
      this.#leaderless.add(shard);
      this.#startTimer(shard);
      return;
    }
    clearTimeout(this.#timers.get(shard));
    this.#timers.delete(shard);
    this.#leaderless.delete(shard);
    this.#unavailable.delete(shard);
    if (this.#lost.delete(shard)) this.#listeners.onShardChange?.(shard, false);
    if (this.hasQuorum) this.#report(false);
    if (shard === 0) for (const waiting of [...this.#timers.keys()]) this.#startOwnTimer(waiting);
  }

  /**
   * Another process has begun or ceased to reach more members than this one. A member that returns connects to one
   * process after the other. Without the delay, all but the first would be unready for that moment.
   */
  cutOffChanged(isCutOff: boolean): void {
    if (this.#isStopped) return;
    clearTimeout(this.#cutOffTimer);
    this.#isCutOff = false;
    if (this.hasQuorum) this.#report(false);
    if (!isCutOff) return;
    this.#cutOffTimer = setTimeout(() => {
      this.#isCutOff = true;
      if (this.#lacksShardAlone) this.#report(true);
    }, this.#waitMs);
  }

  /** `open()` has resolved. It does not wait for shards that this process lacks, so one may never have had a leader. */
  opened(): void {
    for (const shard of this.#leaderless) this.#startOwnTimer(shard);
  }

  /** The store is faulted or closes. */
  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#cutOffTimer);
    for (const timer of this.#timers.values()) clearTimeout(timer);
    this.#timers.clear();
  }

  #counts(shard: ShardId): boolean {
    return shard === 0 || this.#listeners.onShardChange === undefined;
  }

  /** Lets a shard that is reported by itself have the whole time for an election, from now on. */
  #startOwnTimer(shard: ShardId): void {
    if (!this.#isStopped && !this.#counts(shard)) this.#startTimer(shard);
  }

  #startTimer(shard: ShardId): void {
    clearTimeout(this.#timers.get(shard));
    // After a blocked event loop, timers run before messages. The message with the new leader may already
    // wait, so the timer lets the I/O run first. Otherwise a long block could report a lost quorum.
    const timer = setTimeout(() => setImmediate(() => this.#expire(shard, timer)), this.#waitMs);
    this.#timers.set(shard, timer);
  }

  #expire(shard: ShardId, timer: NodeJS.Timeout): void {
    if (this.#timers.get(shard) !== timer) return;
    if (this.#counts(shard)) {
      this.#unavailable.add(shard);
      this.#report(true);
      return;
    }
    // A process that is cut off loses all leaders, which is one event and not one for each shard. The timer starts
    // again when shard 0 has a leader.
    if (this.#leaderless.has(0) || this.#lost.has(shard)) return;
    this.#lost.add(shard);
    this.#listeners.onShardChange?.(shard, true);
    if (this.#lacksShardAlone) this.#report(true);
  }

  #report(lost: boolean): void {
    if (lost === this.#isReported) return;
    this.#isReported = lost;
    this.#listeners.onChange(lost);
  }
}
