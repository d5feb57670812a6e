/** Ends long waits of a store early. Fake timers cannot do that, because the library uses the real ones. */
import { createHook } from 'node:async_hooks';

/** The default of the option `openTimeoutMs`. */
export const OPEN_TIMEOUT_MS = 60_000;

/** The private fields of a timer of Node.js. */
interface Timer {
  _idleTimeout: number;
  refresh(): void;
}

/** Records the timers that this thread sets from now on. `expire` makes those with the delay `delayMs` due. */
export function recordTimers(): Disposable & { expire(delayMs: number): void } {
  const timers: Timer[] = [];
  const hook = createHook({
    init: (_id, type, _trigger, resource) => {
      if (type === 'Timeout') timers.push(resource as Timer);
    },
  }).enable();
  return {
    expire(delayMs) {
      for (const timer of timers.filter(({ _idleTimeout }) => _idleTimeout === delayMs)) {
        timer._idleTimeout = 1;
        timer.refresh();
      }
    },
    [Symbol.dispose]: () => void hook.disable(),
  };
}
