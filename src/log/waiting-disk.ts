import { type Shortage, shortageOf } from '../base/shortage.js';
import { type Disk, realDisk } from './durable-file.js';

/** How often an operation is repeated during a shortage. */
export const SHORTAGE_RETRY_MS = 200;

/** Callbacks of a {@link WaitingDisk}. */
export interface WaitingDiskOptions {
  /** An operation has failed for lack of a resource. Waits for some time, and returns whether to try again. */
  readonly wait: (shortage: Shortage) => boolean;
  /** An operation succeeded after a wait. */
  readonly resumed: () => void;
}

/**
 * The file system of this machine. Operations wait while space, descriptors or kernel memory are lacking, because a
 * failed open or write loses nothing. A failed sync is always an error: the kernel may have dropped any of the data.
 */
export class WaitingDisk implements Disk {
  readonly datasync = realDisk.datasync;
  readonly #options: WaitingDiskOptions;

  constructor(options: WaitingDiskOptions) {
    this.#options = options;
  }

  create(path: string): number {
    return this.retrying(() => realDisk.create(path));
  }

  writev(fd: number, pieces: readonly Uint8Array[], position: number): number {
    return this.retrying(() => realDisk.writev(fd, pieces, position));
  }

  retrying<T>(operation: () => T): T {
    for (let waited = false; ; waited = true) {
      try {
        const result = operation();
        if (waited) this.#options.resumed();
        return result;
      } catch (error) {
        const shortage = shortageOf(error);
        if (shortage === undefined || !this.#options.wait(shortage)) throw error;
      }
    }
  }
}

/**
 * Like {@link WaitingDisk.retrying}, for a thread that must not block.
 *
 * @param wait - Resolves after some time, to whether to try again.
 */
export async function retryDuringShortage<T>(
  operation: () => Promise<T>,
  wait: () => Promise<boolean>,
): Promise<T> {
  for (;;) {
    try {
      return await operation();
    } catch (error) {
      if (shortageOf(error) === undefined || !(await wait())) throw error;
    }
  }
}
