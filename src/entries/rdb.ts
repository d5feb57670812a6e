/**
 * The entry point `holdfast/rdb`: tools for RDB files, and functions that copy data between files, stores and
 * Redis.
 */
export * from '../rdb/tools/index.ts';
export * from '../rdb/tools/remote/index.ts';
