/** Finds where the wall clock in a log passes a given time. A clock that was wrong for a while passes it more than once. */
import type { Step } from '../../archive/history.ts';
import type { ArchivedEntry } from '../replay.ts';

/** A restore step that replays one archived log object. */
export type LogStep = Step & { readonly kind: 'log' };

/** An entry with its leader's wall clock and the log's monotonic clock. Both are 0 for a configuration. */
export interface TimedEntry extends ArchivedEntry {
  readonly wallMs: number;
  readonly groupMs: number;
}

/** A larger change counts as a clock jump. Entry timestamps are within a second of the leader's clock (rule D3). */
export const STEP_MS = 2_000;

/** A position where the wall clock passes the requested time: just before `entry`, which is in `logs[at]`. */
export interface Crossing {
  readonly at: number;
  readonly entry: TimedEntry;
}

/** Returns the entries of a log object that have a time. */
type Read = (log: LogStep) => Promise<TimedEntry[]>;

/**
 * Returns the positions in `logs` that `atMs` can refer to, oldest first. Undefined means the end of the log.
 *
 * Suppose that the leader's clock is a day ahead for a second at 09:00, and the operator asks for 10:00. The clock
 * passes 10:00 when it jumps ahead, and again an hour later. The log's monotonic clock (`groupMs`) does not jump
 * (rule D3), so comparing the two clocks identifies the jump, which is dropped. Several results remain only if the
 * clock really ran through `atMs` several times.
 */
export async function crossingsOf(
  logs: readonly LogStep[],
  atMs: number,
  read: Read,
  readUnlessDamaged: Read,
): Promise<(Crossing | undefined)[]> {
  const crossings: (Crossing | undefined)[] = [];
  /** The highest entry timestamp since the timestamps last passed `atMs`. Undefined while they are before `atMs`. */
  let peakMs: number | undefined;
  const hasReturned = (wallMs: number) => wallMs <= atMs && wallMs < (peakMs ?? 0) - STEP_MS;
  for (const [at, log] of logs.entries()) {
    if (log.wallMs <= atMs) {
      if (log.wallMs > 0 && hasReturned(log.wallMs)) peakMs = undefined;
      continue;
    }
    if (peakMs !== undefined && !mayStepBack(logs, at)) continue;
    // Once an entry later than `atMs` has been found, skip damaged log objects: they come after that entry, and must
    // not prevent restoring the state before it.
    for (const entry of await (crossings.length === 0 ? read : readUnlessDamaged)(log)) {
      if (hasReturned(entry.wallMs)) peakMs = undefined;
      if (entry.wallMs <= atMs) continue;
      if (peakMs === undefined) crossings.push({ at, entry });
      peakMs = Math.max(peakMs ?? 0, entry.wallMs);
    }
  }
  if (peakMs === undefined) crossings.push(undefined);
  if (crossings.length === 1) return crossings;
  const jumps = await jumpsAmong(crossings, logs, readUnlessDamaged);
  return jumps.size < crossings.length ? crossings.filter((one) => !jumps.has(one)) : crossings;
}

/**
 * Whether the clock may have been set back within `logs[at]`. Each name has its object's highest timestamp, so a
 * backward jump leaves two adjacent names out of order, unless the log ends first.
 */
function mayStepBack(logs: readonly LogStep[], at: number): boolean {
  const [before = 0, own = 0, after = 0] = [at - 1, at, at + 1].map((one) => logs[one]?.wallMs);
  return before > own || own > after;
}

/**
 * Of the log positions where the wall clock passes the requested time, returns those caused by a clock jump: the wall
 * clock advanced much further there than the log's monotonic clock.
 */
async function jumpsAmong(
  crossings: readonly (Crossing | undefined)[],
  logs: readonly LogStep[],
  read: Read,
): Promise<Set<Crossing | undefined>> {
  const jumps = new Set<Crossing | undefined>();
  let loaded = { at: -1, previous: new Map<number, TimedEntry | undefined>() };
  for (const crossing of crossings.filter((one) => one !== undefined)) {
    const { at, entry } = crossing;
    if (loaded.at !== at) {
      const entries = (await Promise.all(logs.slice(Math.max(0, at - 1), at + 1).map(read))).flat();
      loaded = { at, previous: new Map(entries.map(({ index }, place) => [index, entries[place - 1]])) };
    }
    const previous = loaded.previous.get(entry.index) ?? entry;
    if (entry.wallMs - previous.wallMs > entry.groupMs - previous.groupMs + STEP_MS) jumps.add(crossing);
  }
  return jumps;
}
