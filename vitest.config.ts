import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitest/config';
import { BaseSequencer, type TestSpecification } from 'vitest/node';

/** Test files that take minutes: `npm run test:all` runs them, `npm test` does not. */
const SLOW = [
  'test/acl/*.test.ts',
  'test/tls/{peers,clients}.test.ts',
  'test/scripts/*.test.ts',
  'test/sim/breaks.test.ts',
  'test/spread/{all-shards,backups,calls,commands,events,memory,moves,recovery}.test.ts',
  'test/api/{hammer,loading}.test.ts',
  'test/api/no-memory.test.ts',
  'test/api/refusing.test.ts',
  'test/bench/{faults,harness}.test.ts',
  'test/chaos/*.test.ts',
  'test/console/{cluster,keys,security}.test.ts',
  'test/cli/{demo,demo-console,dev,pipes,rdb-tools,serve-console}.test.ts',
  'test/deploy/*.test.ts',
  'test/console/browser/*.test.ts',
  'test/failover/blocking.test.ts',
  'test/failover/chaos.test.ts',
  'test/failover/{descriptors,directory,disk-full,fail-fast,network}.test.ts',
  'test/failover/durability.test.ts',
  'test/failover/guest.test.ts',
  'test/failover/kill.test.ts',
  'test/failover/{members,recover}.test.ts',
  'test/failover/life-cycle.test.ts',
  'test/failover/light-client.test.ts',
  'test/failover/reach.test.ts',
  'test/failover/read-leases.test.ts',
  'test/failover/recover-before.test.ts',
  'test/failover/refusals.test.ts',
  'test/failover/repair.test.ts',
  'test/failover/snapshots.test.ts',
  'test/failover/{slow,slow-network}.test.ts',
  'test/net/slow.test.ts',
  'test/spread/{console,cut-off,operations,shard-saves}.test.ts',
  'test/failover/survivor.test.ts',
  'test/failover/waiting.test.ts',
  'test/monitoring/{cluster,health,serve}.test.ts',
  'test/{package,setup}.test.ts',
  'test/upstream/{follow,interruptions,random}.test.ts',
  'test/redis-engine/*.test.ts',
  'test/replication/*.test.ts',
  'test/pubsub/*.test.ts',
  'test/versions/releases.test.ts',
  'test/remote/{redis,restore}.test.ts',
  'test/light-client/connection.test.ts',
  'test/log/{directory-lock,power}.test.ts',
  'test/resp/{administration,clients,cluster,sentinel}.test.ts',
  'test/resp/{blocking,blocking-order}.test.ts',
  'test/resp/{client-limits,message-order,misuse}.test.ts',
  'test/resp/server-commands.test.ts',
  'test/resp/{config-set,databases,with-log}.test.ts',
  'test/spread/resp*.test.ts',
  'test/cluster/damage.test.ts',
  'test/values/{compute,shared-store}.test.ts',
  'test/cli/exec.test.ts',
  'test/testing/test-redis.test.ts',
];

/** Test files that take about a minute or more. */
const LONGEST = [
  'test/sim/sim.test.ts',
  'test/sim/breaks.test.ts',
  'test/failover/chaos.test.ts',
  'test/failover/life-cycle.test.ts',
  'test/failover/slow.test.ts',
  'test/remote/restore.test.ts',
  'test/replication/link.test.ts',
  'test/upstream/follow.test.ts',
];

/**
 * Starts long files first, so that no worker is idle while the other one finishes the last file. A fresh clone has no
 * durations from an earlier run. vitest would then run the slow project last, and its shortest sources at the very end.
 */
class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rankOf = ({ moduleId, project }: TestSpecification): number => {
      if (LONGEST.some((path) => moduleId.endsWith(path))) return 0;
      return project.name === 'slow' ? 1 : 2;
    };
    return (await super.sort(files)).sort((a, b) => rankOf(a) - rankOf(b));
  }
}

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
      'holdfast/console': fileURLToPath(new URL('./dist/console/index.js', import.meta.url)),
      'holdfast/testing': fileURLToPath(new URL('./dist/testing/index.js', import.meta.url)),
      holdfast: fileURLToPath(new URL('./dist/index.js', import.meta.url)),
    },
  },
  test: {
    pool: 'forks',
    maxWorkers: 2,
    sequence: { sequencer: LongestFirst },
    testTimeout: 15_000,
    hookTimeout: 30_000,
    expect: { poll: { timeout: 10_000 } },
    server: { deps: { external: [/\/dist\//] } },
    projects: [
      {
        extends: true,
        test: { name: 'fast', include: ['test/**/*.test.ts'], exclude: [...SLOW, LIBRARIES] },
      },
      { extends: true, test: { name: 'slow', include: SLOW } },
    ],
  },
});
