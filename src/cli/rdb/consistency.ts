/** The report of a file that lacks shards or has no single point in time, which several commands share. */
import type { Consistency } from '../../rdb/consistency.ts';

/** Returns the rows for a table. There are none for an ordinary file. */
export function consistencyRows({ consistency, missingShards }: Consistency): string[][] {
  return [
    ...(consistency === undefined ? [] : [['consistent', 'for each shard, not across shards']]),
    ...(missingShards === undefined ? [] : [['shards that are NOT in the file', missingShards.join(', ')]]),
  ];
}
