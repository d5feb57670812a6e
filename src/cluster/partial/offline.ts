/** The additional steps of `holdfast recover` under partial replication. */

import { codeOf, messageOf } from '../../base/kinds.ts';
import { damaged } from '../../disk/durable-file.ts';
import { type BootstrapRecord, shardDirectory } from '../../disk/identity.ts';
import { LogFile } from '../../disk/log-file.ts';
import { SnapshotFiles } from '../../disk/snapshot-files.ts';
import { CONFIGURATION } from '../../net/configuration-shapes.ts';
import {
  type Configuration,
  decodeConfiguration,
  electorateOf,
  firstConfiguration,
  type Member,
} from '../../raft/configuration.ts';
import { readAuxFields } from '../../rdb/aux-fields.ts';
import { DROPPED_FIELD, MEMBERS_FIELD, parseField } from '../snapshot-fields.ts';
import { firstPlacement } from './placement-table.ts';
import { missingShardsError } from './recovery-plan.ts';

/** See `RecoverOptions`. */
type Options = { dir: string; name: string; members?: readonly Member[]; copies?: number | undefined };

/**
 * Returns the members of a cluster that is created from an RDB file, or undefined if a data directory is used.
 *
 * The placement table assigns no shards to a new member until it votes (rule H4). Such a member would finish opening as
 * soon as it has shard 0, while the only copy of every other shard is on the first member. So with `copies`, the
 * members are marked as returning (`hasLeft`). That puts them in the first table, and makes `open()` wait for their
 * shards (rule C13).
 */
export function awaitedMembers({ members, copies }: Options): readonly Member[] | undefined {
  return copies === undefined ? members : members?.map((member) => ({ ...member, hasLeft: true }));
}

/**
 * Returns the placement table for the cluster that `holdfast recover` creates. When recovering from the data directory
 * of process `id`, throws `NOT_ALLOWED` unless that process was a voter in every shard. A shard that it replicated only
 * as a non-voter may still be on disk, but can be arbitrarily stale.
 */
export async function tablesOf(
  { dir, name, copies }: Options,
  bootstrap: BootstrapRecord,
  members: readonly Member[],
  id: number,
): Promise<Pick<Configuration, 'copies' | 'placement'>> {
  if (copies !== undefined) return { copies, placement: firstPlacement(members, bootstrap.shards, copies) };
  if (bootstrap.copies === undefined) return {};
  const missing: number[] = [];
  for (let shard = 1; shard < bootstrap.shards; shard++) {
    const configuration = await storedConfiguration(dir, shard, bootstrap);
    if (configuration === undefined || !electorateOf(configuration).includes(id)) missing.push(shard);
  }
  const { placement = bootstrap.placement ?? [] } = (await storedConfiguration(dir, 0, bootstrap)) ?? {};
  if (missing.length > 0) throw missingShardsError(name, { members, outgoing: [], placement }, missing);
  return { copies: bootstrap.copies, placement };
}

/**
 * Reads a shard's newest Raft configuration from a stopped peer's data directory. Returns undefined if the peer has
 * discarded its copy of the shard (rule H7).
 */
export async function storedConfiguration(
  dir: string,
  shard: number,
  bootstrap: BootstrapRecord,
): Promise<Configuration | undefined> {
  const path = shardDirectory(dir, shard);
  const { log, entries, base } = LogFile.open(path, { shard, clusterId: bootstrap.logId });
  log.close();
  const fields = base.index === 0 ? undefined : await fieldsOf(SnapshotFiles.open(path).path(base));
  if (fields?.has(DROPPED_FIELD)) return undefined;
  const entry = entries.samples().findLast(({ kind }) => kind === 'configuration');
  if (entry !== undefined) return decodeConfiguration(entry.data);
  const text = fields?.get(MEMBERS_FIELD);
  if (text === undefined) return firstConfiguration(bootstrap, shard);
  return parseField(`the snapshot in ${path}`, MEMBERS_FIELD, text, CONFIGURATION);
}

/** Returns the AUX fields of a snapshot. */
async function fieldsOf(path: string): Promise<Map<string, string>> {
  try {
    return await readAuxFields(path);
  } catch (error) {
    // Shards only write formats that holdfast supports, so anything else, such as a newer RDB version, is corruption.
    throw codeOf(error) === 'NOT_SUPPORTED' ? damaged(messageOf(error)) : error;
  }
}
