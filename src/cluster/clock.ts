/** The clocks, timers and random numbers of a process. Tests replace them. */

import { randomInt } from 'node:crypto';
import { isPromise } from 'node:util/types';
import { runTicksEarly } from '../base/ticks.ts';
import { setImmediate } from '../base/timers.ts';
import { realTimers, type TimerOptions, type TimerSource } from '../base/wait.ts';
import { native } from '../native/addon.ts';
import type { Milliseconds } from '../raft/types.ts';

/** Uptime after which the wall clock is trusted even if the kernel does not report it as synchronized (rule D3). */
const ACCEPTED_UPTIME_MS = 10 * 60 * 1000;

/**
 * The source of time, timers and random numbers for a shard. The simulator passes its own, so that a seed determines
 * the whole simulation.
 */
export interface Clock extends TimerSource {
  /** The lease clock: monotonic time since boot, which keeps running while the system is suspended. */
  now(): Milliseconds;
  /** A clock that stops while the system is suspended. */
  awake(): Milliseconds;
  /** The wall clock: Unix time in milliseconds, with fractions. */
  wall(): number;
  /** Whether the wall clock can be trusted: it is synchronized, or the system has been up for 10 minutes (rule D3). */
  isWallAccepted(): boolean;
  /** Returns 32 cryptographically random bits. */
  random32(): number;
  /** Runs `work` after the I/O phase of the current event loop iteration, like `setImmediate`. */
  defer(work: () => void): void;
  /** See {@link runTicksEarly}. Absent if the clock has no shared ticks. */
  runTicksEarly?(withinMs: Milliseconds): void;
}

/** Caches the kernel's clock synchronization status, which costs a system call and is needed for every log step. */
let synchronized = { value: false, untilMs: 0 };

function isWallAccepted(): boolean {
  const now = native.boottimeMs();
  if (now >= ACCEPTED_UPTIME_MS) return true;
  if (now >= synchronized.untilMs) synchronized = { value: native.isWallSynchronized(), untilMs: now + 10 };
  return synchronized.value;
}

/** The clocks of this process. */
export const processClock: Clock = {
  now: () => native.boottimeMs(),
  awake: () => native.awakeMs(),
  wall: () => native.wallMs(),
  isWallAccepted,
  random32: () => randomInt(2 ** 32),
  defer: (work) => void setImmediate(work),
  after: realTimers.after,
  runTicksEarly,
};

/** Runs `work` every `ms`. Returns a cancel function, which is safe to call from within `work`. */
export function repeat(
  clock: TimerSource,
  ms: Milliseconds,
  work: () => void,
  options?: TimerOptions,
): () => void {
  const run = (): void => {
    cancel = clock.after(ms, run, options);
    work();
  };
  let cancel = clock.after(ms, run, options);
  return () => cancel();
}

/** Returns a clock that passes the errors of its callbacks to `fail`. On the application's thread, they would end the process. */
export function guardedClock(clock: Clock, fail: (error: unknown) => void): Clock {
  const guarded = (work: () => unknown) => (): void => {
    try {
      const result = work();
      if (isPromise(result)) result.catch(fail);
    } catch (error) {
      fail(error);
    }
  };
  return {
    now: () => clock.now(),
    awake: () => clock.awake(),
    wall: () => clock.wall(),
    isWallAccepted: () => clock.isWallAccepted(),
    random32: () => clock.random32(),
    defer: (work) => clock.defer(guarded(work)),
    after: (ms, work, options) => clock.after(ms, guarded(work), options),
  };
}
