/** Reads the history of a snapshot without loading its keys (rule P6). */
import { Readable } from 'node:stream';
import { codeOf } from '../../base/kinds.ts';
import type { LogHistory } from '../../disk/log-history.ts';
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
    // Shards only write formats that holdfast supports, so a newer RDB version is damage too.
    if (codeOf(error) === 'CORRUPT' || codeOf(error) === 'NOT_SUPPORTED') return undefined;
    throw error;
  }
}

/** Like {@link snapshotHistory}, for a shard in the rescue file of `dir`. */
export function rescuedHistory(dir: string, saved: RescuedShard): Promise<LogHistory | undefined> {
  return snapshotHistory(Readable.from(readRescued(dir, saved), { highWaterMark: 1 }), saved.entryId);
}
