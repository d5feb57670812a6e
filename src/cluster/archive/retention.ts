/** Deletes objects that no state within the retention period needs. Always keeps the newest restorable state (B9). */

import { messageOf } from '../../base/kinds.ts';
import type { RestorePoint } from '../../disk/archive-origin.ts';
import { deleteAbandonedParts, type Lifetime } from './abandoned-parts.ts';
import { isBase, ShardHistory } from './history.ts';
import {
  compareEntryIds,
  firstTermOf,
  folders,
  type LogObject,
  newestEntryId,
  numbered,
  type Place,
  partsIn,
  partsOf,
  type SnapshotObject,
  type Timeline,
} from './layout.ts';
import { listManifests } from './manifest-listing.ts';
import { archiveDamage, type Objects, unlessDamaged, withRemedy } from './objects.ts';
import { lostBaseText } from './restore-plan.ts';
import type { StoredObject } from './storage/storage.ts';

/** How many `timelines/N` records are downloaded concurrently. */
const READS_AT_ONCE = 16;

type Dated = Timeline & Lifetime;

/**
 * Returns a lower bound on the storage's current time: its timestamp on the uploading cluster's latest heartbeat
 * (manifest), or else on the newest `timelines/N` record.
 */
export async function storageTime(objects: Objects, timeline: number): Promise<number> {
  const manifest = (await listManifests(objects, timeline)).at(-1);
  return (manifest ?? (await objects.newestTimeline()))?.storedAtMs ?? 0;
}

/**
 * Deletes expired backups, and the parts of abandoned snapshots. Writes nothing, so it also works on a full bucket.
 *
 * @param owned - The number of the caller's timeline. Nothing is deleted if a restore, rewind or takeover has since
 * started a newer one.
 * @param nowMs - A lower bound on the storage's current time.
 */
export async function prune(
  objects: Objects,
  owned: number,
  retentionMs: number,
  nowMs: number,
): Promise<void> {
  const lifetimes = (await objects.timelines()).map(
    (listed, at, all): Lifetime => ({
      ...listed,
      endedAtMs: all[at + 1]?.beganAtMs ?? Number.POSITIVE_INFINITY,
    }),
  );
  if (lifetimes.at(-1)?.number !== owned) return;
  await deleteAbandonedParts(objects, lifetimes, nowMs);
  const cutoffMs = nowMs - retentionMs;
  if (lifetimes.every(({ beganAtMs }) => beganAtMs >= cutoffMs)) return;
  const timelines = await readTimelines(objects, lifetimes);
  // Each `timelines/N` record says which earlier backups its cluster was restored from. A damaged record could refer to
  // any lower number, and the operator may still repair it, so only backups with higher numbers may expire.
  const damage = timelines.findLast((one) => 'error' in one);
  const later = timelines.filter((one): one is Dated => one.number > (damage?.number ?? 0));
  await new Expiry(objects, later, cutoffMs).run();
  if (damage !== undefined) throw damageError(damage);
}

/** Placeholder for a `timelines/N` record that cannot be read until an operator repairs it. */
interface Damaged {
  readonly number: number;
  readonly error: unknown;
}

async function readTimelines(objects: Objects, lifetimes: readonly Lifetime[]): Promise<(Dated | Damaged)[]> {
  const read = async (lifetime: Lifetime): Promise<Dated | Damaged> => {
    try {
      return { ...(await objects.timeline(lifetime.number)), ...lifetime };
    } catch (error) {
      return unlessDamaged(error) ?? { number: lifetime.number, error };
    }
  };
  const timelines = [];
  for (let at = 0; at < lifetimes.length; at += READS_AT_ONCE)
    timelines.push(...(await Promise.all(lifetimes.slice(at, at + READS_AT_ONCE).map(read))));
  return timelines;
}

function damageError({ number, error }: Damaged): unknown {
  const remedy = `Put it back. Or, if \`holdfast backups verify\` says that a restore would succeed, move it, its copies and ${folders.history(number)} out of the archive`;
  const text = `${messageOf(error)}, so the backups up to timeline ${number} do not expire`;
  return withRemedy(archiveDamage(text), remedy);
}

/**
 * One retention pass. Every restore adds a timeline, so an archive can have many. The pass searches only those that
 * began before the retention cutoff, and deletes each once it is empty. So its cost does not grow with the number of
 * restores, apart from one read per newer timeline.
 */
