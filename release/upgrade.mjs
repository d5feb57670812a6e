// `node release/upgrade.mjs --registry URL` runs `npm run test:upgrade` against the last stable release before this
// version. It also tests the last release candidate since then, but only warns, because candidates freeze no formats.
import { spawnSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import semver from 'semver';
import { npm } from '../tools/npm.mjs';
import { PROJECT, ROOT, refuse } from './project.mjs';
import { isStable, REGISTRY, releasesOf } from './registry.mjs';

const DOWNLOADS = join(ROOT, 'build', 'published');

async function canUpgradeFrom({ name, version }) {
  // The test inherits this flag, so it installs that release's addon from the same registry.
  const registry = `--registry=${REGISTRY}`;
  mkdirSync(DOWNLOADS, { recursive: true });
  const tarball = await npm(['pack', `${name}@${version}`, registry, '--pack-destination', DOWNLOADS], ROOT);
  const args = ['run', 'test:upgrade', registry, '--', join(DOWNLOADS, tarball)];
  return spawnSync('npm', args, { cwd: ROOT, stdio: 'inherit' }).status === 0;
}

const releases = (await releasesOf(PROJECT.name)) ?? [];
const earlier = releases.filter(({ version }) => semver.lt(version, PROJECT.version));
const [last, stable] = [earlier[0], earlier.find(isStable)];
if (last === undefined)
  console.log(`No release precedes ${PROJECT.version}, so there is no upgrade to test.`);
if (last !== stable && !(await canUpgradeFrom(last)))
  console.log(`::warning::The upgrade from the release candidate ${last.version} failed.`);
if (stable && !(await canUpgradeFrom(stable))) refuse(`the upgrade from ${stable.version} failed`);
