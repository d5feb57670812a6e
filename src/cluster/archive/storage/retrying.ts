/** Retries for the command line tools. A store retries by itself, for as long as it runs. */
import { codeOf } from '../../../base/kinds.ts';
import { deferred, within } from '../../../base/wait.ts';
import type { ObjectStorage } from './storage.ts';

/** The pauses between the attempts of one request. S3 expects its clients to retry a 500 or 503 with backoff. */
const PAUSES_MS = [100, 200, 400, 800, 1_600, 3_200];
/** A failure that takes this long is probably a timeout, which is retried only once. */
const SLOW_MS = 10_000;

/** Returns a storage that retries transient failures. Every request of an {@link ObjectStorage} is idempotent. */
export function withRetries(
  storage: ObjectStorage,
  signal: AbortSignal,
  clock: { now(): number },
): ObjectStorage {
  const retried = async <T>(request: () => Promise<T>): Promise<T> => {
    let slowFailures = 0;
    for (const pauseMs of PAUSES_MS) {
      const startedMs = clock.now();
      try {
        return await request();
      } catch (error) {
        if (clock.now() - startedMs >= SLOW_MS) slowFailures++;
        if (codeOf(error) !== 'IO' || slowFailures > 1) throw error;
      }
      await within(deferred().promise, pauseMs, { signal });
    }
    return request();
  };
  return {
    put: (name, bytes) => retried(() => storage.put(name, bytes)),
    get: (name, bytesMax) => retried(() => storage.get(name, bytesMax)),
    list: (folder, after) => retried(() => storage.list(folder, after)),
    delete: (names) => retried(() => storage.delete(names)),
    close: () => storage.close(),
  };
}
