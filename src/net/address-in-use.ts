/** Waits for an address that the previous process of a member has not closed yet. */
import { codeOf, isError } from '../kinds.js';
import { sleep } from '../timers.js';

const RETRY_MS = 10;
const ATTEMPTS_MAX = 300;

/**
 * Calls `listen`. If `isTakenOver`, calls it again for a while as long as the address is in use. The kernel closes the files of
 * a killed process one after the other, so the lock of its directory can be free before its ports are.
 */
export async function retryWhileInUse<T>(listen: () => Promise<T>, isTakenOver: boolean): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await listen();
    } catch (error) {
      const isInUse = isError(error) && codeOf(error.cause) === 'EADDRINUSE';
      if (!isTakenOver || !isInUse || attempt === ATTEMPTS_MAX) throw error;
    }
    await sleep(RETRY_MS);
  }
}
