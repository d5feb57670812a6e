/** The set-up file for Vitest: `setupFiles: ['holdfast/testing/vitest']`. Vitest runs it before each test file. */
import { setUpVitest } from './set-up/runners.js';

setUpVitest();
