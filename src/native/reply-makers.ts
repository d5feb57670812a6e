/**
 * Functions that native code calls to build replies. It passes many values as arguments of a single call.
 * That is three times as fast as setting the elements of an array.
 */
import type { ReplyMap, ReplyValue } from './addon.ts';

function pairs(flat: readonly ReplyValue[]): ReplyValue[][] {
  const made: ReplyValue[][] = [];
  for (let i = 0; i < flat.length; i += 2) made.push([flat[i] as ReplyValue, flat[i + 1] as ReplyValue]);
  return made;
}

function map(flat: readonly ReplyValue[]): ReplyMap {
  const made: ReplyMap = new Map();
  for (let i = 0; i < flat.length; i += 2) made.set(flat[i] as ReplyValue, flat[i + 1] as ReplyValue);
  return made;
}

/** A function for each kind of aggregate, and one for long strings. `pairs`, `map` and `set` receive a flat array. */
export const makers = {
  array: (...items: ReplyValue[]): ReplyValue[] => items,
  extend: (array: ReplyValue[], ...items: ReplyValue[]): void => {
    array.push(...items);
  },
  pairs,
  map,
  set: (items: readonly ReplyValue[]): Set<ReplyValue> => new Set(items),
  text: (utf8: Buffer): string => utf8.toString(),
};

export type Makers = typeof makers;
