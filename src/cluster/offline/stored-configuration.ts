import { codeOf, messageOf } from '../../base/kinds.js';
import { damaged } from '../../log/durable-file.js';
import { type FoundingRecord, shardDirectory } from '../../log/identity.js';
import { LogFile } from '../../log/log-file.js';
import { SnapshotFiles } from '../../log/snapshot-files.js';
import { type Configuration, decodeConfiguration, firstConfiguration } from '../../raft/configuration.js';
import { readAuxFields } from '../../rdb/aux-fields.js';
import { DROPPED_FIELD, MEMBERS_FIELD } from '../snapshot/snapshot-store.js';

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
  return text === undefined ? firstConfiguration(founding, shard) : JSON.parse(text);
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
