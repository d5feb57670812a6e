/** Tells the operator how far an archive reaches, which time a state has, and which writes that state leaves out. */
import { newestMark } from '../../../archive/layout.js';
import { native } from '../../../native/addon.js';
import type { ArchivedShard } from './archived-shard.js';
import { type Position, timeText } from './moments.js';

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

/** Says until when the archive has the writes of all `shards`, and whether the cluster can have made later ones. */
export async function coverageText(shards: readonly ArchivedShard[]): Promise<string> {
  const { timeline, status, storedAtMs } = (shards[0] as ArchivedShard).end;
  if (timeline.owner === undefined)
    return `Timeline ${timeline.number} was begun by a rewind at ${agedText(storedAtMs)}, and has no writes of its own.`;
  let [untilMs, isComplete] = [Number.POSITIVE_INFINITY, true];
  for (const shard of shards) {
    const [newest] = await shard.spans();
    untilMs = Math.min(untilMs, (newest && shard.knownUntilMs(newest)) || storedAtMs);
    isComplete &&= await shard.isComplete();
  }
  const text = `The archive covers the time until ${agedText(untilMs)}`;
  if (!isComplete) return `${text}. Later writes are missing from it.`;
  if (status?.isClosed) return `${text}, when the cluster closed.`;
  const intervalMs = (status ?? timeline.owner).intervalMs;
  return `${text}. Later writes may not have been uploaded: a running cluster uploads every ${durationText(intervalMs)}.`;
}

/** Says which time `positions` have, and how much they lose compared with the end of the history in `newest`. */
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
    return `${state} It leaves out no entry of timeline ${newest[0]?.end.timeline.number}.`;
  const fromMs = Math.min(...losses.map((loss) => loss.fromMs));
  const untilMs = Math.max(fromMs, ...losses.map((loss) => loss.untilMs));
  const entries = losses.reduce((sum, loss) => sum + loss.entries, 0);
  const count = entries > 0 ? `, in ${entries} log ${entries === 1 ? 'entry' : 'entries'}` : '';
  return `${state} It leaves out up to ${durationText(untilMs - fromMs)} of writes${count}: those between ${timeText(fromMs)} and ${timeText(untilMs)}.`;
}

/** What one shard leaves out. `entries` is 0 if the two states are in different timelines, whose indexes cannot be compared. */
interface Loss {
  readonly fromMs: number;
  readonly untilMs: number;
  readonly entries: number;
}

async function lossOf(position: Position | undefined, shard: ArchivedShard): Promise<Loss | undefined> {
  const { timeline, status, storedAtMs } = shard.end;
  const tip = newestMark((await shard.history.tip(timeline.number))?.end);
  const known = newestMark(tip, status?.shards[shard.shard]?.applied);
  // The names also show the objects behind a missing one. For entries that are in no object, only the status has a time.
  const storedMs = (await shard.history.all(timeline.number)).at(-1)?.wallMs;
  const lastMs = known.index > tip.index ? status?.atMs : storedMs || (await shard.spans())[0]?.untilMs;
  const fromMs = position?.wallMs ?? storedAtMs;
  const loss = { fromMs, untilMs: lastMs ?? fromMs, entries: 0 };
  if (position?.point.timeline !== timeline.number) return loss.untilMs > fromMs ? loss : undefined;
  const entries = known.index - position.point.index;
  return entries > 0 ? { ...loss, entries } : undefined;
}
