/** Ends long waits of a store early. Fake timers cannot do that, because the library uses the real ones. */
import { createHook } from 'node:async_hooks';

/** The default of the option `openTimeoutMs`. */
const OPEN_TIMEOUT_MS = 60_000;

/** The private fields of a timer of Node.js. */
interface Timer {
  _idleTimeout: number;
  refresh(): void;
}

/** A second attempt of `open()` gets only the time that the first one has left, so its delay is a little shorter. */
function isLimitOfOpen({ _idleTimeout: delayMs }: Timer): boolean {
  return delayMs > OPEN_TIMEOUT_MS / 2 && delayMs <= OPEN_TIMEOUT_MS;
}

/** Records the timers that this thread sets from now on. `expireOpen` makes the time limits of `open()` due. */
export function recordTimers(): Disposable & { expireOpen(): void } {
  const timers: Timer[] = [];
  const hook = createHook({
    init: (_id, type, _trigger, resource) => {
      if (type === 'Timeout') timers.push(resource as Timer);
    },
  }).enable();
  return {
    expireOpen() {
      for (const timer of timers.filter(isLimitOfOpen)) {
        timer._idleTimeout = 1;
        timer.refresh();
      }
    },
    [Symbol.dispose]: () => void hook.disable(),
  };
}
