/** Recognizes the archives of development builds from before format 1 of the directory (rule V8). */
import { HoldfastError } from '../../base/errors.ts';
import type { StoredObject } from './storage/storage.ts';

/** Their manifests were called `status`, or the names of their logs and snapshots had no cluster version. */
const EARLIER_NAME =
  /^history\/\d{8}\/(status\/\d{16}|shard-\d+\/(log|snapshots)\/\d{16}-\d{16}(-\d+){4,5})$/;

/** Whether such a build has stored `object`. */
export const isEarlierObject = ({ name }: StoredObject): boolean => EARLIER_NAME.test(name);

/** In every layout, the name of a log object or a snapshot begins with its last entry id, which sorts as text. */
const endOf = ({ name }: StoredObject): string => /\/(\d{16}-\d{16})-[\d-]+$/.exec(name)?.[1] ?? '';

/**
 * Throws `VERSION` if such a build has stored an object in the listing whose writes a restore would miss.
 *
 * @param readable - The shard's other objects. A release that has continued the archive has uploaded those writes again.
 */
export function refuseEarlierLayout(
  listing: readonly StoredObject[],
  readable: readonly StoredObject[] = [],
): void {
  const earlier = listing.filter(isEarlierObject);
  if (earlier.length === 0) return;
  const covered = readable.map(endOf).sort().at(-1);
  const found = earlier.find((object) => covered === undefined || endOf(object) > covered);
  if (found === undefined) return;
  const reason = `the archive has backups of a development build that this release cannot read, such as ${found.name}`;
  const remedy =
    'Keep it, and start from the data directory with an empty archive elsewhere. Without that directory, run `holdfast backups export` with the build that wrote the archive, and restore the RDB file';
  throw new HoldfastError('VERSION', `${reason}. ${remedy}`);
}
