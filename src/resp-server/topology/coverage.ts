/**
 * The shards that a master includes when a cluster client asks each master for all keys.
 *
 * The client works from a list of masters, and only reads a new one after `MOVED`, which these commands never receive.
 * Suppose that it has read the list [a, b] while c restarted, and that b then passes a shard to c. If a and b used only
 * their present shards, nobody would return the keys of that one. A peer cannot see the list of a client, but the list
 * is usually no older than the connections. So a master omits a shard only if one other master has had it during the
 * whole connection. The price is that an old connection can return keys that another master returns too.
 */
import { limits } from '../../base/limits.ts';
import { native } from '../../native/addon.ts';
import type { Client } from '../client.ts';
import type { Topology } from '../nodes.ts';
import { readableShards } from './view.ts';

/** The tag of a cursor whose scan includes all shards, so that no change of a master affects it. */
export const ALL_SHARDS_TAG = 15;

/** A position of `SCAN` for a cluster client. */
export interface TaggedPosition {
  readonly shard: number;
  /** The cursor within the shard. */
  readonly cursor: string;
  /** The {@link tagOf} the topology in which the scan has begun, or {@link ALL_SHARDS_TAG}. */
  readonly tag: number;
}

/**
 * Whether `client` asks a replica without `READONLY`. Its list is then outdated, however new the connection is. The
 * replica may have restarted since it was a master, so it cannot know which shards the client expects from it.
 */
export function takesReplicaForMaster({ self }: Topology, client: Client): boolean {
  return self.shards.length === 0 && !client.cluster.readsAnyShard;
}

/**
 * Returns the shards of this master, and all shards that have had an election or another master after `since`.
 * Returns all shards if {@link takesReplicaForMaster}.
 */
export function coveredShards(now: Topology, client: Client, since = client.cluster.firstTopology): number[] {
  if (takesReplicaForMaster(now, client)) return [...now.masters.keys()];
  const own = readableShards(now, client);
  const hasChanged = (shard: number): boolean =>
    now.masters[shard]?.name !== since?.masters[shard]?.name ||
    now.status.shards[shard]?.term !== since?.status.shards[shard]?.term;
  return [...now.masters.keys()].filter((shard) => own.includes(shard) || hasChanged(shard));
}

/**
 * Counts the changes of masters, modulo {@link ALL_SHARDS_TAG}. A cursor carries this number, because a client can
 * continue its scan on a newer connection. A closing leader is replaced twice: by a substitute, and then by an election.
 */
export function tagOf({ masters, status }: Topology): number {
  let changes = 0;
  for (const { shard, term, leader } of status.shards)
    changes += 2 * term + Number(masters[shard]?.name !== leader);
  return changes % ALL_SHARDS_TAG;
}

/** A cursor has 10 bits for the shard, and a store needs 6 of them. The tag uses the others. */
export function joinCursor({ shard, cursor, tag }: TaggedPosition): string {
  return native.joinScanCursor({ shard: tag * limits.shardsMax + shard, cursor });
}

/** The reverse of {@link joinCursor}. Returns `undefined` for an invalid cursor. */
export function splitCursor(text: Buffer | undefined): TaggedPosition | undefined {
  const position = text && native.splitScanCursor(text);
  if (!position) return undefined;
  const { shard, cursor } = position;
  return { shard: shard % limits.shardsMax, cursor, tag: Math.floor(shard / limits.shardsMax) };
}
