/** Installs releases into projects from which `PeerProcess` can run them. */
import { execFile } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { StoreStatus } from 'holdfast';
import { ROOT } from '../../support/markdown.ts';
import { PeerProcess } from '../../support/processes.ts';

/** `peer-process.mjs` and its imports. */
const PEER_FILES = ['test/support/peer-process.mjs', 'test/chaos/clients.mjs', 'test/chaos/store-ways.mjs'];
/** The addon of a published release is an optional dependency. */
const NPM_FLAGS = ['--include=optional', '--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund'];

export interface Release {
  /** Names the release in the output. */
  readonly label: string;
  /** The directory with `peer-process.mjs`, in which `holdfast` resolves to this release. */
  readonly project: string;
  readonly packageDir: string;
  /** The newest cluster version that the release supports. */
  readonly clusterVersion: number;
}

export const run = promisify(execFile);

export function installPm2(signal: AbortSignal): Promise<unknown> {
  const code = "import('./tools/install.mjs').then(({ install }) => install('test/libraries'))";
  return run(process.execPath, ['--eval', code], { cwd: ROOT, signal });
}

export function checkoutRelease(temporary: string): Promise<Release> {
  return probe({ label: 'this checkout', project: ROOT, packageDir: ROOT }, temporary);
}

/** Installs `tarball` with its dependencies into a new project in `temporary`. */
export async function installRelease(
  tarball: string,
  temporary: string,
  signal: AbortSignal,
  morePackages: readonly string[] = [],
): Promise<Release> {
  const project = join(temporary, 'other');
  mkdirSync(project);
  writeFileSync(join(project, 'package.json'), '{ "private": true }');
  await run('npm', ['install', '--prefix', project, ...NPM_FLAGS, tarball, ...morePackages], {
    signal,
  }).catch(({ stderr }) => {
    throw new Error(`npm cannot install ${tarball}:\n${stderr}`);
  });
  const packageDir = join(project, 'node_modules/holdfast');
  if (!existsSync(packageDir)) throw new Error(`${tarball} does not contain the package holdfast`);
  for (const file of PEER_FILES) cpSync(join(ROOT, file), join(project, file));
  const { version } = JSON.parse(readFileSync(join(packageDir, 'package.json'), 'utf8'));
  return probe({ label: `the tarball (${version})`, project, packageDir }, temporary);
}

/** Opens an empty store, so that a missing addon is not mistaken for an incompatibility. */
async function probe(release: Omit<Release, 'clusterVersion'>, temporary: string): Promise<Release> {
  const peer = new PeerProcess(temporary, [], release.project);
  try {
    await peer.ask('open', {});
    return { ...release, clusterVersion: (await peer.ask<StoreStatus>('status')).version.current };
  } catch (cause) {
    const advice = 'It must contain the addon for this platform, or depend on a published one';
    throw new Error(`${release.label} cannot open an empty store (${cause}). ${advice}`);
  } finally {
    await peer.kill();
  }
}
