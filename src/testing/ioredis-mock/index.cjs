// The entry point `holdfast/testing/ioredis-mock` for `require()`. As in ioredis, the module is the class itself.
'use strict';
const { isSandboxed, jestObject, requireOutside } = require('../../entries/commonjs.cjs');

if (isSandboxed) {
  // Jest runs this file again for each test file, but the ES modules only once. So it needs a class with new stores.
  module.exports = requireOutside(__filename, './client.js').createMock();
  requireOutside(__filename, '../set-up/runners.js').followJest(jestObject());
} else {
  module.exports = require('./index.js').Redis;
}
