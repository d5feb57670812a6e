/** Marks backups in which each shard has its own point in time. */

/** The AUX field of such a file, with its value. */
export const PER_SHARD_FIELD = ['holdfast-consistency', 'per-shard'] as const;

/** The part of a result that describes at which points in time a backup was taken. */
export interface Consistency {
  /**
   * Set for a cluster with `copies`, which saves its shards one after another. Each shard is consistent, but the file can
   * contain a later write to one shard and lack an earlier write to another one. Missing for other stores.
   */
  readonly consistency?: 'per-shard';
}

/** Returns what the AUX fields of a file state about its consistency. */
export function consistencyOf(aux: readonly (readonly [string, string])[]): Consistency {
  const [name, consistency] = PER_SHARD_FIELD;
  return aux.some(([other, value]) => other === name && value === consistency) ? { consistency } : {};
}
