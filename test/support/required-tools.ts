/**
 * Names the servers, tools and capabilities that are missing, because their tests would be skipped. `.ci/run` runs this program
 * before the tests. With `CI=true`, it fails if anything is missing.
 */
import { type Capability, has, PROBES, succeeds } from './capabilities.ts';
import { chromiumPath } from './chromium.ts';
import { missingServers } from './redis.ts';
import { hasS3, S3_MISSING } from './s3.ts';

function problemsOf(name: Capability): string[] {
  // For a user with sudo, `.ci/run` runs the tests that need root separately.
  if (has(name) || (name === 'root' && succeeds(`sudo -n ${PROBES.root}`))) return [];
  return [typeof PROBES[name] === 'string' ? `${name}, but this fails: ${PROBES[name]}` : name];
}

const missing = [
  ...missingServers(),
  ...(chromiumPath() === undefined ? ['chromium, on the PATH or in HOLDFAST_TEST_CHROMIUM'] : []),
  ...(hasS3() ? [] : [S3_MISSING]),
  ...(Object.keys(PROBES) as Capability[]).flatMap(problemsOf),
];
if (missing.length > 0) {
  console.error(['Tests need these, see "Requirements" in CONTRIBUTING.md:', ...missing].join('\n- '));
  if (process.env.CI === 'true') process.exitCode = 1;
}
