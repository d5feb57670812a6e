/** The entry point `holdfast/testing/ioredis-mock` for `import`. `index.cjs` is the one for `require`. */
import { createMock, type RedisMock } from './client.ts';

export type { MockOptions, RedisMock } from './client.ts';
export type { MockData } from './server.ts';

/**
 * A replacement for the ioredis or ioredis-mock class. Instances are real clients from your installed ioredis. Each
 * host and port pair gets its own in-memory store, whose keys expire according to the test's `Date`.
 *
 * @example
 * const { Redis } = await import('holdfast/testing/ioredis-mock');
 * const redis = new Redis({ data: { visits: '7', 'user:1': { name: 'Ann' } } });
 * await redis.incr('visits'); // 8
 */
export const Redis: RedisMock = createMock();
export default Redis;

/** Re-exported so that this module can be used as an alias for ioredis. */
export const { Cluster, Command, Pipeline, ReplyError, ScanStream, print } = Redis;
