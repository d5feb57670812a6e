/** Inspections: native calls that lock keys but are not commands, such as the reads of the console. */
import { codeOf } from '../base/kinds.ts';
import { sleep } from '../base/timers.ts';
import { native } from './addon.ts';

const RETRY_MS = 10;

/**
 * Calls `work`, whose native calls do not wait for a slow command in a store with a log. Returns `undefined` if one of
 * them has given up.
 */
export function inspect<R>(work: () => R): R | undefined {
  native.setInspecting(true);
  try {
    return work();
  } catch (error) {
    if (codeOf(error) !== 'BUSY') throw error;
    return undefined;
  } finally {
    native.setInspecting(false);
  }
}

/** Retries {@link inspect} until no slow command is in the way. The first attempt is synchronous. */
export async function inspectWhenUnlocked<R>(work: () => R): Promise<R> {
  for (;;) {
    const done = inspect(() => ({ result: work() }));
    if (done !== undefined) return done.result;
    await sleep(RETRY_MS);
  }
}
