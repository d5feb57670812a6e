import type { RestorePoint } from '../../disk/archive-origin.ts';
import { nextRollCallTerm } from '../../raft/generation.ts';
import { ShardHistory } from './history.ts';
import {
  firstTermOf,
  folders,
  names,
  newestEntryId,
  objectsIn,
  ownersUpTo,
  type Timeline,
} from './layout.ts';
import { archiveError, type Objects, type StoredManifest, timelineError, unlessDamaged } from './objects.ts';
import { sourceOf, startAt } from './restore-plan.ts';
import type { StoredObject } from './storage/storage.ts';

/** A timeline, with its start time by the storage's clock and its last manifest. */
export interface StoredTimeline {
  readonly timeline: Timeline;
  readonly storedAtMs: number;
  readonly manifest: StoredManifest | undefined;
}

/** A point-in-time view of an archive's timelines. Each restore, rewind or takeover starts a new one. */
export class Timelines {
  readonly objects: Objects;
  /** The timelines whose metadata is readable, oldest first. */
  readonly all: readonly StoredTimeline[];
  readonly present: StoredTimeline;
  /**
   * The timeline that a restore loads: the newest, or an earlier one if the newest is still missing the initial
   * snapshot of some shard (rule B6).
   */
  readonly source: StoredTimeline;
  /**
   * The error, if damage may be hiding newer writes: the newest readable timeline has a damaged manifest, or a later
   * timeline's metadata is damaged or lost.
   */
  readonly damage: unknown;
  /**
   * The error for each damaged `timelines/N` record older than the newest readable one, by N. Only restores that need
   * those older backups are affected.
   */
  readonly damagedEarlier: ReadonlyMap<number, unknown>;
  /** The number that the next timeline will get: above all existing ones, including damaged ones. */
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

  /**
   * Reads the metadata of every timeline in the archive.
   *
   * @throws HoldfastError `ARCHIVE` if none is readable.
   */
  static async read(objects: Objects): Promise<Timelines> {
    const all: StoredTimeline[] = [];
    const damaged = new Map<number, unknown>();
    let damage: unknown;
    let highest = 0;
    for (const { number, beganAtMs: storedAtMs } of await objects.timelines()) {
      highest = number;
      const timeline = await objects.findTimeline(number).catch((error) => {
        damaged.set(number, error);
        return unlessDamaged(error);
      });
      // The `timelines/N` record is either damaged, or retention has deleted it since the listing.
      if (timeline === undefined) continue;
      const { manifest, damage: ofManifest } = await objects.manifestOrDamage(number);
      damage = ofManifest;
      const ofOwner = manifest && { ...manifest, storedAtMs: manifest.renewedAtMs ?? manifest.storedAtMs };
      all.push({ timeline, storedAtMs, manifest: ofOwner });
    }
    const present = all.at(-1)?.timeline.number ?? 0;
    if (damaged.has(highest)) damage = timelineError(damaged.get(highest), present > 0);
    const lost = await objects.lostTimeline(highest);
    if (lost !== undefined) damage = objects.lostTimelineError(lost, present);
    if (present === 0)
      throw damage ?? archiveError(`${objects.location} contains no backups yet. Check its spelling`);
    const earlier = new Map([...damaged].filter(([number]) => number < present));
    const { timeline, manifest } = all.at(-1) as StoredTimeline;
    const source =
      damage === undefined ? (await sourceOf(objects, timeline, manifest)).timeline.number : present;
    return new Timelines(objects, all, source, (lost ?? highest) + 1, damage, earlier);
  }

  /** Returns the timeline with this number. Defaults to the one that a restore would load. */
  get(number = this.source.timeline.number): StoredTimeline {
    const found = this.all.find(({ timeline }) => timeline.number === number);
    if (found !== undefined) return found;
    throw (
      this.damagedEarlier.get(number) ??
      archiveError(`${this.objects.location} has no timeline ${number}. See \`holdfast backups list\``)
    );
  }

  /** Returns a reader of the archived objects for each shard, with nothing cached yet. */
  historiesOf({ shards }: Timeline): ShardHistory[] {
    return Array.from({ length: shards }, (_, shard) => new ShardHistory(this.objects, shard));
  }

  /**
   * Makes `points` the archive's newest state, by starting a new timeline there. Nobody holds its write lease, so the
   * next empty cluster restores it immediately. A cluster that is still uploading stops when it notices.
   *
   * @param points - A restorable state of each shard, all from one timeline or those that it builds on.
   */
  async rewind(points: readonly RestorePoint[]): Promise<Timeline> {
    const { timeline, manifest } = this.get(Math.max(...points.map((point) => point.timeline)));
    const { shards, limits, version, hashSecret, logId } = timeline;
    const number = this.#next;
    const start = startAt(points, manifest, await this.#highestTerm());
    const formerOwners = ownersUpTo(this.present.timeline);
    const next = { number, formerOwners, start, version, shards, limits, hashSecret, logId };
    // The put alone would not notice a timeline of which only copies remain (rule B11).
    const isTaken = (await this.objects.timelines()).some((listed) => listed.number >= number);
    if (!isTaken && (await this.objects.putTimeline(next))) return next;
    throw archiveError(
      `another process has just created timeline ${number} of ${this.objects.location}, so nothing was changed. See \`holdfast backups list\``,
    );
  }

  /**
   * Returns the highest Raft term anywhere in the archive. That includes history undone by a rewind, because clients
   * may still hold change feed positions from it (rule P5).
   */
  async #highestTerm(): Promise<number> {
    let highest = newestEntryId();
    for (const { timeline, manifest } of this.all) {
      highest = newestEntryId(highest, { term: firstTermOf(timeline), index: 0 });
      for (const history of this.historiesOf(timeline)) {
        const tip = await history.tip(timeline.number);
        highest = newestEntryId(highest, tip?.end, manifest?.shards[history.shard]?.applied);
      }
    }
    // If the newest `timelines/N` record is unreadable, so is the term in which its cluster started. A restore jumps to
    // the next range of terms (`nextRollCallTerm`), so assume that. Any later term shows in the uploaded objects'
    // names.
    const isAllRead = this.#next === this.present.timeline.number + 1;
    const listings = [await this.laterObjects()];
    for (const number of this.damagedEarlier.keys())
      listings.push(await this.objects.storage.list(folders.history(number)));
    const first = isAllRead ? highest.term : nextRollCallTerm(highest.term);
    return objectsIn(listings.flat()).reduce((term, { end }) => Math.max(term, end.term), first);
  }

  /** Lists the objects of any timelines newer than `present`, whose metadata must be damaged or lost. */
  async laterObjects(): Promise<StoredObject[]> {
    const { number } = this.present.timeline;
    return this.#next === number + 1
      ? []
      : this.objects.storage.list(folders.histories, names.afterHistory(number));
  }

  /**
   * Permits a cluster to take over the archive and upload its own data as a new timeline. Returns the number of that
   * timeline.
   */
  async grant(clusterId: string): Promise<number> {
    // Rejects if the newest `timelines/N` record is damaged: a cluster must read it to find this takeover permission.
    await this.objects.newestTimeline();
    await this.objects.putJson(names.grant(this.present.timeline.number + 1, clusterId), {});
    return this.#next;
  }
}
