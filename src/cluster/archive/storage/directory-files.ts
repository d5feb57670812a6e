/** File operations for a directory in which someone else may have placed links, pipes, devices or huge files. */

import { lstat, open } from 'node:fs/promises';
import { join } from 'node:path';
import { rethrowBug } from '../../../base/bugs.ts';
import { reworded } from '../../../base/errors.ts';
import { isError } from '../../../base/kinds.ts';
import {
  type PinnedDirectory,
  pinDirectory,
  READ_WITHOUT_WAITING,
  withoutFollowing,
} from '../../../platform/files.ts';

/** Why {@link readRegularFile} has not read a file. */
export type Unread = 'link' | 'special' | 'tooLarge';

/**
 * Returns the content of a regular file of at most `bytesMax`.
 *
 * @param onSize - Called before the content is read.
 */
export async function readRegularFile(
  path: string,
  bytesMax: number,
  onSize?: (bytes: number) => void,
): Promise<Buffer | Unread> {
  // Merely opening a device can have an effect. The flags and the second check cover a file that is replaced meanwhile.
  const entry = await lstat(path);
  if (!entry.isFile()) return entry.isSymbolicLink() ? 'link' : 'special';
  const file = await open(path, withoutFollowing(READ_WITHOUT_WAITING));
  try {
    const opened = await file.stat();
    if (!opened.isFile()) return 'special';
    if (opened.size > bytesMax) return 'tooLarge';
    onSize?.(opened.size);
    const content = Buffer.allocUnsafeSlow(opened.size);
    let filled = 0;
    while (filled < content.length) {
      const { bytesRead } = await file.read(content, filled, content.length - filled, filled);
      if (bytesRead === 0) break;
      filled += bytesRead;
    }
    return content.fill(0, filled).subarray(0, filled);
  } finally {
    await file.close();
  }
}

/**
 * Calls `work` with the path of the object `name`, and with its folders, the innermost first. On Linux,
 * these paths stay inside `root` even if someone replaces a folder by a symbolic link meanwhile.
 *
 * @param prepare - Called with the path of each folder before it is entered.
 */
export async function withPinnedPaths<T>(
  root: string,
  name: string,
  prepare: ((folder: string) => Promise<unknown>) | undefined,
  work: (file: string, folders: readonly PinnedFolder[]) => Promise<T>,
): Promise<T> {
  const parts = name.split('/');
  const folders: PinnedFolder[] = [];
  const realPaths = new Map<string, string>();
  const inLast = (part = '') => {
    const path = join(folders.at(-1)?.path ?? root, part);
    realPaths.set(path, join(root, ...parts.slice(0, folders.length + 1)));
    return path;
  };
  try {
    for (const part of parts.slice(0, -1)) {
      const entry = inLast(part);
      await prepare?.(entry);
      const pinned = await pinDirectory(entry);
      realPaths.set(pinned.path, realPaths.get(entry) ?? entry);
      folders.push({ entry, ...pinned });
    }
    return await work(inLast(parts.at(-1)), folders.toReversed());
  } catch (error) {
    rethrowBug(error);
    throw withRealPaths(error, realPaths);
  } finally {
    for (const folder of folders) await folder.close();
  }
}

/** Replaces pinned paths in a system error with real ones. A pinned path only shows a file descriptor number. */
function withRealPaths(error: unknown, realPaths: ReadonlyMap<string, string>): unknown {
  if (!isError(error)) return error;
  let corrected = error;
  for (const field of ['path', 'dest']) {
    const pinned = Reflect.get(error, field);
    const real = realPaths.get(pinned);
    if (real === undefined) continue;
    const message = corrected.message.replace(`'${pinned}'`, () => `'${real}'`);
    corrected = Object.assign(reworded(corrected, message), { [field]: real });
  }
  return corrected;
}

/** An open folder. `entry` is its name in its parent, which `rmdir` needs. */
export interface PinnedFolder extends PinnedDirectory {
  readonly entry: string;
}
