/** The keyspaces that follow the `Date` of one global object. Each of its clocks moves all of them, and waits for all. */

import { clearInterval, setInterval } from '../../base/timers.ts';
import { type ClockFollower, type ClockSetting, POLL_MS } from '../../native/keyspace-clock.ts';
import { ShiftedDate, type TestGlobal } from './shifted-date.ts';

const instances = new WeakMap<TestGlobal, Followers>();

/**
 * Fake timers do not report that they have moved, so this class polls `Date` for subscribers and other threads. A test
 * suite may leave thousands of stores open. So it reads `Date` once for all of them, and visits them only after a change.
 */
export class Followers {
  readonly #global: TestGlobal;
  readonly #all = new Set<ClockFollower>();
  #last: ClockSetting = { isFrozen: false, ms: 0 };
  /** Whether any reading has differed from the one before. A keyspace may have seen a time that the poll has missed. */
  #hasChanged = false;
  #poll: NodeJS.Timeout | undefined;

  private constructor(global: TestGlobal) {
    this.#global = global;
  }

  /** Returns the one instance of `global`. */
  static of(global: TestGlobal): Followers {
    return instances.getOrInsertComputed(global, () => new Followers(global));
  }

  /** The number of calls of all keyspaces on this thread. */
  get calls(): number {
    let sum = 0;
    for (const { calls } of this.#all) sum += calls;
    return sum;
  }

  /** Adds a keyspace, and returns a function that removes it again. */
  add(follower: ClockFollower): () => void {
    this.#all.add(follower);
    this.#poll ??= Followers.#startPoll(new WeakRef(this));
    return () => {
      this.#all.delete(follower);
      if (this.#all.size > 0) return;
      clearInterval(this.#poll);
      this.#poll = undefined;
    };
  }

  /** Returns the present state of `Date`, or `undefined` if it has no time now. */
  setting(): ClockSetting | undefined {
    try {
      const setting = ShiftedDate.settingOf(this.#global.Date);
      this.#hasChanged ||= setting.ms !== this.#last.ms || setting.isFrozen !== this.#last.isFrozen;
      this.#last = setting;
      return setting;
    } catch {
      // Catch-all: the test has replaced `Date` by a stub without a time. Its stores continue with their last setting.
      return undefined;
    }
  }

  /** Passes the present time to all keyspaces. */
  update(): void {
    for (const follower of this.#all) follower.update();
  }

  /** The reference is weak, because a store that was never closed would otherwise keep its test file of Jest in memory. */
  static #startPoll(reference: WeakRef<Followers>): NodeJS.Timeout {
    const poll = setInterval(() => {
      const followers = reference.deref();
      if (followers === undefined) clearInterval(poll);
      else followers.#updateIfChanged();
    }, POLL_MS);
    return poll.unref();
  }

  /**
   * A stub for the time of `Date` may count its calls, or return another time for each. Calls at random moments would make
   * its test flaky, even if that test uses no store. So the poll does not call a stub.
   */
  #updateIfChanged(): void {
    if (ShiftedDate.isStubbed(this.#global.Date) || this.setting() === undefined || !this.#hasChanged) return;
    this.#hasChanged = false;
    this.update();
  }
}
