import { defineConfig } from 'vitest/config';
import base from '../../vitest.config.js';

export default defineConfig({
  resolve: base.resolve,
  test: {
    ...base.test,
    projects: undefined,
    include: ['test/libraries/*.test.ts'],
    testTimeout: 30_000,
    expect: { poll: { timeout: 20_000, interval: 10 } },
  },
});
