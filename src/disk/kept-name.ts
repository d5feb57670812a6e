/** The name that a data directory keeps for a discovered process without the option `name`. */
import { closeSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { openPrivateSync } from '../platform/private-files.ts';
import { hideFromGit } from './directory-lock.ts';
import { enterDataDirectory, fileError, unlessCorrupt, writeAll } from './durable-file.ts';
import { readName } from './identity.ts';

const fileName = 'name';

/**
 * Returns the name of the peer in `dir`, which becomes `madeUp` if it has none yet. Creates `dir` if it is missing.
 *
 * The name is needed before the directory is locked, and several processes can open an empty directory at once. So each
 * appends its proposal to one file, and the first line wins. That file needs no sync, because the identity stores the
 * name before another peer hears of it.
 *
 * @throws HoldfastError `IO` if the directory cannot be used.
 */
export function keptName(dir: string, madeUp: string): string {
  enterDataDirectory(dir);
  // The peer repairs a damaged identity when it opens, and needs a name for that.
  const stored = unlessCorrupt(() => readName(dir));
  if (stored !== undefined) return stored;
  hideFromGit(dir);
  const path = join(dir, fileName);
  try {
    return firstProposal(path, madeUp);
  } catch (error) {
    throw fileError('write', path, error);
  }
}

/** Returns the word that the file at `path` keeps, which becomes `madeUp` if no other process has proposed one before. */
export function firstProposal(path: string, madeUp: string): string {
  const read = () => /^[\w-]+(?=\n)/m.exec(readFileSync(path, 'utf8'))?.[0];
  const fd = openPrivateSync(path, 'a');
  try {
    // The first line break ends whatever a power failure has left in the file.
    if (read() === undefined) writeAll(fd, `\n${madeUp}\n`);
    return read() ?? madeUp;
  } finally {
    closeSync(fd);
  }
}
