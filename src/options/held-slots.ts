/** The keys that `store.local` reads in a store with the option `copies`. */
import { native } from '../native/addon.js';
import type { CheckedOptions } from './open.js';

/** Returns the slots of the hash tags in `hold`, or `undefined` if `store.local` reads all keys. */
export function heldSlotsOf({
  copies,
  hold = [],
}: Pick<CheckedOptions, 'copies' | 'hold'>): number[] | undefined {
  return copies === undefined ? undefined : hold.map((tag) => native.slotOf(tag));
}
