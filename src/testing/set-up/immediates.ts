/**
 * Keeps Redis clients working under fake timers. node-redis writes its commands in `setImmediate`, and ioredis connects in
 * `nextTick`. With a fake of these, each command would wait until the test advances the time, also with a real Redis.
 *
 * Removing the fakes would break the tests that run their callbacks with `runAllTimers`. So a callback is passed to both the
 * fake and the real function, and runs once, for the first of them.
 */
import { isFake, nextTick, queueMicrotask, setImmediate } from '../../timers.js';

type Callable = (...args: unknown[]) => unknown;
/** Runs in place of a call of `fake`. */
type Call = (fake: Callable, args: unknown[]) => unknown;

/** The test has not run or cleared the callbacks with these results of a fake `setImmediate` yet. */
const pending = new Set<unknown>();

function alsoWith(real: (work: () => void) => void): Call {
  return (fake, [callback, ...args]) => {
    if (typeof callback !== 'function') return fake(callback, ...args);
    const runOnce = () => pending.delete(key) && callback(...args);
    const handle = fake(runOnce);
    const key = handle ?? runOnce;
    pending.add(key);
    real(runOnce);
    return handle;
  };
}

const clear: Call = (fake, [handle]) => {
  pending.delete(handle);
  return fake(handle);
};

/**
 * Defines `owner[name]` so that `call` replaces the calls of each fake that is assigned to it. Each assignment defines a
 * new property, because `node:test` restores the previous descriptor instead of assigning the previous function.
 */
function watch(owner: object, name: string, call: Call, value: Callable | undefined): void {
  let wrapped: Callable | undefined;
  Object.defineProperty(owner, name, {
    configurable: true,
    enumerable: true,
    get() {
      // Sinon marks a fake only after the assignment.
      if (typeof value !== 'function' || !isFake(value)) return value;
      wrapped ??= new Proxy(value, { apply: (fake, _, args) => call(fake, args) });
      return wrapped;
    },
    set: (next) => watch(owner, name, call, next),
  });
}

/** Lets the callbacks of present and future fakes of `setImmediate`, `nextTick` and `queueMicrotask` run by themselves. */
export function keepImmediatesRunning(global: typeof globalThis): void {
  const functions = [
    [global, 'setImmediate', alsoWith(setImmediate)],
    [global, 'clearImmediate', clear],
    [global, 'queueMicrotask', alsoWith(queueMicrotask)],
    [global.process, 'nextTick', alsoWith(nextTick)],
  ] as const;
  for (const [owner, name, call] of functions) {
    // jsdom has no `setImmediate`.
    if (name in owner) watch(owner, name, call, Reflect.get(owner, name));
  }
}
