// `node release/publish.mjs DIR --registry URL` publishes the tarballs that `package.mjs --split` wrote to DIR. It
// checks all of them before it publishes the first, and a second run with the same files finishes an interrupted one.
import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import semver from 'semver';
import { PROJECT, refuse } from './project.mjs';
import { ARGUMENTS, isStable, PACKAGES, publish, releasesOf } from './registry.mjs';

const dir = ARGUMENTS[0] ?? refuse('usage: node release/publish.mjs DIR --registry URL');
const { version } = PROJECT;
const integrityOf = (bytes) => `sha512-${createHash('sha512').update(bytes).digest('base64')}`;

/** Neither a release candidate nor a fix for an older release takes `latest` from a stable release. */
function distTagAfter(releases) {
  const stable = releases.find(isStable);
  // Otherwise `npm install` would keep fetching the placeholder.
  if (stable === undefined) return 'latest';
  if (semver.lt(version, stable.version)) return 'backport';
  return isStable(PROJECT) ? 'latest' : 'next';
}

async function planOf(name) {
  const tarball = resolve(dir, `${name.replace('@', '').replace('/', '-')}-${version}.tgz`);
  if (!existsSync(tarball)) refuse(`${tarball} is missing, and a release needs all of napi.targets`);
  const releases = (await releasesOf(name)) ?? refuse(`${name} does not exist yet: run release/register.mjs`);
  const published = releases.find((release) => release.version === version);
  // The JavaScript must not go out with addons that it has never run with.
  if (published && published.dist.integrity !== integrityOf(readFileSync(tarball))) {
    refuse(
      `${name}@${version} was published from another build. Finish with that build's tarballs, or release a new version.`,
    );
  }
  return { name, tarball, published, distTag: distTagAfter(releases) };
}

for (const { name, tarball, published, distTag } of await Promise.all(PACKAGES.map(planOf))) {
  if (published) console.log(`${name}@${version} is already published`);
  else if (!publish(tarball, distTag)) {
    refuse(
      `could not publish ${name}. After ENEEDAUTH or E404, check its trusted publisher with "npm trust list ${name}". ` +
        'Then re-run only this job, so that it uses the same tarballs.',
    );
  }
}
