/** The work of a process with spread data that needs all shards. */
import { untilAborted } from '../base/wait.js';
import type { Watched } from '../rdb/watched.js';
import type { SaveFormat, Spread } from './engine.js';

/**
 * Lets the saves and digests of one store take turns. Each borrowed shard needs memory, and each save of all shards
 * needs the only snapshot of their keyspaces.
 */
export class ShardVisits {
  readonly spread: Spread;
  /** Resolves when all earlier calls have ended. */
  #idle: Promise<unknown> = Promise.resolve();

  constructor(spread: Spread) {
    this.spread = spread;
  }

  /** Runs `work` while this process has the shard, with all writes that were acknowledged before the call. */
  borrow<T>(shard: number, work: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    return this.#inTurn(() => this.spread.borrow(shard, work, signal), signal);
  }

  /** See {@link Spread.saveShards}. */
  saveShards(paths: readonly string[], format: SaveFormat, watched: Watched): Promise<void> {
    return this.#inTurn(() => this.spread.saveShards(paths, format, watched), watched.signal);
  }

  #inTurn<T>(work: () => Promise<T>, signal: AbortSignal | undefined): Promise<T> {
    const earlier = this.#idle;
    const result = untilAborted(earlier, signal).then(work);
    // A call that is aborted while it waits must not let the next one start early.
    this.#idle = Promise.allSettled([earlier, result]).then(() => {});
    return result;
  }
}
