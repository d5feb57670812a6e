/** Reads the history and the owner of a snapshot without loading its keys (rule P6). */
import { Readable } from 'node:stream';
import { codeOf } from '../../base/kinds.ts';
import type { LogLocation } from '../../disk/log-content.ts';
import type { LogHistory } from '../../disk/log-history.ts';
import type { SnapshotFile } from '../../disk/snapshot-files.ts';
import type { EntryId } from '../../raft/types.ts';
import { readAuxFields } from '../../rdb/aux-fields.ts';
import type { RdbSource } from '../../rdb/source.ts';
import { parseField, TERM_STARTS, TERMS_FIELD } from '../snapshot-fields.ts';
import { type RescuedShard, readRescued } from './rescue-file.ts';

/** Returns the history of the snapshot at `last`, or undefined if its fields are damaged. */
export async function snapshotHistory(source: RdbSource, last: EntryId): Promise<LogHistory | undefined> {
  try {
    const text = (await readAuxFields(source)).get(TERMS_FIELD) ?? '';
    const terms = parseField('a snapshot', TERMS_FIELD, text, TERM_STARTS);
    // A restored snapshot has a term in which no entry was applied (rule B7).
    return { terms: terms.at(-1)?.term === last.term ? terms : [...terms, last], last };
  } catch (error) {
    return unlessDamaged(error);
  }
}

/** Whether the fields of `file` say that it is this shard's snapshot at the entry in its name. */
export async function isOwnSnapshot({ path, entryId }: SnapshotFile, owner: LogLocation): Promise<boolean> {
  const fields = await readAuxFields(path).catch(unlessDamaged);
  const expected = { cluster: owner.clusterId, shard: owner.shard, term: entryId.term, index: entryId.index };
  return Object.entries(expected).every(([name, value]) => fields?.get(`holdfast-${name}`) === `${value}`);
}

/** Shards only write formats that holdfast supports, so a newer RDB version is damage too. */
function unlessDamaged(error: unknown): undefined {
  if (codeOf(error) !== 'CORRUPT' && codeOf(error) !== 'NOT_SUPPORTED') throw error;
}

/** Like {@link snapshotHistory}, for a shard in the rescue file of `dir`. */
export function rescuedHistory(dir: string, saved: RescuedShard): Promise<LogHistory | undefined> {
  return snapshotHistory(Readable.from(readRescued(dir, saved), { highWaterMark: 1 }), saved.entryId);
}
