/** The entry point `holdfast/testing`: stores in memory that replace Redis in the tests of an application. */

export { TestClock } from './clock/index.js';
export type { TestData, TestValue } from './data.js';
export type { TestAddress } from './network/addresses.js';
export type { TestRedisOptions } from './options.js';
export type { FaultOptions } from './server/faults.js';
export { currentRedis } from './set-up/current.js';
export { type LoseReplyOptions, type TestRedis, type TestSnapshot, testRedis } from './test-redis.js';
