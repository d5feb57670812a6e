// What the release scripts know about the checkout: its package.json, and the address of its repository.
import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';

export const ROOT = resolve(import.meta.dirname, '..');
export const read = (path) => readFileSync(join(ROOT, path), 'utf8');
export const PROJECT = JSON.parse(read('package.json'));

/** Returns the web address in the `repository` field of a manifest, for each form that npm accepts for GitHub. */
export function repositoryOf({ repository }) {
  return (typeof repository === 'string' ? repository : repository?.url)
    ?.replace(/^(github:)?(?=[\w-]+\/[\w.-]+$)/, 'https://github.com/')
    .replace(/^(?:[\w+]+:\/\/)?(?:git@)?([^:/]+)[:/]/, 'https://$1/')
    .replace(/(\.git)?\/?$/, '');
}

const { GITHUB_SERVER_URL, GITHUB_REPOSITORY } = process.env;
/** The repository whose workflow is running, if any. */
export const WORKFLOW_REPOSITORY = GITHUB_REPOSITORY
  ? `${GITHUB_SERVER_URL}/${GITHUB_REPOSITORY}`
  : undefined;
export const REPOSITORY = repositoryOf(PROJECT) ?? WORKFLOW_REPOSITORY;

/** Returns the address at which GitHub Pages serves a repository's site. It redirects to a custom domain, if any. */
function siteOf(repository = '') {
  const [, owner, name] = /^https:\/\/github\.com\/(.+)\/(.+)$/.exec(repository) ?? [];
  return owner && `https://${owner.toLowerCase()}.github.io/${name}/`;
}
export const SITE_URL = siteOf(REPOSITORY);

/** Fields for every package that we publish. npm rejects provenance from a repository that the manifest doesn't name. */
export const ORIGIN = REPOSITORY ? { repository: { type: 'git', url: `git+${REPOSITORY}.git` } } : {};

/** Prints why the release cannot continue, and exits. */
export function refuse(reason) {
  console.error(reason);
  process.exit(1);
}
