import { bucketOf } from '../../../options/archive-location.ts';
import type { StorageOptions } from '../../../options/backup.ts';
import { DirectoryStorage } from './directory.ts';
import { LISTED_MAX } from './listing.ts';
import { openBucket } from './s3.ts';
import type { ObjectStorage } from './storage.ts';

/** The time limit of a request without data. A transfer gets more time, in proportion to its size. */
const TIMEOUT_MS = 20_000;

/**
 * Returns the storage at `options.archive`, which is a result of `parseLocation`. It makes no request, so only the
 * first call shows whether the storage can be used.
 *
 * @throws HoldfastError `NEEDS_PACKAGE` if a bucket needs the SDK and it is missing or too old.
 */
export async function openStorage(
  options: StorageOptions,
  timeoutMs = TIMEOUT_MS,
  listedMax = LISTED_MAX,
): Promise<ObjectStorage> {
  const location = bucketOf(options.archive);
  if (location === undefined) return new DirectoryStorage(options.archive, timeoutMs, listedMax);
  return openBucket(location, options, timeoutMs, listedMax);
}
