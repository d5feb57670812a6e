/**
 * Decides when `open()` starts a peer once more, with a new incarnation. A member that has lost data repairs itself this
 * way (rule C10): when the cluster works without it, it moves its old files away and copies the data. A process without
 * a directory gets rid of the record of a cluster that has ended (rule C15).
 */

import { codeOf } from '../../base/kinds.js';
import type { HoldfastError } from '../../errors.js';
import type { CheckedOptions } from '../../options/open.js';

/** Errors of a peer that may have lost acknowledged data. */
const LOST_CODES: ReadonlySet<unknown> = new Set(['CORRUPT', 'LOST_STATE']);

/** One start of a peer within a call of `open()`. */
export interface Attempt {
  /** The part of `openTimeoutMs` that earlier attempts have left. */
  readonly timeoutMs: number;
  /** Why the data in the directory cannot be used. It is copied from the other peers. */
  readonly lost?: HoldfastError;
}

/**
 * Ends an attempt if its cluster, or the process with the lock of its directory, has ended before this process had the data.
 * It never reaches the application.
 */
export class OrphanedError extends Error {
  /** The part of `openTimeoutMs` that is left. The waits for the list of peers have not counted. */
  readonly leftMs: number;

  constructor(leftMs: number) {
    super();
    this.leftMs = leftMs;
  }
}

/**
 * Returns the attempt that follows one that has failed after `tookMs`, or undefined if `open()` rejects with `error`.
 *
 * @param hasLock - False if another process has had the lock of the directory. The error then says nothing about the files.
 */
export function nextAttempt(
  { self, peers, isDiscovered, dir }: CheckedOptions,
  failed: Attempt,
  error: unknown,
  hasLock: boolean,
  tookMs = 0,
): Attempt | undefined {
  // With a directory, the attempt has met another process there, which may have repaired the files since.
  if (error instanceof OrphanedError) return { ...(dir === undefined && failed), timeoutMs: error.leftMs };
  // A repair needs other peers to copy from, and is tried only once in each call of `open()`.
  const hasOthers = isDiscovered || peers.some(({ name }) => name !== self.name);
  const isLost = LOST_CODES.has(codeOf(error)) && hasOthers && hasLock;
  if (!isLost || failed.lost !== undefined) return undefined;
  return { timeoutMs: Math.max(1, failed.timeoutMs - tookMs), lost: error as HoldfastError };
}
