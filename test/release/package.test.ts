/** The tarballs to publish. `test/libraries/installation.test.ts` installs the tarball that contains the addon. */
import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { gzipSync } from 'node:zlib';
import { build } from 'esbuild';
import { beforeAll, expect, test, vi } from 'vitest';
import { PROBLEM_NAMES, pageOf } from '../../dist/status/problems.js';
import { ROOT } from '../support/markdown.ts';

const OUT = join(ROOT, 'build', 'npm');
const MAIN = join(OUT, 'holdfast');
const PAGE_BYTES_MAX = 65_000;
const TARBALL_BYTES_MAX = 1100 * 1024;

/** The modules for Jest, to which no `import` and no plain `require` leads. File tracers must find all others. */
const STARTED = ['testing/ioredis-mock/client.js', 'testing/realm/index.js', 'testing/set-up/runners.js'].map(
  (path) => `dist/${path}`,
);

vi.setConfig({ testTimeout: 120_000 });

const env = { ...process.env, GITHUB_SERVER_URL: 'https://git.example', GITHUB_REPOSITORY: 'owner/name' };
const run = (program: string, ...args: string[]) =>
  execFileSync(program, args, { cwd: ROOT, env, encoding: 'utf8' }).trim();
const read = (path: string) => readFileSync(join(MAIN, path), 'utf8');
const manifestOf = () => JSON.parse(read('package.json'));
const leavesOf = (value: object | string): string[] =>
  typeof value === 'string' ? [value] : Object.values(value).flatMap(leavesOf);

let [tarball, addon] = ['', ''];
/** The files in the tarball, and those among them that package.json names. */
let [paths, entries]: [string[], string[]] = [[], []];

