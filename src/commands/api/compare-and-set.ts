/**
 * `compareAndSet` for a key that `getOrCompute` has claimed. Such a key reads as `null`, so `null` must also match it.
 * Otherwise a loop of `get` and `compareAndSet` would spin until the claim ends. No single command can express that.
 */

import { isUint8Array } from 'node:util/types';
import { rethrowBug } from '../../base/bugs.ts';
import type { Argument, Bytes } from '../../native/addon.ts';
import { isClaim } from '../claim-text.ts';
import { RUN } from '../client-api.ts';
import type { Definition } from '../definition.ts';
import { type CompareAndSetOptions, stringWrites } from '../families/strings.ts';
import { GET_WITH_CLAIM } from '../json/claim.ts';
import type { Bulk } from '../variants.ts';

type Args = [key: Bytes, expected: Argument | null, value: Argument, options?: CompareAndSetOptions];

const definition: Definition<Args, boolean> = stringWrites.compareAndSet;

interface AsyncApi {
  [RUN](definition: Definition<Args, boolean>, args: Args): Promise<boolean>;
  [GET_WITH_CLAIM](key: Bytes): Promise<Bulk | null>;
}

/** The method of a store. A synchronous keyspace has no `getOrCompute`. */
export function compareAndSet(this: AsyncApi, ...args: Args): Promise<boolean> {
  const first = this[RUN](definition, args);
  if (args[1] !== null) return first;
  // The caller may change its arguments once the method has returned.
  const key = copyOf(args[0]);
  const value = copyOf(args[2]);
  const options = { ...args[3] };
  return first.then(async (isSet) => {
    if (isSet) return true;
    // If the read fails, as for a key of another type, the first result stands.
    const found = await this[GET_WITH_CLAIM](key).catch(rethrowBug);
    return isClaim(found) && this[RUN](definition, [key, String(found), value, options]);
  });
}

function copyOf<T>(value: T): T | Buffer {
  return isUint8Array(value) ? Buffer.from(value) : value;
}
