/** The tarball of `npm run package` in a new project, with each package manager. Its dependencies come from the registry. */
import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { beforeAll, expect, test } from 'vitest';
import { temporaryDirectory } from '../support/cluster.js';
import { ROOT } from '../support/markdown.js';

const TIMEOUT_MS = 180_000;
const OUT = join(ROOT, 'build', 'npm');
const installed = (name: string) => join(import.meta.dirname, 'node_modules', '.bin', name);

/** A store with a log also needs the files of the worker threads. */
const PROGRAM = `
  const store = await require('holdfast').open({ dir: 'data' });
  process.stdout.write(String(await store.incr('n')));
  await store.close();`;

async function run(cwd: string, program: string, ...args: string[]): Promise<string> {
  return (await promisify(execFile)(program, args, { cwd, timeout: TIMEOUT_MS })).stdout.trim();
}

let tarball = '';
let registry = '';
beforeAll(async () => {
  tarball = join(OUT, await run(ROOT, process.execPath, 'release/package.mjs'));
  registry = `--registry=${await run(ROOT, 'npm', 'config', 'get', 'registry')}`;
}, TIMEOUT_MS);

test('the tarball names no other package of ours, and has the licenses of the addon', () => {
  const read = (name: string) => readFileSync(join(OUT, 'holdfast', name), 'utf8');
  expect(read('package.json')).not.toContain('@holdfast/');
  expect(read('LICENSE')).toContain('Lua.org, PUC-Rio');
});

test.each([
  ['npm', 'npm', ['install', '--no-audit', '--prefer-offline']],
  ['pnpm', installed('pnpm'), ['add', '--store-dir=store']],
  ['Yarn', installed('yarn'), ['add', '--cache-folder=cache']],
])('%s installs the tarball, and a store opens', { timeout: TIMEOUT_MS }, async (_, manager, args) => {
  using project = temporaryDirectory();
  writeFileSync(join(project.path, 'package.json'), '{ "private": true }');
  await run(project.path, manager, ...args, registry, tarball);
  expect(await run(project.path, process.execPath, '-e', `(async () => {${PROGRAM}})()`)).toBe('1');
  expect(await run(project.path, 'node_modules/.bin/holdfast', '--version')).toMatch(/^\d+\.\d+\.\d+/);
});
