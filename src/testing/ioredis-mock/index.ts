/** The entry point `holdfast/testing/ioredis-mock` for `import`. `index.cjs` is the one for `require`. */
import { createMock, type RedisMock } from './client.js';

export type { MockOptions, RedisMock } from './client.js';
export type { MockData } from './server.js';

/**
 * Replaces the class of ioredis or of ioredis-mock. Its instances are real clients of the installed ioredis. Each
 * combination of host and port leads to its own store in memory, in which keys expire by the `Date` of the test.
 *
 * @example
 * const { Redis } = await import('holdfast/testing/ioredis-mock');
 * const redis = new Redis({ data: { visits: '7', 'user:1': { name: 'Ann' } } });
 * await redis.incr('visits'); // 8
 */
export const Redis: RedisMock = createMock();
export default Redis;

/** The other exports of ioredis, so that this module can be its alias. */
export const { Cluster, Command, Pipeline, ReplyError, ScanStream, print } = Redis;
