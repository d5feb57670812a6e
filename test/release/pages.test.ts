/** What users read after `npm version` has run `release/version.mjs`, here in a copy of the checkout. */
import { execFileSync } from 'node:child_process';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { temporaryDirectory } from '../support/cluster.ts';
import { blocksOf, ROOT, readPages } from '../support/markdown.ts';

const USER_PAGE = /^(docs\/)?README|^docs\/(start|deploy|guides|operations|reference)\//;
/** The only section that may ask for a compiler. */
const FROM_SOURCE = /^## Build from source\n.*?(?=^## )/ms;
const NEEDS_A_BUILD =
  /^.*(not on npm|needs? Rust|Rust 1\.|rustup|FROM rust|cargo |npm run package|build\/npm|\d\.tgz|tarball\.Dockerfile|md#build-from-source).*/gm;

const DOCKERFILES = ['deploy/docker/Dockerfile', 'examples/service/Dockerfile'];

const pages = readPages().filter(({ path }) => USER_PAGE.test(path));
const copy = temporaryDirectory();
const run = (line: string) => execFileSync('sh', ['-c', line], { cwd: copy.path, encoding: 'utf8' });
const released = (path: string) => readFileSync(join(copy.path, path), 'utf8');

beforeAll(() => {
  for (const path of ['README.md', 'docs', 'deploy', 'release', ...DOCKERFILES])
    cpSync(join(ROOT, path), join(copy.path, path), { recursive: true });
  // From the first release on, the checkout's README already links to the real site.
  const readme = released('README.md').replace(/\[Docs\]\([^)]*\)/, '[Docs](docs/README.md)');
  writeFileSync(join(copy.path, 'README.md'), readme);
  writeFileSync(join(copy.path, 'package.json'), '{ "version": "90.1.0", "repository": "Owner/name" }');
  run('git init --quiet && git add . && node release/version.mjs');
});
afterAll(copy.remove);

test('the README leads with npm install, and links to the site', () => {
  const [introduction = ''] = released('README.md').split('\n## ');
  expect(blocksOf(introduction)[0]?.text).toBe('npm install holdfast\n');
  expect(introduction).toContain('](https://owner.github.io/name/)');
});

test.each(pages)('no recipe in $path needs Rust', ({ path }) => {
  expect(released(path).replace(FROM_SOURCE, '').match(NEEDS_A_BUILD)).toBeNull();
});

test.each(DOCKERFILES)('%s installs the released version', (path) => {
  expect(released(path)).toContain('ARG PACKAGE=holdfast@90.1.0');
});

test('a second run changes nothing, so the release check passes', () => {
  expect(run('git add . && node release/version.mjs && git diff')).toBe('');
});

test("until the release, no page installs the name from npm, where it may be a stranger's", () => {
  if (!pages.some(({ text }) => text.includes('not on npm yet'))) return;
  for (const { path, text } of pages) expect(text, path).not.toMatch(/npm (i|install) holdfast(?![\w.-])/);
});
