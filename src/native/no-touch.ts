/** Commands that leave the access times of keys unchanged, for `CLIENT NO-TOUCH`. */
import { native } from './addon.ts';

let isActive = false;

/** Calls `work`. The commands that it runs synchronously do not mark keys as used. */
export function withoutTouch<R>(work: () => R): R {
  if (isActive) return work();
  isActive = true;
  native.setNoTouch(true);
  try {
    return work();
  } finally {
    isActive = false;
    native.setNoTouch(false);
  }
}

/** Returns a function that calls `work` later, with or without {@link withoutTouch} like the present code. */
export function withSameTouch<R>(work: () => R): () => R {
  return isActive ? () => withoutTouch(work) : work;
}
