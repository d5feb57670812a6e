/**
 * The two ways to create load: at a fixed arrival rate, and at full speed. As in a server, each request starts in its own
 * callback of the event loop. Requests from one loop would form batches that a real application does not get.
 */
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import type { SeededRandom } from '../../test/support/random.js';
import { fraction } from './data.js';

/**
 * The timers of Node.js have steps of a millisecond, which is far more than a read from memory takes. So a request may
 * start this much before its planned arrival, and then counts from its start. Every later start counts as waiting.
 */
export const EARLY_MS = 1.5;

/**
 * Returns the milliseconds of the monotonic clock, which all processes of a computer share. `performance.now()` with an
 * offset is not exact enough: an error of a millisecond between two processes makes a correct read look stale.
 */
export function clockMs(): number {
  const [seconds, nanoseconds] = process.hrtime();
  return seconds * 1_000 + nanoseconds / 1e6;
}

/** Requests arrive at random times with a fixed mean rate, whether or not the earlier ones are finished. */
export interface FixedRate {
  readonly perSecond: number;
  readonly seconds: number;
}

/** Each of `inFlight` callers sends its next request when the last one is finished, until one of the limits. */
export interface FullSpeed {
  readonly inFlight: number;
  readonly seconds?: number;
  readonly requests?: number;
}

/** The load of one process. */
export type Load = FixedRate | FullSpeed;

type Request = (arrivalMs: number) => Promise<void>;

/** Calls `arrive` at each planned time of `plan`, or as soon as possible after it. */
export async function follow(plan: Iterable<number>, arrive: (plannedMs: number, nowMs: number) => void) {
  let nowMs = clockMs();
  for (const plannedMs of plan) {
    // The clock is read only after a sleep. So requests that are due together also wait for each other.
    while (plannedMs - EARLY_MS > nowMs) {
      await sleep(Math.max(1, plannedMs - EARLY_MS - clockMs()));
      nowMs = clockMs();
    }
    arrive(plannedMs, nowMs);
  }
}

/** The times of a Poisson process. With even gaps, the processes would either always or never collide. */
function* arrivals({ perSecond, seconds }: FixedRate, random: SeededRandom): Iterable<number> {
  let atMs = clockMs();
  for (let left = Math.ceil(perSecond * seconds); left > 0; left--) {
    atMs -= (Math.log(fraction(random)) * 1_000) / perSecond;
    yield atMs;
  }
}

async function atFixedRate(load: FixedRate, request: Request, random: SeededRandom): Promise<number[]> {
  const latenciesMs: number[] = [];
  const errors: unknown[] = [];
  let pending = 0;
  const serve = async (arrivalMs: number): Promise<void> => {
    try {
      await request(arrivalMs);
      latenciesMs.push(clockMs() - arrivalMs);
    } catch (error) {
      errors.push(error);
    }
    pending--;
  };
  let wokenMs: number | undefined;
  await follow(arrivals(load, random), (plannedMs, nowMs) => {
    pending++;
    const arrivalMs = Math.min(plannedMs, nowMs);
    // Of the requests that are due together, only the first can use the callback of the timer.
    if (nowMs === wokenMs) setImmediate(serve, arrivalMs);
    else void serve(arrivalMs);
    wokenMs = nowMs;
  });
  while (pending > 0) await sleep(1);
  if (errors.length > 0) throw errors[0];
  return latenciesMs;
}

/** Returns the milliseconds of each request. */
export async function atFullSpeed(load: FullSpeed, request: Request): Promise<number[]> {
  const latenciesMs: number[] = [];
  const endMs = clockMs() + 1_000 * (load.seconds ?? Number.POSITIVE_INFINITY);
  let left = load.requests ?? Number.POSITIVE_INFINITY;
  const call = async (): Promise<void> => {
    await nextTurn();
    for (let startMs = clockMs(); startMs < endMs && left-- > 0; startMs = clockMs()) {
      await request(startMs);
      latenciesMs.push(clockMs() - startMs);
      // Real requests come from the event loop. Without this, reads from memory would never let it run.
      await nextTurn();
    }
  };
  await Promise.all(Array.from({ length: load.inFlight }, call));
  return latenciesMs;
}

/** Runs a load, and returns the milliseconds of each request. Rejects if a request fails. */
export function runLoad(load: Load, request: Request, random: SeededRandom): Promise<number[]> {
  return 'perSecond' in load ? atFixedRate(load, request, random) : atFullSpeed(load, request);
}
