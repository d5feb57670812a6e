/** The `Date` that a `TestClock` installs if the test has no fake timers. */
import type { ClockSetting } from '../../native/keyspace-clock.ts';
import { isBuiltIn, nowOf, setterOf, timeOf } from './fakes.ts';

/** The global object of a test. In Jest, each test file has its own. */
export interface TestGlobal {
  Date: DateConstructor;
}

/** By their function `now`, so that a `Date` with a spy on that function counts as a foreign one. */
const instances = new WeakMap<object, ShiftedDate>();

/**
 * A replacement for `Date` that is ahead of the original, or stands still. All clocks of a global object share it. It
 * records the changes of each clock, their `owner`, so that one clock can undo its changes while the others keep theirs.
 */
export class ShiftedDate {
  readonly #global: TestGlobal;
  readonly #original: DateConstructor;
  readonly #replacement: DateConstructor;
  readonly #shiftsMs = new Map<object, number>();
  /** Set while any of `owners` keeps the time still. `originalMs` then replaces the time of the original. */
  #frozen: { readonly owners: Set<object>; readonly originalMs: number } | undefined;

  private constructor(global: TestGlobal) {
    this.#global = global;
    this.#original = global.Date;
    this.#replacement = dateWith(global.Date, () => this.#nowMs());
    instances.set(this.#replacement.now, this);
    global.Date = this.#replacement;
  }

  /** Returns the instance that `date` belongs to, if any. */
  static of(date: DateConstructor): ShiftedDate | undefined {
    const now = nowOf(date);
    return now && instances.get(now);
  }

  /** Returns the instance of `global`. Installs one if it has none. */
  static install(global: TestGlobal): ShiftedDate {
    return ShiftedDate.of(global.Date) ?? new ShiftedDate(global);
  }

  /** Whether the test has replaced the function `now` by its own one, which may count its calls or have a state. */
  static isStubbed(date: DateConstructor): boolean {
    const shifted = ShiftedDate.of(date);
    if (shifted !== undefined)
      return shifted.#frozen === undefined && ShiftedDate.isStubbed(shifted.#original);
    return !isBuiltIn(date) && setterOf(date) === undefined;
  }

  /** Returns the setting for native code. The speed of a fake is unknown, so it counts as frozen at its present time. */
  static settingOf(date: DateConstructor): ClockSetting {
    if (isBuiltIn(date)) return { isFrozen: false, ms: 0 };
    const shifted = ShiftedDate.of(date);
    if (shifted === undefined || shifted.#frozen !== undefined) return { isFrozen: true, ms: timeOf(date) };
    const { isFrozen, ms } = ShiftedDate.settingOf(shifted.#original);
    return { isFrozen, ms: ms + shifted.#shiftMs() };
  }

  shift(owner: object, ms: number): void {
    this.#shiftsMs.set(owner, (this.#shiftsMs.get(owner) ?? 0) + ms);
  }

  /** Stops the time, at `atMs` if that is set. */
  freeze(owner: object, atMs: number | undefined): void {
    this.#frozen ??= { owners: new Set(), originalMs: timeOf(this.#original) };
    this.#frozen.owners.add(owner);
    this.shift(owner, atMs === undefined ? 0 : atMs - this.#nowMs());
  }

  /** Lets the time continue from where it stands. */
  unfreeze(owner: object): void {
    if (this.#frozen === undefined) return;
    this.shift(owner, this.#frozen.originalMs - timeOf(this.#original));
    this.#frozen = undefined;
  }

  /**
   * Undoes the changes of `owner`, and puts the original back after the last owner. Fake timers that were installed
   * later stay in place. When they end, they put back the replacement, which then has the time of the original.
   */
  release(owner: object): void {
    this.#shiftsMs.delete(owner);
    this.#frozen?.owners.delete(owner);
    if (this.#frozen?.owners.size === 0) this.#frozen = undefined;
    if (this.#shiftsMs.size === 0 && this.#global.Date === this.#replacement)
      this.#global.Date = this.#original;
  }

  #shiftMs(): number {
    let sum = 0;
    for (const ms of this.#shiftsMs.values()) sum += ms;
    return sum;
  }

  #nowMs(): number {
    return (this.#frozen?.originalMs ?? timeOf(this.#original)) + this.#shiftMs();
  }
}

/** Returns a constructor like `original` with the time `nowMs`. Both have the same prototype, so `instanceof` works. */
function dateWith(original: DateConstructor, nowMs: () => number): DateConstructor {
  function replacement(...args: unknown[]): unknown {
    if (new.target === undefined) return new original(nowMs()).toString();
    return Reflect.construct(original, args.length === 0 ? [nowMs()] : args, new.target);
  }
  return Object.defineProperties(replacement, {
    name: { value: 'Date' },
    length: { value: original.length },
    prototype: { value: original.prototype },
    now: { value: nowMs, writable: true, configurable: true },
    parse: { value: original.parse, writable: true, configurable: true },
    UTC: { value: original.UTC, writable: true, configurable: true },
  }) as unknown as DateConstructor;
}
