/** Decides what a cluster without data starts with (rules B5 and B6). */
import type { RestoredStart, RestorePoint } from '../log/archive-origin.js';
import { nextRollCallTerm } from '../raft/generation.js';
import { ShardHistory } from './history.js';
import { compareMarks, names, newestMark, type OwnerStatus, type Place, type Timeline } from './layout.js';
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

/**
 * Describes a chain that reaches no snapshot, and ends in the missing timeline `parent`. That timeline has most likely expired,
 * because a snapshot had replaced it, so the text names the snapshot first.
 */
export function lostBaseText({ to }: Objects, { shard, timeline }: Place, parent: number): string {
  const text = `shard ${shard} in timeline ${timeline} of ${to} has no complete snapshot, and the earlier ${names.timeline(parent)} has expired or is lost`;
  return `${text}. Put back the snapshot with all its parts, or that timeline if it has not expired`;
}

async function incomplete(objects: Objects, history: ShardHistory, timeline: Timeline): Promise<Error> {
  const [{ number, start }, { shard }] = [timeline, history];
  const where = `shard ${shard} in timeline ${number} of ${objects.to}`;
  const good = await history.newestRestorable(number);
  if (good === undefined && history.missingTimeline !== undefined)
    return archiveError(
      `${lostBaseText(objects, { shard, timeline: number }, history.missingTimeline)}. Otherwise use another archive`,
    );
  if (good === undefined) {
    // B6: `recover` and `take-over` replace the data of the previous timeline on purpose, so a restore does not fall back to it.
    const cause =
      start === 'snapshots' ? '. Its store may have stopped before it had uploaded the first one' : '';
    const remedy =
      'If the store still has its data, start it with that. Or choose an earlier timeline N with `holdfast backups list`, and run `holdfast backups rewind --timeline N --latest`. Or use another archive';
    return archiveError(`${where} has no complete snapshot${cause}. ${remedy}`);
  }
  const times = (await history.stepsTo(good))?.map((step) => ('wallMs' in step ? step.wallMs : 0));
  const wallMs = times?.findLast((time) => time > 0);
  const until =
    wallMs === undefined ? 'is not usable' : `is complete only until ${new Date(wallMs).toISOString()}`;
  return archiveError(
    `${where} is missing writes that the cluster made, and ${until}. ${PUT_BACK_OR_REWIND}`,
  );
}
