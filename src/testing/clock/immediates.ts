/**
 * Keeps Redis clients working under fake timers. node-redis writes its commands in `setImmediate`, and ioredis connects in
 * `nextTick`. With a fake of these, each command would wait until the test advances the time, also with a real Redis.
 *
 * Removing the fakes would break the tests that rely on them. So only the calls of Redis clients reach the real
 * functions, and those of Node.js itself, on which sockets depend.
 */
import { clearImmediate, isFake, nextTick, setImmediate } from '../../base/timers.ts';

type Callable = (...args: unknown[]) => unknown;
type Real = (first: never, args: unknown[]) => unknown;

/** Matches the files of Node.js, and those of packages such as `ioredis`, `@redis/client` and `iovalkey`. */
const CLIENT_FILE = /^node:|\/node_modules\/(?:@[^/]+\/)?[^/]*(?:redis|valkey)(?!.*\/node_modules\/)/;

/** The getters that {@link watch} has defined. */
const getters = new WeakSet<object>();

/** Returns the file with the code that has called `callee`. */
function callerOf(callee: (...args: never[]) => unknown): string {
  const { prepareStackTrace, stackTraceLimit } = Error;
  const holder = { stack: '' };
  // The hooks of test runners would read source maps for each call.
  Error.prepareStackTrace = (_, [site]) => site?.getFileName() ?? '';
  Error.stackTraceLimit = 1;
  try {
    Error.captureStackTrace(holder, callee);
    return holder.stack;
  } finally {
    Object.assign(Error, { prepareStackTrace, stackTraceLimit });
  }
}

function withRealForClients(fake: Callable, real: Real): Callable {
  const apply = (_: Callable, self: unknown, args: unknown[]): unknown =>
    CLIENT_FILE.test(callerOf(apply))
      ? real(args[0] as never, args.slice(1))
      : Reflect.apply(fake, self, args);
  return new Proxy(fake, { apply });
}

/**
 * Defines `owner[name]` so that it wraps each fake that is assigned to it. Each assignment defines a new property,
 * because `node:test` restores the previous descriptor instead of assigning the previous function.
 */
function watch(owner: object, name: string, real: Real, value: Callable | undefined): void {
  let wrapped: Callable | undefined;
  const get = (): unknown => {
    // Sinon marks a fake only after the assignment.
    if (typeof value !== 'function' || !isFake(value)) return value;
    wrapped ??= withRealForClients(value, real);
    return wrapped;
  };
  getters.add(get);
  const set = (next: Callable) => watch(owner, name, real, next);
  Object.defineProperty(owner, name, { configurable: true, enumerable: true, get, set });
}

/** Lets Redis clients bypass the present and future fakes of `setImmediate` and `nextTick`. */
export function keepImmediatesRunning(global: typeof globalThis): void {
  const functions: [owner: object, name: string, real: Real][] = [
    [global, 'setImmediate', (work: Callable, args) => setImmediate(() => work(...args))],
    [global, 'clearImmediate', (immediate) => clearImmediate(immediate)],
    [global.process, 'nextTick', (work: Callable, args) => nextTick(() => work(...args))],
  ];
  for (const [owner, name, real] of functions) {
    const isWatched = getters.has(Object.getOwnPropertyDescriptor(owner, name)?.get ?? {});
    // jsdom has no `setImmediate`.
    if (name in owner && !isWatched) watch(owner, name, real, Reflect.get(owner, name));
  }
}
