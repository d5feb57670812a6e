/**
 * Names the servers and tools that are missing, because their tests would be skipped. `.ci/run` runs this program
 * before the tests. With `CI=true`, it fails if anything is missing.
 */
import { spawnSync } from 'node:child_process';
import { LINES, nodeOf } from '../release/lines/lines.js';
import { chromiumPath } from './chromium.js';
import { missingServers } from './redis.js';
import { hasS3, S3_MISSING } from './s3.js';

/** Each command line succeeds if its tool is installed. */
const PROBES = [
  'redis-cli --tls --version',
  'redis-benchmark --version',
  'openssl version',
  'python3 -m pip --version',
  'promtool --version',
  'systemd-analyze --version',
  'docker compose version || docker-compose version',
  'script --version',
  'unshare --version',
  'setpriv --version',
  'tini --version',
  'ip -V',
  'nft --version',
  'PATH=$PATH:/usr/sbin dnsmasq --version',
  'actionlint --version',
  'bun --version',
  'deno --version',
];

const missing = [
  ...missingServers(),
  ...(chromiumPath() === undefined ? ['chromium, on the PATH or in HOLDFAST_TEST_CHROMIUM'] : []),
  ...(hasS3() ? [] : [S3_MISSING]),
  ...LINES.filter((line) => nodeOf(line) === undefined).map((line) => `Node.js ${line}`),
  ...PROBES.filter((probe) => spawnSync(probe, { shell: true }).status !== 0).map(
    (probe) => `"${probe}" fails`,
  ),
];
if (missing.length > 0) {
  console.error(['Tests need these, see "Requirements" in CONTRIBUTING.md:', ...missing].join('\n- '));
  if (process.env.CI === 'true') process.exitCode = 1;
}
