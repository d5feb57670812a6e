import { readdirSync, statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { attempt } from '../base/bugs.ts';
import { limits } from '../base/limits.ts';
import { freeBytesOf } from './durable-file.ts';

/** The file of `native/src/disk/reserve.rs`, which refills it at the next start. */
const RESERVE_FILE = 'reserve';
/** The space that a compaction needs besides the keys: the snapshot's other fields, a base record and a new segment. */
const OVERHEAD_BYTES = 16 * 1024;
const CHECK_EVERY_MS = 500;

/**
 * Decides when a shard that has started on a nearly full volume compacts its log ahead of the log budget (rule S2).
 * Deleting keys only makes the log longer, and a log that cannot grow would never reach that budget.
 *
 * The checks block the calling thread, so they stop for good once the volume has room, which is normally at the start.
 */
export class FullVolume {
  readonly #dir: string;
  readonly #shardCount: number;
  readonly #keyBytes: () => number;
  #checkAtMs = 0;
  #checkedIndex = 0;
  #hasUsedReserve = false;

  /**
   * @param dir - The directory of the shard.
   * @param keyBytes - Estimates the size of the shard's keys in a snapshot.
   */
  constructor(dir: string, shardCount: number, keyBytes: () => number) {
    this.#keyBytes = keyBytes;
    this.#dir = dir;
    this.#shardCount = shardCount;
    attempt(() => this.#measure());
  }

  /**
   * Returns whether a snapshot would now fit, and free at least half of the shard's files. If it only fits with a part
   * of the reserve, releases that part.
   *
   * The log must have been idle since the last check, because its newest segment can only be deleted if no entry
   * follows the snapshot.
   */
  prepareCompaction(nowMs: number, applied: number): boolean {
    if (nowMs < this.#checkAtMs) return false;
    this.#checkAtMs = nowMs + CHECK_EVERY_MS;
    const isIdle = applied === this.#checkedIndex;
    this.#checkedIndex = applied;
    return isIdle && attempt(() => this.#makeRoom(this.#keyBytes() + OVERHEAD_BYTES)) === true;
  }

  #makeRoom(neededBytes: number): boolean {
    const { freeBytes, fileBytes } = this.#measure();
    if (fileBytes < 2 * neededBytes) return false;
    if (neededBytes <= freeBytes) return true;
    // The other half stays, so that the store can still restart if another program takes the released space.
    const halfBytes = Math.floor(this.#sizeOf(RESERVE_FILE) / 2);
    if (this.#hasUsedReserve || neededBytes > freeBytes + halfBytes) return false;
    this.#hasUsedReserve = true;
    truncateSync(join(this.#dir, RESERVE_FILE), halfBytes);
    return true;
  }

  #measure(): { freeBytes: number; fileBytes: number } {
    const freeBytes = freeBytesOf(this.#dir);
    const names = readdirSync(this.#dir).filter((name) => name !== RESERVE_FILE);
    const fileBytes = names.reduce((sum, name) => sum + this.#sizeOf(name), 0);
    if (freeBytes >= Math.min(limits.logSegmentBytes, fileBytes * this.#shardCount))
      this.#checkAtMs = Number.POSITIVE_INFINITY;
    return { freeBytes, fileBytes };
  }

  #sizeOf(name: string): number {
    return statSync(join(this.#dir, name)).size;
  }
}
