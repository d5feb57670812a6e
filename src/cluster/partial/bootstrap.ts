/** Bootstrap records (`BootstrapRecord`) for clusters with partial replication. */
import { digestOf } from '../../base/digest.ts';
import type { BootstrapRecord } from '../../disk/identity.ts';
import type { FirstShardRecovery } from '../../raft/configuration.ts';
import { ancestorsAfter } from '../members/bootstrap.ts';
import { firstPlacement } from './placement-table.ts';

/** Adds the first placement table to the record of a new cluster. */
export function withPlacement(bootstrap: BootstrapRecord, copies: number): BootstrapRecord {
  return { ...bootstrap, copies, placement: firstPlacement(bootstrap.members, bootstrap.shards, copies) };
}

/**
 * Returns the bootstrap record (cluster id and initial settings) to use after shard 0 is recovered from quorum loss
 * (H13). The cluster gets a new id but keeps its Raft logs, so it also keeps the initial members that those logs start
 * from. The id is deterministic: two operators who recover from the same copy create the same cluster.
 */
export function continuedBootstrap(
  previous: BootstrapRecord,
  { id, generation, surveyed }: Omit<FirstShardRecovery, 'joinable'>,
): BootstrapRecord {
  const clusterId = digestOf([previous.clusterId, id, generation]);
  const recovery = { id, generation, surveyed, joinable: (previous.recovery?.joinable ?? 0) + 1 };
  return { ...previous, clusterId, ancestors: ancestorsAfter(previous), recovery };
}
