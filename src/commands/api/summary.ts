/** What `console.log` prints for the objects with commands, whose properties include all functions of a native handle. */
import { type InspectOptions, inspect } from 'node:util';

/** Makes the instances of `type` and of its subclasses print as the name of their class, and the result of `factsOf`. */
export function printAsSummary<T extends object>(
  type: abstract new (...args: never[]) => T,
  factsOf: (instance: T) => object = () => ({}),
): void {
  function summary(this: T, _depth: number, options: InspectOptions): string {
    try {
      return `${this.constructor.name} ${inspect(factsOf(this), options)}`;
    } catch {
      // Catch-all: a proxy or a copy, such as test runners make for their messages, has no private fields.
      return `${this.constructor.name} {}`;
    }
  }
  Object.defineProperty(type.prototype, inspect.custom, {
    value: summary,
    configurable: true,
    writable: true,
  });
}
