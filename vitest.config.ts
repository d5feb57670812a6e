import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitest/config';
import { DurationRecorder, filesSlowerThan, LongestFirst } from './test/support/durations.js';
import { IS_LONG } from './test/support/effort.js';

/** `npm test` runs the files whose recorded duration is at most this long. */
const FAST_SECONDS_MAX = 5;

/** Kills the leader of real processes. `npm test` runs this file whatever it takes, because that is the main promise. */
const FAILOVER = 'test/failover/kill.test.ts';

/**
 * These files run after all others. They saturate the processors by themselves, and expect that the default timers cause no
 * election meanwhile. Beside other tests, a leader can wait for a processor so long that its followers rightly replace it.
 */
const ALONE = ['test/failover/long-value.test.ts'];

const SLOW = filesSlowerThan(FAST_SECONDS_MAX).filter((path) => path !== FAILOVER);

/** The deliberate breaks of the protocol test the checkers and not the store, so only `npm run test:long` runs them. */
const OMITTED = IS_LONG ? [] : ['test/*/breaks.test.ts'];

/** These tests have their own packages and configuration: see `npm run test:libraries`. */
const LIBRARIES = 'test/libraries/**';

// Node.js would parse these certificates at each start, and the tests start thousands of processes.
delete process.env.NODE_EXTRA_CA_CERTS;

export default defineConfig({
  resolve: {
    // The tests use the built package, as worker threads have to.
    alias: {
      'holdfast/rdb': fileURLToPath(new URL('./dist/rdb-tools.js', import.meta.url)),
      'holdfast/ioredis': fileURLToPath(new URL('./dist/ioredis.js', import.meta.url)),
      'holdfast/node-redis': fileURLToPath(new URL('./dist/node-redis.js', import.meta.url)),
      'holdfast/console': fileURLToPath(new URL('./dist/console.js', import.meta.url)),
      'holdfast/testing': fileURLToPath(new URL('./dist/testing/index.js', import.meta.url)),
      holdfast: fileURLToPath(new URL('./dist/index.js', import.meta.url)),
    },
  },
  test: {
    pool: 'forks',
    // Tests of clusters wait for about a third of their time, so two workers would leave two processors partly idle.
    maxWorkers: 3,
    sequence: { sequencer: LongestFirst },
    reporters: process.env.HOLDFAST_WRITE_DURATIONS === '1' ? ['default', new DurationRecorder()] : [],
    testTimeout: 15_000,
    hookTimeout: 30_000,
    expect: { poll: { timeout: 10_000 } },
    server: { deps: { external: [/\/dist\//] } },
    projects: [
      {
        extends: true,
        test: {
          name: 'fast',
          include: ['test/**/*.test.ts'],
          exclude: [...SLOW, ...ALONE, ...OMITTED, LIBRARIES],
        },
      },
      { extends: true, test: { name: 'slow', include: SLOW, exclude: [...ALONE, ...OMITTED] } },
      { extends: true, test: { name: 'alone', include: ALONE, maxWorkers: 1, sequence: { groupOrder: 1 } } },
    ],
  },
});
