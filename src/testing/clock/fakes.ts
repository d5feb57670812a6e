/** What test runners put in the place of `Date` and of its method `now`. */

/** A function that `jest.spyOn` or `vi.spyOn` may have replaced. */
type Now = (() => number) & { getMockImplementation?(): (() => number) | undefined };

/** The `Date` of `@sinonjs/fake-timers`, which Jest and Vitest use. */
interface SinonDate {
  readonly clock?: { setSystemTime?(ms: number): void };
}

/**
 * Returns the function `now` of `date`, or `undefined` if it has none, as after `jest.spyOn(global, 'Date')`. A getter
 * counts as none: after a test file, Jest replaces the properties of its globals by getters that print a warning.
 */
export function nowOf(date: unknown): Now | undefined {
  for (let owner = date; typeof owner === 'function'; owner = Object.getPrototypeOf(owner)) {
    const found = Object.getOwnPropertyDescriptor(owner, 'now');
    if (found !== undefined) return typeof found.value === 'function' ? found.value : undefined;
  }
  return undefined;
}

const builtIns = new WeakMap<Now, boolean>();

/** Whether `date.now` is the function of the JavaScript engine, in any realm. Its result is then the wall clock. */
export function isBuiltIn(date: DateConstructor): boolean {
  const now = nowOf(date);
  if (now === undefined) return false;
  return builtIns.getOrInsertComputed(now, isNativeNow);
}

function isNativeNow(now: object): boolean {
  return /^function now\(\) \{\s*\[native code\]/.test(Function.prototype.toString.call(now));
}

/**
 * Returns the time of `date` in whole Unix milliseconds.
 *
 * A store reads the time for each command. A spy would record these calls, and a test that counts the calls of its
 * application would fail. So this function calls the implementation of a spy directly.
 */
export function timeOf(date: DateConstructor): number {
  const now = nowOf(date);
  if (now === undefined)
    throw new TypeError('the global Date of this test has no now(); restore it, or use fake timers');
  const read = now.getMockImplementation === undefined ? now : now.getMockImplementation();
  const ms = Number(read?.call(date));
  // A spy may have no implementation, or one without a result. The constructor still has the time.
  return Number.isFinite(ms) ? Math.floor(ms) : new date().getTime();
}

/**
 * Returns the function that sets the time of fake timers, or `undefined` if `date` does not belong to any. It fires no
 * timer. A spy on `now` hides the time of the fake timers, so setting that time would have no effect.
 */
export function setterOf(date: DateConstructor): ((ms: number) => void) | undefined {
  const now = nowOf(date);
  if (now === undefined || 'mock' in now || 'isSinonProxy' in now) return undefined;
  const { clock } = date as SinonDate;
  if (clock?.setSystemTime !== undefined) return clock.setSystemTime.bind(clock);
  // Each test of `node:test` has its own `mock.timers`. Only this property of the fake leads to the active one.
  const key = Object.getOwnPropertySymbols(date).find(({ description }) => description === 'MockTimers');
  const timers: { setTime?(ms: number): void } | undefined = key && Reflect.get(date, key);
  return timers?.setTime?.bind(timers);
}
