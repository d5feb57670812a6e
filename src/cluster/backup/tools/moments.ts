/** Resolves the point in time that an operator has requested to a restorable state of each shard. */

import { HoldfastError } from '../../../base/errors.ts';
import type { RestorePoint } from '../../../disk/archive-origin.ts';
import { refuseNewer } from '../../../disk/entry-version.ts';
import { native } from '../../../native/addon.ts';
import type { LogIndex } from '../../../raft/types.ts';
import type { Step } from '../../archive/history.ts';
import { archiveError, isDamage, unlessDamaged, withRemedy } from '../../archive/objects.ts';
import { lostBaseText, START_WITH_DATA } from '../../archive/restore-plan.ts';
import { damagedSnapshot, objectsOf } from '../replay.ts';
import { ArchivedShard, logsIn, type TimedSpan } from './archived-shard.ts';
import type { LogStep } from './crossings.ts';

const SEE_LIST = 'See `holdfast backups list`';
/** The commands that delete keys in all shards, with a separate log entry in each shard. */
const IN_EACH_SHARD = ['FLUSHALL', 'FLUSHDB'];

/** A moment in the history of all shards. */
export type Moment =
  /** In each shard, the state before the wall clock in its entries passes this time. */
  | { readonly atMs: number }
  /** The state before these entries, by shard. The other shards end before the time of the earliest of them. */
  | { readonly before: ReadonlyMap<number, LogIndex> }
  /**
   * The state that a new cluster would restore. Refused if the archive is missing writes that its manifest records
   * (rule B6).
   */
  | 'newest'
  /** The newest state that has all of its objects. */
  | 'latest';

/** A state of one shard that can be restored. */
export interface Position {
  readonly shard: ArchivedShard;
  readonly point: RestorePoint;
  /** The snapshot and log objects to replay to reach the restore point, oldest first. */
  readonly steps: readonly Step[];
  /** The wall-clock time of the last entry that the restore applies. Undefined if there is none. */
  readonly wallMs: number | undefined;
}

/** Formats Unix milliseconds as `--at` takes them. */
export const timeText = (ms: number): string => new Date(ms).toISOString();

/**
 * Returns the position of each shard at `moment`.
 *
 * @throws HoldfastError `ARCHIVE` if a shard cannot be restored to it; `NOT_FOUND` for a time in the future or an unknown shard.
 */
export async function positionsAt(shards: readonly ArchivedShard[], moment: Moment): Promise<Position[]> {
  const pointOf = await locatorOf(shards, moment);
  const positions: Position[] = [];
  for (const shard of shards) {
    const point = await pointOf(shard);
    const steps = await shard.history.stepsTo(point);
    if (steps === undefined)
      throw archiveError(`${shard.where} is missing a file before entry ${point.index}`);
    positions.push({ shard, point, steps, wallMs: await shard.timeAfter(steps) });
  }
  return positions;
}

/**
 * Downloads every object that restoring `position` needs, because a listing does not reveal damage. Returns `position`
 * if all are intact. With `mayGoBack`, a damaged log object yields the position just before that object.
 *
 * @throws HoldfastError `ARCHIVE` for any other damage, or if access to an object is denied; `VERSION` for a later release's object.
 */
export async function intact(position: Position, mayGoBack: boolean, signal: AbortSignal): Promise<Position> {
  const { shard, steps } = position;
  for (const [at, step] of steps.entries()) {
    // An earlier timeline can be newer than this release too, and its entries would look damaged.
    if ('version' in step) refuseNewer(step.version, native.clusterVersions, shard.where);
    try {
      for (const { name } of objectsOf([step])) {
        signal.throwIfAborted();
        if (step.kind !== 'log') await shard.timelines.objects.get(name);
        else for (const entry of await shard.entriesOf(step)) shard.checkRequests(step, entry);
      }
    } catch (error) {
      if (!isDamage(error)) throw error;
      if (step.kind === 'snapshot') throw damagedSnapshot(step, error);
      if (!mayGoBack || step.kind !== 'log')
        throw withRemedy(error, 'Choose an earlier time, or use --latest');
      const before = steps.slice(0, at);
      const point = { timeline: step.timeline, end: step.from, index: step.from.index };
      return { shard, point, steps: before, wallMs: await shard.timeAfter(before) };
    }
  }
  return position;
}

type Locator = (shard: ArchivedShard) => Promise<RestorePoint>;

async function locatorOf(shards: readonly ArchivedShard[], moment: Moment): Promise<Locator> {
  if (moment === 'latest') return async (shard) => (await newestSpan(shard)).tip;
  if (moment === 'newest') return newestPoint;
  if ('before' in moment) return locatorBefore(shards, moment.before);
  const nowMs = native.wallMs();
  if (moment.atMs <= nowMs) return (shard) => pointAt(shard, moment.atMs, true);
  throw new HoldfastError(
    'NOT_FOUND',
    `${timeText(moment.atMs)} is in the future, because it is now ${timeText(nowMs)}. Check the time zone`,
  );
}

