/** The ioredis of the application. */

import { createRequire } from 'node:module';
import { HoldfastError } from '../../base/errors.ts';
import { checkPackageVersion } from '../../base/optional-packages.ts';

const FEATURE = 'holdfast/testing/ioredis-mock';

/** An `import` could lead back to the replacement, because the test runner has an alias for `ioredis`. */
function load(): typeof import('ioredis') {
  checkPackageVersion('ioredis', FEATURE);
  try {
    return createRequire(import.meta.url)('ioredis');
  } catch (cause) {
    // Catch-all: loading a package can throw anything.
    throw new HoldfastError('NEEDS_PACKAGE', `${FEATURE} needs ioredis: npm install ioredis`, { cause });
  }
}

export const ioredis = load();
