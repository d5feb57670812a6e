/** The SDK for S3 is an optional peer dependency. */
import { createRequire } from 'node:module';
import { HoldfastError } from '../../../base/errors.ts';
import { checkPackageVersion } from '../../../base/optional-packages.ts';
import { bucketOf } from '../../../options/archive-location.ts';

/**
 * Throws `NEEDS_PACKAGE` if the location `archive` needs the SDK and it is missing or too old. Does not load the SDK, which is
 * slow. A process with data starts without its archive, so without this check the error would only surface later.
 */
export function checkSdk(archive: string): void {
  if (bucketOf(archive) === undefined) return;
  try {
    createRequire(import.meta.url).resolve('@aws-sdk/client-s3');
  } catch (cause) {
    // Catch-all: only the resolver of Node.js runs here.
    const text = `the archive ${archive} needs the package @aws-sdk/client-s3, which is not installed`;
    throw new HoldfastError('NEEDS_PACKAGE', `${text}: npm install @aws-sdk/client-s3`, { cause });
  }
  checkPackageVersion('@aws-sdk/client-s3', `the archive ${archive}`);
}