async function newestSpan(shard: ArchivedShard): Promise<TimedSpan> {
  const [newest] = await shard.spans();
  if (newest !== undefined) return newest;
  throw archiveError(await noSnapshotText(shard));
}

/** Explains why `shard` has no restorable state. Suggests another timeline only if that timeline has one. */
export async function noSnapshotText({
  timelines,
  end,
  history,
  shard,
  where,
}: ArchivedShard): Promise<string> {
  const reason =
    history.missingTimeline === undefined
      ? `${where} has no complete snapshot`
      : lostBaseText(timelines.objects, { shard, timeline: end.timeline.number }, history.missingTimeline);
  const text = `${reason}. ${START_WITH_DATA}`;
  for (const other of timelines.all.toReversed()) {
    const { number } = other.timeline;
    // Reuse the cached listings of `history`, or each timeline would list all its ancestors again.
    const shards = ArchivedShard.allOf(timelines, number).filter((one) => one.shard !== shard);
    if (shard < other.timeline.shards) shards.unshift(new ArchivedShard(timelines, other, history));
    if (await isRestorable(shards).catch(unlessDamaged))
      return `${text}. Otherwise see \`holdfast backups list --timeline ${number}\`, the newest timeline with a restorable state`;
  }
  return `${text}. No other timeline can be restored`;
}

async function isRestorable(shards: readonly ArchivedShard[]): Promise<boolean> {
  for (const shard of shards) if ((await shard.spans()).length === 0) return false;
  return true;
}

async function newestPoint(shard: ArchivedShard): Promise<RestorePoint> {
  const newest = await newestSpan(shard);
  if (await shard.isComplete()) return newest.tip;
  throw archiveError(`${incompleteText(shard, newest)}. Choose an earlier time with --at`);
}

/** Returns the error text for a shard whose backup is missing writes. `newest` is its newest restorable range. */
function incompleteText({ where }: ArchivedShard, newest: TimedSpan | undefined): string {
  const until =
    newest?.untilMs === undefined ? 'is not usable' : `is complete only until ${timeText(newest.untilMs)}`;
  return `${where} is missing writes that the cluster made, and ${until}`;
}

async function locatorBefore(
  shards: readonly ArchivedShard[],
  before: ReadonlyMap<number, LogIndex>,
): Promise<Locator> {
  const points = new Map<ArchivedShard, RestorePoint>();
  let earliestMs = Number.POSITIVE_INFINITY;
  for (const [number, index] of before) {
    const shard = shards[number];
    if (shard === undefined)
      throw new HoldfastError('NOT_FOUND', `the archived cluster has no shard ${number}: check --before`);
    // A shard that has lost writes reuses their indexes, so two log objects can contain this index. The operator most
    // likely means the newer one.
    const log = (await shard.logs()).findLast(
      ({ from, untilIndex }) => from.index < index && index <= untilIndex,
    );
    if (log === undefined) {
      const { index: last } = (await newestSpan(shard)).tip;
      throw archiveError(`${shard.where} does not have entry ${index}; its last one is ${last}. ${SEE_LIST}`);
    }
    points.set(shard, pointBefore(log, index));
    if (before.size < shards.length)
      earliestMs = Math.min(earliestMs, await timeForOthers(shard, log, index));
  }
  return async (shard) => points.get(shard) ?? pointAt(shard, earliestMs - 1, false);
}

/**
 * Returns the time of the entry that `--before` names, at which the other shards are cut off. Refuses FLUSHALL and
 * FLUSHDB: their entries in the other shards can be slightly older, so those shards would be restored empty.
 */
async function timeForOthers(shard: ArchivedShard, log: LogStep, index: LogIndex): Promise<number> {
  const name = `entry ${shard.shard}:${index}`;
  const entries = await shard.entriesOf(log);
  const entry = entries.find((one) => one.index === index && one.wallMs > 0);
  if (entry === undefined)
    throw new HoldfastError('NOT_ALLOWED', `${name} has no time for the other shards. Choose a write`);
  const found = await Promise.all(IN_EACH_SHARD.map((one) => shard.describe(log, entries, entry, one)));
  const command = IN_EACH_SHARD.find((_, at) => found[at] !== undefined);
  if (command === undefined) return entry.wallMs;
  const remedy = `Name all of them, as \`holdfast backups list --command ${command}\` prints them, or use --at`;
  throw new HoldfastError(
    'NOT_ALLOWED',
    `${name} is a ${command}, which has its own entry in each shard. ${remedy}`,
  );
}

/**
 * Returns the point just before entry `index`. For the first entry of an object, the point refers to the previous
 * object, so that it is restorable even if this object is damaged.
 */
