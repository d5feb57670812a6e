// Reads from and publishes to the registry that `--registry URL` names. There is no default, and npm's configuration
// is overridden, so that a rehearsal cannot reach the real registry by accident.
import { spawnSync } from 'node:child_process';
import { parseArgs } from 'node:util';
import semver from 'semver';
import { addonPackages } from '../tools/traced-files.mjs';
import { PROJECT, REPOSITORY, refuse, repositoryOf } from './project.mjs';

/** The repository's addresses before a rename or a transfer. Versions that name one of them are ours too. */
const FORMER_REPOSITORIES = [];

/** All our packages. The main package comes last, so that nobody can install it before its addons exist. */
export const PACKAGES = [...addonPackages(PROJECT.napi), PROJECT.name];
/** The empty version with which `register.mjs` creates a package. */
export const PLACEHOLDER = '0.0.0-placeholder';

const { values, positionals } = parseArgs({
  options: { registry: { type: 'string' } },
  allowPositionals: true,
});
export const ARGUMENTS = positionals;
export const REGISTRY = values.registry?.replace(/\/?$/, '/') ?? refuse('pass --registry URL');
if (!REPOSITORY) refuse('set "repository" in package.json');

/**
 * Returns the manifests of our releases of a package, newest first, or `undefined` if the package doesn't exist. Exits
 * if the name belongs to another project.
 */
export async function releasesOf(name) {
  const response = await fetch(REGISTRY + name.replace('/', '%2f'), { signal: AbortSignal.timeout(120_000) });
  // No other failure proves that the package is unpublished.
  if (response.status === 404) return undefined;
  if (!response.ok) refuse(`cannot look up ${name}: ${response.url} returned HTTP ${response.status}`);
  const { versions = {} } = await response.json();
  const addresses = [REPOSITORY, ...FORMER_REPOSITORIES].map((address) => address.toLowerCase());
  const ours = Object.values(versions).filter((manifest) =>
    addresses.includes(repositoryOf(manifest)?.toLowerCase()),
  );
  if (ours.length === 0) {
    refuse(
      `${name} exists, but none of its versions comes from ${REPOSITORY}. If another project owns the name, choose a ` +
        'different one. If this repository has moved, extend FORMER_REPOSITORIES in release/registry.mjs.',
    );
  }
  return ours
    .filter(({ version }) => version !== PLACEHOLDER)
    .sort((a, b) => semver.rcompare(a.version, b.version));
}

export const isStable = ({ version }) => semver.prerelease(version) === null;

/** Publishes a tarball or a folder, and returns whether that worked. npm gets the terminal, to ask for a second factor. */
export function publish(path, distTag) {
  const [scope] = PROJECT.napi.packageName.split('/');
  const flags = [
    `--registry=${REGISTRY}`,
    `--${scope}:registry=${REGISTRY}`,
    '--access=public',
    `--tag=${distTag}`,
  ];
  return spawnSync('npm', ['publish', path, ...flags], { stdio: 'inherit' }).status === 0;
}
