import type { Work } from './jobs.ts';
import { start } from './pool.ts';

/** Options for long-running operations. */
export interface Watched {
  /**
   * Called with the completed amount and the total: bytes when reading, a fraction of 1 when saving. The total is 0 if
   * unknown. If it throws, the operation stops and rejects with the exception.
   */
  onProgress?: (done: number, total: number) => void;
  /** Aborts the operation at its next step. The promise rejects with the signal's reason. */
  signal?: AbortSignal;
}

/** Runs a job with a single result. */
export async function runWatched<T>(work: Work, { onProgress, signal }: Watched = {}): Promise<T> {
  const job = start(work, signal, (done, total) => onProgress?.(done, total ?? 0));
  return (await job.result) as T;
}
