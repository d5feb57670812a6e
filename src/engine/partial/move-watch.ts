/** Whether the moves of shards, for which a change of the members waits, still advance. */

import type { PendingMoves } from '../../status/partial.ts';

/** A transfer is repeated after a change of the leader or a lost connection. More repetitions mean that it always fails. */
export const TRANSFERS_PER_MOVE_MAX = 3;
/** How long a transfer may send nothing. The leader needs such a pause to write a large snapshot, and the member to sync it. */
const PAUSE_MS_MAX = 300_000;
/** The number of moves rises by another change, or by a restart without data. More rises without a new low mean a crash loop. */
const RISES_MAX = 3;

/**
 * Decides whether moves advance. Activity alone is not enough. If the disk of the new member is full, transfers start and
 * fail without an end. If that member is too slow, it copies entries all the time, but its lag never falls.
 */
export class MoveWatch {
  #left = Number.POSITIVE_INFINITY;
  #leftMin = Number.POSITIVE_INFINITY;
  #rises = 0;
  #lagMin = Number.POSITIVE_INFINITY;
  #sentBytesMax = 0;
  /** The transfers of the present move that count, each with the time at which it has last sent bytes. */
  readonly #transfers = new Map<string, { readonly sentBytes: number; readonly atMs: number }>();

  /** Returns whether `moves` shows progress since the previous call. */
  advances({ left, transfer, sentBytes = 0, lag }: PendingMoves, nowMs: number): boolean {
    if (left !== undefined && this.#hasFallen(left)) return true;
    if (transfer !== undefined) return this.#isUsefulTransfer(transfer, sentBytes, nowMs);
    if (lag === undefined || lag >= this.#lagMin) return false;
    this.#lagMin = lag;
    return true;
  }

  /** Returns the text of the timeout, or `undefined` if no reply has reported moves. */
  stalledText(timeoutMs: number, reason: string): string | undefined {
    if (this.#left === Number.POSITIVE_INFINITY) return undefined;
    return `moving the shards has made no progress for ${timeoutMs} ms: ${reason}. It continues when the cause is corrected`;
  }

  /** Records the number of moves. A rise is no progress, but each later fall is. */
  #hasFallen(left: number): boolean {
    const before = this.#left;
    this.#left = left;
    if (left > before) this.#rises++;
    if (left < this.#leftMin) {
      this.#leftMin = left;
      this.#rises = 0;
    }
    if (left === before || this.#rises > RISES_MAX) return false;
    this.#lagMin = Number.POSITIVE_INFINITY;
    this.#sentBytesMax = 0;
    this.#transfers.clear();
    return left < before;
  }

  /** The first transfers of a move count from their start. A later one counts when it has come further than all before. */
  #isUsefulTransfer(transfer: string, sentBytes: number, nowMs: number): boolean {
    let last = this.#transfers.get(transfer);
    const isRepeated = this.#transfers.size >= TRANSFERS_PER_MOVE_MAX && sentBytes <= this.#sentBytesMax;
    if (last === undefined && isRepeated) return false;
    if (last === undefined || sentBytes > last.sentBytes) last = { sentBytes, atMs: nowMs };
    this.#transfers.set(transfer, last);
    this.#sentBytesMax = Math.max(this.#sentBytesMax, sentBytes);
    // The writes during the transfer have added to the lag.
    this.#lagMin = Number.POSITIVE_INFINITY;
    return nowMs - last.atMs < PAUSE_MS_MAX;
  }
}
