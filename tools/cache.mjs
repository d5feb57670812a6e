// The programs that `.ci/install` provides.
import { execFileSync, spawnSync } from 'node:child_process';
import { homedir } from 'node:os';
import { delimiter, join, resolve } from 'node:path';

/** The directory that `.ci/run` uses. */
export const CACHE =
  process.env.HOLDFAST_CI_CACHE ||
  join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'holdfast-ci');

/** The search path, including the programs in the cache. */
export const PATH = `${join(CACHE, 'bin')}${delimiter}${process.env.PATH}`;

export const isInstalled = (program) =>
  spawnSync(program, ['--version'], { env: { ...process.env, PATH } }).status === 0;

/**
 * Installs anything missing from these `.ci/install` groups. A failed install does not throw, so check the
 * result afterwards.
 */
export function install(...groups) {
  execFileSync(resolve(import.meta.dirname, '../.ci/install'), [CACHE, ...groups], { stdio: 'inherit' });
}

/** Exits with a message that says how to install `what`, unless it is present. */
export function requireTool(what, isPresent, remedy) {
  if (isPresent) return;
  console.error(`${what} is missing, and .ci/install could not install it. ${remedy}.`);
  process.exit(1);
}
