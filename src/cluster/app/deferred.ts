/** `Promise.withResolvers`, which Node.js 20 lacks. */
import type { HoldfastError } from '../../errors.js';

/** A promise that several callers can wait for, with the functions that settle it. */
export interface Deferred {
  readonly promise: Promise<void>;
  resolve(): void;
  reject(error: HoldfastError): void;
}

/** Returns a pending promise. Its rejection counts as handled, because a store can close while nobody waits for it. */
export function deferred(): Deferred {
  let resolve: Deferred['resolve'] = () => {};
  let reject: Deferred['reject'] = () => {};
  const promise = new Promise<void>((yes, no) => {
    resolve = yes;
    reject = no;
  });
  promise.catch(() => {});
  return { promise, resolve, reject };
}
