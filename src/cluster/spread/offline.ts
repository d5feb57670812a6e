/** What `holdfast recover` does in addition with spread data. */

import { codeOf, messageOf } from '../../base/kinds.js';
import { damaged } from '../../log/durable-file.js';
import { type FoundingRecord, shardDirectory } from '../../log/identity.js';
import { LogFile } from '../../log/log-file.js';
import { SnapshotFiles } from '../../log/snapshot-files.js';
import { CONFIGURATION } from '../../net/configuration-shapes.js';
import {
  type Configuration,
  decodeConfiguration,
  electorateOf,
  firstConfiguration,
  type Member,
} from '../../raft/configuration.js';
import { readAuxFields } from '../../rdb/aux-fields.js';
import { DROPPED_FIELD, MEMBERS_FIELD, parseField } from '../snapshot/snapshot-store.js';
import { firstPlacement } from './placement-table.js';
import { missingShardsError } from './recovery-plan.js';

/** See `RecoverOptions`. */
type Options = { dir: string; name: string; members?: readonly Member[]; copies?: number | undefined };

/**
 * Returns the members of a cluster that is made of an RDB file, or undefined for a survivor.
 *
 * The placement table gives no shard to a new member until it votes (rule H4). Such a member would be open as soon as it has
 * shard 0, while all other shards have their only copy on the first member. So with `copies`, the members count as ones that
 * return. They are in the first table, and `open()` waits for their shards (rule C13).
 */
export function awaitedMembers({ members, copies }: Options): readonly Member[] | undefined {
  return copies === undefined ? members : members?.map((member) => ({ ...member, hasLeft: true }));
}

/**
 * Returns the placement table of a new cluster with spread data. Throws `NOT_ALLOWED` unless the survivor `id` votes in all shards.
 * Its files can also contain a shard that it has once followed without a vote, but that state can have any age.
 */
export async function tablesOf(
  { dir, name, copies }: Options,
  founding: FoundingRecord,
  members: readonly Member[],
  id: number,
): Promise<Pick<Configuration, 'copies' | 'placement'>> {
  if (copies !== undefined) return { copies, placement: firstPlacement(members, founding.shards, copies) };
  if (founding.copies === undefined) return {};
  const missing: number[] = [];
  for (let shard = 1; shard < founding.shards; shard++) {
    const configuration = await storedConfiguration(dir, shard, founding);
    if (configuration === undefined || !electorateOf(configuration).includes(id)) missing.push(shard);
  }
  const { placement = founding.placement ?? [] } = (await storedConfiguration(dir, 0, founding)) ?? {};
  if (missing.length > 0) throw missingShardsError(name, { members, outgoing: [], placement }, missing);
  return { copies: founding.copies, placement };
}

/** Returns the newest configuration in the files that a stopped peer has of a shard, or undefined if the peer has dropped the shard (rule H7). */
export async function storedConfiguration(
  dir: string,
  shard: number,
  founding: FoundingRecord,
): Promise<Configuration | undefined> {
  const path = shardDirectory(dir, shard);
  const { log, entries, mark } = LogFile.open(path, { shard, clusterId: founding.logId });
  log.close();
  const fields = mark.index === 0 ? undefined : await fieldsOf(SnapshotFiles.open(path).path(mark));
  if (fields?.has(DROPPED_FIELD)) return undefined;
  const entry = entries.findLast(({ kind }) => kind === 'configuration');
  if (entry !== undefined) return decodeConfiguration(entry.data);
  const text = fields?.get(MEMBERS_FIELD);
  if (text === undefined) return firstConfiguration(founding, shard);
  return parseField(`the snapshot in ${path}`, MEMBERS_FIELD, text, CONFIGURATION);
}

/** Returns the AUX fields of a snapshot. */
async function fieldsOf(path: string): Promise<Map<string, string>> {
  try {
    return await readAuxFields(path);
  } catch (error) {
    // A shard writes nothing that holdfast does not support, so a later RDB version, for example, is a changed byte.
    throw codeOf(error) === 'NOT_SUPPORTED' ? damaged(messageOf(error)) : error;
  }
}
