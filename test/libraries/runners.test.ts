/** The set-up files of `holdfast/testing` in the real test runners, with each version of ioredis and node-redis. */
import { execFile, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { temporaryDirectory } from '../support/cluster.ts';
import { IS_LONG } from '../support/effort.ts';
import { ROOT } from '../support/markdown.ts';

/** A runner that does not exit by itself is killed after this time. */
const TIMEOUT_MS = 100_000;
/** The tests of `isolation` in two files, and those of `clients` in one. */
const [ISOLATION_TESTS, CLIENT_TESTS] = [4, 20];
const ALL_TESTS = ISOLATION_TESTS + CLIENT_TESTS;
const JEST = 'node_modules/jest/bin/jest.js';
const MOCHA = 'node_modules/mocha/bin/mocha.js';
const VITEST = join(ROOT, 'node_modules/vitest/vitest.mjs');

const project = temporaryDirectory();
const write = (name: string, text: string) => writeFileSync(join(project.path, name), text);

/** The package is a copy, because runners transform a linked package as if it were code of the user. */
beforeAll(() => {
  const [libraries, modules] = [
    join(import.meta.dirname, 'node_modules'),
    join(project.path, 'node_modules'),
  ];
  cpSync(join(import.meta.dirname, 'fixtures/runners'), project.path, { recursive: true });
  mkdirSync(modules);
  for (const name of readdirSync(libraries)) symlinkSync(join(libraries, name), join(modules, name));
  const filter = (path: string) => !/\.(map|ts)$/.test(path);
  for (const name of ['package.json', 'dist'])
    cpSync(join(ROOT, name), join(modules, 'holdfast', name), { recursive: true, filter });
  symlinkSync(join(ROOT, 'build'), join(modules, 'holdfast/build'));
  mkdirSync(join(modules, 'holdfast/node_modules'));
  symlinkSync(join(ROOT, 'node_modules/piscina'), join(modules, 'holdfast/node_modules/piscina'));
  write('package.json', '{ "private": true }');
  for (const runner of ['jest', 'vitest', 'mocha', 'node-test']) {
    for (const [file, part] of Object.entries({ a: 'isolation', b: 'isolation', c: 'clients' }))
      write(`${file}.${runner}.test.cjs`, `require('./suite.cjs').${part}(require('./${runner}.cjs'));`);
  }
});
afterAll(() => project.remove());

/** Without the variables of the Vitest that runs this file. */
const ENV = { PATH: process.env.PATH, NO_COLOR: '1', REDIS_URL: 'redis://cache.invalid:6400' };

/** Runs Node.js in the project. */
function node(...args: string[]): Promise<{ exit: unknown; output: string }> {
  return new Promise((resolve) => {
    const options = { cwd: project.path, env: ENV, timeout: TIMEOUT_MS, killSignal: 'SIGKILL' } as const;
    execFile(process.execPath, args, options, (error, stdout, stderr) =>
      resolve({ exit: error?.signal ?? error?.code ?? 0, output: stdout + stderr }),
    );
  });
}

function jest(setUpFile: string, files: string): string[] {
  const config = {
    setupFiles: [setUpFile, './further.cjs'],
    testRegex: `${files}\\.jest\\.test\\.cjs$`,
    testTimeout: TIMEOUT_MS,
    cacheDirectory: join(project.path, '.cache'),
    // The links in node_modules lead out of the project.
    transformIgnorePatterns: ['/node_modules/'],
  };
  return [JEST, '--runInBand', '--config', JSON.stringify(config)];
}

function vitest(files: string, options: object): string[] {
  const setupFiles = ['holdfast/testing/vitest', './further.cjs'];
  const include = [`${files}.vitest.test.cjs`];
  const config = { setupFiles, include, globals: true, maxWorkers: 1, testTimeout: TIMEOUT_MS, ...options };
  write('vitest.config.mjs', `export default ${JSON.stringify({ cacheDir: '.cache', test: config })};`);
  return [VITEST, 'run'];
}

const REGISTER = ['--import=holdfast/testing/register', '--require', './further.cjs'];
const filesOf = (runner: string) => ['a', 'b', 'c'].map((file) => `${file}.${runner}.test.cjs`);

test.each([
  ['Jest', () => jest('holdfast/testing/jest', '[abc]'), `${ALL_TESTS} passed`],
  ['Vitest', () => vitest('[abc]', {}), `${ALL_TESTS} passed`],
  [
    'Vitest in a thread without isolation',
    () => vitest('[ab]', { pool: 'threads', isolate: false }),
    `${ISOLATION_TESTS} passed`,
  ],
  ['Mocha', () => [MOCHA, ...REGISTER, '--timeout', '0', ...filesOf('mocha')], `${ALL_TESTS} passing`],
  ['node:test', () => [...REGISTER, '--test', ...filesOf('node-test')], `pass ${ALL_TESTS}`],
])('%s passes without Redis, and exits by itself', { timeout: 2 * TIMEOUT_MS }, async (_, args, summary) => {
  const { exit, output } = await node(...args());
  expect(exit, output).toBe(0);
  expect(output).toContain(summary);
  expect(output).not.toMatch(/Unhandled error|Cannot log after/);
});

describe('between the files of one process', { timeout: 2 * TIMEOUT_MS }, () => {
  /** Writes two test files with the same text, and returns their names. */
  function writeTwice(name: string, text: string): string[] {
    const files = [1, 2].map((number) => `${name}-${number}.test.cjs`);
    for (const file of files) write(file, text);
    return files;
  }

  test.each([
    ['realm', 'values and errors belong to the running file', 14],
    ['ended-file', 'a store ends with its file, also without the set-up file', 2],
  ])('%s in Jest: %s', async (name, _, count) => {
    writeTwice(name, `require('./${name}.cjs');`);
    const config = {
      transform: {},
      testRegex: `/${name}-\\d`,
      testTimeout: TIMEOUT_MS,
      cacheDirectory: '.cache',
    };
    const { exit, output } = await node(JEST, '-i', '--config', JSON.stringify(config));
    expect(exit, output).toBe(0);
    expect(output).toContain(`${count} passed, ${count} total`);
  });

  test('Mocha keeps what the root hooks have done, and nothing else', async () => {
    const files = writeTwice('hooks', "require('./root-hooks.cjs').addTests();");
    const args = [MOCHA, ...REGISTER, '--require', './root-hooks.cjs', '--timeout', '0'];
    expect(await node(...args, ...files)).toEqual({ exit: 0, output: expect.stringContaining('2 passing') });
  });

  test.runIf(IS_LONG)('Mocha with --watch begins each run with an empty store', async () => {
    const [file = ''] = writeTwice('watched', "require('./root-hooks.cjs').addTests();");
    // Mocha would resolve the name of a package from its own folder, which is only linked into the project.
    write('register.cjs', "require('holdfast/testing/register');");
    const hooks = ['register', 'further', 'root-hooks'].map((name) => `--require=./${name}.cjs`);
    const args = [MOCHA, ...hooks, '--timeout', '0', file, '--watch', '--watch-files', file];
    const child = spawn(process.execPath, args, { cwd: project.path, env: ENV });
    onTestFinished(() => void child.kill('SIGKILL'));
    let output = '';
    child.stdout.on('data', (text) => (output += text));
    let runs = 0;
    for await (const line of createInterface(child.stderr)) {
      if (!line.includes('waiting for changes')) continue;
      if (++runs === 2) break;
      child.stdin.write('rs\n');
    }
    child.kill('SIGKILL');
    await once(child, 'close');
    expect(output.match(/\d+ (passing|failing)/g), output).toEqual(['1 passing', '1 passing']);
  });
});

test('the address in REDIS_HOST and REDIS_PORT leads to the store, also if it is set later', async () => {
  const program = `require('holdfast/testing/register');
    Object.assign(process.env, { REDIS_HOST: 'other.invalid', REDIS_PORT: '6500' });
    new (require('ioredis'))(6500, 'other.invalid', { retryStrategy: null }).ping().then(console.log);`;
  expect(await node('-e', program)).toEqual({ exit: 0, output: 'PONG\n' });
});

test.each(['nock', 'msw'])('no client reaches a real server while %s starts and stops', async (mock) => {
  expect(await node('http-mock.cjs', mock)).toEqual({ exit: 0, output: '8 writes\n' });
});

test('a data directory disturbs neither nodemon nor git', async () => {
  const cwd = join(project.path, 'watched');
  mkdirSync(join(cwd, 'data'), { recursive: true });
  // The application waits until nodemon watches. Its last file must cause the first restart, and no file of the store.
  const app = `process.stdin.once('data', async () => {
      await (await require('holdfast').open({ dir: 'data' })).close();
      require('node:fs').writeFileSync('data/last.json', '');
    });`;
  write('watched/app.js', app);
  const args = ['../node_modules/nodemon/bin/nodemon.js', '--verbose', '--no-stdin', 'app.js'];
  const env = { ...ENV, NO_UPDATE_NOTIFIER: '1' };
  const child = spawn(process.execPath, args, { cwd, env, detached: true });
  onTestFinished(() => void process.kill(-Number(child.pid), 'SIGKILL'));
  let output = '';
  child.stdout.on('data', (text) => (output += text));
  await expect.poll(() => output).toMatch(/watching \d+ file/);
  child.stdin.write('open\n');
  const reason = () => /restarting due to changes.*\n(.*)\n/.exec(output)?.[1];
  await expect.poll(reason).toBeDefined();
  expect(reason()).toContain('last.json');
  const git = (...args: string[]) => execFileSync('git', args, { cwd, env, encoding: 'utf8' });
  git('init', '--quiet');
  expect(git('status', '--porcelain')).toBe('?? app.js\n');
});

test('require and import return the same copy of the package', async () => {
  const program = "import('holdfast').then(({ Store }) => console.log(Store === require('holdfast').Store))";
  expect(await node('-e', program)).toEqual({ exit: 0, output: 'true\n' });
});

test('a set-up file refuses to hide the store of holdfast exec', async () => {
  const program = "process.env.HOLDFAST_EXEC = '1'; require('holdfast/testing/register')";
  expect(await node('-e', program)).toEqual({
    exit: 1,
    output: expect.stringContaining('remove the setup file'),
  });
});

test('without REDIS_URL, the set-up file sets it to an address of the store', async () => {
  const program = `process.env.REDIS_URL = '';
    require('holdfast/testing/register');
    require('./app.cjs').cache.set('url', process.env.REDIS_URL).then(() => {
      console.log(require('holdfast/testing').currentRedis().keys.get('url'));
      process.exit();
    });`;
  expect((await node('-e', program)).output).toContain('redis://127.0.0.1:6379');
});

test.each([
  ['register in Jest', () => jest('holdfast/testing/register', 'a'), "['holdfast/testing/jest']"],
  [
    'jest in Node.js',
    () => ['--require', 'holdfast/testing/jest', '-e', '0'],
    '--import=holdfast/testing/register',
  ],
  [
    'vitest in Node.js',
    () => ['--import', 'holdfast/testing/vitest', '-e', '0'],
    '--import=holdfast/testing/register',
  ],
])('the set-up file %s names the right line', { timeout: 2 * TIMEOUT_MS }, async (_, args, line) => {
  expect(await node(...args())).toEqual({ exit: 1, output: expect.stringContaining(line) });
});

const MOCK = 'holdfast/testing/ioredis-mock';
/** The number of tests in `mock-suite.cjs`. */
const MOCK_TESTS = 14;

/** Writes a test file for Jest. `before` runs first, and `Redis` comes from the module `name`. */
function writeMockTests(file: string, name: string, before = ''): void {
  const further = "suite.further(Redis, jest, require('holdfast/testing').TestClock);";
  const common = `const suite = require('./mock-suite.cjs'), Redis = require('${name}'); suite.common(Redis, jest);`;
  write(`${file}.mock.test.cjs`, `${before}\n${common}\n${further}`);
}

function jestWithMapper(files: string, moduleNameMapper: object): string[] {
  const config = { moduleNameMapper, transform: {}, testTimeout: TIMEOUT_MS, cacheDirectory: '.cache' };
  return [JEST, '-i', '--config', JSON.stringify({ ...config, testRegex: `/${files}\\.mock\\.test\\.cjs$` })];
}

describe('the replacement for ioredis-mock', { timeout: 2 * TIMEOUT_MS }, () => {
  async function expectPassed(count: number, args: string[]): Promise<void> {
    const { exit, output } = await node(...args);
    expect(exit, output).toBe(0);
    expect(output).toContain(`${count} passed`);
    expect(output).not.toMatch(/Unhandled error|Warning|did not exit/);
  }

  test('works in Jest as the alias of ioredis-mock, also inside jest.mock', async () => {
    writeMockTests('direct', 'ioredis-mock');
    writeMockTests('factory', 'ioredis', "jest.mock('ioredis', () => require('ioredis-mock'));");
    await expectPassed(2 * MOCK_TESTS, jestWithMapper('(direct|factory)', { '^ioredis-mock$': MOCK }));
  });

  test('works in Jest as the alias of ioredis', async () => {
    writeMockTests('mapped', 'ioredis');
    await expectPassed(MOCK_TESTS, jestWithMapper('mapped', { '^ioredis$': MOCK }));
  });

  test('works in Mocha under the default fake timers of Sinon', async () => {
    const text = `const Redis = require('${MOCK}');
      it('connects', async () => {
        const clock = require('@sinonjs/fake-timers').install();
        await new Redis().ping().finally(() => clock.uninstall());
      });`;
    write('sinon.test.cjs', text);
    const result = await node(MOCHA, '--timeout', '0', 'sinon.test.cjs');
    expect(result).toEqual({ exit: 0, output: expect.stringContaining('1 passing') });
  });

  test('works in Vitest as the alias of both', async () => {
    const imports = "import { TestClock } from 'holdfast/testing'; import suite from './mock-suite.cjs';";
    const calls = 'suite.common(Redis, vi); suite.further(Redis, vi, TestClock);';
    write('direct.mock.test.mjs', `import Redis from 'ioredis-mock'; ${imports} ${calls}`);
    write('mapped.mock.test.mjs', `import { Redis } from 'ioredis'; ${imports} ${calls}`);
    const alias = { ioredis: MOCK, 'ioredis-mock': MOCK };
    await expectPassed(2 * MOCK_TESTS, vitest('', { setupFiles: [], include: ['*.mock.test.mjs'], alias }));
  });
});
