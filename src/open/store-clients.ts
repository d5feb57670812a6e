/** What the entry points for ioredis and node-redis have in common. */
// The store imports this module with its first client. Node remembers a failed import, so a lack of descriptors at
// that moment would refuse all later clients.
import '../resp/server/endpoint.js';
import { codeOf, isMisuse } from '../base/kinds.js';
import type { Store } from '../store.js';

/** The delay before a reconnect grows by this time with each attempt, up to the maximum. */
export const RETRY_STEP_MS = 50;
const RETRY_MS_MAX = 2_000;

/** Returns the milliseconds that a client waits before it connects again, after a number of failed attempts. */
export function retryDelayMs(attempts: number): number {
  return Math.min(attempts * RETRY_STEP_MS, RETRY_MS_MAX);
}

/** Throws a `TypeError` if `store` is not a store. It can come from another copy of holdfast, with another class. */
export function checkStore(store: Store): void {
  if (typeof store?.connectClient !== 'function') {
    throw new TypeError('store must be the result of `await open()`');
  }
}

/** Whether no further attempt to connect to `store` can succeed, after one has failed with `error`. */
export function isFinalFailure(store: Store, error: unknown): boolean {
  const hasFinalCode = ['CLOSED', 'NOT_SUPPORTED'].includes(codeOf(error) ?? '');
  return store.isClosed || !store.health.isLive || isMisuse(error) || hasFinalCode;
}
