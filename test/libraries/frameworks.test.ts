/** The recipes in `docs/start/installation.md`, with the real frameworks. They take minutes, so only `test:long` runs them. */
import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, onTestFailed, onTestFinished, test } from 'vitest';
import { isClosedCleanly, shardDirectory } from '../../dist/disk/identity.js';
import { PROBLEM_NAMES } from '../../dist/status/problems.js';
import { temporaryDirectory } from '../support/cluster.ts';
import { ROOT } from '../support/markdown.ts';
import { freePort } from '../support/ports.ts';
import { startProgram } from '../support/program.ts';
import { filesOf, Terminal, visit } from '../system/deploy/guide.ts';

const TIMEOUT_MS = 900_000;
const WAIT = { timeout: 180_000, interval: 200 };

interface Framework {
  name: string;
  fixture: string;
  /** The page's file for this framework. */
  recipe: string;
  packageFlags?: string;
  dev: string;
  build: string;
  /** The files that are deployed. */
  output: string[];
  main: string;
  closesStore: boolean;
}

const next = (bundler: string) => ({
  fixture: 'next',
  recipe: 'app/store.js',
  dev: `npx next dev --${bundler} --hostname $HOST`,
  build: `npx next build --${bundler}`,
  output: ['.next/standalone'],
  main: '.next/standalone/server.js',
  closesStore: false,
});

const FRAMEWORKS: Framework[] = [
  { name: 'Next.js with Turbopack', ...next('turbopack') },
  { name: 'Next.js with webpack, split packages', ...next('webpack'), packageFlags: '--split' },
  {
    name: 'Nuxt',
    fixture: 'nuxt',
    recipe: 'server/plugins/store.js',
    dev: 'npx nuxt dev --host $HOST --port $PORT',
    build: 'npx nuxt build',
    output: ['.output'],
    main: '.output/server/index.mjs',
    closesStore: true,
  },
  {
    name: 'SvelteKit',
    fixture: 'sveltekit',
    recipe: 'src/hooks.server.js',
    dev: 'npx vite dev --host $HOST --port $PORT',
    build: 'npx vite build && npm prune --omit=dev --offline --ignore-scripts',
    output: ['build', 'node_modules', 'package.json'],
    main: 'build',
    closesStore: true,
  },
];

/** Returns an environment without the variables by which frameworks detect a test runner. */
function environment(): NodeJS.ProcessEnv {
  const inherited = Object.entries(process.env).filter(([name]) => !/^(NODE_ENV|TEST|VITEST.*)$/.test(name));
  return { ...Object.fromEntries(inherited), NEXT_TELEMETRY_DISABLED: '1' };
}

async function run(cwd: string, line: string, env = environment()) {
  const { ended, output } = startProgram('sh', ['-c', line], { cwd, env });
  expect((await ended).exitCode, output()).toBe(0);
  return ended;
}

async function install({ fixture, recipe, packageFlags = '' }: Framework, project: string): Promise<void> {
  for (const name of ['common', fixture])
    cpSync(join(import.meta.dirname, 'fixtures/frameworks', name), project, { recursive: true });
  mkdirSync(dirname(join(project, recipe)), { recursive: true });
  for (const name of ['server/store.js', recipe])
    writeFileSync(join(project, name), `${filesOf('start/installation.md').get(name)}`);
  await run(ROOT, `node release/package.mjs --out ${project} ${packageFlags}`, process.env);
  const { stdout: registry } = await run(ROOT, 'npm config get registry', process.env);
  await run(project, `npm install ./*.tgz --ignore-scripts --prefer-offline --registry=${registry}`);
}

/** Builds the application, and moves its output to `target`. The project is removed, so no file can come from there. */
async function deploy({ build, output }: Framework, project: string, target: string): Promise<void> {
  const { stdout, stderr } = await run(project, build);
  expect(stdout + stderr).not.toMatch(/warning/i);
  expect(existsSync(join(project, 'data')), 'the build opened the directory').toBe(false);
  for (const name of output) {
    mkdirSync(dirname(join(target, name)), { recursive: true });
    renameSync(join(project, name), join(target, name));
  }
  rmSync(project, { recursive: true });
}

