/** Runs a job that returns its result in chunks. The thread is at most a few chunks ahead of the reader. */

import { Waiters } from '../base/wait.ts';
import { closedIfDropped } from './dropped.ts';
import type { Work } from './jobs.ts';
import { start } from './pool.ts';

/** Iterates over the chunks of a job's result. Leaving the loop early cancels the job, and so does dropping the iterator. */
export async function* pieces(
  work: Work,
  signal?: AbortSignal,
  onProgress?: (done: number, total: number, note: unknown) => void,
): AsyncGenerator<Uint8Array, void, undefined> {
  /** The chunks that the reader has not requested yet, and then undefined. The thread's credit limits their number. */
  const inbox: (Uint8Array | undefined)[] = [];
  const reader = new Waiters();
  const put = (piece?: Uint8Array): void => {
    inbox.push(piece);
    reader.wake();
  };
  const job = start(work, signal, (done, total, note) => onProgress?.(done, total ?? 0, note), put);
  const ended = job.result.finally(put);
  // Catch-all: the error is thrown below, unless the reader has left the loop.
  ended.catch(() => {});
  const guard = closedIfDropped({ close: job.cancel });
  try {
    for (;;) {
      await reader.until(() => inbox.length > 0);
      const piece = inbox.shift();
      if (piece === undefined) break;
      job.more();
      // The reader may never come back.
      job.setKeepsAlive(false);
      yield piece;
      job.setKeepsAlive(true);
    }
    await ended;
  } finally {
    await guard.close();
  }
}
