// Loads the ES modules of the package for `require()` in Jest. `tools/bundle.mjs` writes the entry points that call it.
//
// Jest runs each test file in a `vm` context with its own `require`, which refuses ES modules. Code that is passed to
// `runInThisContext` runs in the main context, where the `require` of Node.js loads them. So a worker of Jest loads the
// package and its addon once, and not for each test file.
'use strict';
const main = require('node:vm').runInThisContext('globalThis');

exports.isSandboxed = main !== globalThis;

/** Returns the exports of the ES module at `path`, which is relative to the file `from`. */
exports.requireOutside = (from, path) => {
  // `src/base/test-global.ts` reads this. A strong reference would keep a finished test file in memory.
  main[Symbol.for('holdfast.testGlobal')] = new main.WeakRef(globalThis);
  const { createRequire } = main.process.getBuiltinModule('node:module');
  const namespace = createRequire(from)(path);
  return createRequire(__filename)('../testing/realm/index.js').exportsForSandbox(namespace);
};

/** Returns the object `jest`, or `undefined` in other runners. Jest provides its module also with `injectGlobals: false`. */
exports.jestObject = () =>
  exports.isSandboxed && process.env.JEST_WORKER_ID !== undefined ? require('@jest/globals').jest : undefined;
