/** The `holdfast/testing` entry point: in-memory stores that stand in for Redis in your tests. */

export { TestClock } from './clock/index.ts';
export type { TestAddress } from './network/addresses.ts';
export type { TestData, TestValue } from './server/data.ts';
export type { FaultOptions } from './server/faults.ts';
export type { TestRedisOptions } from './server/options.ts';
export { type LoseReplyOptions, type TestRedis, type TestSnapshot, testRedis } from './server/test-redis.ts';
export { currentRedis } from './set-up/current.ts';
