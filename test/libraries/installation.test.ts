/**
 * The tarball of `npm run package` in a new project, with each package manager and each runtime.
 * Its dependencies come from the registry.
 */
import { execFile } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { beforeAll, describe, expect, test } from 'vitest';
import { has } from '../support/capabilities.ts';
import { temporaryDirectory } from '../support/cluster.ts';
import { IS_LONG, variants } from '../support/effort.ts';
import { ROOT, typeErrorsOf } from '../support/markdown.ts';

const TIMEOUT_MS = 300_000;
const NPM_INSTALL = ['install', '--no-audit', '--prefer-offline'];
const installed = (name: string) => join(import.meta.dirname, 'node_modules', '.bin', name);
/** `.bin/pnpm` is a placeholder for the binary, which pnpm's install script would put there. */
const PNPM = join(import.meta.dirname, 'node_modules/pnpm/bin/pnpm.mjs');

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
  // `package.test.ts` may be packing into the default folder at the same time.
  const out = temporaryDirectory();
  tarball = join(out.path, await run(ROOT, process.execPath, 'release/package.mjs', '--out', out.path));
  registry = `--registry=${await run(ROOT, 'npm', 'config', 'get', 'registry')}`;
  return out.remove;
}, TIMEOUT_MS);

test('the tarball names no other package of ours, and has the licenses of the addon', async () => {
  const read = (name: string) => run(ROOT, 'tar', 'xzOf', tarball, `package/${name}`);
  expect(await read('package.json')).not.toContain('@holdfast/');
  expect(await read('README.md')).not.toContain('](docs/console.png)');
  expect(await read('LICENSE')).toContain('Lua.org, PUC-Rio');
});

/** Returns a new project in which `manager` has installed the tarball. */
async function projectOf(manager: string, ...args: string[]) {
  const project = temporaryDirectory();
  writeFileSync(join(project.path, 'package.json'), '{ "private": true }');
  await run(project.path, manager, ...args, registry, tarball);
  return project;
}

/** Returns the packages that npm has installed, except for the optional one of piscina, which sets priorities of threads. */
function packagesIn(project: string): string[] {
  const { packages } = JSON.parse(readFileSync(join(project, 'node_modules/.package-lock.json'), 'utf8'));
  const names = Object.keys(packages).map((path) => path.replace('node_modules/', ''));
  return names.filter((name) => !name.startsWith('@napi-rs/nice'));
}

for (const [name, manager, args] of variants(
  [
    ['npm', 'npm', NPM_INSTALL],
    ['pnpm', process.execPath, [PNPM, 'add', '--store-dir=store']],
  ],
  [
    ['Yarn', installed('yarn'), ['add', '--cache-folder=cache']],
    ['Bun', 'bun', ['add', '--cache-dir=cache']],
  ],
)) {
  test.skipIf(name === 'Bun' && !has('bun'))(
    `${name} installs the tarball, and a store opens`,
    { timeout: TIMEOUT_MS },
    async () => {
      using project = await projectOf(manager, ...args);
      expect(await run(project.path, process.execPath, '-e', `(async () => {${PROGRAM}})()`)).toBe('1');
      expect(await run(project.path, 'node_modules/.bin/holdfast', '--version')).toMatch(/^\d+\.\d+\.\d+/);
      if (name === 'npm') expect(packagesIn(project.path)).toEqual(['holdfast', 'piscina']);
    },
  );
}

/** Uses each feature that needs ioredis, and prints its result or error. */
const WITH_IOREDIS = `
  import { open } from 'holdfast';
  import { createRedis, redisOptions } from 'holdfast/ioredis';
  import { Redis as Nested } from 'ioredis-5';
  const store = await open({ resp: { port: 0 } });
  const features = [
    async () => new Nested(redisOptions(store)).incr('a'),
    async () => createRedis(store, { db: 1 }).duplicate().incr('b'),
    async () => (await open({ redis: 'redis://127.0.0.1:' + store.respAddress?.port })).incr('c'),
    async () => new (await import('holdfast/testing/ioredis-mock')).Redis().incr('d'),
  ];
  for (const use of features) console.log(await use().then(String, (error) => error.code + ' ' + error.message));
  process.exit();`;

