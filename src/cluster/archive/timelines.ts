/** The operator's view of an archive's timelines, and the `rewind` and `take-over` operations (rules B4 and B5). */
import { messageOf } from '../../base/kinds.js';
import type { RestorePoint } from '../../disk/archive-origin.js';
import { nextRollCallTerm } from '../../raft/generation.js';
import { ShardHistory } from './history.js';
import { firstTermOf, folders, names, newestMark, numbered, objectsIn, type Timeline } from './layout.js';
import { archiveError, type Objects, type StoredStatus, timelineError, unlessDamaged } from './objects.js';
import { sourceOf, startAt } from './restore-plan.js';
import { timelineShape } from './shapes.js';
import type { StoredObject } from './storage/storage.js';

/** A timeline, with its start time by the storage's clock and its owner's last status. */
export interface StoredTimeline {
  readonly timeline: Timeline;
  readonly storedAtMs: number;
  readonly status: StoredStatus | undefined;
}

/** All timelines of an archive, as they were when it was read. */
export class Timelines {
  readonly objects: Objects;
  /** The readable timelines, the oldest first. */
  readonly all: readonly StoredTimeline[];
  readonly present: StoredTimeline;
  /** The timeline that a restore loads. Earlier than `present` while that still awaits first snapshots (rule B6). */
  readonly source: StoredTimeline;
  /** Set if `present` may not have the newest state: its status is damaged, or a later timeline is damaged or lost. */
  readonly damage: unknown;
  /** The errors of damaged timelines before `present`, by number. They affect only states that depend on them. */
  readonly damagedEarlier: ReadonlyMap<number, unknown>;
  /** The number of the next timeline. */
  readonly #next: number;

  private constructor(
    objects: Objects,
    all: readonly StoredTimeline[],
    source: number,
    next: number,
    damage: unknown,
    damagedEarlier: ReadonlyMap<number, unknown>,
  ) {
    this.objects = objects;
    this.all = all;
    this.present = all.at(-1) as StoredTimeline;
    this.#next = next;
    this.damage = damage;
    this.damagedEarlier = damagedEarlier;
    this.source = this.get(source);
  }

  /** @throws HoldfastError `ARCHIVE` if the archive has no timeline. */
  static async read(objects: Objects): Promise<Timelines> {
    const all: StoredTimeline[] = [];
    const damaged = new Map<number, unknown>();
    let damage: unknown;
    let highest = 0;
    for (const { number, storedAtMs } of numbered(await objects.storage.list(folders.timelines))) {
      highest = number;
      const timeline = await objects
        .findJson(names.timeline(number), timelineShape(number))
        .catch((error) => {
          damaged.set(number, error);
          return unlessDamaged(error);
        });
      // The timeline is either damaged, or retention has deleted it since the listing.
      if (timeline === undefined) continue;
      damage = undefined;
      // Retry once: a running owner can replace its status between listing and download, but not twice in a row.
      const status = await objects
        .newestStatus(number)
        .catch(() => objects.newestStatus(number))
        .catch((error) => {
          damage = error;
          return unlessDamaged(error);
        });
      const ofOwner = status && { ...status, storedAtMs: status.renewedAtMs ?? status.storedAtMs };
      all.push({ timeline, storedAtMs, status: ofOwner });
    }
    const present = all.at(-1)?.timeline.number ?? 0;
    if (damaged.has(highest)) damage = timelineError(messageOf(damaged.get(highest)), present > 0);
    const lost = await objects.lostTimeline(highest);
    if (lost !== undefined) damage = objects.lostTimelineError(lost, present);
    if (present === 0)
      throw damage ?? archiveError(`${objects.to} contains no backups yet. Check its spelling`);
    const earlier = new Map([...damaged].filter(([number]) => number < present));
    const { timeline, status } = all.at(-1) as StoredTimeline;
    const source =
      damage === undefined ? (await sourceOf(objects, timeline, status)).timeline.number : present;
    return new Timelines(objects, all, source, (lost ?? highest) + 1, damage, earlier);
  }

  /** Returns the timeline with this number, or {@link source} for undefined. */
  get(number = this.source.timeline.number): StoredTimeline {
    const found = this.all.find(({ timeline }) => timeline.number === number);
    if (found !== undefined) return found;
    throw (
      this.damagedEarlier.get(number) ??
      archiveError(`${this.objects.to} has no timeline ${number}. See \`holdfast backups list\``)
    );
  }

  /** Returns a new history for each shard of a timeline. */
  historiesOf({ shards }: Timeline): ShardHistory[] {
    return Array.from({ length: shards }, (_, shard) => new ShardHistory(this.objects, shard));
  }

  /**
   * Stores a new timeline that starts at `points`. It has no owner, so the next empty cluster restores it immediately.
   * The previous owner stops uploading when it sees the new timeline.
   *
   * @param points - A restorable state of each shard, all from the history of one timeline.
   */
  async rewind(points: readonly RestorePoint[]): Promise<Timeline> {
    const { timeline, status } = this.get(Math.max(...points.map((point) => point.timeline)));
    const { shards, limits, version, hashSecret, logId } = timeline;
    const number = this.#next;
    const start = startAt(points, status, await this.#highestTerm());
    const next = { number, start, version, shards, limits, hashSecret, logId };
    if (await this.objects.putTimeline(next)) return next;
    throw archiveError(
      `another process has just created timeline ${number} of ${this.objects.to}, so nothing was changed. See \`holdfast backups list\``,
    );
  }

  /** Returns the highest term in any timeline. Clients may hold feed positions even from abandoned ones (rule P5). */
  async #highestTerm(): Promise<number> {
    let highest = newestMark();
    for (const { timeline, status } of this.all) {
      highest = newestMark(highest, { term: firstTermOf(timeline), index: 0 });
      for (const history of this.historiesOf(timeline)) {
        const tip = await history.tip(timeline.number);
        highest = newestMark(highest, tip?.end, status?.shards[history.shard]?.applied);
      }
    }
    // An unreadable timeline started in the next generation at most. Any later term shows in its objects' names.
    const isAllRead = this.#next === this.present.timeline.number + 1;
    const listings = [await this.laterObjects()];
    for (const number of this.damagedEarlier.keys())
      listings.push(await this.objects.storage.list(folders.history(number)));
    const first = isAllRead ? highest.term : nextRollCallTerm(highest.term);
    return objectsIn(listings.flat()).reduce((term, { end }) => Math.max(term, end.term), first);
  }

  /** Lists the objects of the damaged or lost timelines after `present`. */
  async laterObjects(): Promise<StoredObject[]> {
    const { number } = this.present.timeline;
    return this.#next === number + 1
      ? []
      : this.objects.storage.list(folders.histories, names.afterHistory(number));
  }

  /** Allows a cluster to begin the next timeline with snapshots of its own data. Returns the number of that timeline. */
  async grant(clusterId: string): Promise<number> {
    // Rejects if the newest timeline is damaged, because no cluster could use the grant then.
    await this.objects.newestTimeline();
    await this.objects.putJson(names.grant(this.present.timeline.number + 1, clusterId), {});
    return this.#next;
  }
}
