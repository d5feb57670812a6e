/** Builds the texts that tell an operator how far an archive reaches, and which writes a restore would lose. */

import { native } from '../../../native/addon.ts';
import { newestEntryId } from '../../archive/layout.ts';
import { unlessDamaged } from '../../archive/objects.ts';
import type { ArchivedShard, Clocks, TimedSpan } from './archived-shard.ts';
import { STEP_MS } from './crossings.ts';
import { noSnapshotText, type Position, timeText } from './moments.ts';

const UNITS = [
  ['days', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
] as const;

/** Formats a duration in the largest unit of which it has at least two, such as `90.0 s` or `3.5 h`. */
function durationText(ms: number): string {
  const [unit, unitMs] = UNITS.find(([, size]) => ms >= 2 * size) ?? ['s', 1_000];
  return `${(Math.ceil((10 * Math.max(0, ms)) / unitMs) / 10).toFixed(1)} ${unit}`;
}

/** Formats a time with its age by the local clock. */
export function agedText(ms: number): string {
  return `${timeText(ms)} (${durationText(native.wallMs() - ms)} ago)`;
}

/** Describes up to what time the writes of all `shards` are archived, and whether later writes may exist. */
export async function coverageText(shards: readonly ArchivedShard[]): Promise<string> {
  const { end, timelines } = shards[0] as ArchivedShard;
  const { present, source } = timelines;
  const text = await timelineCoverageText(shards);
  if (end !== source || source === present) return text;
  const skipped = `Timeline ${present.timeline.number}, started at ${agedText(present.storedAtMs)}, does not have a first snapshot of every shard yet`;
  return `${text} ${skipped}. A restore skips all its writes, and loads timeline ${source.timeline.number}.`;
}

async function timelineCoverageText(shards: readonly ArchivedShard[]): Promise<string> {
  const { timeline, manifest, storedAtMs } = (shards[0] as ArchivedShard).end;
  for (const shard of shards) {
    if ((await shard.spans().catch(unlessDamaged))?.length === 0)
      return `Timeline ${timeline.number} cannot be restored: ${await noSnapshotText(shard)}.`;
  }
  if (timeline.owner === undefined)
    return `Timeline ${timeline.number} was started by a rewind at ${agedText(storedAtMs)}, and has no writes of its own.`;
  let untilMs = Number.POSITIVE_INFINITY;
  let isComplete = true;
  for (const shard of shards) {
    const [newest] = await shard.spans();
    untilMs = Math.min(untilMs, (newest && coveredUntilMs(shard, newest)) || storedAtMs);
    isComplete &&= await shard.isComplete();
  }
  const text = `The archive covers the time until ${agedText(untilMs)}`;
  if (!isComplete) return `${text}. Later writes are missing from it.`;
  if (manifest?.isClosed) return `${text}, when the cluster closed.`;
  const intervalMs = (manifest ?? timeline.owner).intervalMs;
  return `${text}. Later writes may not have been uploaded: a running cluster uploads every ${durationText(intervalMs)}.`;
}

/**
 * Returns the time up to which a shard is archived, capped at the last upload time. The leader's clock may have been
 * ahead, but an object cannot contain writes made after it was stored.
 */
function coveredUntilMs(shard: ArchivedShard, newest: TimedSpan): number {
  const knownMs = shard.knownUntilMs(newest);
  const { storedAtMs, manifest } = shard.end;
  const object = newest.steps.findLast((step) => 'storedAtMs' in step);
  const uploadedMs = Math.max(storedAtMs, manifest?.storedAtMs ?? 0, object?.storedAtMs ?? 0);
  return knownMs > uploadedMs + STEP_MS ? uploadedMs : knownMs;
}

/** Describes the time of the state at `positions`, and which writes it omits from the history in `newest`. */
export async function lossText(
  positions: readonly Position[],
  newest: readonly ArchivedShard[],
): Promise<string> {
  const stateMs = Math.max(...positions.map(({ wallMs = 0 }) => wallMs));
  const state =
    stateMs > 0 ? `The last entry of this state is from ${agedText(stateMs)}.` : 'This state has no entries.';
  const losses: Loss[] = [];
  for (const shard of newest) {
    const loss = await lossOf(positions[shard.shard], shard);
    if (loss !== undefined) losses.push(loss);
  }
  if (losses.length === 0)
    return `${state} It excludes no entry of timeline ${newest[0]?.end.timeline.number}.`;
  const { durationMs, when } = extentOf(losses);
  const entries = losses.reduce((sum, loss) => sum + loss.entries, 0);
  const count = entries > 0 ? `, in ${entries} log ${entries === 1 ? 'entry' : 'entries'}` : '';
  return `${state} It excludes up to ${durationText(durationMs)} of writes${count}${when}.`;
}

/**
 * The writes that one shard loses by going back to an older state. `entries` is 0 if a restore, rewind or takeover
 * happened after that state, because log indexes before and after one are not comparable.
 */
interface Loss {
  readonly fromMs: number;
  readonly untilMs: number;
  readonly entries: number;
  /**
   * The duration by the log's monotonic clock, which ignores wall-clock jumps (rule D3). Undefined unless both entries
   * are readable.
   */
  readonly elapsedMs?: number;
}

/**
 * Returns the duration and time range of the lost writes. Uses the log's monotonic clock if the wall clock has jumped,
 * which could make a loss of seconds look like a day, or a loss of hours look like nothing.
 */
function extentOf(losses: readonly Loss[]): { readonly durationMs: number; readonly when: string } {
  const durationOf = ({ fromMs, untilMs, elapsedMs = untilMs - fromMs }: Loss) => elapsedMs;
  if (losses.some((loss) => Math.abs(loss.untilMs - loss.fromMs - durationOf(loss)) > STEP_MS)) {
    const when = ". The leader's clock was changed meanwhile, so the times of the entries may be wrong";
    return { durationMs: Math.max(...losses.map(durationOf)), when };
  }
  const fromMs = Math.min(...losses.map((loss) => loss.fromMs));
  const untilMs = Math.max(fromMs, ...losses.map((loss) => loss.untilMs));
  return {
    durationMs: untilMs - fromMs,
    when: `: those between ${timeText(fromMs)} and ${timeText(untilMs)}`,
  };
}

async function lossOf(position: Position | undefined, shard: ArchivedShard): Promise<Loss | undefined> {
  const { timeline, manifest, storedAtMs } = shard.end;
  const tip = newestEntryId((await shard.history.tip(timeline.number))?.end);
  const known = newestEntryId(tip, manifest?.shards[shard.shard]?.applied);
  // If the last applied entries were never uploaded, the manifest has the only timestamp for them.
  const last: Clocks | undefined =
    known.index > tip.index ? manifest && { wallMs: manifest.atMs } : await lastClocksOf(shard);
  const fromMs = position?.wallMs ?? storedAtMs;
  const loss = { fromMs, untilMs: last?.wallMs ?? fromMs, entries: 0 };
  if (position?.point.timeline !== timeline.number) return loss.untilMs > fromMs ? loss : undefined;
  const entries = known.index - position.point.index;
  if (entries <= 0) return undefined;
  const first = await shard.clocksAfter(position.steps);
  if (first?.groupMs === undefined || last?.groupMs === undefined) return { ...loss, entries };
  return { ...loss, entries, elapsedMs: last.groupMs - first.groupMs };
}

/** Returns the clocks of the last stored entry, even if an object before it is missing. */
async function lastClocksOf(shard: ArchivedShard): Promise<Clocks | undefined> {
  const all = await shard.history.all(shard.end.timeline.number);
  const stored = all.map((one) => (one.kind === 'log' ? { ...one, untilIndex: one.end.index } : one));
  return (await shard.clocksAfter(stored)) ?? shard.clocksAfter((await shard.spans())[0]?.steps ?? []);
}
