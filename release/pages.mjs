// Adapts the documentation to a release, and its links to the package.
import { execFileSync } from 'node:child_process';
import { posix } from 'node:path';
import { PROJECT, ROOT, read, SITE_URL } from './project.mjs';

const LINK = /(!?)\[([^\]]+)\]\((?!\w+:)([^)#\s]+)([^)]*)\)/g;

/**
 * Returns `text` as it must read once the current version is on npm. Each note about npm, and each step that builds from
 * source, has to be a line of its own.
 */
export function asPublished(text) {
  return text
    .replace(/(?<=\]\()docs\/README\.md(?=\))/g, (contents) => SITE_URL ?? contents)
    .replace(
      /^(holdfast is not on npm yet|First \[?build the tarball|Use the URL of holdfast's repository).*/gm,
      'holdfast comes with a prebuilt addon, so it needs no compiler.',
    )
    .replace(/(?<=install )git\+\S+/g, 'holdfast')
    .replace(/\.\.\/holdfast\/build\/npm\/\S+\.tgz/g, 'holdfast')
    .replace(/(?<=install |PACKAGE=)(\.\/holdfast-|holdfast@)\d[\w.-]+/g, `holdfast@${PROJECT.version}`)
    .replace(/(?<=\bholdfast[-:])\d+\.\d+\.\d+(-rc\.\d+)?/g, PROJECT.version);
}

/** Returns the pages and deployment files that `asPublished` would change. */
export function outdatedFiles() {
  const args = [
    'grep',
    '-lI',
    'holdfast',
    '--',
    'README.md',
    'docs',
    'deploy',
    'examples/service/Dockerfile',
  ];
  const paths = execFileSync('git', args, { cwd: ROOT, encoding: 'utf8' }).trim().split('\n');
  return paths.filter((path) => asPublished(read(path)) !== read(path));
}

/**
 * Points the links of `page` that would be dead in the package at `ref` in `repository`. Without a repository, such a
 * link becomes text that names the file. `packaged` lists the paths that relative links can still reach.
 */
export function relink(markdown, { page, packaged, repository, ref }) {
  // npmjs.com shows the README without the files around it.
  const reachable = repository && page === 'README.md' ? [] : packaged;
  return markdown.replace(LINK, (whole, image, text, target, anchor) => {
    const path = posix.join(posix.dirname(page), target);
    if (reachable.includes(path)) return whole;
    if (repository)
      return `${image}[${text}](${repository}/${image ? 'raw' : 'blob'}/${ref}/${path}${anchor})`;
    const place = `\`${path}\` in the repository`;
    return text.replaceAll('`', '') === path ? place : `${text} (${place})`;
  });
}
