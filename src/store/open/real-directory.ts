import { realpathSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { attempt } from '../../base/bugs.ts';
import type { CheckedOptions } from '../../options/open.ts';

/**
 * Resolves the symbolic links in `dir` once. Deploy tools link a shared data directory into each release folder, and later
 * delete that folder while processes that have opened the store through it are still running.
 */
export function withRealDirectory(options: CheckedOptions): CheckedOptions {
  return options.dir === undefined ? options : { ...options, dir: realPathOf(options.dir) };
}

/** The end of the path may not exist yet. If it cannot be used, the attempt to create it reports why. */
function realPathOf(path: string): string {
  const parent = dirname(path);
  return (
    attempt(() => realpathSync(path)) ?? (parent === path ? path : join(realPathOf(parent), basename(path)))
  );
}
