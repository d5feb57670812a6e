/** The setup file for Vitest: `setupFiles: ['holdfast/testing/vitest']`. Vitest runs it before each test file. */
import { testGlobal } from '../base/test-global.ts';
import { beginTestFile, wrongRunner } from './set-up/current.ts';

if (process.env.VITEST === undefined || testGlobal() !== globalThis) throw wrongRunner('vitest');
// Vitest ends its workers by itself, so nothing has to notice the end of the file.
beginTestFile();