function newDirectory(): string {
  const { path, remove } = temporaryDirectory();
  onTestFinished(remove);
  return path;
}

async function start(cwd: string, line: string, dir = join(newDirectory(), 'store')) {
  const port = await freePort();
  const address = { HOST: '127.0.0.1', HOSTNAME: '127.0.0.1', PORT: String(port) };
  const env = { ...environment(), ...address, DATA_DIR: dir, CHECK_DIR: newDirectory() };
  const server = new Terminal(line, { cwd, env });
  onTestFinished(async () => void (await server.signal('SIGKILL')));
  onTestFailed(() => console.error(server.output));
  const get = async (path = '/visit') => JSON.parse(await visit(port, path));
  return { server, dir, port, get };
}

/** Like {@link start}, but waits for the first visit. */
async function serve(...args: Parameters<typeof start>) {
  const started = await start(...args);
  const { server, get } = started;
  await expect.poll(async () => server.child.exitCode ?? (await get()).visits, WAIT).toBeDefined();
  expect(server.child.exitCode).toBeNull();
  return started;
}

describe.each(FRAMEWORKS)('$name', { timeout: TIMEOUT_MS }, (framework) => {
  let project: string;
  let deployed: string;
  let remove = () => {};
  beforeAll(() => {
    const root = temporaryDirectory();
    remove = root.remove;
    [project, deployed] = [join(root.path, 'project'), join(root.path, 'deployed')];
    return install(framework, project);
  }, TIMEOUT_MS);
  afterAll(() => remove(), TIMEOUT_MS);

  test('the development server keeps the data through reloads', async () => {
    const { server, get } = await serve(project, framework.dev);
    for (let edits = 1; edits <= 12; edits++) {
      const { visits } = await get();
      // Vite's watcher drops a change that follows another within 50 ms.
      await sleep(100);
      appendFileSync(join(project, framework.recipe), `globalThis.edits = ${edits};\n`);
      await expect.poll(() => get(), WAIT).toMatchObject({ edits });
      expect((await get()).visits).toBeGreaterThan(visits + 1);
    }
    expect(server.output).not.toMatch(/in use|MaxListeners/);
  });

  describe('a build that was moved elsewhere', () => {
    const main = `node ${framework.main}`;
    beforeAll(() => deploy(framework, project, deployed), TIMEOUT_MS);

    test('has every file that holdfast loads', async () => {
      const { get } = await serve(deployed, main);
      const query = PROBLEM_NAMES.map((name) => `file=help/${name}`).join('&');
      expect(await get(`/check?${query}`)).toEqual({ visits: 1, keys: 1, missing: [] });
    });

    test('stops on SIGTERM, and restarts with its data', async () => {
      const { server, dir } = await serve(deployed, main);
      await server.signal('SIGTERM');
      expect(isClosedCleanly(dir)).toBe(framework.closesStore);
      const { get } = await serve(deployed, main, dir);
      expect(await get()).toMatchObject({ visits: 3 });
    });

    test('exits after a fault', async () => {
      const { server, dir } = await serve(deployed, main);
      const shard = shardDirectory(dir, 0);
      for (const name of readdirSync(shard)) rmSync(join(shard, name));
      await expect.poll(() => server.child.exitCode, WAIT).toBe(1);
      await server.ended;
      expect(server.output).toContain("code: 'IO'");
    });

    test('exits if the store cannot open', async () => {
      const { server, get } = await start(deployed, main, '/dev/null/store');
      await expect.poll(() => get().catch(() => server.child.exitCode), WAIT).toBe(1);
      await server.ended;
      expect(server.output).toContain("code: 'IO'");
    });

    test('keeps running if a restart would find no data', async () => {
      const { server, dir, port } = await serve(deployed, main);
      renameSync(dir, `${dir}-moved`);
      await expect.poll(() => server.output, WAIT).toContain('HOLDFAST_DIRECTORY_LOST');
      expect(await visit(port, '/visit')).not.toContain('visits');
    });
  });
});
