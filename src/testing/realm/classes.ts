/**
 * Lets `instanceof` in the sandbox of a test runner accept the errors and promises of the main context.
 *
 * A sandbox has its own `Error`, `TypeError` and `Promise`. The addon and Node.js always use those of the main context,
 * and in Jest so does the whole package. An application would then take another branch for the class of an error than
 * in production. Errors arrive in many ways, such as events, causes and abort signals, so they cannot all be converted.
 */
import { runInThisContext } from 'node:vm';

/** The global object of the main context, also if this module runs in a sandbox. */
export const mainGlobal: typeof globalThis = runInThisContext('globalThis');

const NAMES = ['Error', 'TypeError', 'RangeError', 'SyntaxError', 'AggregateError', 'Promise'] as const;
const hasInstance = Function.prototype[Symbol.hasInstance];

/** Changes the classes of `global`, unless it is the main context. Can be called several times. */
export function acceptMainInstances(global: typeof globalThis): void {
  for (const name of NAMES) {
    const own = global[name];
    const main = mainGlobal[name];
    // An application can replace a class, for example by Bluebird, which calls private methods of each instance.
    if (own === main || !Function.prototype.toString.call(own).includes('[native code]')) continue;
    Object.defineProperty(own, Symbol.hasInstance, {
      configurable: true,
      // Subclasses inherit this function, and must not accept each error of the main context.
      value(this: unknown, value: unknown): boolean {
        return hasInstance.call(this, value) || (this === own && hasInstance.call(main, value));
      },
    });
  }
}
