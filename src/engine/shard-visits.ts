/** Brings the shards of a cluster with spread data into the memory of this process, one at a time. */
import { untilAborted } from '../commands/blocking/abort-watch.js';
import type { Spread } from './engine.js';

/**
 * Lets the saves and digests of one store take turns. A scheduled backup can run beside `BGSAVE`, and each of them
 * would otherwise need the memory for a further shard.
 */
export class ShardVisits {
  readonly spread: Spread;
  /** Resolves when all earlier calls of {@link borrow} have ended. */
  #idle: Promise<unknown> = Promise.resolve();

  constructor(spread: Spread) {
    this.spread = spread;
  }

  /** Runs `work` while this process has the shard, with all writes that were acknowledged before the call. */
  borrow<T>(shard: number, work: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    const earlier = this.#idle;
    const result = untilAborted(earlier, signal).then(() => this.spread.borrow(shard, work, signal));
    // A call that is aborted while it waits must not let the next one start early.
    this.#idle = Promise.allSettled([earlier, result]).then(() => {});
    return result;
  }
}
