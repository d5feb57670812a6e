/**
 * The real timers of Node.js, for all library code. Test runners replace the global ones with fakes. A fake
 * runs a callback only when the test advances the time, and drops it when the test ends. A store that has noted
 * "a flush is scheduled" would then wait forever, also in later tests with real timers.
 *
 * So this module takes the functions once, and the linter forbids the global names in `src`. If fakes were
 * installed before the package was imported, it finds the functions that they have replaced.
 */
import { createHook } from 'node:async_hooks';
import { performance as nodePerformance } from 'node:perf_hooks';
import nodeTimers from 'node:timers';
import { scheduler } from 'node:timers/promises';

type Work = () => void;

/** The part of `node:timers` that the library uses. */
interface Timers {
  setTimeout(work: (value?: undefined) => void, delayMs: number | undefined): NodeJS.Timeout;
  setInterval(work: Work, everyMs: number): NodeJS.Timeout;
  setImmediate(work: Work): NodeJS.Immediate;
  clearTimeout(timer: NodeJS.Timeout | undefined): void;
  clearImmediate(immediate: NodeJS.Immediate | undefined): void;
}

/** Fakes are installed as own properties of an object, so its prototype still has the real methods. */
function realMethod<T extends object, K extends keyof T>(object: T, name: K): T[K] {
  return (Object.getPrototypeOf(object)[name] ?? object[name]).bind(object);
}

/** The fakes of Jest, Vitest and Sinon refer to their `clock`, which keeps each replaced function as `_name`. */
function unfaked<F>(current: F, name: string): F {
  return (current as { clock?: Record<string, F> }).clock?.[`_${name}`] ?? current;
}

const wait: (delayMs: number, options: object) => Promise<void> = realMethod(scheduler, 'wait');

/** Resolves after the I/O of this turn of the event loop, as `setImmediate` of `node:timers/promises`. */
export const nextTurn: () => Promise<void> = realMethod(scheduler, 'yield');

/** Resolves after `delayMs`. Rejects if `signal` is aborted before. */
export function sleep(delayMs: number, options: { signal?: AbortSignal | undefined } = {}): Promise<void> {
  return wait(delayMs, options);
}

/**
 * Builds the timer functions from the classes of Node.js. The fakes of `node:test` keep the replaced functions
 * in private fields, so the classes are the only way to real timers. An async hook shows an instance of each.
 */
function rebuiltTimers(): Timers {
  const classes: Record<string, new (...args: unknown[]) => unknown> = {};
  const hook = createHook({
    init: (_id, type, _trigger, resource) => {
      classes[type] = resource.constructor as (typeof classes)[string];
    },
  }).enable();
  void sleep(0);
  void nextTurn();
  hook.disable();
  const { Timeout, Immediate } = classes;
  if (Timeout === undefined || Immediate === undefined) return nodeTimers;
  const start = (work: unknown, ms: number | undefined, repeats: boolean) =>
    (new Timeout(work, ms, undefined, repeats, true) as NodeJS.Timeout).refresh();
  return {
    setTimeout: (work, delayMs) => start(work, delayMs, false),
    setInterval: (work, everyMs) => start(work, everyMs, true),
    setImmediate: (work) => new Immediate(work) as NodeJS.Immediate,
    clearTimeout: (timer) => void timer?.close(),
    clearImmediate: (immediate) => immediate?.[Symbol.dispose](),
  };
}

/** A fake of Sinon has a `clock`, and a fake of `node:test` is a bound method. */
export const isFake = (current: (...args: never[]) => unknown): boolean =>
  'clock' in current || current.name.startsWith('bound ');

const timers: Timers = [nodeTimers.setTimeout, nodeTimers.setInterval, nodeTimers.setImmediate].some(isFake)
  ? rebuiltTimers()
  : nodeTimers;

export const { setTimeout, setInterval, setImmediate, clearTimeout, clearImmediate } = timers;
export const clearInterval = clearTimeout;
export const queueMicrotask: (work: Work) => void = unfaked(globalThis.queueMicrotask, 'queueMicrotask');
export const nextTick: (work: Work) => void = unfaked(process.nextTick, 'nextTick');

/** The monotonic clock by which the timers run. The wall clock is `native.wallMs()`. */
export const performance = {
  now: realMethod(nodePerformance, 'now'),
  timeOrigin: nodePerformance.timeOrigin,
};

const { nodeTiming, eventLoopUtilization } = nodePerformance;

/** Returns the turns of this thread's event loop, and the time in which it was not idle. Bun counts no turns. */
export function eventLoopUsage(): { turns: number; busyMs: number } {
  return { turns: nodeTiming.uvMetricsInfo?.loopCount ?? 0, busyMs: eventLoopUtilization().active };
}

/** Returns a signal that aborts after `delayMs`, as `AbortSignal.timeout`. It does not keep the process alive. */
export function timeoutSignal(delayMs: number): AbortSignal {
  const controller = new AbortController();
  const expire = () => controller.abort(new DOMException(`${delayMs} ms have passed`, 'TimeoutError'));
  setTimeout(expire, delayMs).unref();
  return controller.signal;
}
