/**
 * Selects the shard of a request by its keys. As in Redis Cluster, all keys of a request must belong to the
 * same one. `native/src/command/route.rs` has the rules.
 */

import type { Request } from '../commands/executor.ts';
import { native } from '../native/addon.ts';

/** The number of a shard, starting at 0. */
export type ShardId = number;

/** Number of hash slots, as in Redis Cluster. */
export const SLOTS = 16_384;

/** The shard that runs a request, which is 0 if the request has no key. `all`: it can use the keys of several. */
export type Route = ShardId | 'all';

/** Returns the shard of a slot. Each shard has a contiguous range of slots. */
export function shardOfSlot(slot: number, shards: number): ShardId {
  return Math.floor((slot * shards) / SLOTS);
}

/** Returns the first slot of a shard, and {@link SLOTS} for `shard === shards`. */
export function firstSlotOf(shard: ShardId, shards: number): number {
  return Math.ceil((shard * SLOTS) / shards);
}

/** Returns the shard of a command. Throws `CROSSSLOT` if its keys belong to several shards. */
export function routeOf({ argv }: Pick<Request, 'argv'>, shards: number): Route {
  return shards === 1 ? 0 : (native.route(argv, shards) ?? 'all');
}

/** Returns the shard of a transaction. Throws `CROSSSLOT` if its keys belong to several shards. */
export function routeOfAll(requests: readonly Request[], shards: number): ShardId {
  return shards === 1
    ? 0
    : native.routeTransaction(
        requests.map(({ argv }) => argv),
        shards,
      );
}
