/** The clock with which a test controls the time of its stores and of its own `Date`. */
import { isDate } from 'node:util/types';
import { testGlobal } from '../../base/test-global.ts';
import { nextTurn } from '../../base/timers.ts';
import {
  type Clock,
  type ClockFollower,
  type ClockSetting,
  untilConnected,
} from '../../native/keyspace-clock.ts';
import { durationMs } from './duration.ts';
import { nowOf, setterOf, timeOf } from './fakes.ts';
import { Followers } from './followers.ts';
import { ShiftedDate, type TestGlobal } from './shifted-date.ts';

/**
 * The clients of a store count as idle after this number of turns of the event loop without a command. A round trip in
 * memory takes one turn, and the handshake of a new client takes several without a command on keys.
 */
const IDLE_TURNS = 20;
/** The limit for that wait, because a client that sends commands in a loop is never idle. */
const TURNS_MAX = 1_000;
/** The last time that a `Date` can have, in Unix milliseconds. */
const DATE_MS_MAX = 8.64e15;

/**
 * A controllable clock for tests. Pass it as the `clock` option to `open()` or `new Keyspace()` to drive expiry,
 * `TIME`, stream ids, key idle times and blocking-command timeouts.
 *
 * The clock follows the test's `Date`, so Jest, Vitest and `node:test` fake timers move it. Its own methods also move
 * `Date`, because libraries such as BullMQ compare the two. Call {@link restore} after the test.
 *
 * @example
 * const clock = new TestClock();
 * const cache = new Keyspace({ clock });
 * cache.set('session', 'ann', { ex: 3600 });
 * await clock.advance('1h');
 * console.log(cache.get('session')); // null
 * clock.restore();
 */
export class TestClock implements Clock {
  readonly #global: TestGlobal;
  readonly #followers: Followers;
  /** The replacements of `Date` that this clock has changed, oldest first. */
  readonly #shifted = new Set<ShiftedDate>();
  /** The `Date` of the fake timers that this clock has moved last, and the sum of these moves. */
  #moved: { readonly date: DateConstructor; readonly ms: number } | undefined;
  /** The number of calls of {@link restore}. */
  #restores = 0;

  /** @param global - The global object that holds the test's `Date`. Default: the current test file's global. */
  constructor(global: { Date: DateConstructor } = testGlobal()) {
    if (typeof global?.Date !== 'function')
      throw new TypeError(
        'the argument of TestClock must be a global object; to set the time, call freeze(time)',
      );
    this.#global = global;
    this.#followers = Followers.of(global);
  }

