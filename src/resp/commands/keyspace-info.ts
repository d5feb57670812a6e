/** The section `Keyspace` of `INFO`. */
import type { LeaderReads } from '../../commands/executor.js';
import { native } from '../../native/addon.js';
import type { StoreStatus } from '../../status/status.js';
import type { Client, ServerContext } from '../client.js';
import { type Field, sum } from '../statistics.js';
import { confirmedInTime, lacksMajority, readableShards, topologyOf } from '../topology/view.js';

/** The sizes of each database of one shard. This is also the reply to `HOLDFAST.SIZES`. */
type ShardSizes = readonly (readonly [keys: number, expires: number, averageTtlMs: number])[];

function localSizes(id: number): ShardSizes {
  const ttls = native.averageTtls(id);
  return native.databaseSizes(id).map(([keys, expires], database) => [keys, expires, ttls[database] ?? 0]);
}

async function sizesAtLeader(reads: LeaderReads, shard: number): Promise<ShardSizes> {
  return (await reads.request(shard, ['HOLDFAST.SIZES'])) as [number, number, number][];
}

/** A leader locks all its keys to count them, and clients send `INFO` whenever they connect. */
const REUSE_MS = 1_000;
/** For each store, the last request to the leader of each shard. */
const RECENT = new WeakMap<LeaderReads, { readonly atMs: number; readonly sizes: Promise<ShardSizes> }[]>();

function recentSizes(reads: LeaderReads, shard: number, nowMs: number): Promise<ShardSizes> {
  const recent = RECENT.get(reads) ?? [];
  RECENT.set(reads, recent);
  const last = recent[shard];
  if (last !== undefined && nowMs - last.atMs < REUSE_MS) return last.sizes;
  const sizes = sizesAtLeader(reads, shard);
  recent[shard] = { atMs: nowMs, sizes };
  return sizes;
}

function fieldsOf(shards: readonly ShardSizes[]): Field[] {
  return (shards[0] ?? []).flatMap((_, database): Field[] => {
    const sizes = shards.map((shard) => shard[database] ?? ([0, 0, 0] as const));
    const [keys, expires] = [0, 1].map((at) => sum(sizes.map((size) => size[at] ?? 0)));
    const totalMs = sum(sizes.map(([, count, ttlMs]) => count * ttlMs));
    const averageMs = Math.round(totalMs / (expires || 1));
    return keys === 0 ? [] : [[`db${database}`, `keys=${keys},expires=${expires},avg_ttl=${averageMs}`]];
  });
}

/**
 * Returns the section. With spread data, it counts the same keys as `DBSIZE` for this client, so it asks the leaders.
 *
 * Clients send `INFO` when they connect, and a failed shard must not keep them from the other shards. So the section is
 * `undefined` if a leader does not reply in time. If the client has asked for it by name, the command waits as a read
 * does, and fails with the error of that shard.
 */
export async function keyspaceFields(
  server: ServerContext,
  status: StoreStatus,
  client: Client,
  isNamed: boolean,
): Promise<Field[] | undefined> {
  const { leaderReads } = server.executor;
  if (leaderReads === undefined) return fieldsOf(server.keyspaces.map(localSizes));
  const shards = client.cluster.isEnabled
    ? readableShards(topologyOf(server, status), client)
    : status.shards.map(({ shard }) => shard);
  if (!isNamed && shards.some((shard) => lacksMajority(status, shard))) return undefined;
  const sizesOf = (shard: number) =>
    isNamed ? sizesAtLeader(leaderReads, shard) : recentSizes(leaderReads, shard, server.nowMs());
  const fields = Promise.all(shards.map(sizesOf)).then(fieldsOf);
  return isNamed ? fields : confirmedInTime(fields);
}
