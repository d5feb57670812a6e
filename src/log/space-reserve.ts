import { randomBytes } from 'node:crypto';
import { closeSync, statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { openPrivateSync } from '../private-files.js';
import { realDisk, writeAll } from './durable-file.js';

/** Size of the file. */
const RESERVE_BYTES = 128 * 1024;
/** What one run can use. Some elections fit. */
const RUN_BYTES = 8 * 1024;

/**
 * The file `reserve` of a log. A store writes some records when it starts, and a full disk has no space for them.
 * So each run can take a part of this file. The log works without it, so errors are ignored.
 */
export class SpaceReserve {
  readonly #path: string;
  #isUsed = false;

  /** @param dir - The directory of the log. */
  constructor(dir: string) {
    this.#path = join(dir, 'reserve');
  }

  /** Restores the size of the file, if the disk has enough space. */
  fill(): void {
    const before = this.#size();
    try {
      const fd = openPrivateSync(this.#path, 'a');
      try {
        // Random bytes need their space on file systems with compression, too.
        writeAll(realDisk, fd, [randomBytes(Math.max(0, RESERVE_BYTES - before))], before);
      } finally {
        closeSync(fd);
      }
    } catch {
      this.#truncate(before);
    }
  }

  /** Frees the part of this run. Returns false if it was used before, or if the file is empty. */
  release(): boolean {
    if (this.#isUsed) return false;
    this.#isUsed = true;
    const before = this.#size();
    return before > 0 && this.#truncate(Math.max(0, before - RUN_BYTES));
  }

  #size(): number {
    return statSync(this.#path, { throwIfNoEntry: false })?.size ?? 0;
  }

  #truncate(bytes: number): boolean {
    try {
      truncateSync(this.#path, bytes);
      return true;
    } catch {
      return false;
    }
  }
}
