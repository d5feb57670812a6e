/** Decides what a cluster without data starts with (rules B5 and B6). */
import type { RestoredStart, RestorePoint } from '../../disk/archive-origin.ts';
import { nextRollCallTerm } from '../../raft/generation.ts';
import { ShardHistory } from './history.ts';
import {
  compareEntryIds,
  firstTermOf,
  type Manifest,
  NO_ENTRY,
  names,
  newestEntryId,
  type Place,
  type Timeline,
} from './layout.ts';
import { archiveDamage, type Objects, PUT_BACK_OR_REWIND, unlessDamaged } from './objects.ts';

/** The timeline whose newest state a restore loads, with its last manifest. */
export interface Source {
  readonly timeline: Timeline;
  readonly manifest: Manifest | undefined;
  /** The highest Raft term in any newer backups that the restore skips because they never covered every shard. */
  readonly skippedTerm: number;
}

/**
 * Returns the point to which a new, empty cluster restores each shard, and the Raft term in which it starts.
 *
 * @param present - The newest timeline. If it never got a first snapshot of every shard, an earlier one is used where
 * possible.
 * @param manifest - The uploading cluster's latest manifest. Read it before this call lists the objects: a later report
 * could mention uploads that the listings missed, which would look like data loss.
 * @throws HoldfastError `ARCHIVE` if a shard's backup is missing an object, or ends before an entry that the report
 *   says must be archived.
 */
export async function newestState(
  objects: Objects,
  present: Timeline,
  manifest: Manifest | undefined,
): Promise<RestoredStart> {
  const source = await sourceOf(objects, present, manifest);
  const points = await completeTips(objects, source.timeline, source.manifest);
  const start = startAt(points, source.manifest, source.skippedTerm);
  if (source.timeline !== present) return { ...start, skippedTimeline: present.number };
  const isComplete =
    manifest?.isClosed &&
    manifest.shards.every(
      ({ applied }, shard) => compareEntryIds(applied, points[shard]?.end ?? NO_ENTRY) <= 0,
    );
  return isComplete ? { ...start, isComplete } : start;
}

/** B7: returns the cluster version of the state at `points`. The cluster may have upgraded since `timeline` began. */
export async function versionAt(
  objects: Objects,
  timeline: Timeline,
  points: readonly RestorePoint[],
): Promise<number> {
  const histories = ShardHistory.ofShards(objects, timeline.shards);
  const chains = await Promise.all(points.map((point, shard) => histories[shard]?.stepsTo(point)));
  const versions = chains.map((steps) => steps?.findLast((step) => 'version' in step)?.version ?? 0);
  return Math.max(timeline.version, ...versions);
}

/**
 * B6: chooses the timeline to restore from. A takeover or `holdfast recover` starts a new timeline, which is unusable
 * until every shard has uploaded a snapshot. One that never got that far is skipped for its predecessor, which a crash
 * slightly earlier would have restored too. Returns `present`, the newest, if there is no fallback.
 */
export async function sourceOf(
  objects: Objects,
  present: Timeline,
  manifest: Manifest | undefined,
): Promise<Source> {
  const own: Source = { timeline: present, manifest, skippedTerm: 0 };
  let source: Source | undefined = own;
  while (source !== undefined && (await wasNeverComplete(objects, source)))
    source = await predecessorOf(objects, source).catch(unlessDamaged);
  return source === undefined || source.manifest?.hasLostProgress ? own : source;
}

/**
 * Whether some shard provably never uploaded its first snapshot. A missing snapshot alone may have been lost. So the
 * manifest must also show nothing archived, and the shard must have no log objects, which only follow a snapshot.
 */
async function wasNeverComplete(objects: Objects, { timeline, manifest }: Source): Promise<boolean> {
  if (timeline.start !== 'snapshots' || manifest?.hasLostProgress) return false;
  const unpromised = ShardHistory.ofShards(objects, timeline.shards).filter(
    ({ shard }) => newestEntryId(manifest?.shards[shard]?.archived).index === 0,
  );
  const tips = await Promise.all(unpromised.map((history) => history.tip(timeline.number)));
  return tips.includes(undefined);
}

/**
 * Returns the timeline before `skipped`, or undefined if it holds an unrelated store's data, as it can after `holdfast
 * backups take-over`. The application must not come back with that data. Related timelines share `hashSecret`, because
 * a restore, a rewind and `holdfast recover` all keep it.
 */
