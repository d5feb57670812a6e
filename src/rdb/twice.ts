/** A check for files that are read twice: first to verify them, then to use them. */

import { stat } from 'node:fs/promises';
import { rethrowBug } from '../base/bugs.ts';
import { HoldfastError } from '../base/errors.ts';
import { checkPathPermission } from '../base/permissions.ts';

/**
 * Throws if the path is a pipe, a device or a directory, or if the application may not read it. Missing files are
 * reported later by the code that opens them.
 *
 * @throws HoldfastError `IO`.
 */
export async function readableTwice(path: string): Promise<void> {
  checkPathPermission('read', path);
  const found = await stat(path).catch(rethrowBug);
  if (found === undefined || found.isFile()) return;
  const reason = found.isDirectory()
    ? 'it is a directory'
    : 'it must be a regular file, because it is read twice';
  throw new HoldfastError('IO', `${path}: ${reason}`);
}
