/** Bootstrap records (`FoundingRecord`) for clusters with partial replication. */
import { digestOf } from '../../base/digest.js';
import type { FoundingRecord } from '../../disk/identity.js';
import type { FirstShardRecovery } from '../../raft/configuration.js';
import { ancestorsAfter } from '../members/founding.js';
import { firstPlacement } from './placement-table.js';

/** Adds the first placement table to the record of a new cluster. */
export function withPlacement(founding: FoundingRecord, copies: number): FoundingRecord {
  return { ...founding, copies, placement: firstPlacement(founding.members, founding.shards, copies) };
}

/**
 * Returns the bootstrap record of the cluster that continues all logs after a recovery of shard 0 (H13). The initial
 * members are kept, because the logs start from them. The cluster id is deterministic, so two operators who choose the
 * same survivor create the same cluster.
 */
export function continuedFounding(
  previous: FoundingRecord,
  { id, generation, surveyed }: Omit<FirstShardRecovery, 'joinable'>,
): FoundingRecord {
  const clusterId = digestOf([previous.clusterId, id, generation]);
  const recovery = { id, generation, surveyed, joinable: (previous.recovery?.joinable ?? 0) + 1 };
  return { ...previous, clusterId, ancestors: ancestorsAfter(previous), recovery };
}
