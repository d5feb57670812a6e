// `node release/register.mjs --registry URL` prepares trusted publishing, which npm offers only for packages that
// already exist. It creates each missing package as an empty placeholder, under the maintainer's own login, so that
// every version with code comes from the workflow and has provenance.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ORIGIN, PROJECT, REPOSITORY, refuse } from './project.mjs';
import { PACKAGES, PLACEHOLDER, publish, REGISTRY, releasesOf } from './registry.mjs';

function create(name) {
  const folder = mkdtempSync(join(tmpdir(), 'holdfast-placeholder-'));
  const description = 'An empty placeholder until the first release';
  const manifest = { name, version: PLACEHOLDER, description, license: PROJECT.license, ...ORIGIN };
  writeFileSync(join(folder, 'package.json'), JSON.stringify(manifest));
  const isCreated = publish(folder, 'latest');
  rmSync(folder, { recursive: true });
  if (!isCreated) refuse(`could not create ${name}. Fix the error above, and run this command again.`);
}

const releases = await Promise.all(PACKAGES.map(releasesOf));
// The main package goes first: if npm rejects its name, the addons will need new names too.
for (const name of PACKAGES.filter((_, at) => releases[at] === undefined).reverse()) create(name);

const publisher = `--repository ${new URL(REPOSITORY).pathname.slice(1)} --file release.yml --environment npm`;
console.log('\nAll packages exist. These commands let the workflow publish those that have no release yet:');
for (const name of PACKAGES.filter((_, at) => !releases[at]?.length))
  console.log(`npm trust github ${name} ${publisher} --allow-publish --yes --registry ${REGISTRY}`);
