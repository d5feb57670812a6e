/**
 * Turns results into values of the sandbox of Jest, which has its own `Object`, `Array`, `Map` and `Set`. The package runs
 * outside of it. Strict comparisons would otherwise fail with a message that shows two equal values.
 */
import { isGeneratorObject, isPromise } from 'node:util/types';
import { testGlobal } from '../../base/test-global.ts';

type Callable = (...args: never[]) => unknown;

const CONTAINERS = new Map<unknown, 'Object' | 'Array' | 'Map' | 'Set'>([
  [Object.prototype, 'Object'],
  [Array.prototype, 'Array'],
  [Map.prototype, 'Map'],
  [Set.prototype, 'Set'],
]);

/**
 * Returns `value`, after its containers have received the prototypes of the running test file. A promise and a generator
 * do the same for their results. The values of the test and instances of classes stay as they are.
 */
export function adopt<T>(value: T): T {
  const global = testGlobal();
  if (global === globalThis) return value;
  if (isPromise(value)) return value.then(adopt) as T;
  if (isGeneratorObject(value)) value.next = adopting(value.next);
  else changePrototypes(value, global);
  return value;
}

/** A cycle ends by itself, because a container with the new prototype is not visited again. */
function changePrototypes(root: unknown, global: typeof globalThis): void {
  // A stored JSON value can be nested more deeply than the stack allows.
  for (const waiting = [root]; waiting.length > 0;) {
    const value = waiting.pop();
    if (typeof value !== 'object' || value === null) continue;
    const name = CONTAINERS.get(Object.getPrototypeOf(value));
    if (name === undefined) continue;
    const items = name === 'Object' ? Object.values(value) : [...(value as Set<unknown>).values()];
    if (Reflect.setPrototypeOf(value, global[name].prototype)) for (const item of items) waiting.push(item);
  }
}

/** Returns a function that calls `original`, and passes its result through {@link adopt}. */
export function adopting<F extends Callable>(original: F): F {
  return new Proxy(original, { apply: (_, self, args) => adopt(Reflect.apply(original, self, args)) });
}

const changed = new WeakSet<object>();

/** Applies {@link adopting} to the methods and getters of `prototype`, including the inherited ones. */
export function adoptResultsOf(prototype: object): void {
  if (prototype === Object.prototype || changed.has(prototype)) return;
  changed.add(prototype);
  for (const [name, { value, get }] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
    if (get !== undefined) Object.defineProperty(prototype, name, { get: adopting(get) });
    else if (typeof value === 'function' && name !== 'constructor')
      Object.defineProperty(prototype, name, { value: adopting(value) });
  }
  adoptResultsOf(Object.getPrototypeOf(prototype));
}
