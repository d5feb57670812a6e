/**
 * Detects log objects that another store has uploaded among this store's backups (rule B4). Suppose that a store is
 * partitioned from the archive, and a copy of its directory acquires the write lease and appends to the same backups.
 * The original's uploads can still arrive until it notices. They usually have a lower term than the copy's uploads, so
 * they do not sort last, and the hourly restore check misses them.
 */

import type { EntryId, Milliseconds } from '../../raft/types.ts';
import type { ArchiveCalls } from '../archive/archive.ts';
import { compareEntryIds, type LogObject, MANIFEST_INTERVALS, type Place } from '../archive/layout.ts';
import type { Clock } from '../clock.ts';

/**
 * How long to keep searching for late uploads from the process that previously held the archive's write lease. The
 * first search runs after one lease renewal period, and the delay then doubles. After this time and at least three
 * periods, that process has stopped uploading, and its requests have timed out.
 */
const SEARCH_MS = 5 * 60_000;

/**
 * Searches one shard's backups, during one leader term, for log objects that another store uploaded after it had lost
 * the archive's write lease to this one.
 */
export class LateObjects {
  readonly #archive: ArchiveCalls;
  readonly #clock: Pick<Clock, 'now'>;
  readonly #place: Place;
  /** The last archived entry when the uploads began. */
  readonly #tip: EntryId;
  readonly #beganAtMs: Milliseconds;
  readonly #lastAfterMs: Milliseconds;
  #nextAfterMs: Milliseconds;
  /** The names of the objects from another store that the last search found, so that only new ones are reported. */
  #found: ReadonlySet<string> = new Set();

  constructor(
    archive: ArchiveCalls,
    clock: Pick<Clock, 'now'>,
    intervalMs: Milliseconds,
    { tip, ...place }: Place & { readonly tip: EntryId },
  ) {
    this.#archive = archive;
    this.#clock = clock;
    this.#place = place;
    this.#tip = tip;
    this.#beganAtMs = clock.now();
    this.#nextAfterMs = MANIFEST_INTERVALS * intervalMs;
    this.#lastAfterMs = Math.max(SEARCH_MS, 3 * this.#nextAfterMs);
  }

  get isDue(): boolean {
    return this.#clock.now() - this.#beganAtMs >= this.#nextAfterMs;
  }

  /**
   * Lists the log objects beyond where the backup ended when this process began uploading. Returns the first that
   * passes `isForeign` and that the previous search did not find.
   */
  async search(isForeign: (log: LogObject) => Promise<boolean>): Promise<LogObject | undefined> {
    const afterMs = this.#clock.now() - this.#beganAtMs;
    const logs = await this.#archive.logsFrom(this.#place, this.#tip);
    const foreign: LogObject[] = [];
    for (const log of logs)
      if (compareEntryIds(log.end, this.#tip) > 0 && (await isForeign(log))) foreign.push(log);
    const found = foreign.find(({ name }) => !this.#found.has(name));
    this.#found = new Set(foreign.map(({ name }) => name));
    this.#nextAfterMs = afterMs >= this.#lastAfterMs ? Number.POSITIVE_INFINITY : 2 * afterMs;
    return found;
  }
}
