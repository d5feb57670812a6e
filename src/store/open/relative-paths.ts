/**
 * Warns of data that a production process keeps under a relative path. The standalone server of Next.js changes its working
 * directory to one that the next build deletes, and cron starts a script in the home directory. Both silently get an empty store.
 */
import { isAbsolute } from 'node:path';
import { hasIdentity } from '../../disk/identity.ts';
import type { CheckedOptions, OpenOptions } from '../../options/open.ts';

const warnedOf = new Set<string>();

/** Warns once for each path. An existing store is evidence that its path is right, so only a new one is reported. */
export function warnOfRelativePaths(given: OpenOptions, { dir, backup }: CheckedOptions): void {
  if (process.env.NODE_ENV !== 'production') return;
  if (dir !== undefined && isRelative(given.dir) && !hasIdentity(dir))
    warn('dir', dir, 'creates a new, empty store in');
  // An archive is often a network volume. Looking for its content could block the application.
  if (backup !== undefined && given.backup && isRelative(given.backup.archive))
    warn('backup.archive', backup.archive, 'uses the archive in');
}

/** A string can also be a URL, such as `file:///data` or `s3://bucket`. */
const isRelative = (path: unknown): boolean =>
  typeof path === 'string' && !isAbsolute(path) && !URL.canParse(path);

function warn(option: string, path: string, action: string): void {
  if (warnedOf.has(path)) return;
  warnedOf.add(path);
  const problem = `holdfast ${action} ${path}, because ${option} is a relative path`;
  const effect =
    'A process with another working directory would not find this data, and a build may delete it';
  process.emitWarning(`${problem}. ${effect}. Set ${option} to an absolute path or a URL`, {
    code: 'HOLDFAST_RELATIVE_PATH',
  });
}
