/** The synchronous reads of a store, for its metrics and its errors. */
import { HoldfastError } from '../../base/errors.ts';
import type { Argument, Bytes } from '../../native/addon.ts';
import { failureOf } from '../call-error.ts';
import { argvOf, requestOf } from '../client-api.ts';
import { reads } from '../families/table.ts';
import { METER, type Meter } from './meter.ts';

/**
 * Overrides the inherited synchronous reads of `prototype`. The new methods record their calls, and add the command and
 * the key to their errors.
 */
export function installMetered(prototype: { readonly [METER]: Meter }): void {
  const call = { encode: (name: Bytes, ...args: Argument[]) => argvOf(name, args) };
  for (const [name, { encode }] of Object.entries({ ...reads, call })) {
    const method: (...args: unknown[]) => unknown = Reflect.get(prototype, name);
    const command = name.toLowerCase();
    const metered = {
      [name](this: typeof prototype, ...args: unknown[]): unknown {
        const counts = this[METER].of(command);
        const startedAtMs = counts.start();
        try {
          const result = method.apply(this, args);
          counts.end(startedAtMs);
          return result;
        } catch (error) {
          if (!(error instanceof HoldfastError)) throw error;
          this[METER].fail(counts, error, startedAtMs);
          return failureOf(requestOf(Reflect.apply(encode, undefined, args)))(error);
        }
      },
    };
    Object.defineProperty(prototype, name, { value: metered[name], writable: true, configurable: true });
  }
}
