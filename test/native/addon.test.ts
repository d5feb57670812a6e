/** What the built package loads, and what a program sees where the addon is missing or damaged. */
import { spawnSync } from 'node:child_process';
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { ROOT } from '../support/markdown.ts';

const { platform, arch } = process;
const PACKAGE_IMPORT = /(?:^import [^"]*|\bimport\()"(?!\.|node:)([^"]+)"/gm;

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'holdfast-addon-'));
  cpSync(join(ROOT, 'dist'), join(folder, 'dist'), { recursive: true });
  writeFileSync(join(folder, 'package.json'), '{ "type": "module" }');
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

/** Runs a program in the folder of the copy, and returns what it prints. */
function run(program: string): string {
  const args = ['--input-type=module', '-e', program];
  const { stdout, stderr } = spawnSync(process.execPath, args, { cwd: folder, encoding: 'utf8' });
  return stdout + stderr;
}

/** Returns the file of the copy that the bundler has put the code of `source` into. */
function fileWith(source: string): string {
  const map = readdirSync(join(folder, 'dist'), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.js.map'))
    .map((name) => join(folder, 'dist', name))
    .find((path) => readFileSync(path, 'utf8').includes(`/${source}"`));
  if (map === undefined) throw new Error(`no source map in dist/ names ${source}`);
  return map.replace(/\.map$/, '');
}

test('the built package imports only Node.js and its declared dependencies', () => {
  const { dependencies, peerDependencies } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
  const imported = readdirSync(join(folder, 'dist'), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.js'))
    .flatMap((name) => [...readFileSync(join(folder, 'dist', name), 'utf8').matchAll(PACKAGE_IMPORT)])
    .map(([, name = '']) => name);
  expect(imported).toContain('ioredis');
  expect(imported.filter((name) => !(name in dependencies || name in peerDependencies))).toEqual([]);
});

test('an error names the platform without an addon, and says how to build one', () => {
  const printed = run("import './dist/index.js';");
  expect(printed).toContain(`Error: holdfast has no prebuilt addon for ${platform}-${arch}`);
  expect(printed).toContain('"npm run package" in a checkout');
});

test('without an addon, the command line prints only the message', () => {
  const { status, stderr } = spawnSync(process.execPath, [join(folder, 'dist/cli/main.js'), 'status'], {
    encoding: 'utf8',
  });
  expect(stderr).toMatch(/^holdfast has no prebuilt addon for .*\n$/);
  expect(status).toBe(1);
});

test.runIf(platform === 'linux')('an error contains the reason why the addon does not load', () => {
  mkdirSync(join(folder, 'build'));
  const file = join(folder, 'build', `holdfast.linux-${arch}-gnu.node`);
  writeFileSync(file, 'no ELF file');
  expect(run("import './dist/index.js';")).toContain(
    `the holdfast addon failed to load: ${file}: file too short`,
  );
});

test('a keyspace loads no code of clusters, clients and thread pools', () => {
  symlinkSync(join(ROOT, 'build'), join(folder, 'build'));
  // There is no `node_modules` either.
  for (const source of [
    'cluster/app/peer',
    'resp-server/endpoint/server',
    'resp-server/reference/catalog',
    'rdb/tools/tasks',
  ]) {
    rmSync(fileWith(`src/${source}.ts`), { force: true });
  }
  const program = "import { Keyspace } from './dist/index.js'; console.log(new Keyspace().dbsize());";
  expect(run(program)).toBe('0\n');
});
