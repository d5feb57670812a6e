/** A real `next build` with `output: 'standalone'`. It installs Next.js and takes minutes, so only `test:long` runs it. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { PROBLEM_NAMES } from '../../dist/status/problems.js';
import { freeAddress, temporaryDirectory } from '../support/cluster.js';
import { ROOT } from '../support/markdown.js';

const ENV = { ...process.env, NODE_ENV: undefined, NEXT_TELEMETRY_DISABLED: '1' };

async function run(cwd: string, program: string, ...args: string[]): Promise<string> {
  const { stdout, stderr } = await promisify(execFile)(program, args, { cwd, env: ENV });
  return program === 'npx' ? stdout + stderr : stdout.trim();
}

/** Builds the application, and returns its standalone folder. The project is removed, so no file can come from there. */
async function buildIn(root: string, packageFlags: string[], buildFlags: string[]): Promise<string> {
  const [project, standalone] = [join(root, 'project'), join(root, 'standalone')];
  const packed = await run(ROOT, process.execPath, 'release/package.mjs', '--out', root, ...packageFlags);
  const tarballs = packed.split('\n').map((name) => join(root, name));
  const registry = `--registry=${await run(ROOT, 'npm', 'config', 'get', 'registry')}`;
  cpSync(join(import.meta.dirname, 'fixtures/next'), project, { recursive: true });
  await run(project, 'npm', 'install', '--ignore-scripts', '--prefer-offline', registry, ...tarballs);
  expect(await run(project, 'npx', 'next', 'build', ...buildFlags)).not.toMatch(/warning/i);
  renameSync(join(project, '.next/standalone'), standalone);
  rmSync(project, { recursive: true });
  return standalone;
}

test.for([
  { name: 'Turbopack, and the addon in the package', packageFlags: [], buildFlags: [] },
  {
    name: 'webpack, and the addon in a package of its own',
    packageFlags: ['--split'],
    buildFlags: ['--webpack'],
  },
])('a standalone build works with $name', { timeout: 900_000 }, async ({ packageFlags, buildFlags }) => {
  const root = temporaryDirectory();
  onTestFinished(root.remove);
  const cwd = await buildIn(root.path, packageFlags, buildFlags);
  const address = await freeAddress();
  const [HOSTNAME, PORT] = address.split(':');
  const env = { ...ENV, HOSTNAME, PORT, DATA_DIRECTORY: join(root.path, 'store') };
  mkdirSync(env.DATA_DIRECTORY);
  const server = spawn(process.execPath, ['server.js'], { cwd, env, stdio: ['ignore', 'ignore', 'inherit'] });
  const exited = once(server, 'exit');
  onTestFinished(async () => void (server.kill('SIGKILL') && (await exited)));
  await expect.poll(() => fetch(`http://${address}/missing`), { timeout: 120_000 }).toBeDefined();
  const query = PROBLEM_NAMES.map((name) => `file=help/${name}`).join('&');
  const response = await fetch(`http://${address}/check?${query}`);
  expect(await response.text()).toBe(JSON.stringify({ visits: 1, keys: 1, missing: [] }));
});
