/** The `holdfast/testing` entry point: in-memory stores that stand in for Redis in your tests. */

export { TestClock } from './clock/index.js';
export type { TestAddress } from './network/addresses.js';
export type { TestData, TestValue } from './server/data.js';
export type { FaultOptions } from './server/faults.js';
export type { TestRedisOptions } from './server/options.js';
export { type LoseReplyOptions, type TestRedis, type TestSnapshot, testRedis } from './server/test-redis.js';
export { currentRedis } from './set-up/current.js';
