/** Recognizes the archives of development builds from before format 1 of the directory (rule V8). */
import { HoldfastError } from '../../base/errors.ts';
import type { EntryId } from '../../raft/types.ts';
import { compareEntryIds } from './layout.ts';
import type { StoredObject } from './storage/storage.ts';

/** Their manifests were called `status`, or the names of their logs and snapshots had no cluster version. */
const EARLIER_NAME =
  /^history\/\d{8}\/(status\/\d{16}|shard-\d+\/(log|snapshots)\/\d{16}-\d{16}(-\d+){4,5})$/;

/** Whether such a build has stored `object`. */
export const isEarlierObject = ({ name }: StoredObject): boolean => EARLIER_NAME.test(name);

/** Whether `object` has entries after `end`. In every layout, its name begins with its last entry id. */
export function endsAfter({ name }: StoredObject, end: EntryId): boolean {
  const [, term, index] = /\/(\d{16})-(\d{16})-[\d-]+$/.exec(name) ?? [];
  return compareEntryIds({ term: Number(term), index: Number(index) }, end) > 0;
}

/** Throws `VERSION` if the listing has an object of such a build. If it were ignored, a restore would miss its writes. */
export function refuseEarlierLayout(listing: readonly StoredObject[]): void {
  const found = listing.find(isEarlierObject);
  if (found === undefined) return;
  const reason = `the archive has backups of a development build that this release cannot read, such as ${found.name}`;
  const remedy =
    'Keep it, and start from the data directory with an empty archive elsewhere. Without that directory, run `holdfast backups export` with the build that wrote the archive, and restore the RDB file';
  throw new HoldfastError('VERSION', `${reason}. ${remedy}`);
}
