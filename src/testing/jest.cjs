// The set-up file for Jest: `setupFiles: ['holdfast/testing/jest']`. Jest runs it in the sandbox of each test file.
'use strict';
const { isSandboxed, requireOutside } = require('../commonjs.cjs');

// Jest provides this module itself, also with `injectGlobals: false`.
const globals = isSandboxed ? require('@jest/globals') : undefined;
requireOutside(__filename, './set-up/runners.js').setUpJest(globals?.jest);
