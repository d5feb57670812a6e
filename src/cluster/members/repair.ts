/**
 * Decides when `open()` retries starting a peer, with a new Raft identity. This is how a member that has lost data
 * repairs itself (rule C10): once the cluster works without it, it moves its old files aside and copies the data. It is
 * also how a process without a directory discards the record of a cluster that no longer exists (rule C15).
 */

import type { HoldfastError } from '../../base/errors.js';
import { codeOf, messageOf } from '../../base/kinds.js';
import type { CheckedOptions } from '../../options/open.js';
import { KEYS_DROPPED } from '../protocol.js';

/** Error codes which mean that a peer may have lost acknowledged data. */
export const LOST_CODES: ReadonlySet<unknown> = new Set(['CORRUPT', 'LOST_STATE']);

/** One attempt to start a peer within a call of `open()`. */
export interface Attempt {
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
  { self, peers, isDiscovered, dir, openTimeoutMs: timeoutMs }: CheckedOptions,
  failed: Attempt,
  error: unknown,
  hasLock: boolean,
): Attempt | undefined {
  const lastFailure = messageOf(error);
  if (codeOf(error) === KEYS_DROPPED) return { timeoutMs, keepsStaleKeys: true, lastFailure };
  const { keepsStaleKeys } = failed;
  // The process or cluster that we were copying from has gone, so retry. With a directory, drop the earlier data-loss
  // error (`failed.lost`): another process was using the directory, and may have repaired the files.
  if (error instanceof OrphanedError)
    return { ...(dir === undefined && failed), keepsStaleKeys, lastFailure, timeoutMs: error.leftMs };
  // A repair needs other peers to copy from, and is tried only once in each call of `open()`.
  const hasOthers = isDiscovered || peers.some(({ name }) => name !== self.name);
  const isLost = LOST_CODES.has(codeOf(error)) && hasOthers && hasLock;
  if (!isLost || failed.lost !== undefined) return undefined;
  return { timeoutMs, keepsStaleKeys, lost: error as HoldfastError };
}
