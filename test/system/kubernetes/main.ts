/**
 * `npm run test:kubernetes -- [CASE...]`: runs the shipped manifests on a real Kubernetes control plane.
 *
 * This process only checks the prerequisites. `run.ts` does the work in new network, mount and PID namespaces. When this
 * process exits for any reason, the kernel kills every process in them, and removes their mounts and network devices.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { parseCommandLine } from './command-line.ts';
import { missingPrerequisites } from './prerequisites.ts';

/** `setpriv` kills `unshare` when this process exits, and `unshare` then kills process 1 of the namespace. */
const ISOLATED = '--pdeathsig KILL unshare --net --mount --pid --fork --kill-child --mount-proc tini --';

const { XDG_CACHE_HOME = join(homedir(), '.cache'), HOLDFAST_CI_CACHE, PATH } = process.env;
const cache = HOLDFAST_CI_CACHE ?? join(XDG_CACHE_HOME, 'holdfast-ci');
process.env.PATH = `${cache}/bin:${PATH}:/usr/sbin`;

const missing = missingPrerequisites(parseCommandLine().suites, cache);
if (missing.length > 0) {
  console.error(['The Kubernetes tests cannot run:', ...missing].join('\n- '));
  process.exit(1);
}

// Proxies, credentials and HOLDFAST_ variables of the user must not reach the cluster.
const env = { PATH: process.env.PATH, HOLDFAST_TEST_WEED: process.env.HOLDFAST_TEST_WEED };
const run = [process.execPath, join(import.meta.dirname, 'run.ts'), ...process.argv.slice(2)];
// In its own process group, so that Ctrl-C kills everything at once instead of starting graceful shutdowns.
const child = spawn('setpriv', [...ISOLATED.split(' '), ...run], {
  env,
  stdio: ['ignore', 'inherit', 'inherit'],
  detached: true,
});
const [exitCode] = await once(child, 'exit');
process.exitCode = exitCode ?? 1;