describe('a project with old versions of the optional packages', { timeout: TIMEOUT_MS }, () => {
  let path = '';
  const evaluate = async (code: string) =>
    (await run(path, process.execPath, '--input-type=module', '-e', code)).split('\n');
  const link = (name: string, target: string) => {
    rmSync(join(path, 'node_modules', name), { recursive: true, force: true });
    symlinkSync(join(ROOT, target), join(path, 'node_modules', name));
  };

  beforeAll(async () => {
    const project = temporaryDirectory();
    path = project.path;
    // The real SDK has 100 packages, and holdfast must refuse it without loading it.
    mkdirSync(join(path, 'sdk'));
    writeFileSync(join(path, 'sdk/package.json'), '{ "name": "@aws-sdk/client-s3", "version": "3.99.0" }');
    writeFileSync(join(path, 'sdk/index.js'), '');
    const dependencies = { ioredis: '4.31.0', '@aws-sdk/client-s3': 'file:sdk' };
    writeFileSync(join(path, 'package.json'), JSON.stringify({ type: 'module', dependencies }));
    await run(path, 'npm', ...NPM_INSTALL, registry, tarball);
    link('ioredis-5', 'test/libraries/node_modules/ioredis-5');
    link('@types', 'node_modules/@types');
    return () => project.remove();
  }, TIMEOUT_MS);

  test('refuses a bucket if the SDK has no conditional writes', async () => {
    const code = `import { open } from 'holdfast';
      await open({ backup: { archive: 's3://backups' } }).catch(({ code, message }) => console.log(code, message));`;
    expect(await evaluate(code)).toEqual([
      'NEEDS_PACKAGE the archive s3://backups needs @aws-sdk/client-s3 3.729.0 or later, but found 3.99.0: npm install @aws-sdk/client-s3@latest',
    ]);
  });

  test('refuses only the features that would use ioredis 4, and runs them all on 5.0.0', async () => {
    const refusals = ['createRedis', 'connecting to Redis', 'holdfast/testing/ioredis-mock'].map(
      (feature) =>
        `NEEDS_PACKAGE ${feature} needs ioredis 5.0.0 or later, but found 4.31.0: npm install ioredis@latest`,
    );
    expect(await evaluate(WITH_IOREDIS)).toEqual(['1', ...refusals]);
    link('ioredis', 'node_modules/ioredis-oldest');
    expect(await evaluate(WITH_IOREDIS)).toEqual(['1', '1', '1', '1']);
    const text = `${WITH_IOREDIS}\n// @ts-expect-error: the client has types.\ncreateRedis(store).misspelled();`;
    expect(typeErrorsOf(path, [{ place: 'main', text }])).toEqual({ status: 0, stdout: '' });
  });
});

/** Returns a project with the short suite, as the release workflow installs it. */
async function installedSuite() {
  const project = temporaryDirectory();
  await run(ROOT, process.execPath, 'test/release/short/install.mjs', project.path, tarball, registry);
  return project;
}

/** Like {@link installedSuite}, but links the test runners and Redis clients, because installing them takes a minute. */
async function linkedSuite() {
  const project = await projectOf('npm', ...NPM_INSTALL);
  cpSync(join(ROOT, 'test/release/short'), project.path, { recursive: true });
  for (const name of ['ioredis', 'redis', 'jest', 'vitest']) {
    const owner = name === 'vitest' ? ROOT : import.meta.dirname;
    symlinkSync(join(owner, 'node_modules', name), join(project.path, 'node_modules', name));
  }
  return project;
}

describe('the installed package', { timeout: TIMEOUT_MS }, () => {
  let path = '';
  beforeAll(async () => {
    const project = await (IS_LONG ? installedSuite() : linkedSuite());
    path = project.path;
    return () => project.remove();
  }, TIMEOUT_MS);

  test('passes the short suite', async () => {
    const printed = await run(path, process.execPath, 'main.mjs');
    expect(printed).toMatch(/passed: a cluster.*passed: Jest.*passed: Vitest.*killed processes$/s);
  });

  test.runIf(has('bun'))('passes the checks of stores on Bun', async () => {
    expect(await run(path, 'bun', 'main.mjs', 'stores')).toMatch(/passed: a cluster$/);
  });

  test.skipIf(!has('deno'))('refuses Deno at the import', async () => {
    await expect(run(path, 'deno', 'run', '--allow-all', 'main.mjs', 'stores')).rejects.toMatchObject({
      stdout: '',
      stderr: expect.stringContaining('holdfast does not support Deno'),
    });
  });
});
