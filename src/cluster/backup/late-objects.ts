/**
 * Finds log objects that another store has uploaded to the timeline of this one (rule B4).
 *
 * Suppose that a writer is cut off from the archive, and a copy of its directory resumes the timeline. The uploads of the
 * writer can still arrive until it notices that. They usually have a lower term than those of the copy, so they never become
 * the tip of the chain, and the hourly check does not see them.
 */
import type { ArchiveCalls } from '../../archive/archive.js';
import { compareMarks, type LogObject, type Place, STATUS_INTERVALS } from '../../archive/layout.js';
import type { Milliseconds, SnapshotMark } from '../../raft/types.js';
import type { Clock } from '../clock.js';

/**
 * The first search runs after one status period, and the pause then doubles. The last one runs after this time, and after at
 * least three periods. By then, the previous writer has stopped its uploads, and its requests have timed out.
 */
const SEARCH_MS = 5 * 60_000;

/** The searches in one shard, during one term of its leader. */
export class LateObjects {
  readonly #archive: ArchiveCalls;
  readonly #clock: Pick<Clock, 'now'>;
  readonly #place: Place;
  /** The tip of the chain when the uploads began. */
  readonly #tip: SnapshotMark;
  readonly #beganAtMs: Milliseconds;
  readonly #lastAfterMs: Milliseconds;
  #nextAfterMs: Milliseconds;
  /** The names that the last search has found. The other store can keep uploading after its first object was reported. */
  #found: ReadonlySet<string> = new Set();

  constructor(
    archive: ArchiveCalls,
    clock: Pick<Clock, 'now'>,
    intervalMs: Milliseconds,
    { tip, ...place }: Place & { readonly tip: SnapshotMark },
  ) {
    this.#archive = archive;
    this.#clock = clock;
    this.#place = place;
    this.#tip = tip;
    this.#beganAtMs = clock.now();
    this.#nextAfterMs = STATUS_INTERVALS * intervalMs;
    this.#lastAfterMs = Math.max(SEARCH_MS, 3 * this.#nextAfterMs);
  }

  get isDue(): boolean {
    return this.#clock.now() - this.#beganAtMs >= this.#nextAfterMs;
  }

  /** Returns the first new object for which `isForeign` holds, and which no earlier search has found. */
  async search(isForeign: (log: LogObject) => boolean): Promise<LogObject | undefined> {
    const afterMs = this.#clock.now() - this.#beganAtMs;
    const logs = await this.#archive.logsFrom(this.#place, this.#tip);
    const foreign = logs.filter((log) => compareMarks(log.end, this.#tip) > 0 && isForeign(log));
    const found = foreign.find(({ name }) => !this.#found.has(name));
    this.#found = new Set(foreign.map(({ name }) => name));
    this.#nextAfterMs = afterMs >= this.#lastAfterMs ? Number.POSITIVE_INFINITY : 2 * afterMs;
    return found;
  }
}
