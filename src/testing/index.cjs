// The entry point `holdfast/testing` for `require()`.
'use strict';
const { isSandboxed, jestObject, requireOutside } = require('../entries/commonjs.cjs');

module.exports = isSandboxed ? requireOutside(__filename, './index.js') : require('./index.js');
// The stores of a test file end with it, also without the set-up file.
if (isSandboxed) requireOutside(__filename, './set-up/runners.js').followJest(jestObject());
