/** Inspections: native calls that lock keys but are not commands, such as the reads of the console. */
import { codeOf } from '../base/kinds.js';
import { sleep } from '../base/timers.js';
import { native } from './addon.js';

const RETRY_MS = 10;

/**
 * Calls `work`, whose native calls do not wait for a slow command in a store with a log. They throw `BUSY` instead, and
 * taking a snapshot returns nothing.
 */
export function inspect<R>(work: () => R): R {
  native.setInspecting(true);
  try {
    return work();
  } finally {
    native.setInspecting(false);
  }
}

/** Retries {@link inspect} until no slow command is in the way. The first attempt is synchronous. */
export async function inspectWhenUnlocked<R>(work: () => R): Promise<R> {
  for (;;) {
    try {
      return inspect(work);
    } catch (error) {
      if (codeOf(error) !== 'BUSY') throw error;
    }
    await sleep(RETRY_MS);
  }
}
