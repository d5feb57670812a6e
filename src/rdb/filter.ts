import type { Bytes, NativeRdbFilter } from '../native/addon.ts';

/** Type names as `TYPE` returns them. `module` stands for all module types. */
export type RdbType = 'string' | 'list' | 'set' | 'zset' | 'hash' | 'stream' | 'array' | 'module';

/** The values of {@link RdbType}. */
export const RDB_TYPES = ['string', 'list', 'set', 'zset', 'hash', 'stream', 'array', 'module'] as const;

/** Selects keys of a file. All conditions must hold. */
export interface KeyFilter {
  /** Keys that match this glob pattern, as in `SCAN ... MATCH`. */
  match?: Bytes;
  /** Keys with a value of one of these types. */
  types?: readonly RdbType[];
  /** Keys in this database. */
  db?: number;
}

/** Returns the filter for native code. */
export function nativeFilter({ match, types, db }: KeyFilter): NativeRdbFilter {
  return {
    ...(match !== undefined && { pattern: match }),
    ...(types !== undefined && { types }),
    ...(db !== undefined && { db }),
  };
}