export class Expiry {
  readonly #objects: Objects;
  readonly #timelines: readonly Dated[];
  readonly #cutoffMs: number;
  /** The timelines that began before the retention cutoff. Only these can contain expired objects. */
  readonly #old: readonly Dated[];
  /** The numbers of the timelines to keep: each has a retained object, or a retained state builds on it. */
  readonly #inUse = new Set<number>();

  constructor(objects: Objects, timelines: readonly Dated[], cutoffMs: number) {
    this.#objects = objects;
    this.#timelines = timelines;
    this.#cutoffMs = cutoffMs;
    this.#old = timelines.filter(({ beganAtMs }) => beganAtMs < cutoffMs);
  }

  async run(): Promise<void> {
    const restorable = await this.newestRestorableTimeline();
    // Compare when each timeline was superseded, not the age of its objects: its last state was the latest backup until
    // then.
    const ended = this.#old.filter(
      ({ number, endedAtMs }) => number < restorable && endedAtMs < this.#cutoffMs,
    );
    const lasting = this.#old.filter((timeline) => !ended.includes(timeline));
    for (let shard = 0; this.#old.some(({ shards }) => shard < shards); shard++) {
      const batches = await this.#expiredOf(new ShardHistory(this.#objects, shard), lasting);
      if (!(await this.#delete(batches))) return;
    }
    await this.#deleteTimelines(ended.filter(({ number }) => !this.#inUse.has(number)));
  }

  /**
   * Returns the newest timeline in which all shards can be restored, or else the oldest. A cluster that already had
   * data must upload a snapshot of every shard before its timeline counts. Public so that the simulator can override
   * it.
   */
  async newestRestorableTimeline(): Promise<number> {
    const [oldest, ...later] = this.#timelines;
    for (const { number, shards } of later.reverse()) {
      const histories = ShardHistory.ofShards(this.#objects, shards);
      const states = await Promise.all(histories.map((history) => history.newestRestorable(number)));
      if (!states.includes(undefined)) return number;
    }
    return oldest?.number ?? 0;
  }

  /**
   * Returns the names of one shard's expired objects, in two batches. Snapshots are deleted before their parts, so that
   * an interruption never leaves a snapshot that looks complete but is not.
   *
   * @param lasting - The timelines that began before the retention cutoff, but whose last state is kept.
   */
  async #expiredOf(history: ShardHistory, lasting: readonly Dated[]): Promise<string[][]> {
    const hasShard = ({ shards }: Timeline) => history.shard < shards;
    const isOld = ({ storedAtMs }: StoredObject) => storedAtMs < this.#cutoffMs;
    const listings = [];
    for (const { number } of this.#old.filter(hasShard)) listings.push(await history.all(number));
    const all = listings.flat();
    const kept = this.#startsOfYoungTimelines(history.shard);
    for (const { number } of lasting.filter(hasShard)) {
      const last = await history.newestRestorable(number);
      if (last === undefined && history.missingTimeline !== undefined)
        throw this.#lostBase({ timeline: number, shard: history.shard }, history.missingTimeline);
      if (last !== undefined) kept.push(last);
      // Also keep a newer state that is missing an object, because the operator may put that object back.
      const tip = await history.tip(number);
      if (tip !== undefined && compareEntryIds(tip.end, newestEntryId(last?.end)) > 0) kept.push(tip);
    }
    for (const log of all)
      if (log.kind === 'log' && !isOld(log))
        kept.push({ timeline: log.timeline, end: log.from, index: log.from.index });
    // Not a spread: a long log would overflow the stack.
    for (const tip of this.#uploadersTips(all)) kept.push(tip);
    const needed = await this.#neededBy(history, kept);
    const isExpired = (object: StoredObject) => isOld(object) && !needed.has(object.name);
    for (const object of all) if (!isExpired(object)) this.#inUse.add(object.timeline);
    const expired = all.filter(isExpired);
    const parts = expired.flatMap((object) => (object.kind === 'snapshot' ? partsOf(object) : []));
    return [expired.map(({ name }) => name), parts];
  }

  /**
   * Returns the end of each log object after the newest snapshot of the current timeline. All are kept, because an
   * uploader may append to any of them: a put that seemed to fail can land late and sort last, while the uploader keeps
   * appending after its own last successful put.
   */
  #uploadersTips(all: readonly (LogObject | SnapshotObject)[]): RestorePoint[] {
    const present = all.filter(({ timeline }) => timeline === this.#timelines.at(-1)?.number);
    const after = present.slice(present.findLastIndex(({ kind }) => kind === 'snapshot') + 1);
    return after.map(({ timeline, end }) => ({ timeline, end, index: end.index }));
  }

  /**
   * Returns the error that aborts the retention pass when archived log objects have lost the snapshot, or the earlier
   * cluster's backups, that they build on. The operator may still put the missing object back, so nothing that depends
   * on it may be deleted.
   */
  #lostBase(place: Place, parent: number): Error {
    return archiveDamage(
      `${lostBaseText(this.#objects, place, parent)}. No expired backup is deleted meanwhile`,
    );
  }

  /**
   * Returns the restore points that clusters started after the retention cutoff were restored from, where those lie in
   * timelines begun before the cutoff. The newer backups build on these points, so they must stay restorable.
   */
  #startsOfYoungTimelines(shard: number): RestorePoint[] {
    return this.#timelines
      .filter(({ beganAtMs }) => beganAtMs >= this.#cutoffMs)
      .flatMap(({ start }) => (typeof start === 'string' ? [] : (start.points[shard] ?? [])))
      .filter(({ timeline }) => this.#old.some(({ number }) => number === timeline));
  }

  /**
   * Returns the names of the objects needed to restore any of `points`. Also adds every timeline that those restores
   * pass through to `#inUse`, so that it is not deleted.
   */
  async #neededBy(history: ShardHistory, points: readonly RestorePoint[]): Promise<Set<string>> {
    const needed = new Set<string>();
    for (const point of points) {
      this.#inUse.add(point.timeline);
      let incomplete: SnapshotObject[] = [];
      for await (const step of history.backwards(point, (snapshot) => incomplete.push(snapshot))) {
        this.#inUse.add(step.timeline);
        if ('name' in step && needed.has(step.name)) break;
        if ('name' in step) needed.add(step.name);
        if (!isBase(step)) continue;
        incomplete = [];
        break;
      }
      // No complete snapshot precedes this restore point. Keep the incomplete ones, because an operator can still make
      // the point restorable by putting a missing part back.
      for (const { name } of incomplete) needed.add(name);
    }
    return needed;
  }

  /**
   * Deletes what remains of expired timelines, except one that records the highest Raft term. The newest timeline is
   * never in `unused`, so the numbering never restarts.
   */
  async #deleteTimelines(unused: readonly Dated[]): Promise<void> {
    if (unused.length === 0) return;
    const spared = await this.#withHighestTerm([...unused, ...this.#timelines.slice(-1)]);
    for (const { number, records } of unused.filter((timeline) => timeline !== spared)) {
      const listing = await this.#objects.storage.list(folders.history(number));
      const rest = [...partsIn(listing), ...numbered(listing)].map(({ name }) => name);
      // Delete `timelines/N` last: after an interruption, the next pass finds the remaining objects only through it.
      if (!(await this.#delete([rest, records.map(({ name }) => name).reverse()]))) return;
    }
  }

  /**
   * Returns the timeline with the highest Raft term. It must be kept, because `holdfast backups rewind` has to start
   * above every term that the archive has seen (rule P5). It is usually the newest timeline, but a cluster that took
   * over the archive can have lower terms than its predecessor.
   */
  async #withHighestTerm(timelines: readonly Dated[]): Promise<Dated | undefined> {
    let highest: { readonly timeline: Dated; readonly term: number } | undefined;
    for (const timeline of timelines) {
      const manifest = await this.#objects.newestManifest(timeline.number).catch(unlessDamaged);
      const applied = newestEntryId(...(manifest?.shards ?? []).map((progress) => progress.applied));
      const term = Math.max(applied.term, firstTermOf(timeline));
      if (term >= (highest?.term ?? 0)) highest = { timeline, term };
    }
    return highest?.timeline;
  }

  /**
   * Deletes the batches in order. Resolves to false, and deletes nothing, if a restore, rewind or takeover has added a
   * `timelines/N` record since this pass began, because the next cluster may build on the objects to be deleted.
   */
  async #delete(batches: readonly string[][]): Promise<boolean> {
    const { storage } = this.#objects;
    if (batches.every((batch) => batch.length === 0)) return true;
    const present = (await this.#objects.timelines()).at(-1);
    if (present?.number !== this.#timelines.at(-1)?.number) return false;
    for (const batch of batches) if (batch.length > 0) await storage.delete(batch);
    return true;
  }
}
