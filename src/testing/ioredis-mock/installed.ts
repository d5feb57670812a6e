/** The ioredis of the application. */

import { createRequire } from 'node:module';
import { HoldfastError } from '../../base/errors.js';

const NEEDED = 'holdfast/testing/ioredis-mock needs ioredis 5.11 or 6; run npm install ioredis';

/** An `import` could lead back to the replacement, because the test runner has an alias for `ioredis`. */
function load(): typeof import('ioredis') {
  let loaded: typeof import('ioredis');
  try {
    loaded = createRequire(import.meta.url)('ioredis');
  } catch (cause) {
    throw new HoldfastError('NEEDS_PACKAGE', NEEDED, { cause });
  }
  // Older versions lack this export.
  if (loaded.Redis === undefined) throw new HoldfastError('NEEDS_PACKAGE', NEEDED);
  return loaded;
}

export const ioredis = load();
