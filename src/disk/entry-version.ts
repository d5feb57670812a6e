/** Refuses cluster versions that this release does not support (rules V3 and V5). */
import { HoldfastError } from '../base/errors.ts';
import { decodeConfiguration } from '../raft/configuration.ts';
import type { Entry } from '../raft/types.ts';

/** The cluster versions that a release supports. */
export interface VersionRange {
  readonly oldest: number;
  readonly newest: number;
}

/** Returns the error for a version outside of the range. `subject` names what has the version. */
export function versionError(
  version: number,
  { oldest, newest }: VersionRange,
  subject: string,
): HoldfastError {
  const reason = `${subject} has cluster version ${version}, and this release supports ${oldest} to ${newest}`;
  const advice = `use a release that supports version ${version} (see CHANGELOG.md)`;
  return new HoldfastError('VERSION', `${reason}; ${advice}`);
}

/** Throws `VERSION` if `subject` needs a later release. */
export function refuseNewer(version: number, range: VersionRange, subject: string): void {
  if (version > range.newest) throw versionError(version, range, subject);
}

/** Returns the cluster version in an entry, or undefined if it has none. Each payload begins with its version. */
export function entryVersion({ kind, data }: Entry): number | undefined {
  if (kind === 'configuration') return decodeConfiguration(data).version?.current;
  return data.length === 0 ? undefined : (data[0] ?? 0) | ((data[1] ?? 0) << 8);
}

/**
 * Checks the cluster versions of entries before they are stored or applied.
 *
 * @throws HoldfastError `VERSION`
 */
export function checkEntryVersions(entries: readonly Entry[], range: VersionRange, where: string): void {
  for (const entry of entries) {
    const version = entryVersion(entry) ?? range.oldest;
    if (version < range.oldest || version > range.newest)
      throw versionError(version, range, `${where}: entry ${entry.index}`);
  }
}
