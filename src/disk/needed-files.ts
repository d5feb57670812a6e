/** The files without which a store cannot start, and their names. */
import { join } from 'node:path';
import { HoldfastError } from '../base/errors.ts';

/** The file contains JSON. With that ending, tools such as nodemon would restart the application at each write. */
export const IDENTITY_FILE = 'identity';

export interface NeededFile {
  /** A regular expression for the name without its suffix. */
  readonly stem: string;
  /** Must not be one that clean-up jobs match, such as `.rdb`, `.log`, `.tmp` or `.snap`. */
  readonly suffix: string;
}

/**
 * A start or a promotion needs these files and no others. While a process has the data in memory, it must notice the loss of
 * each within seconds, and write it again (rule S12). `needed-files.test.ts` deletes and truncates every row.
 */
export const NEEDED_FILES = {
  /** In the data directory. `DirectoryAccess.restoreFiles` watches it. */
  identity: { stem: IDENTITY_FILE, suffix: '' },
  /** This and the following files are in the folder of each shard. `native/src/disk/log_file/inspection.rs` watches them. */
  watermark: { stem: 'watermark', suffix: '' },
  segment: { stem: '[0-9]{16}', suffix: '.wal' },
  snapshot: { stem: 'snapshot-([0-9]{1,16})-([0-9]{1,16})', suffix: '.state' },
} as const satisfies Record<string, NeededFile>;

/** Matches the name of such a file, followed by the regular expression `rest`. */
export function namePattern({ stem, suffix }: NeededFile, rest = ''): RegExp {
  return new RegExp(`^${stem}${RegExp.escape(suffix)}${rest}$`);
}

/** Whether `name` has the stem of such a file, but another suffix. A draft or a copy such as `N.wal.bak` does not count. */
function isMisnamed(file: NeededFile, name: string): boolean {
  return (
    namePattern({ ...file, suffix: '' }, '(\\..*)?').test(name) && !namePattern(file, '(\\W.*)?').test(name)
  );
}

/**
 * Throws `VERSION` if the log or the snapshot among the `names` in the folder of a shard has a name that this release does not
 * know. The file would otherwise look missing, and a repair or a recovery would continue without it.
 */
export function refuseUnknownNames(folder: string, names: readonly string[]): void {
  const { segment, snapshot } = NEEDED_FILES;
  // A shard needs only one snapshot, so a further one with another suffix is somebody's backup.
  const hasSnapshot = names.some((name) => namePattern(snapshot).test(name));
  for (const file of hasSnapshot ? [segment] : [segment, snapshot]) {
    const unknown = names.find((name) => isMisnamed(file, name));
    if (unknown === undefined) continue;
    const text = `${join(folder, unknown)} looks like a file of the store, but its name does not end in ${file.suffix}; no file was changed`;
    const advice =
      'Use the release of holdfast that wrote it. If it was renamed, restore its name; if it is a copy, move it out of that folder';
    throw new HoldfastError('VERSION', `${text}. ${advice}`);
  }
}

/** Whether `name` looks like a copy of a segment or a snapshot that somebody has made, such as `N.wal.bak`. */
export function isCopy(name: string): boolean {
  const isCopyOf = (file: NeededFile) =>
    namePattern({ ...file, suffix: '' }, '\\W.*').test(name) && !namePattern(file).test(name);
  return !name.endsWith('.tmp') && [NEEDED_FILES.segment, NEEDED_FILES.snapshot].some(isCopyOf);
}
