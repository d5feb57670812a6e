// The entry point `holdfast/testing` for `require()`.
'use strict';
const { isSandboxed, jestObject, requireOutside } = require('../commonjs.cjs');

// Jest makes a set-up file its own parent. This module redirects nothing, so the tests would reach a real server.
if (isSandboxed && module.parent === module)
  throw new TypeError("holdfast/testing is no set-up file; use setupFiles: ['holdfast/testing/jest']");

module.exports = isSandboxed ? requireOutside(__filename, './index.js') : require('./index.js');
// The stores of a test file end with it, also without the set-up file.
if (isSandboxed) requireOutside(__filename, './set-up/runners.js').followJest(jestObject());
