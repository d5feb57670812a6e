/**
 * Generates load, either at a fixed arrival rate or at full speed. As in a server, each request starts in its
 * own event loop callback. Issuing requests from a single loop would batch them unrealistically.
 */
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import type { SeededRandom } from '../../test/support/random.ts';
import { fraction } from './data.ts';

/**
 * Node.js timers have 1 ms resolution, far longer than an in-memory read. A request may therefore start up to
 * this much ahead of schedule, and is then timed from its actual start. A late start counts toward latency.
 */
export const EARLY_MS = 1.5;

/**
 * Reads the machine-wide monotonic clock, in milliseconds. `performance.now()` plus an offset is not precise
 * enough: 1 ms of skew between two processes makes a correct read look stale.
 */
export function clockMs(): number {
  const [seconds, nanoseconds] = process.hrtime();
  return seconds * 1_000 + nanoseconds / 1e6;
}

/** Requests arrive at random times with a fixed mean rate, whether or not the earlier ones are finished. */
export interface FixedRate {
  readonly perSecond: number;
  readonly seconds: number;
  /** Whether one request arrives in each interval of `1 / perSecond`, so that even a short sample has the stated rate. */
  readonly isPaced?: boolean;
}

/** Closed-loop load: `inFlight` callers each send requests back to back until either limit is reached. */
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
    // Read the clock only after sleeping, so that latency includes queueing among requests due together.
    while (plannedMs - EARLY_MS > nowMs) {
      await sleep(Math.max(1, plannedMs - EARLY_MS - clockMs()));
      nowMs = clockMs();
    }
    arrive(plannedMs, nowMs);
  }
}

/** Poisson arrival times. With even spacing, the processes would either always or never collide. */
function* arrivals({ perSecond, seconds }: FixedRate, random: SeededRandom): Iterable<number> {
  let atMs = clockMs();
  for (let left = Math.ceil(perSecond * seconds); left > 0; left--) {
    atMs -= (Math.log(fraction(random)) * 1_000) / perSecond;
    yield atMs;
  }
}

/** One arrival at a random time in each interval. */
function* pacedArrivals({ perSecond, seconds }: FixedRate, random: SeededRandom): Iterable<number> {
  const startMs = clockMs();
  for (let interval = 0; interval < perSecond * seconds; interval++)
    yield startMs + ((interval + fraction(random)) * 1_000) / perSecond;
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
  const plan = load.isPaced ? pacedArrivals(load, random) : arrivals(load, random);
  await follow(plan, (plannedMs, nowMs) => {
    pending++;
    const arrivalMs = Math.min(plannedMs, nowMs);
    // When several requests are due together, only the first runs in the timer callback.
    if (nowMs === wokenMs) setImmediate(serve, arrivalMs);
    else void serve(arrivalMs);
    wokenMs = nowMs;
  });
  while (pending > 0) await sleep(1);
  if (errors.length > 0) throw errors[0];
  return latenciesMs;
}

/** Returns each request's latency in milliseconds. */
export async function atFullSpeed(load: FullSpeed, request: Request): Promise<number[]> {
  const latenciesMs: number[] = [];
  const endMs = clockMs() + 1_000 * (load.seconds ?? Number.POSITIVE_INFINITY);
  let left = load.requests ?? Number.POSITIVE_INFINITY;
  const call = async (): Promise<void> => {
    await nextTurn();
    for (let startMs = clockMs(); startMs < endMs && left-- > 0; startMs = clockMs()) {
      await request(startMs);
      latenciesMs.push(clockMs() - startMs);
      // Yield as real requests do. Otherwise, in-memory reads would starve the event loop.
      await nextTurn();
    }
  };
  await Promise.all(Array.from({ length: load.inFlight }, call));
  return latenciesMs;
}

/** Runs a load and returns each request's latency in milliseconds. Rejects if a request fails. */
export function runLoad(load: Load, request: Request, random: SeededRandom): Promise<number[]> {
  return 'perSecond' in load ? atFixedRate(load, request, random) : atFullSpeed(load, request);
}
