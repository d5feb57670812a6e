import { fileURLToPath } from 'node:url';
import { defaultExclude, defineConfig, type TestProjectInlineConfiguration } from 'vitest/config';
import { IS_LONG } from './test/support/effort.ts';

/**
 * `npm test`: the code that everything else depends on. These files take about a minute together on two cores, and need
 * no reference server. `.ci/run` adds all other files, except for `LONG_ONLY`.
 */
const FAST = [
  // Every command, and the interfaces through which applications call them.
  'test/commands/{keyspace,table}.test.ts',
  'test/store/keyspace.test.ts',
  'test/options/table.test.ts',
  'test/resp/*.test.ts',
  'test/resp-server/connection/{connection,dispatcher}.test.ts',
  // Consensus, and the path of a write through a peer.
  'test/raft/*.test.ts',
  'test/cluster/*.test.ts',
  'test/cluster/app/client.test.ts',
  'test/cluster/shard/{barriers,compaction,proposals,session,shard-driver}.test.ts',
  'test/cluster/members/{membership,member-changes}.test.ts',
  'test/cluster/snapshot/{snapshots,snapshot-store}.test.ts',
  // Durability, and the formats on disk and on the wire.
  'test/disk/{log-file,power}.test.ts',
  'test/net/{frame,handshake,message-codec}.test.ts',
  'test/rdb/{own-fixtures,reading}.test.ts',
  'test/release/versions/golden.test.ts',
  // No acknowledged write is lost, in the simulator (including a standby's promotion) or when real processes are killed.
  'test/sim/known-seeds.test.ts',
  'test/system/failover/kill.test.ts',
  // Import layers and documentation links, which any change can break.
  'test/repo/{tidy,reference}.test.ts',
];

/** Only `npm run test:long` runs these files. */
const LONG_ONLY = [
  // These two test the checkers, not the store.
  'test/chaos/breaks.test.ts',
  'test/sim/breaks.test.ts',
  // Needs millions of jobs. test/native/script/commands.test.ts checks the same limits.
  'test/libraries/large-queue.test.ts',
  // Installs Next.js, Nuxt and SvelteKit. test/release/package.test.ts checks what their file tracers need.
  'test/libraries/frameworks.test.ts',
  // Compiles the crate again, in a clone that npm makes.
  'test/release/git-install.test.ts',
  // Installs a registry, and rehearses several releases on it.
  'test/release/registry/rehearsal.test.ts',
  // Compiles the crate again, as a future release to upgrade to.
  'test/release/versions/releases.test.ts',
  // Waits for real timeouts. The simulator and the other files in its folder also test lists that differ.
  'test/cluster/roll-call/lists.test.ts',
  // test/net/secret-keys.test.ts and test/rdb/tools/remote/ test the steps of these two guides.
  'test/system/deploy/{secret-rotation,redis-cluster}.test.ts',
];

/** These tests have their own `package.json`, which `npm test` does not install. */
const LIBRARIES = ['test/libraries/**/*.test.ts'];

/** These files run one at a time, after all others, because the load from other tests would make them fail. */
const ALONE = [
  // Saturates the CPUs and expects no election. With more load, followers would rightly replace a starved leader.
  'test/system/failover/long-value.test.ts',
  // Compares CPU times, which can double when other processes compete for the same cores and caches.
  'test/native/script/costs.test.ts',
];

function project(test: NonNullable<TestProjectInlineConfiguration['test']>): TestProjectInlineConfiguration {
  return { extends: true, test };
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
    exclude: [...defaultExclude, '**/target/**', ...(IS_LONG ? [] : LONG_ONLY)],
    // These limits only catch a hang. A cluster test of four seconds takes five times as long on a busy machine.
    testTimeout: 60_000,
    hookTimeout: 60_000,
    expect: { poll: { timeout: 10_000 } },
    server: { deps: { external: [/\/dist\//] } },
    // vitest starts projects in alphabetical order, so the longest files, which are in `libraries`, never run last.
    projects: [
      project({ name: 'fast', include: FAST }),
      project({
        name: 'libraries',
        include: LIBRARIES,
        globalSetup: 'test/libraries/global-setup.ts',
        expect: { poll: { timeout: 20_000, interval: 10 } },
      }),
      project({ name: 'slow', include: ['test/**/*.test.ts'], exclude: [...FAST, ...LIBRARIES, ...ALONE] }),
      project({ name: 'alone', include: ALONE, maxWorkers: 1, sequence: { groupOrder: 1 } }),
    ],
  },
});
