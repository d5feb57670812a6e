import { crc32 } from 'node:zlib';
import { delay } from '../../base/wait.ts';
import type { NativeExcerpt } from '../../native/addon.ts';
import type { LogIndex } from '../../raft/types.ts';
import type { Clock } from '../clock.ts';
import type { ReplicatedLog } from '../shard/replicated-log.ts';

/** How often to check whether the disk thread has finished a read. */
const POLL_MS = 5;

/** Reads applied entries for the archive, including those that are only on disk (rule R11). */
export class LogReader {
  readonly #log: ReplicatedLog;
  readonly #clock: Clock;

  constructor(log: ReplicatedLog, clock: Clock) {
    this.#log = log;
    this.#clock = clock;
  }

  /** Returns the CRC-32 of an entry, 0 if the log does not have it, or undefined if it needs {@link readCrc}. */
  crcAt(index: LogIndex): number | undefined {
    const entry = this.#log.native.entry(index);
    if (entry !== null) return crc32(entry.data);
    return index > this.#log.base.index && index <= this.#log.applied ? undefined : 0;
  }

  /** Like {@link crcAt}, but reads the entry if necessary. Resolves to 0 once `isWanted` returns false. */
  async readCrc(index: LogIndex, isWanted: () => boolean): Promise<number> {
    return this.crcAt(index) ?? (await this.readBack(index - 1, index, 1, isWanted))?.lastCrc ?? 0;
  }

  /**
   * Reads an excerpt that begins with an evicted entry. Resolves to null if there is no such entry, or once `isWanted`
   * returns false. Rejects if the log file is damaged.
   */
  async readBack(
    after: LogIndex,
    until: LogIndex,
    bytesMax: number,
    isWanted: () => boolean,
  ): Promise<NativeExcerpt | null> {
    const read = this.#log.native.readBack(after, until, bytesMax);
    let excerpt: NativeExcerpt | null = null;
    while (read !== null && excerpt === null) {
      await delay(this.#clock, POLL_MS);
      if (!isWanted()) return null;
      excerpt = read.take();
    }
    return excerpt;
  }
}
