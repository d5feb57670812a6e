/** `src/entries/commonjs.cjs` stores the global object of each test file of Jest under this key. */
const SANDBOX = Symbol.for('holdfast.testGlobal');

/**
 * Returns the global object of the running test file, with its `Date`, its timers and its `process.env`. In Jest, this
 * is not the `globalThis` of the package, because the package is loaded outside of the sandbox.
 */
export function testGlobal(): typeof globalThis {
  const sandbox: WeakRef<typeof globalThis> | undefined = Reflect.get(globalThis, SANDBOX);
  return sandbox?.deref() ?? globalThis;
}