async function predecessorOf(objects: Objects, skipped: Source): Promise<Source | undefined> {
  const { number, hashSecret, shards } = skipped.timeline;
  const timeline = await objects.timeline(number - 1);
  if (timeline.hashSecret !== hashSecret || timeline.shards !== shards) return undefined;
  const manifest = await objects.newestManifest(timeline.number);
  const tips = await Promise.all(
    ShardHistory.ofShards(objects, shards).map((history) => history.tip(number)),
  );
  const applied = (skipped.manifest?.shards ?? []).map((progress) => progress.applied);
  const { term } = newestEntryId(...applied, ...tips.map((tip) => tip?.end));
  return {
    timeline,
    manifest,
    skippedTerm: Math.max(skipped.skippedTerm, firstTermOf(skipped.timeline), term),
  };
}

/**
 * Returns the newest state of each shard in one timeline.
 *
 * @throws HoldfastError `ARCHIVE` if a shard's backup is missing an object, or ends before an entry that `manifest`
 * says must be archived.
 */
export async function completeTips(
  objects: Objects,
  timeline: Timeline,
  manifest: Manifest | undefined,
): Promise<RestorePoint[]> {
  const points: RestorePoint[] = [];
  const histories = ShardHistory.ofShards(objects, timeline.shards);
  const tips = await Promise.all(histories.map((history) => completeTip(history, timeline.number, manifest)));
  for (const history of histories) {
    const tip = tips[history.shard];
    if (tip === undefined) throw await incomplete(objects, history, timeline);
    points.push(tip);
  }
  return points;
}

/**
 * B6: returns a shard's newest archived state. Undefined if an object needed to restore it is missing, or if it ends
 * before an entry that `manifest` says must be archived.
 */
export async function completeTip(
  history: ShardHistory,
  timeline: number,
  manifest: Manifest | undefined,
): Promise<RestorePoint | undefined> {
  const tip = await history.tip(timeline);
  const { archived, due } = manifest?.shards[history.shard] ?? {};
  const reaches = tip !== undefined && compareEntryIds(tip.end, newestEntryId(archived, due)) >= 0;
  const complete = reaches && (await history.stepsTo(tip)) !== undefined ? tip : undefined;
  await history.refuseEarlierWrites(timeline, complete);
  return complete;
}

/**
 * Returns the initial state of a cluster restored to `points`. It jumps to a range of terms that the archive has
 * never used, because new entries will reuse the indexes of the entries lost after `points` (rules L6 and P5).
 *
 * @param usedTerm - The highest term in the objects that the points leave behind.
 */
export function startAt(
  points: readonly RestorePoint[],
  manifest: Manifest | undefined,
  usedTerm = 0,
): RestoredStart {
  const ids = [...points.map(({ end }) => end), ...(manifest?.shards ?? []).map(({ applied }) => applied)];
  return { points, term: nextRollCallTerm(Math.max(usedTerm, newestEntryId(...ids).term)) };
}

/**
 * Returns the error text for a shard that has no complete snapshot, and whose log builds on the missing timeline
 * `parent`. Retention most likely deleted `parent` because a snapshot had superseded it, so the text asks for that
 * snapshot first.
 */
export function lostBaseText({ location }: Objects, { shard, timeline }: Place, parent: number): string {
  const text = `shard ${shard} in timeline ${timeline} of ${location} has no complete snapshot, and the earlier ${names.timeline(parent)} has expired or is lost`;
  return `${text}. Put back the snapshot with all its parts, or that timeline if it has not expired`;
}

/** The remedy for a shard without a complete snapshot, because a running store uploads a new one. */
export const START_WITH_DATA = 'If the store still has its data, start it with that';

async function incomplete(objects: Objects, history: ShardHistory, timeline: Timeline): Promise<Error> {
  const { number, start } = timeline;
  const { shard } = history;
  const where = `shard ${shard} in timeline ${number} of ${objects.location}`;
  const good = await history.newestRestorable(number);
  if (good === undefined && history.missingTimeline !== undefined)
    return archiveDamage(
      `${lostBaseText(objects, { shard, timeline: number }, history.missingTimeline)}. ${START_WITH_DATA}. Otherwise use another archive`,
    );
  if (good === undefined) {
    const cause =
      start === 'snapshots'
        ? '. Either that snapshot is lost, or the store stopped before uploading it and has no usable earlier backup here'
        : '';
    const remedy =
      'Or choose an earlier timeline N with `holdfast backups list`, and run `holdfast backups rewind --timeline N --latest`. Or use another archive';
    return archiveDamage(`${where} has no complete snapshot${cause}. ${START_WITH_DATA}. ${remedy}`);
  }
  const times = (await history.stepsTo(good))?.map((step) => ('wallMs' in step ? step.wallMs : 0));
  const wallMs = times?.findLast((time) => time > 0);
  const until =
    wallMs === undefined ? 'is not usable' : `is complete only until ${new Date(wallMs).toISOString()}`;
  return archiveDamage(
    `${where} is missing writes that the cluster made, and ${until}. ${PUT_BACK_OR_REWIND}`,
  );
}
