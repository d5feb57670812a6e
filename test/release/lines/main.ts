/** `npx tsx test/release/lines/main.ts [LINE...]`: a short set of tests on the other supported lines of Node.js. */
import { spawnSync } from 'node:child_process';
import { ROOT } from '../../support/markdown.ts';
import { LINES, nodeOf } from './lines.ts';

/** The tests of what differs between the lines: Node-API, worker threads, timers, sockets, TLS and streams. */
const FILES = [
  'test/commands/blocking/blocking.test.ts',
  'test/store/fake-timers.test.ts',
  'test/commands/api/fast-path.test.ts',
  'test/store/keyspace.test.ts',
  'test/store/realms.test.ts',
  'test/native/threads.test.ts',
  'test/system/failover/cluster.test.ts',
  'test/rdb/saving.test.ts',
  'test/resp-server/ioredis.test.ts',
  'test/resp-server/endpoint/worker.test.ts',
  'test/net/socket-io.test.ts',
  'test/net/tls/acceptor.test.ts',
];

function testOn(line: string): string {
  const node = nodeOf(line);
  if (node === undefined) {
    // Outside of CI, a developer may have only some of the lines.
    if (process.env.CI === 'true') process.exitCode = 1;
    return `not installed as node-${line} on the PATH, or in HOLDFAST_TEST_NODE_${line}`;
  }
  const args = ['node_modules/vitest/vitest.mjs', 'run', ...FILES];
  if (spawnSync(node, args, { cwd: ROOT, stdio: 'inherit' }).status === 0) return 'passed';
  process.exitCode = 1;
  return 'failed';
}

const asked = process.argv.slice(2);
const outcomes = (asked.length > 0 ? asked : LINES).map((line) => `Node.js ${line}: ${testOn(line)}`);
console.log(outcomes.join('\n'));
