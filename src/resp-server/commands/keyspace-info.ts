/** The section `Keyspace` of `INFO`. */
import { native } from '../../native/addon.ts';
import type { ServerContext } from '../client.ts';
import { type Field, sum } from '../statistics.ts';

/** The sizes of each database of one shard. */
export type ShardSizes = readonly (readonly [keys: number, expires: number, averageTtlMs: number])[];

function localSizes(id: number): ShardSizes {
  const ttls = native.averageTtls(id);
  return native.databaseSizes(id).map(([keys, expires], database) => [keys, expires, ttls[database] ?? 0]);
}

export function fieldsOf(shards: readonly ShardSizes[]): Field[] {
  return (shards[0] ?? []).flatMap((_, database): Field[] => {
    const sizes = shards.map((shard) => shard[database] ?? ([0, 0, 0] as const));
    const [keys, expires] = [0, 1].map((at) => sum(sizes.map((size) => size[at] ?? 0)));
    const totalMs = sum(sizes.map(([, count, ttlMs]) => count * ttlMs));
    const averageMs = Math.round(totalMs / (expires || 1));
    return keys === 0 ? [] : [[`db${database}`, `keys=${keys},expires=${expires},avg_ttl=${averageMs}`]];
  });
}

export function keyspaceFields({ keyspaces }: ServerContext): Field[] {
  return fieldsOf(keyspaces.map(localSizes));
}
