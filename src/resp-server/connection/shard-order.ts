/** Keeps the order of the requests of one connection if they belong to different shards. */

import { rethrowBug } from '../../base/bugs.ts';
import type { Request } from '../../commands/executor.ts';
import { routeOfAll, type ShardId } from '../../engine/router.ts';
import type { Client } from '../client.ts';

/**
 * A log orders only the requests of its own shard. Suppose that a client sends `SET job x` and `PUBLISH ready job`
 * together. If the shard of the message committed first, a subscriber would not find the job. Likewise, a later read could
 * return an older state than an earlier read of another shard. So all pending requests of a connection belong to one
 * shard, and a request for another one waits for their replies. A request for all shards runs alone.
 *
 * Some clients do not take the store for one server, and keep the speed of parallel shards: those in cluster mode,
 * our own tools with independent requests, and light clients, whose methods promise the same as those of a peer.
 */
export class ShardOrder {
  readonly #client: Client;
  readonly #shards: number;
  /** The shard of the pending requests. It is `several` if they may not share one, and `none` without any. */
  #pending: ShardId | 'several' | 'none' = 'none';

  constructor(client: Client, shards: number) {
    this.#client = client;
    this.#shards = shards;
  }

  get #isNeeded(): boolean {
    const { cluster, protocol } = this.#client;
    return this.#shards > 1 && !cluster.isEnabled && !cluster.isUnordered && protocol !== 0;
  }

  /** Returns whether a pipeline for a shard, or a command or transaction, may start now. */
  admits(next: ShardId | readonly Request[]): boolean {
    if (this.#pending === 'none' || !this.#isNeeded) return true;
    return this.#pending !== 'several' && this.#pending === this.#shardOf(next);
  }

  /** Records admitted requests that have no reply yet. */
  add(started: ShardId | readonly Request[]): void {
    if (!this.#isNeeded) this.#pending = 'several';
    else if (this.#pending === 'none') this.#pending = this.#shardOf(started);
  }

  /** Must be called when the last pending request has ended. */
  release(): void {
    this.#pending = 'none';
  }

  #shardOf(requests: ShardId | readonly Request[]): ShardId | 'several' {
    try {
      return typeof requests === 'number' ? requests : routeOfAll(requests, this.#shards);
    } catch (error) {
      rethrowBug(error);
      // The requests use all shards, or the executor will refuse them with `CROSSSLOT`.
      return 'several';
    }
  }
}
