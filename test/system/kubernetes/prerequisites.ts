/** Finds out what the tests need and this machine does not have. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { succeeds } from '../../support/capabilities.ts';
import { ROOT } from '../../support/markdown.ts';
import { hasS3 } from '../../support/s3.ts';
import type { Suite } from './suites.ts';

const CONTROL_PLANE = ['etcd', 'kube-apiserver', 'kube-controller-manager', 'kube-scheduler', 'kubectl'];
const PROGRAMS = [...CONTROL_PLANE, 'coredns', 'ip', 'tini'];
const UTIL_LINUX = ['unshare', 'nsenter', 'setpriv'];

const isMissing = (program: string): boolean => !succeeds(`command -v ${program}`);

/** Returns each problem with its remedy. `cache` is the directory into which `.ci/install` puts programs. */
export function missingPrerequisites(suites: readonly Suite[], cache: string): string[] {
  if (process.platform !== 'linux') return ['They need Linux namespaces. Run them in a Linux VM.'];
  const problems: string[] = [];
  const programs = PROGRAMS.filter(isMissing);
  if (suites.some(({ hasArchive }) => hasArchive) && !hasS3()) programs.push('weed');
  if (programs.length > 0)
    problems.push(
      `Not installed: ${programs.join(', ')}. Install micromamba, then run: .ci/install ${cache} kubernetes`,
    );
  if (UTIL_LINUX.some(isMissing)) problems.push(`They need ${UTIL_LINUX.join(', ')}. Install util-linux.`);
  else if (!succeeds('unshare --net --mount --pid --fork --mount-proc true'))
    problems.push(
      `They need root to create namespaces. Run: sudo env PATH="$PATH" HOLDFAST_CI_CACHE=${cache} node test/system/kubernetes/main.ts`,
    );
  const needsExample = suites.some(({ app }) => app.name === 'orders');
  if (needsExample && !existsSync(join(ROOT, 'examples/service/node_modules')))
    problems.push(
      'The example service has no packages. Run: npm ci --ignore-scripts --prefix examples/service',
    );
  return problems;
}
