// The set-up file for Jest: `setupFiles: ['holdfast/testing/jest']`. Jest runs it in the sandbox of each test file.
'use strict';
const { jestObject, requireOutside } = require('../entries/commonjs.cjs');

requireOutside(__filename, './set-up/runners.js').setUpJest(jestObject());
