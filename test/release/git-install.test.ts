/** `npm install` from a git URL, in a project outside the checkout. It installs the last commit, not the working tree. */
import { execFile } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { beforeAll, expect, test } from 'vitest';
import { PROBLEM_NAMES, pageOf } from '../../dist/status/problems.js';
import { temporaryDirectory } from '../support/cluster.ts';
import { ROOT } from '../support/markdown.ts';

const BUILD_MS = 3_600_000;

/** A store with a log also needs the files of the worker threads. */
const USE = `
  const store = await open({ dir: 'data' });
  console.log(await store.incr('n'));
  await store.close();`;

let project = '';
let installed = '';

async function run(cwd: string, program: string, ...args: string[]): Promise<string> {
  return (await promisify(execFile)(program, args, { cwd })).stdout.trim();
}

const pathsIn = (value: object | string): string[] =>
  typeof value === 'string' ? [value] : Object.values(value).flatMap(pathsIn);

beforeAll(async () => {
  const dir = temporaryDirectory();
  project = dir.path;
  installed = join(project, 'node_modules/holdfast');
  writeFileSync(join(project, 'package.json'), '{ "private": true }');
  const url = `git+${pathToFileURL(ROOT).href}#${await run(ROOT, 'git', 'rev-parse', 'HEAD')}`;
  await run(project, 'npm', 'install', '--no-audit', '--prefer-offline', url);
  return dir.remove;
}, BUILD_MS);

test('a store opens through import and through require, and the command runs', async () => {
  const evaluate = (code: string) => run(project, process.execPath, '-e', code);
  expect(await evaluate(`import { open } from 'holdfast'; ${USE}`)).toBe('1');
  expect(await evaluate(`const { open } = require('holdfast'); (async () => { ${USE} })()`)).toBe('2');
  expect(await run(project, 'node_modules/.bin/holdfast', '--version')).toMatch(/^\d+\.\d+\.\d+/);
});

test('the package has each file that its manifest or its console names', () => {
  const { bin, exports, typesVersions } = JSON.parse(readFileSync(join(installed, 'package.json'), 'utf8'));
  const pages = PROBLEM_NAMES.map((name) => pageOf(name).split('#')[0] ?? '');
  const named = [...pathsIn([bin, exports, typesVersions]), ...pages, 'dist/console/page/index.html'];
  expect(named.filter((path) => !existsSync(join(installed, path)))).toEqual([]);
});

test('the addon has no parts of the simulator', async () => {
  const [name = ''] = readdirSync(join(installed, 'build'));
  const names = await run(
    join(installed, 'build'),
    process.execPath,
    '-p',
    `Object.keys(require('./${name}')).join()`,
  );
  expect(names).toContain('logsOpen');
  expect(names).not.toContain('steppedLogsOpen');
});

test('the package has no sources, tests or other builds', () => {
  const shipped = ['CHANGELOG.md', 'LICENSE', 'README.md', 'build', 'dist', 'docs', 'package.json'];
  expect(readdirSync(installed).sort()).toEqual(shipped);
  expect(readdirSync(join(installed, 'build'))).toEqual([expect.stringMatching(/^holdfast\..+\.node$/)]);
});
