/**
 * Lets a keyspace follow the clock of a test. Native code has the time, so that all threads see the same one.
 *
 * Fake timers do not report that they have moved. So the thread of the test reads the clock before each of its
 * commands, and passes a change to native code. It also polls while a client waits for a timeout. A
 * keyspace without the option `clock` has none of this: its handles are the native functions themselves.
 */

import { detached } from '../base/async-context.ts';
import { clearInterval, setInterval } from '../base/timers.ts';
import { type NativeHandle, native } from './addon.ts';

/** Real milliseconds between two readings of the clock while no command runs. */
export const POLL_MS = 10;

/** The state of a clock. It does not change while a clock runs at the speed of the wall clock. */
export interface ClockSetting {
  readonly isFrozen: boolean;
  /** The Unix time if the clock is frozen, and otherwise its lead over the wall clock. */
  readonly ms: number;
}

/** A keyspace as its clock sees it. */
export interface ClockFollower {
  /** The number of calls of its handles on this thread. While it grows, clients are busy. */
  readonly calls: number;
  /** Takes over the present setting of the clock. */
  update(): void;
}

/** The type of the option `clock`. `new TestClock()` of `holdfast/testing` creates one. */
export interface Clock {
  /** Returns the time in Unix milliseconds. */
  now(): number;
  /** For stores: returns the present state, or `undefined` if the `Date` of the test has no time now. */
  setting(): ClockSetting | undefined;
  /** For stores: adds a keyspace, which the clock updates after each change. Returns a function that removes it again. */
  addFollower(follower: ClockFollower): () => void;
}

/** A timeout of a blocking command. */
interface Timer {
  leftMs: number;
  /** The time up to which `leftMs` is counted. */
  seenMs: number;
  readonly callback: () => void;
}

/**
 * The clocks that this thread passes to native code, by the id of their keyspace. The references are weak, because a
 * clock leads to the global object of its test file. The store and the source keep it alive.
 */
const followed = new Map<number, WeakRef<KeyspaceClock>>();
/** The clocks with a pending timeout. They share one interval. */
const polling = new Set<KeyspaceClock>();
let poll: NodeJS.Timeout | undefined;
/** The connections in memory that wait for the code of the server to load. */
const connecting = new Set<Promise<unknown>>();

/** The clock of one keyspace on one thread, and the timeouts that run by it. */
export class KeyspaceClock implements ClockFollower {
  calls = 0;
  readonly #id: number;
  readonly #timers = new Set<Timer>();
  /** Missing on other threads than that of the test, and after {@link close}. */
  #source: Clock | undefined;
  #setting: ClockSetting = { isFrozen: false, ms: 0 };
  #removeFollower: (() => void) | undefined;

  private constructor(id: number) {
    this.#id = id;
  }

  /** Lets a new keyspace follow `source` until {@link close}. */
  static follow(id: number, source: Clock): KeyspaceClock {
    const clock = new KeyspaceClock(id);
    followed.set(id, new WeakRef(clock));
    clock.#source = source;
    clock.#removeFollower = source.addFollower(clock);
    native.setTestTime(id, 0, false);
    clock.update();
    return clock;
  }

  /** Returns the clock of a keyspace that any thread has created, or `undefined` if it uses the wall clock. */
  static of(id: number): KeyspaceClock | undefined {
    return followed.get(id)?.deref() ?? (native.testTimeMs(id) === null ? undefined : new KeyspaceClock(id));
  }

  /** Returns the time in Unix milliseconds. */
  nowMs(): number {
    this.update();
    return this.#nativeMs();
  }

  /**
   * Passes a changed time to native code, which removes the expired keys. Timeouts end at once, too. Otherwise a
   * client would receive an element that the test has pushed after the timeout.
   */
  update(): void {
    const setting = this.#source?.setting();
    if (setting === undefined) return;
    if (setting.ms === this.#setting.ms && setting.isFrozen === this.#setting.isFrozen) return;
    this.#setting = setting;
    native.setTestTime(this.#id, setting.ms, setting.isFrozen);
    this.#runTimers();
  }

  /** Calls `callback` when this clock has advanced by `delayMs`. The timer does not keep the process alive. */
  startTimer(delayMs: number, callback: () => void): { clear(): void } {
    const timer = { leftMs: delayMs, seenMs: this.nowMs(), callback };
    this.#timers.add(timer);
    this.#pollIfNeeded();
    return {
      clear: () => {
        this.#timers.delete(timer);
        this.#pollIfNeeded();
      },
    };
  }

  /** Stops following the test. Objects that are still attached to the keyspace keep the last setting. */
  close(): void {
    followed.delete(this.#id);
    this.#removeFollower?.();
    this.#source = undefined;
  }

  #nativeMs(): number {
    return native.testTimeMs(this.#id) ?? native.wallMs();
  }

  /**
   * Timers count the steps forwards instead of waiting for a deadline. The fake timers of `node:test` begin in 1970, so
   * a client that was blocked before would otherwise wait for decades.
   */
  #runTimers(): void {
    if (this.#timers.size === 0) return;
    const nowMs = this.#nativeMs();
    for (const timer of this.#timers) {
      timer.leftMs -= Math.max(0, nowMs - timer.seenMs);
      timer.seenMs = nowMs;
    }
    const due = [...this.#timers].filter(({ leftMs }) => leftMs <= 0).sort((a, b) => a.leftMs - b.leftMs);
    for (const timer of due) if (this.#timers.delete(timer)) timer.callback();
    this.#pollIfNeeded();
  }

  #pollIfNeeded(): void {
    if (this.#timers.size === 0) polling.delete(this);
    else polling.add(this);
    if (polling.size > 0) poll ??= detached(() => setInterval(KeyspaceClock.#pollAll, POLL_MS)).unref();
    else {
      clearInterval(poll);
      poll = undefined;
    }
  }

  static #pollAll(): void {
    for (const clock of polling) {
      clock.update();
      clock.#runTimers();
    }
  }
}

/** Returns `connection`, and lets {@link untilConnected} wait for it. */
export function trackConnect<T>(connection: Promise<T>): Promise<T> {
  connecting.add(connection);
  return connection.finally(() => connecting.delete(connection));
}

/** Resolves when no connection in memory waits for a module. Never rejects. */
export function untilConnected(): Promise<unknown> {
  // Catch-all: whoever has started a connection gets its error.
  return Promise.allSettled(connecting);
}

/**
 * Returns a handle for a keyspace without a log. If this thread has its clock, each function reads the clock first.
 * For `slots`, see `native.attach`.
 */
export function attachPlain(id: number, bytes: false, slots?: number[]): NativeHandle<string>;
export function attachPlain(id: number, bytes: true, slots?: number[]): NativeHandle<Buffer>;
export function attachPlain(id: number, bytes: boolean, slots?: number[]): NativeHandle {
  const handle = bytes
    ? native.attach([id], 'plain', true, slots)
    : native.attach([id], 'plain', false, slots);
  const clock = followed.get(id)?.deref();
  if (clock === undefined) return handle;
  const timed = Object.entries(handle).map(([name, run]) => [
    name,
    (...args: unknown[]) => {
      clock.calls++;
      clock.update();
      return run(...args);
    },
  ]);
  return { ...Object.fromEntries(timed), release: handle.release };
}

/** Returns the Unix time in milliseconds that the commands of a store see: that of a test, or else the wall clock. */
export function wallMsOf([id]: readonly number[]): number {
  return (id === undefined ? undefined : KeyspaceClock.of(id)?.nowMs()) ?? native.wallMs();
}
