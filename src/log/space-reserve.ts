import { randomBytes } from 'node:crypto';
import { closeSync, lstatSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { openPrivateSync } from '../files/private-files.js';
import { realDisk, writeAll } from './durable-file.js';

/** The size of a full reserve, which is enough for 16 runs. */
const RESERVE_BYTES = 128 * 1024;
/** The part of the file that one run can free. It is enough for the records of several elections. */
const RUN_BYTES = 8 * 1024;

/**
 * The file `reserve` of a log, which keeps disk space for a start on a full disk.
 *
 * A store can only serve reads after an election, which writes a vote and a no-op entry. Without any space, a
 * restarted store could not even be read. So each run can free a part of this file, and the rest remains for
 * later runs. The log works without the file, so errors are ignored.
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
        // Zeros would take no space on a file system with compression, so the bytes are random.
        writeAll(realDisk, fd, [randomBytes(Math.max(0, RESERVE_BYTES - before))], before);
      } finally {
        closeSync(fd);
      }
    } catch {
      // A partial write has taken the last free space, which the log needs now.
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
    return lstatSync(this.#path, { throwIfNoEntry: false })?.size ?? 0;
  }

  #truncate(bytes: number): boolean {
    try {
      if (!lstatSync(this.#path).isFile()) return false;
      truncateSync(this.#path, bytes);
      return true;
    } catch {
      return false;
    }
  }
}