beforeAll(() => {
  const names = run(process.execPath, 'release/package.mjs', '--split').split('\n');
  tarball = join(OUT, names.find((name) => /^holdfast-\d/.test(name)) ?? '');
  addon = join(OUT, names.find((name) => name.startsWith('holdfast-native-')) ?? '');
  paths = run('tar', 'tf', tarball)
    .replace(/^package\//gm, '')
    .split('\n')
    .sort();
  const { bin, exports, types, typesVersions } = manifestOf();
  entries = [...new Set(leavesOf([bin, exports, types, typesVersions]).map((path) => join(path)))];
}, 600_000);

test('the tarball is small, and has only code, types, licenses and a few pages', () => {
  expect(statSync(tarball).size).toBeLessThan(TARBALL_BYTES_MAX);
  expect(paths.filter((path) => !/^dist\/.*\.(c?js|d\.c?ts)$/.test(path))).toEqual([
    'CHANGELOG.md',
    'LICENSE',
    'README.md',
    'dist/LICENSES.txt',
    'dist/console/page/icon.svg',
    'dist/console/page/index.html',
    'dist/console/page/main.css',
    'docs/deploy/identical-processes.md',
    'docs/deploy/named-peers.md',
    'docs/deploy/one-machine.md',
    'docs/guides/light-clients.md',
    'docs/guides/partial-replication.md',
    'docs/operations/failures.md',
    'docs/operations/monitoring.md',
    'docs/operations/recovery.md',
    'docs/reference/deployment.md',
    'docs/start/drop-redis.md',
    'docs/start/installation.md',
    'package.json',
  ]);
  // The console serves these sections of the documentation from the installed package.
  for (const section of PROBLEM_NAMES.map(pageOf)) expect(paths).toContain(section.split('#')[0]);
});

test('the JavaScript files are those that a bundler reaches from the entry points', async () => {
  const { metafile } = await build({
    absWorkingDir: MAIN,
    entryPoints: [...entries.filter((path) => path.endsWith('js')), ...STARTED].map((path) => `./${path}`),
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    packages: 'external',
    metafile: true,
    write: false,
    outdir: 'unused',
    outExtension: { '.js': '.out' },
    entryNames: '[dir]/[name]-[hash]',
    logLevel: 'error',
  });
  const reached = [...Object.keys(metafile.inputs), 'dist/console/page/main.js'];
  expect(paths.filter((path) => path.endsWith('js'))).toEqual(reached.sort());
});

test('file tracers are told of each file and package that is loaded by a computed path', () => {
  const traced = read('dist/traced-files.js');
  const help = PROBLEM_NAMES.map((name) => pageOf(name).split('#')[0] ?? '');
  for (const path of [...paths.filter((path) => path.startsWith('dist/console/page/')), ...help])
    expect(traced).toContain(`${path.replace(/^dist/, '')}", import.meta.url)`);
  const addons = readdirSync(join(OUT, 'platforms')).flatMap((platform) => [
    `@holdfast/native-${platform}`,
    `../build/holdfast.${platform}.node`,
  ]);
  for (const name of [...Object.keys(manifestOf().dependencies), ...addons])
    expect(traced).toContain(`require("${name}")`);
  expect(traced).toMatch(/require\(`\.\/\.\.\/build\/holdfast\.\$\{\w+}\.node`\)/);
});

test('the type files are those that the compiler reaches, and need no package that a user lacks', () => {
  const flags = ['--ignoreConfig', '--noEmit', '--listFiles', '--module', 'nodenext'];
  const roots = entries.filter((path) => path.endsWith('ts')).map((path) => join(MAIN, path));
  const listed = run(process.execPath, 'node_modules/typescript/bin/tsc', ...flags, ...roots).split('\n');
  const reached = listed.map((path) => relative(MAIN, path)).filter((path) => path.startsWith('dist/'));
  const types = paths.filter((path) => path.endsWith('ts'));
  expect(types).toEqual(reached.sort());

  const imports = types.flatMap((path) => [...read(path).matchAll(/^\w.* from '(?!\.|node:)(.*)'/gm)]);
  expect(new Set(imports.map(([, name]) => name))).toEqual(new Set(['ioredis']));
  expect(read(manifestOf().exports['./testing/ioredis-mock'].require.types)).toContain('export { default }');
});

test('the package depends only on piscina and on its addons', () => {
  const manifest = manifestOf();
  for (const field of ['private', 'scripts', 'devDependencies']) expect(manifest).not.toHaveProperty(field);
  expect(Object.keys(manifest.dependencies)).toEqual(['piscina']);
  const built = readdirSync(join(OUT, 'platforms')).filter((platform) =>
    existsSync(join(ROOT, 'build', `holdfast.${platform}.node`)),
  );
  expect(manifest.optionalDependencies).toEqual(
    Object.fromEntries(built.map((platform) => [`@holdfast/native-${platform}`, manifest.version])),
  );
});

test('each bundled library comes with its license', () => {
  // The bundler begins the code of each module with a comment that has its path.
  const code = paths.filter((path) => path.endsWith('.js')).map(read);
  const sources = code.flatMap((text) => [...text.matchAll(/^\/\/ \S*node_modules\/((?:@.+?\/)?.+?)\//gm)]);
  const bundled = new Set(sources.map(([, name]) => name));
  expect([...bundled]).toEqual(expect.arrayContaining(['cli-table3', 'commander', 'log-update']));
  const notices = read('dist/LICENSES.txt');
  for (const name of bundled) expect(notices).toMatch(new RegExp(`^${name} \\d`, 'm'));
  expect(notices).toContain('TJ Holowaychuk');

  for (const holder of ['Jason Miller', 'Leon Sorokin'])
    expect(read('dist/console/page/main.js')).toContain(holder);
  const licenses = run('tar', 'xOf', addon, 'package/LICENSE');
  for (const holder of ['Lua.org, PUC-Rio', 'Microsoft Corporation']) expect(licenses).toContain(holder);
});

test('the page of the console is small', () => {
  const page = paths.filter((path) => path.startsWith('dist/console/page/')).map(read);
  expect(page).toHaveLength(4);
  expect(gzipSync(page.join('')).length).toBeLessThan(PAGE_BYTES_MAX);
});

test('the links and the picture of the README work on npm', () => {
  const { repository, version } = manifestOf();
  const address = repository.url.replace(/^git\+|\.git$/g, '');
  const targetsOf = (text: string) => text.match(/(?<=\]\()[^)#][^)]*/g) ?? [];
  const targets = targetsOf(read('README.md'));
  const absolute = targetsOf(readFileSync(join(ROOT, 'README.md'), 'utf8')).map(
    (target) =>
      new URL(target, `${address}/${/\.(png|svg)$/.test(target) ? 'raw' : 'blob'}/v${version}/`).href,
  );
  expect(absolute).toEqual(expect.arrayContaining(targets.filter((url) => !url.includes('.github.io/'))));
  expect(targets).toContain(`${address}/raw/v${version}/docs/console.png`);
  expect(read('README.md')).not.toContain('` in the repository');
});

test('the pages install holdfast from npm', () => {
  for (const path of paths.filter((path) => path.endsWith('.md')))
    expect(read(path), path).not.toMatch(/not\s+on\s+npm|\.\.\/holdfast\/build/);
  expect(read('README.md')).toContain('npm install holdfast');
});

test('an addon names the repository, as provenance requires', () => {
  const { repository } = JSON.parse(run('tar', 'xOf', addon, 'package/package.json'));
  expect(repository.url).toBe(manifestOf().repository.url);
});

test('no link of a page leads to a file that the package lacks', () => {
  const links = paths
    .filter((path) => path.endsWith('.md'))
    .flatMap((path) => {
      const targets = read(path).matchAll(/\]\((?!\w+:)([^)#\s]+)/g);
      return [...targets].map(([, target = '']) => join(dirname(path), target));
    });
  expect(links.length).toBeGreaterThan(10);
  expect(links.filter((path) => !paths.includes(path))).toEqual([]);
});
