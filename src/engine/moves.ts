/** The progress of the moves of shards: its text, and whether a change of the members still advances. */
import type { MoveStatus } from './cluster-status.js';

/** How far the member that gains a shard has come, as the leader of the shard sees it. */
export interface MoveProgress {
  /** While the leader sends a snapshot: the bytes that the member has acknowledged. */
  readonly sentBytes?: number | undefined;
  /** The size of that snapshot. Without `dir`, it is an estimate. Missing while the leader still writes the snapshot. */
  readonly totalBytes?: number | undefined;
  /** Without a running transfer: the number of log entries that the member lacks. */
  readonly lag?: number | undefined;
}

/** The moves for which a change of the members waits. */
export interface PendingMoves {
  /** The number of moves, including the running one. Missing before they are planned, while a new member copies shard 0. */
  readonly left?: number;
  /** Identifies the transfer of a snapshot that is under way. Each repetition has another id. */
  readonly transfer?: string | undefined;
  /** See {@link MoveProgress.lag}. */
  readonly lag?: number | undefined;
}

/** A transfer is repeated after a change of the leader or a lost connection. More repetitions mean that it always fails. */
const TRANSFERS_PER_MOVE_MAX = 3;
const MB = 1_000_000;

/** Returns a text such as `shard 3 from a to d`. */
export function moveText({ shard, from, to }: Pick<MoveStatus, 'shard' | 'from' | 'to'>): string {
  const ends = [from === undefined ? [] : `from ${from}`, to === undefined ? [] : `to ${to}`].flat();
  return [`shard ${shard}`, ...ends].join(' ');
}

/** Returns a text such as `120 of 480 MB sent`, or `undefined` if nothing is known. */
export function progressText({ sentBytes, totalBytes, lag }: MoveProgress): string | undefined {
  if (sentBytes === undefined) return lag ? `${lag} log entries to copy` : undefined;
  if (totalBytes === undefined) return 'the leader prepares a snapshot';
  return `${Math.floor(sentBytes / MB)} of ${Math.ceil(Math.max(sentBytes, totalBytes) / MB)} MB sent`;
}

/**
 * Decides whether moves advance. Activity alone is not enough. If the disk of the new member is full, transfers start and
 * fail without an end. If that member is too slow, it copies entries all the time, but its lag never falls.
 */
export class MoveWatch {
  #left: number | undefined;
  #lagMin = Number.POSITIVE_INFINITY;
  readonly #transfers = new Set<string>();

  /** Returns whether `moves` shows progress since the previous call. */
  advances({ left, transfer, lag }: PendingMoves): boolean {
    const before = this.#left;
    this.#left = left;
    if (left !== before) this.#forgetMove();
    // The number rises if another change of the members adds moves. That is no progress, but each later fall is.
    if (left !== undefined && left < (before ?? Number.POSITIVE_INFINITY)) return true;
    if (transfer !== undefined) return this.#isUsefulTransfer(transfer);
    if (lag === undefined || lag >= this.#lagMin) return false;
    this.#lagMin = lag;
    return true;
  }

  #forgetMove(): void {
    this.#lagMin = Number.POSITIVE_INFINITY;
    this.#transfers.clear();
  }

  /**
   * No bytes are sent while the leader writes a snapshot, or while the member syncs it. So an open transfer counts as
   * progress by itself. It ends when the member stops acknowledging it.
   */
  #isUsefulTransfer(transfer: string): boolean {
    if (this.#transfers.size < TRANSFERS_PER_MOVE_MAX) this.#transfers.add(transfer);
    if (!this.#transfers.has(transfer)) return false;
    // The writes during the transfer have added to the lag.
    this.#lagMin = Number.POSITIVE_INFINITY;
    return true;
  }
}