function pointBefore({ timeline, from, end }: LogStep, index: LogIndex): RestorePoint {
  return { timeline, end: index - 1 === from.index ? from : end, index: index - 1 };
}

/**
 * Returns the restore point of a shard at `atMs`.
 *
 * @param isExact - False if the archive may end before `atMs`, as it does when an entry has crashed the processes.
 */
async function pointAt(shard: ArchivedShard, atMs: number, isExact: boolean): Promise<RestorePoint> {
  const newest = await newestSpan(shard);
  const spans = await shard.spans();
  const span = spans.find(({ fromMs = 0 }) => fromMs <= atMs);
  if (span === undefined) {
    const oldest = timeText(spans.at(-1)?.fromMs ?? 0);
    throw archiveError(
      `${timeText(atMs)} is before ${oldest}, the oldest state of ${shard.where}. An earlier --timeline may have it. ${SEE_LIST}`,
    );
  }
  await refuseGivenUp(shard, span, atMs);
  const point = await pointBeforeLater(shard, span, atMs);
  if (point !== undefined) return point;
  // No entry follows `atMs` in this gapless range of the backup. If the shard was idle, its last state is still valid
  // at `atMs`. If a gap follows, it is unknown how long that state lasted.
  if (atMs === span.untilMs) return span.tip;
  if (span === newest && (await shard.isComplete())) {
    if (isExact) refuseUnknown(shard, span, atMs);
    return span.tip;
  }
  const next = spans[spans.indexOf(span) - 1];
  if (next === undefined)
    throw archiveError(`${incompleteText(shard, span)}. Choose that time or an earlier one`);
  const gap = `from ${timeText(span.untilMs ?? 0)} to ${timeText(next.fromMs ?? 0)}`;
  throw archiveError(`${timeText(atMs)} cannot be restored: ${shard.where} has a gap ${gap}`);
}

/**
 * Throws if `atMs` is later than the archive is known to cover. After a clean close or a rewind nobody can have written
 * more, so any time is accepted.
 */
function refuseUnknown(shard: ArchivedShard, span: TimedSpan, atMs: number): void {
  const { timeline, manifest } = shard.end;
  if (timeline.owner === undefined || manifest?.isClosed) return;
  const knownMs = shard.knownUntilMs(span);
  if (atMs <= knownMs) return;
  const remedy =
    'If the cluster is running, try again after three upload intervals. Otherwise choose that time, or the newest state';
  throw archiveError(`${shard.where} has backups only until ${timeText(knownMs)}. ${remedy}`);
}

/** Returns the state just before the entry timestamps in `steps` pass `atMs`, or undefined if they end earlier. */
async function pointBeforeLater(
  shard: ArchivedShard,
  { steps }: TimedSpan,
  atMs: number,
): Promise<RestorePoint | undefined> {
  const logs = logsIn(steps);
  const [first, ...others] = await shard.crossingsOf(logs, atMs);
  if (others.length === 0) return first && pointBefore(logs[first.at] as LogStep, first.entry.index);
  const places = [first, ...others.slice(-3)].map((one) =>
    one === undefined ? 'after the last entry' : `before entry ${shard.shard}:${one.entry.index}`,
  );
  throw archiveError(
    `${timeText(atMs)} is ambiguous, because the clock of ${shard.where} was set back. It can mean the state ${places.join(' or ')}. Choose with --before, or use the newest state`,
  );
}

/**
 * Throws if the writes at `atMs` were undone by a rewind. Suppose that an operator rewinds to 10:00, finds that too
 * early, and asks for 10:30. The rewind started a new timeline with no entries in between, which would silently yield
 * the 10:00 state again. The writes up to 10:30 are in the previous timeline, which `--timeline` selects.
 */
async function refuseGivenUp(shard: ArchivedShard, { steps }: TimedSpan, atMs: number): Promise<void> {
  const { timelines, history } = shard;
  for (const [at, step] of steps.entries()) {
    if (step.kind !== 'start') continue;
    const { timeline, storedAtMs } = timelines.get(step.timeline);
    if (timeline.owner !== undefined || atMs >= storedAtMs || typeof timeline.start === 'string') continue;
    const parent = timeline.start.points[shard.shard];
    if (parent === undefined || atMs < ((await shard.timeAfter(steps.slice(0, at))) ?? 0)) continue;
    for (const end of timelines.all) {
      const { number } = end.timeline;
      if (number < parent.timeline || number >= timeline.number) continue;
      const first = await new ArchivedShard(timelines, end, history).firstAfter(parent);
      if (first === undefined || first.writtenAt.getTime() > atMs) continue;
      throw archiveError(
        `the writes at ${timeText(atMs)} were undone by a rewind, and are not in ${shard.where}. Add --timeline ${number} to get them`,
      );
    }
  }
}
