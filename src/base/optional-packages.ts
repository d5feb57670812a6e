/**
 * The oldest versions of the optional peer dependencies that work. package.json accepts every version, because npm
 * enforces the range of an optional peer too, even in a project that uses the package for something unrelated.
 */
import { createRequire } from 'node:module';
import { HoldfastError } from './errors.ts';

/** The paths are literals, because bundlers and file tracers cannot follow a computed one. */
const PACKAGES = {
  ioredis: {
    oldest: '5.0.0',
    manifest: () => createRequire(import.meta.url)('ioredis/package.json'),
  },
  '@aws-sdk/client-s3': {
    // Before 3.635, the SDK silently drops `IfNoneMatch`, so two writers would overwrite each other's objects.
    // 3.635 itself fails concurrent puts to SeaweedFS.
    oldest: '3.729.0',
    manifest: () => createRequire(import.meta.url)('@aws-sdk/client-s3/package.json'),
  },
};

/**
 * Throws `NEEDS_PACKAGE` if the installed package `name` is too old for `feature`. Does not load the package.
 * An unknown version passes: the caller reports a missing package, and a future release may not export its package.json.
 */
export function checkPackageVersion(name: keyof typeof PACKAGES, feature: string): void {
  const { oldest, manifest } = PACKAGES[name];
  let found: string | undefined;
  try {
    found = manifest().version;
  } catch {
    // Catch-all: bundlers and test runners replace `require`, and throw errors of their own.
  }
  if (found === undefined || sortable(found) >= sortable(oldest)) return;
  const text = `${feature} needs ${name} ${oldest} or later, but found ${found}`;
  throw new HoldfastError('NEEDS_PACKAGE', `${text}: npm install ${name}@latest`);
}

const sortable = (version: string): string => version.replaceAll(/\d+/g, (part) => part.padStart(8, '0'));
