/**
 * The ways to wait: for a result with a time limit or a signal, for a condition, and for an event. Each of them removes its
 * timer and its listeners when the wait ends, so that it keeps neither the process nor a closed store alive.
 */
import type { EventEmitter } from 'node:events';
import { atNextTick } from './ticks.ts';
import { clearTimeout, setTimeout } from './timers.ts';

/** Options of {@link TimerSource.after}. */
export interface TimerOptions {
  /** With false, the process may exit meanwhile. */
  readonly ref?: boolean;
  /** For periodic work: it may run early, together with the thread's other periodic work (`ticks.ts`). */
  readonly isShared?: boolean;
}

/** A source of timers. Code that the simulator runs passes its `Clock`. */
export interface TimerSource {
  /** Runs `work` after `ms`. Returns a function that cancels it. */
  after(ms: number, work: () => void, options?: TimerOptions): () => void;
}

/** The real timers. */
export const realTimers: TimerSource = {
  after(ms, work, options) {
    if (options?.isShared) return atNextTick(ms, work, options.ref);
    const timer = setTimeout(work, ms);
    if (options?.ref === false) timer.unref();
    return () => clearTimeout(timer);
  },
};

/** A promise with the functions that settle it. */
export interface Deferred<T = void> {
  readonly promise: Promise<T>;
  resolve(value: T): void;
  reject(error: unknown): void;
}

/** Like `Promise.withResolvers`, but a rejection counts as handled, because a store can close while nobody waits for it. */
export function deferred<T = void>(): Deferred<T> {
  const result = Promise.withResolvers<T>();
  // Catch-all: whoever awaits `promise` still gets the error.
  result.promise.catch(ignore);
  return result;
}

/** Options of {@link within}. */
export interface WithinOptions<Late> {
  /** Called at the time limit. The wait resolves to its result, or rejects with its exception. Default: resolve to undefined. */
  readonly onLate?: () => Late;
  /** Rejects the wait with its reason. */
  readonly signal?: AbortSignal | undefined;
  readonly clock?: TimerSource;
}

/** Settles as `promise` does, unless that takes more than `ms`. The work behind `promise` is not cancelled. */
export function within<T, Late = undefined>(
  promise: Promise<T>,
  ms: number,
  { onLate, signal, clock = realTimers }: WithinOptions<Late> = {},
): Promise<T | Late> {
  const late = deferred();
  const cancel = clock.after(ms, late.resolve);
  return untilAborted(Promise.race([promise, late.promise.then(onLate)]), signal).finally(cancel);
}

/** Resolves after `ms` of `clock`. */
export function delay(clock: TimerSource, ms: number): Promise<void> {
  return new Promise((resolve) => clock.after(ms, resolve));
}

/** Resolves at the first of the events `names`. Unlike `once` of `node:events`, it does not listen for `error`. */
export function firstEvent(emitter: EventEmitter, ...names: string[]): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      for (const name of names) emitter.off(name, end);
      resolve();
    };
    for (const name of names) emitter.on(name, end);
  });
}

/** Lets callers wait until other code has changed some state, as a condition variable does. */
export class Waiters {
  #next: Deferred | undefined;

  /** Resolves at the next {@link wake}. Earlier calls of that are not remembered. */
  wait(): Promise<void> {
    this.#next ??= deferred();
    return this.#next.promise;
  }

  /** Resolves when `condition` is true. It is checked now, and after each {@link wake}. */
  async until(condition: () => boolean): Promise<void> {
    while (!condition()) await this.wait();
  }

  /** Wakes all callers that wait. It allocates nothing, so it can be called for each request. */
  wake(): void {
    this.#next?.resolve();
    this.#next = undefined;
  }
}

/** Settles as `promise` does, or rejects with the reason of `signal` as soon as that is aborted. */
export function untilAborted<T>(promise: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return promise;
  return new Promise((resolve, reject) => {
    const onAbort = () => reject(signal.reason);
    if (signal.aborted) onAbort();
    else watchAbort(signal, onAbort);
    void promise.then(resolve, reject).finally(() => unwatchAbort(signal, onAbort));
  });
}

/** The callbacks of a signal. They share one listener, because Node.js prints a warning above ten. */
const watches = new WeakMap<AbortSignal, { readonly callbacks: Set<() => void>; listener(): void }>();

/** Calls `onAbort` when the signal is aborted, until {@link unwatchAbort} is called. */
export function watchAbort(signal: AbortSignal, onAbort: () => void): void {
  const watch = watches.get(signal);
  if (watch !== undefined) {
    watch.callbacks.add(onAbort);
    return;
  }
  const callbacks = new Set([onAbort]);
  const listener = (): void => {
    for (const callback of [...callbacks]) callback();
  };
  watches.set(signal, { callbacks, listener });
  signal.addEventListener('abort', listener, { once: true });
}

/** Removes a callback of {@link watchAbort}. The last one also removes the listener, because the signal may live much longer. */
export function unwatchAbort(signal: AbortSignal, onAbort: () => void): void {
  const watch = watches.get(signal);
  if (watch === undefined) return;
  watch.callbacks.delete(onAbort);
  if (watch.callbacks.size > 0) return;
  signal.removeEventListener('abort', watch.listener);
  watches.delete(signal);
}

function ignore(): void {}
