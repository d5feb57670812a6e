/**
 * Detects log objects that another store has uploaded to this store's timeline (rule B4). Suppose that the writer is
 * partitioned from the archive, and a copy of its directory resumes the timeline. The old writer's uploads can still
 * arrive until it notices. They usually have a lower term than the copy's uploads, so they do not sort last, and the
 * hourly restore check misses them.
 */

import type { EntryId, Milliseconds } from '../../raft/types.js';
import type { ArchiveCalls } from '../archive/archive.js';
import { compareEntryIds, type LogObject, MANIFEST_INTERVALS, type Place } from '../archive/layout.js';
import type { Clock } from '../clock.js';

/**
 * The first search runs after one manifest period, and the delay then doubles. Searching stops once this time and at
 * least three manifest periods have passed. By then the previous writer has stopped uploading, and its requests have
 * timed out.
 */
const SEARCH_MS = 5 * 60_000;

/**
 * Searches one shard's backups, during one leader term, for log objects that the archive's previous writer uploaded
 * after it had lost its write lease.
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

  /** Returns the first object after `#tip` that passes `isForeign` and was not in the previous search. */
  async search(isForeign: (log: LogObject) => boolean): Promise<LogObject | undefined> {
    const afterMs = this.#clock.now() - this.#beganAtMs;
    const logs = await this.#archive.logsFrom(this.#place, this.#tip);
    const foreign = logs.filter((log) => compareEntryIds(log.end, this.#tip) > 0 && isForeign(log));
    const found = foreign.find(({ name }) => !this.#found.has(name));
    this.#found = new Set(foreign.map(({ name }) => name));
    this.#nextAfterMs = afterMs >= this.#lastAfterMs ? Number.POSITIVE_INFINITY : 2 * afterMs;
    return found;
  }
}
