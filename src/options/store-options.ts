/** Compares the options with the scope `store` between the processes that share a directory (rule I7). */
import { digestOf } from '../base/digest.js';
import type { Row, Scoped } from './rows.js';
import { OPTIONS } from './table.js';

/** A digest of each store-wide option that does not have its default. Other processes read them, so they contain no secret. */
export type StoreOptions = Readonly<Record<string, string>>;

const ROWS: Readonly<Record<string, Row<unknown> & Scoped>> = OPTIONS;

/** `checked` contains the result of `checkValues` for each option. */
export function storeOptionsOf(checked: Readonly<Record<string, unknown>>): StoreOptions {
  const isSet = ([name, row]: [string, Row<unknown> & Scoped]) =>
    row.scope === 'store' && checked[name] !== ('default' in row ? row.default : undefined);
  const names = Object.entries(ROWS).filter(isSet);
  return Object.fromEntries(names.map(([name]) => [name, digestOf(canonical(checked[name])).slice(0, 12)]));
}

/** Removes the order of keys and of addresses. Two functions cannot be compared, and count as equal. */
function canonical(value: unknown): unknown {
  if (typeof value === 'function') return 'function';
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(canonical).sort();
  const keys = Object.keys(value).sort();
  return keys.map((key) => [key, canonical(Reflect.get(value, key))]);
}

/** Returns the names of the options that differ, in the order of the table. */
export function differingOptions(one: StoreOptions, other: StoreOptions): string[] {
  return Object.keys(ROWS).filter((name) => one[name] !== other[name]);
}

/**
 * Whether a process with the options `next` should have the lock instead of one with `current`: it sets all of their options
 * and more, and none of the changes can lose data. A stray script must not make a store evict keys.
 *
 * @param wasInForce - Whether the store has run with this value before, so that the change only restores it.
 */
export function shouldReplace(
  current: StoreOptions,
  next: StoreOptions,
  wasInForce: (name: string, digest: string | undefined) => boolean,
): boolean {
  const names = Object.keys(current);
  if (Object.keys(next).length <= names.length || !names.every((name) => name in next)) return false;
  // With an eviction policy on both sides, it is the limit that deletes keys.
  const mayLoseData = (name: string) =>
    ROWS[name]?.mayLoseData || (name === 'maxMemory' && 'maxMemoryPolicy' in next);
  return differingOptions(current, next).every((name) => !mayLoseData(name) || wasInForce(name, next[name]));
}
