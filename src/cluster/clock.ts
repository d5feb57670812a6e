/** The clocks, timers and random numbers of a process. Tests replace them. */

import { randomInt } from 'node:crypto';
import { setImmediate } from '../base/timers.js';
import { realTimers, type TimerSource } from '../base/wait.js';
import { native } from '../native/addon.js';
import type { Milliseconds } from '../raft/types.js';

/**
 * After this uptime, the wall clock is accepted even if the kernel does not report it as synchronized (rule
 * D3).
 */
const ACCEPTED_UPTIME_MS = 10 * 60 * 1000;

/**
 * The source of time, timers and random numbers for a shard. The simulator passes its own, so that a
 * seed determines the whole run.
 */
export interface Clock extends TimerSource {
  /** The lease clock: time since the system was booted. */
  now(): Milliseconds;
  /** A clock that stops while the system is suspended. */
  awake(): Milliseconds;
  /** The wall clock: Unix time in milliseconds, with fractions. */
  wall(): number;
  /** Whether the wall clock is accepted (rule D3). */
  isWallAccepted(): boolean;
  /** Returns 32 random bits. */
  random32(): number;
  /** Runs `work` after the I/O of this turn of the event loop. */
  defer(work: () => void): void;
}

/** The last answer of the kernel, and until when it is used. Each step of the logs needs it, and it costs a system call. */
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
};

/** Runs `work` every `ms`. Returns a function that ends this, which `work` may also call. */
export function repeat(clock: TimerSource, ms: Milliseconds, work: () => void): () => void {
  const run = (): void => {
    cancel = clock.after(ms, run);
    work();
  };
  let cancel = clock.after(ms, run);
  return () => cancel();
}
