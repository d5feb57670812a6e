/** Marks files in which each shard has its own point in time, or which lack shards. */
import { readAuxFields } from './aux-fields.ts';

/** The AUX field of such a file, with its value. */
export const PER_SHARD_FIELD = ['holdfast-consistency', 'per-shard'] as const;

/** The name of the AUX field that lists the shards which a file lacks. Without it, the file could be taken for a complete one. */
export const MISSING_SHARDS = 'holdfast-missing-shards';

/** Result fields that flag a file that is not a complete point-in-time snapshot. */
export interface Consistency {
  /**
   * Only set for a stale save of a cluster with `copies`, which saves one shard at a time. Each shard is consistent,
   * but the file may include a later write to one shard while missing an earlier write to another.
   */
  readonly consistency?: 'per-shard';
  /**
   * With `copies` and `stale`: the shards whose keys are **not in the file**, because the process does not host them
   * and they have no majority. Absent if the file is complete.
   */
  readonly missingShards?: readonly number[];
}

/** Returns what the AUX fields of a file state about its consistency. */
export function consistencyOf(aux: Iterable<readonly [string, string]>): Consistency {
  const [name, consistency] = PER_SHARD_FIELD;
  const fields = new Map(aux);
  const missingShards = fields.get(MISSING_SHARDS)?.split(',').map(Number);
  return {
    ...(fields.get(name) === consistency && { consistency }),
    ...(missingShards && { missingShards }),
  };
}

/** Returns what an RDB file states about its consistency. */
export async function consistencyOfFile(path: string): Promise<Consistency> {
  return consistencyOf(await readAuxFields(path));
}