  /**
   * Returns the current time in Unix milliseconds, according to the test's `Date`.
   *
   * @example
   * const inOneMinute = new TestClock().now() + 60_000;
   */
  now(): number {
    return timeOf(this.#global.Date);
  }

  /**
   * Freezes the clock, so only {@link advance} moves it and blocking commands no longer time out in real time. Under
   * fake timers this only sets the fake time, which the test runner can still advance.
   *
   * @param at - A `Date`, Unix milliseconds, or a string for `Date.parse`. It can be in the past. Default: now.
   * @throws TypeError or RangeError if `at` is invalid or before 1970.
   * @example
   * new TestClock().freeze('2030-01-01T00:00:00Z');
   */
  freeze(at?: Date | number | string): void {
    const atMs = at === undefined ? undefined : unixMs(at);
    // Fake timers may have moved since the last command. Keys that have expired by that must not return.
    this.#followers.update();
    if (!this.#moveFakeTimers(atMs === undefined ? 0 : atMs - this.now())) this.#ownDate().freeze(this, atMs);
    this.#followers.update();
  }

  /**
   * Resumes the clock from its current time. Does not affect fake timers.
   *
   * @example
   * const clock = new TestClock();
   * clock.freeze('2030-01-01T00:00:00Z');
   * clock.unfreeze(); // the first seconds of 2030 now pass
   */
  unfreeze(): void {
    if (ShiftedDate.of(this.#global.Date) !== undefined) this.#ownDate().unfreeze(this);
    this.#followers.update();
  }

  /**
   * Jumps the stores and the test's `Date` forward in one step. Does not fire the application's `setTimeout` callbacks,
   * real or fake.
   *
   * Commands already sent by clients on this thread run first, at the old time. Resolves once expired keys have been
   * removed and those clients have received their notifications and blocking-command timeouts.
   *
   * @param duration - Milliseconds, or a string such as `'90s'`, `'1h30m'` or `'7d'`. The units are `ms`, `s`, `m`,
   * `h`, `d` and `w`.
   * @throws TypeError or RangeError synchronously for an invalid or negative duration.
   * @example
   * await new TestClock().advance('7d');
   */
  advance(duration: number | string): Promise<void> {
    const ms = durationMs(duration);
    if (this.now() + ms > DATE_MS_MAX) throw new RangeError(`a Date cannot advance by ${duration}`);
    return this.#advance(ms);
  }

  /**
   * Undoes this clock's changes to `Date`, both offset and freeze. Expired keys stay deleted. The clock remains usable.
   *
   * @example
   * const clock = new TestClock();
   * await clock.advance('7d');
   * clock.restore(); // usually in `afterEach`
   */
  restore(): void {
    this.#restores++;
    this.#followers.update();
    const { date, ms = 0 } = this.#moved ?? {};
    if (date === this.#global.Date && nowOf(date) !== undefined)
      this.#moveFakeTimers(-Math.min(ms, this.now()));
    this.#moved = undefined;
    for (const shifted of [...this.#shifted].reverse()) shifted.release(this);
    this.#shifted.clear();
    this.#followers.update();
  }

  /** Only stores call this: see {@link Clock.setting}. */
  setting(): ClockSetting | undefined {
    return this.#followers.setting();
  }

  /** Only stores call this: see {@link Clock.addFollower}. */
  addFollower(follower: ClockFollower): () => void {
    return this.#followers.add(follower);
  }

  /**
   * The first wait prevents a lost timeout. A worker of BullMQ reads `Date`, and sends a command that blocks for 10
   * seconds. If the time jumped while that command was on its way, the 10 seconds would only begin after the jump.
   */
  async #advance(ms: number): Promise<void> {
    const restores = this.#restores;
    await this.#untilIdle();
    // The test has ended without waiting for this call. The next test must not inherit the jump.
    if (restores !== this.#restores) return;
    if (ms > 0 && !this.#moveFakeTimers(ms)) this.#ownDate().shift(this, ms);
    this.#followers.update();
    await this.#untilIdle();
  }

  /** Counts turns instead of milliseconds, so that the result does not depend on the speed of the machine. */
  async #untilIdle(): Promise<void> {
    for (let turns = 0, idleTurns = 0; turns < TURNS_MAX && idleTurns < IDLE_TURNS; turns++) {
      const { calls } = this.#followers;
      await untilConnected();
      await nextTurn();
      idleTurns = this.#followers.calls === calls ? idleTurns + 1 : 0;
    }
  }

  /** Adds `ms` to the time of the test's fake timers. Returns false if it has none. */
  #moveFakeTimers(ms: number): boolean {
    const date = this.#global.Date;
    const setTime = setterOf(date);
    if (setTime === undefined) return false;
    setTime(this.now() + ms);
    this.#moved = { date, ms: ms + (this.#moved?.date === date ? this.#moved.ms : 0) };
    return true;
  }

  #ownDate(): ShiftedDate {
    const shifted = ShiftedDate.install(this.#global);
    this.#shifted.add(shifted);
    return shifted;
  }
}

function unixMs(at: Date | number | string): number {
  if (!isDate(at) && typeof at !== 'number' && typeof at !== 'string')
    throw new TypeError(
      'the time must be a Date, Unix milliseconds or a string such as 2030-01-01T00:00:00Z',
    );
  const ms = new Date(at).getTime();
  if (ms >= 0) return ms;
  throw new RangeError(`the time must be a valid date from 1970 on, not ${String(at)}`);
}
