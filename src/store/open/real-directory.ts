import { realpathSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { attempt } from '../../base/bugs.ts';
import { type CheckedOptions, checkArchiveApart } from '../../options/open.ts';
import { isSameFile } from '../../platform/files.ts';

/**
 * Resolves the symbolic links in `dir` once. Deploy tools link a shared data directory into each release folder, and later
 * delete that folder while processes that have opened the store through it are still running.
 */
export async function withRealDirectory(options: CheckedOptions): Promise<CheckedOptions> {
  if (options.dir === undefined) return options;
  const dir = realPathOf(options.dir);
  checkArchiveApart(dir, options.backup?.archive);
  const { canBeShared } = await import('../../cluster/sharing/directory-socket.ts');
  // On macOS, a link is the way to shorten a path that is too long for the directory's socket.
  return canBeShared(dir) ? { ...options, dir } : options;
}

/** The end of the path may not exist yet. If it cannot be used, the attempt to create it reports why. */
export function realPathOf(path: string): string {
  const parent = dirname(path);
  const stats = attempt(() => statSync(path));
  if (stats === undefined) return parent === path ? path : join(realPathOf(parent), basename(path));
  // `/proc/PID/root` leads into another container, but reads as a link to the root of this one.
  const real = attempt(() => realpathSync(path));
  return real !== undefined && attempt(() => isSameFile(stats, statSync(real))) ? real : path;
}
