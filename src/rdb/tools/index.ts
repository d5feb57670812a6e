/**
 * The tools of `holdfast/rdb`: read, write, inspect, check, compare and convert RDB files. They accept paths,
 * bytes and streams, and hold at most one value in memory.
 */
export { type ErrorCode, HoldfastError, hasErrorCode, type KnownErrorCode } from '../../base/errors.js';
export { type Checked, type CheckOptions, checkRdb } from '../check.js';
export { CorruptRdbError } from '../corrupt.js';
export type { RdbType } from '../filter.js';
export type { RdbSource } from '../source.js';
export type { UnsupportedKey, UnsupportedKeys } from '../unsupported.js';
export { type Converted, type ConvertOptions, convertRdb } from './convert.js';
export {
  type Difference,
  type DiffOptions,
  type DiffSide,
  diffRdb,
  type KeyDifference,
  type LibraryDifference,
} from './diff.js';
export {
  type BigKey,
  type InspectOptions,
  inspectRdb,
  type Report,
  type SlotCounts,
  type TimesToLive,
} from './inspect.js';
export { type JsonOptions, rdbJson } from './json.js';
export { type RdbReading, type ReadOptions, readRdb } from './read.js';
export type * from './shapes.js';
export type { RdbTarget } from './target.js';
export { type WriteOptions, type Written, writeRdb } from './write.js';
