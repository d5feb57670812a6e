// `node release/check.mjs TAG` lists the steps of the release checklist that the checkout still needs for that tag.
import { spawnSync } from 'node:child_process';
import { outdatedFiles } from './pages.mjs';
import { PROJECT, REPOSITORY, ROOT, read, refuse, WORKFLOW_REPOSITORY } from './project.mjs';

const tag = process.argv[2];
if (tag === undefined || tag.startsWith('-')) refuse('usage: node release/check.mjs TAG');
const { version } = PROJECT;
const [stable, candidate] = version.split('-');

/** Whether the version has a frozen recording that equals the current one. golden.test.ts checks both against the code. */
function isFrozen() {
  const folders = ['current', version].map((name) => `test/release/versions/golden/${name}`);
  return spawnSync('git', ['diff', '--no-index', '--quiet', ...folders], { cwd: ROOT }).status === 0;
}

function* problems() {
  if (tag !== `v${version}`) yield `the tag is ${tag}, but the version in package.json requires v${version}`;
  if (!/^\d+\.\d+\.\d+(-rc\.\d+)?$/.test(version)) yield 'the version must look like 1.2.3 or 1.2.3-rc.1';
  if (WORKFLOW_REPOSITORY && WORKFLOW_REPOSITORY !== REPOSITORY)
    yield `npm would reject the provenance: set "repository" in package.json to ${WORKFLOW_REPOSITORY}`;
  const outdated = outdatedFiles();
  if (outdated.length > 0) yield `run "npm run version" to update ${outdated.join(', ')}`;
  if (!candidate && !isFrozen())
    yield `the current formats are not frozen as ${version}: run "npm run formats -- --freeze"`;

  const [, heading, note] = /^## (\S+)(.*)/m.exec(read('CHANGELOG.md')) ?? [];
  if (heading !== stable) yield `CHANGELOG.md must start with a section for ${stable}`;
  else if (!candidate && note.includes('unreleased')) yield `CHANGELOG.md still calls ${stable} unreleased`;
  else if (candidate && !note.startsWith(' (unreleased'))
    yield `for a release candidate, keep "## ${stable} (unreleased)" in CHANGELOG.md`;
}

const found = [...problems()];
if (found.length > 0) refuse([`${tag} is not ready:`, ...found].join('\n- '));
console.log(`${tag} is ready.`);
