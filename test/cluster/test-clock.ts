import { type Clock, processClock } from '../../src/cluster/clock.ts';

/** The clocks of a process, under the control of a test. Its timers are real. */
export class TestClock implements Clock {
  readonly defer = processClock.defer;
  readonly after = processClock.after;
  nowMs: number;
  wallMs: number;
  /** Whether the driver knows the time. */
  isAccepted = true;

  constructor(nowMs = 1_000_000, wallMs = 1_700_000_000_000) {
    this.nowMs = nowMs;
    this.wallMs = wallMs;
  }

  now(): number {
    return this.nowMs;
  }

  awake(): number {
    return this.nowMs;
  }

  wall(): number {
    return this.wallMs;
  }

  isWallAccepted(): boolean {
    return this.isAccepted;
  }

  random32(): number {
    return 1;
  }

  /** Time passes. */
  pass(ms: number): void {
    this.nowMs += ms;
    this.wallMs += ms;
  }
}
