/** The string that stands in a key while `getOrCompute` computes its value (`json/claim.ts`). */

import type { Bulk } from './variants.ts';

/** No JSON text starts with it. The id of the claim and the id of its owner follow, each after a colon. */
export const CLAIM_PREFIX = 'holdfast:computing';
/** The length of a claim, with its two UUIDs. `native/src/value/claim.rs` recognizes the same strings. */
const CLAIM_BYTES = CLAIM_PREFIX.length + 2 * 37;

/** Returns the id of the claim in `text`, or `undefined` if the key is missing or has a value. */
export function claimIdOf(text: string | null): string | undefined {
  return text?.startsWith(`${CLAIM_PREFIX}:`) ? text.split(':')[2] : undefined;
}

/** Whether the string of a key is a claim. */
export function isClaim(value: Bulk | null | undefined): boolean {
  return value?.length === CLAIM_BYTES && claimIdOf(String(value)) !== undefined;
}

/** Returns `null` for a claim, which looks like a missing string to the application, and any other value unchanged. */
export function withoutClaim<T extends Bulk | null | undefined>(value: T): T | null {
  return isClaim(value) ? null : value;
}
