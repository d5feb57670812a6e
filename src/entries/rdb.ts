/**
 * The entry point `holdfast/rdb`: tools for RDB files, and functions that copy data between files, stores and
 * Redis.
 */
export * from '../rdb/tools/index.js';
export * from '../rdb/tools/remote/index.js';
