import { fileURLToPath } from 'node:url';
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config';
import { DurationRecorder, LongestFirst } from './test/support/durations.js';
import { IS_LONG } from './test/support/effort.js';
import { IS_RECORDING, LIBRARIES, testFiles, tierOf } from './test/support/tiers.js';

/** These files run one at a time, after all others, because the load from other tests would make them fail. */
const ALONE = [
  // Saturates the CPUs and expects no election. With more load, followers would rightly replace a starved leader.
  'test/system/failover/long-value.test.ts',
  // Compares CPU times, which can double when other processes compete for the same cores and caches.
  'test/native/script/costs.test.ts',
];

const FILES = testFiles().filter((path) => IS_LONG || tierOf(path) !== 'long');

function projectOf(path: string): string {
  if (path.startsWith(LIBRARIES)) return 'libraries';
  if (ALONE.includes(path)) return 'alone';
  return tierOf(path) === 'fast' ? 'fast' : 'slow';
}

function project(
  name: string,
  options: TestProjectInlineConfiguration['test'] = {},
): TestProjectInlineConfiguration {
  const include = FILES.filter((path) => projectOf(path) === name);
  return { extends: true, test: { name, include, ...options } };
}

// Node.js would parse these certificates at each start, and the tests start thousands of processes.
delete process.env.NODE_EXTRA_CA_CERTS;
// Some messages have additional advice in a pod, and a CI runner can be one.
delete process.env.KUBERNETES_SERVICE_HOST;

export default defineConfig({
  resolve: {
    // The tests use the built package, as worker threads have to.
    alias: {
      'holdfast/rdb': fileURLToPath(new URL('./dist/entries/rdb.js', import.meta.url)),
      'holdfast/ioredis': fileURLToPath(new URL('./dist/entries/ioredis.js', import.meta.url)),
      'holdfast/node-redis': fileURLToPath(new URL('./dist/entries/node-redis.js', import.meta.url)),
      'holdfast/console': fileURLToPath(new URL('./dist/entries/console.js', import.meta.url)),
      'holdfast/testing': fileURLToPath(new URL('./dist/testing/index.js', import.meta.url)),
      holdfast: fileURLToPath(new URL('./dist/index.js', import.meta.url)),
    },
  },
  test: {
    pool: 'forks',
    // Tests of clusters wait for about a third of their time, so two workers would leave two processors partly idle.
    maxWorkers: 3,
    sequence: { sequencer: LongestFirst },
    reporters: IS_RECORDING ? ['default', new DurationRecorder()] : [],
    testTimeout: 15_000,
    hookTimeout: 30_000,
    expect: { poll: { timeout: 10_000 } },
    server: { deps: { external: [/\/dist\//] } },
    projects: [
      project('fast'),
      project('slow'),
      project('libraries', {
        globalSetup: 'test/libraries/global-setup.ts',
        testTimeout: 30_000,
        expect: { poll: { timeout: 20_000, interval: 10 } },
      }),
      project('alone', { maxWorkers: 1, sequence: { groupOrder: 1 } }),
    ],
  },
});
