/** Runs a job that returns its result in chunks. The thread is at most a few chunks ahead of the reader. */
import { Waiters } from '../base/wait.js';
import type { Work } from './jobs.js';
import { start } from './pool.js';

/** Chunks that the reader has not requested yet. The thread's credit limits their number. */
class Inbox {
  readonly #pieces: Uint8Array[] = [];
  readonly #change = new Waiters();
  #ended = false;

  put(piece: Uint8Array): void {
    this.#pieces.push(piece);
    this.#change.wake();
  }

  end(): void {
    this.#ended = true;
    this.#change.wake();
  }

  /** Returns the next chunk, or `undefined` after the last one. */
  async take(): Promise<Uint8Array | undefined> {
    await this.#change.until(() => this.#pieces.length > 0 || this.#ended);
    return this.#pieces.shift();
  }
}

/** Iterates over the chunks of a job's result. Leaving the loop early cancels the job. */
export async function* pieces(
  work: Work,
  signal?: AbortSignal,
  onProgress?: (done: number, total: number, note: unknown) => void,
): AsyncGenerator<Uint8Array, void, undefined> {
  const inbox = new Inbox();
  const job = start(
    work,
    (notice) => {
      if (notice.kind === 'piece') inbox.put(notice.bytes);
      else if (notice.kind === 'progress') onProgress?.(notice.done, notice.total ?? 0, notice.note);
    },
    signal,
  );
  const ended = job.result.finally(() => inbox.end());
  // The error is thrown below, unless the reader has left the loop.
  ended.catch(() => {});
  let complete = false;
  try {
    for (;;) {
      const piece = await inbox.take();
      if (piece === undefined) break;
      job.more();
      yield piece;
    }
    complete = true;
    await ended;
  } finally {
    if (!complete) job.cancel();
  }
}
