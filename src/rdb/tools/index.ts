/**
 * The tools of `holdfast/rdb`: read, write, inspect, check, compare and convert RDB files. They accept paths,
 * bytes and streams, and hold at most one value in memory.
 */
export { type ErrorCode, HoldfastError, hasErrorCode, type KnownErrorCode } from '../../base/errors.ts';
export { type Checked, type CheckOptions, checkRdb } from '../check.ts';
export { CorruptRdbError } from '../corrupt.ts';
export type { RdbType } from '../filter.ts';
export type { RdbSource } from '../source.ts';
export type { UnsupportedKey, UnsupportedKeys } from '../unsupported.ts';
export { type Converted, type ConvertOptions, convertRdb } from './convert.ts';
export {
  type Difference,
  type DiffOptions,
  type DiffSide,
  diffRdb,
  type KeyDifference,
  type LibraryDifference,
} from './diff.ts';
export {
  type BigKey,
  type InspectOptions,
  inspectRdb,
  type Report,
  type SlotCounts,
  type TimesToLive,
} from './inspect.ts';
export { type JsonOptions, rdbJson } from './json.ts';
export { type RdbReading, type ReadOptions, readRdb } from './read.ts';
export type * from './shapes.ts';
export type { RdbTarget } from './target.ts';
export { type WriteOptions, type Written, writeRdb } from './write.ts';
