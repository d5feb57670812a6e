/**
 * Shared ticks for the periodic work of a thread. Independent timers drift apart, and each one wakes the thread. Here, work
 * is due at the next multiple of its interval, and all work that is due at the same time has one timer.
 */
import { detached } from './async-context.ts';
import { clearTimeout, performance, setTimeout } from './timers.ts';

/** A timer can fire slightly early. Work that schedules itself again must not get the same tick twice. */
const MARGIN_MS = 10;

interface Job {
  readonly work: () => void;
  readonly ref: boolean;
}

interface Tick {
  readonly jobs: Set<Job>;
  readonly timer: NodeJS.Timeout;
}

/** The pending ticks, by their time. */
const ticks = new Map<number, Tick>();
/** The time of the last tick that has run early. It must not run again. */
let ranEarlyMs = 0;

/**
 * Runs `work` once, at the next multiple of `everyMs`, outside the caller's async context. Returns a function that cancels it.
 *
 * @param ref - Whether the process must not exit meanwhile.
 */
export function atNextTick(everyMs: number, work: () => void, ref = true): () => void {
  const nowMs = performance.now();
  const intervalMs = Math.ceil(everyMs);
  const afterMs = Math.max(nowMs + Math.min(MARGIN_MS, intervalMs / 2), ranEarlyMs);
  const dueMs = (Math.floor(afterMs / intervalMs) + 1) * intervalMs;
  const tick = ticks.get(dueMs) ?? newTick(dueMs, Math.ceil(dueMs - nowMs));
  const job = { work, ref };
  tick.jobs.add(job);
  if (ref) tick.timer.ref();
  return () => {
    tick.jobs.delete(job);
    if (![...tick.jobs].some((other) => other.ref)) tick.timer.unref();
    // The last store of a test may have closed, and test runners report even an unreferenced timer as a leak.
    if (tick.jobs.size === 0 && ticks.get(dueMs) === tick) removeTick(dueMs, tick);
  };
}

/** Runs `work` at each multiple of `everyMs`. Returns a cancel function, which is safe to call from within `work`. */
export function everyTick(everyMs: number, work: () => void, ref = true): () => void {
  const run = (): void => {
    cancel = atNextTick(everyMs, run, ref);
    work();
  };
  let cancel = atNextTick(everyMs, run, ref);
  return () => cancel();
}

/**
 * Runs the ticks of the next `withinMs` now, because the thread is awake anyway. Must be called from a timer's callback: Node.js
 * otherwise still wakes the thread for a cancelled timer.
 */
export function runTicksEarly(withinMs: number): void {
  const untilMs = performance.now() + withinMs;
  for (const dueMs of [...ticks.keys()].filter((atMs) => atMs <= untilMs)) {
    ranEarlyMs = Math.max(ranEarlyMs, dueMs);
    runTick(dueMs);
  }
}

function newTick(dueMs: number, delayMs: number): Tick {
  const tick = {
    jobs: new Set<Job>(),
    timer: detached(() => setTimeout(() => runTick(dueMs), delayMs)).unref(),
  };
  ticks.set(dueMs, tick);
  return tick;
}

function removeTick(dueMs: number, tick: Tick): void {
  clearTimeout(tick.timer);
  ticks.delete(dueMs);
}

function runTick(dueMs: number): void {
  const tick = ticks.get(dueMs);
  if (tick === undefined) return;
  try {
    for (const job of tick.jobs) {
      tick.jobs.delete(job);
      job.work();
    }
  } finally {
    // If a job has thrown and the application survives uncaught exceptions, the other jobs must still run.
    if (tick.jobs.size > 0) setTimeout(() => runTick(dueMs), 0);
    else removeTick(dueMs, tick);
  }
}
