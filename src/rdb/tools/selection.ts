/** Options that select and rename keys, shared by several functions. */

import { isUint8Array } from 'node:util/types';
import { whole } from '../../base/option-checks.ts';
import { type KeyFilter, RDB_TYPES, type RdbType } from '../filter.ts';

/** The highest database number. */
const DATABASE_MAX = 2 ** 31 - 1;

/** Selects and renames keys. By default, all keys are selected. */
export interface KeySelection extends KeyFilter {
  /** Prepended to each key. Default: nothing. */
  prefix?: string | Uint8Array;
}

/** The checked options for native code. */
export interface CheckedSelection {
  types: RdbType[];
  pattern?: Uint8Array;
  prefix?: Uint8Array;
  db?: number;
}

/** @throws RangeError or TypeError for an invalid option. */
export function checkSelection({ match, types = [], db, prefix }: KeySelection): CheckedSelection {
  if (!Array.isArray(types)) throw new TypeError('types must be an array');
  const unknown = types.find((type) => !RDB_TYPES.includes(type));
  if (unknown !== undefined)
    throw new RangeError(`unknown type ${JSON.stringify(unknown)}; known: ${RDB_TYPES.join(', ')}`);
  if (db !== undefined) whole(db, 'db', 0, DATABASE_MAX);
  return {
    types: [...types],
    ...(match !== undefined && { pattern: bytesOf(match, 'match') }),
    ...(prefix !== undefined && { prefix: bytesOf(prefix, 'prefix') }),
    ...(db !== undefined && { db }),
  };
}

function bytesOf(text: string | Uint8Array, name: string): Uint8Array {
  if (typeof text === 'string') return new TextEncoder().encode(text);
  if (isUint8Array(text)) return Uint8Array.from(text);
  throw new TypeError(`${name} must be a string or bytes`);
}
