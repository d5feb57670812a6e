/** The ioredis of the application. */
import { createRequire } from 'node:module';

/** An `import` could lead back to the replacement, because the test runner has an alias for `ioredis`. */
export const ioredis: typeof import('ioredis') = createRequire(import.meta.url)('ioredis');
