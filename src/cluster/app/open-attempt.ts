/**
 * Decides when `open()` starts its peer again, with a new Raft identity: for a repair (rule C10), and when a process without a
 * directory discards the record of a cluster that no longer exists (C15).
 */

import type { HoldfastError } from '../../base/errors.ts';
import { codeOf, messageOf } from '../../base/kinds.ts';
import type { CheckedOptions } from '../../options/open.ts';
import { canRepair } from '../damage/repair.ts';
import { KEYS_DROPPED } from '../protocol.ts';

/** One attempt to start a peer within a call of `open()`. */
export interface OpenAttempt {
  /** What remains of `openTimeoutMs` after earlier attempts. */
  readonly timeoutMs: number;
  /** Why the data in the directory is unusable. If set, this attempt copies the data from other peers. */
  readonly lost?: HoldfastError;
  /** Set after an attempt has freed its keys for a snapshot that it could not load. The next one may be just as bad. */
  readonly keepsStaleKeys?: boolean | undefined;
  /** Why the previous attempt has failed, unless `lost` says so. */
  readonly lastFailure?: string;
}

/**
 * Aborts a startup attempt within `open()` if the cluster, or the process holding the directory lock, goes away before
 * this process has the data. The application never sees this error.
 */
export class OrphanedError extends Error {
  /** What remains of `openTimeoutMs`. Only the time since the last progress counts against it. */
  readonly leftMs: number;

  constructor(reason: string, leftMs: number) {
    super(reason);
    this.leftMs = leftMs;
  }
}

/**
 * Returns the attempt to make after one has failed, or undefined if `open()` should reject with `error`.
 *
 * @param hasLock - False if another process held the directory lock. The error then says nothing about the files.
 */
export function nextAttempt(
  options: CheckedOptions,
  failed: OpenAttempt,
  error: unknown,
  hasLock: boolean,
): OpenAttempt | undefined {
  const { dir, openTimeoutMs: timeoutMs } = options;
  const lastFailure = messageOf(error);
  if (codeOf(error) === KEYS_DROPPED) return { timeoutMs, keepsStaleKeys: true, lastFailure };
  const { keepsStaleKeys } = failed;
  // The process or cluster that we were copying from has gone, so retry. With a directory, drop the earlier data-loss
  // error (`failed.lost`): another process was using the directory, and may have repaired the files.
  if (error instanceof OrphanedError)
    return { ...(dir === undefined && failed), keepsStaleKeys, lastFailure, timeoutMs: error.leftMs };
  // A repair is tried only once in each call of `open()`.
  if (failed.lost !== undefined || !hasLock || !canRepair(options, error)) return undefined;
  return { timeoutMs, keepsStaleKeys, lost: error as HoldfastError };
}
