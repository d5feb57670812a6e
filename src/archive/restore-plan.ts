/** Decides what a cluster without data starts with (rules B5 and B6). */
import type { RestoredStart, RestorePoint } from '../log/archive-origin.js';
import { nextRollCallTerm } from '../raft/generation.js';
import { ShardHistory } from './history.js';
import { compareMarks, names, newestMark, type OwnerStatus, type Timeline } from './layout.js';
import { archiveError, type Objects, PUT_BACK_OR_REWIND } from './objects.js';

/**
 * Returns the newest state of each shard.
 *
 * @param status - The newest status. It must have been read before this call, or it could name objects that arrive later.
 * @throws HoldfastError `ARCHIVE` if a shard lacks an object, or ends before an entry that the status demands.
 */
export async function newestState(
  objects: Objects,
  timeline: Timeline,
  status: OwnerStatus | undefined,
): Promise<RestoredStart> {
  const points: RestorePoint[] = [];
  const histories = ShardHistory.ofShards(objects, timeline.shards);
  const tips = await Promise.all(histories.map((history) => completeTip(history, timeline.number, status)));
  for (const history of histories) {
    const tip = tips[history.shard];
    if (tip === undefined) throw await incomplete(objects, history, timeline);
    points.push(tip);
  }
  return startAt(points, status);
}

/** B6: returns the newest state of a shard, or undefined if it lacks an object or an entry that `status` demands. */
export async function completeTip(
  history: ShardHistory,
  timeline: number,
  status: OwnerStatus | undefined,
): Promise<RestorePoint | undefined> {
  const tip = await history.tip(timeline);
  const { archived, due } = status?.shards[history.shard] ?? {};
  const reaches = tip !== undefined && compareMarks(tip.end, newestMark(archived, due)) >= 0;
  return reaches && (await history.stepsTo(tip)) !== undefined ? tip : undefined;
}

/**
 * Returns the start of a timeline at these points. Its term begins a generation that the archive has not used, because the
 * lost entries after the points have had the same indexes as the new ones will (rules L6 and P5).
 *
 * @param usedTerm - The highest term in the objects that the points leave behind.
 */
export function startAt(
  points: readonly RestorePoint[],
  status: OwnerStatus | undefined,
  usedTerm = 0,
): RestoredStart {
  const marks = [...points.map(({ end }) => end), ...(status?.shards ?? []).map(({ applied }) => applied)];
  return { points, term: nextRollCallTerm(Math.max(usedTerm, newestMark(...marks).term)) };
}

async function incomplete(objects: Objects, history: ShardHistory, { number }: Timeline): Promise<Error> {
  const where = `shard ${history.shard} in timeline ${number} of ${objects.to}`;
  const good = await history.newestRestorable(number);
  if (good === undefined && history.missingTimeline !== undefined)
    return archiveError(
      `${objects.to}/${names.timeline(history.missingTimeline)} is missing, and ${where} needs it. Put it back, or use another archive`,
    );
  if (good === undefined) {
    const remedy =
      'Choose an earlier timeline with `holdfast backups list` and `holdfast backups rewind`, or use another archive';
    return archiveError(`${where} has no complete snapshot. ${remedy}`);
  }
  const times = (await history.stepsTo(good))?.map((step) => ('wallMs' in step ? step.wallMs : 0));
  const wallMs = times?.findLast((time) => time > 0);
  const until =
    wallMs === undefined ? 'is not usable' : `is complete only until ${new Date(wallMs).toISOString()}`;
  return archiveError(
    `${where} is missing writes that the cluster made, and ${until}. ${PUT_BACK_OR_REWIND}`,
  );
}
