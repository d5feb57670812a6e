/** Tells the RDB files that holdfast has saved from those of other programs. */
import { createReadStream } from 'node:fs';
import { text } from 'node:stream/consumers';
import { codeOf } from '../base/kinds.ts';
import { ofFile } from '../platform/new-file.ts';
import { readAuxFields } from './aux-fields.ts';
import { RDB_VERSIONS } from './save.ts';

const HEADERS = RDB_VERSIONS.map((version) => `REDIS${String(version).padStart(4, '0')}`);
/** `holdfast rdb save --from` receives a file that was made for a replica, which has the `repl-` fields. */
const OWN_FIELD = /^(holdfast|repl)-/;

/**
 * Whether holdfast has saved the file at `path`. Every server that writes one of our RDB versions adds fields of its own,
 * such as `redis-ver`.
 *
 * @throws HoldfastError `IO`
 */
export async function isOwnRdbFile(path: string): Promise<boolean> {
  const header = await ofFile(path, () => text(createReadStream(path, { end: 'REDIS0000'.length - 1 })));
  if (!HEADERS.includes(header)) return false;
  try {
    return (await readAuxFields(path)).keys().every((name) => OWN_FIELD.test(name));
  } catch (error) {
    if (codeOf(error) === 'CORRUPT' || codeOf(error) === 'NOT_SUPPORTED') return false;
    throw error;
  }
}
