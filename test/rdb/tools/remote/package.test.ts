/** What a program hears that has not installed the Redis client. */
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { Temporary } from '../../temporary.ts';
import { writeSample } from './files.ts';

const ROOT = fileURLToPath(new URL('../../../../', import.meta.url));
const { dependencies, peerDependenciesMeta } = JSON.parse(readFileSync(`${ROOT}package.json`, 'utf8')) as {
  dependencies: Record<string, string>;
  peerDependenciesMeta: Record<string, { optional: boolean }>;
};

const temporary = new Temporary();
const copy = temporary.path('holdfast');
beforeAll(async () => {
  await writeSample(temporary.path('sample.rdb'), 10);
  mkdirSync(`${copy}/node_modules`, { recursive: true });
  for (const name of ['package.json', 'dist']) cpSync(ROOT + name, `${copy}/${name}`, { recursive: true });
  symlinkSync(`${ROOT}build`, `${copy}/build`);
  for (const name of Object.keys(dependencies)) {
    mkdirSync(`${copy}/node_modules/${name}`.replace(/\/[^/]+$/, ''), { recursive: true });
    symlinkSync(`${ROOT}node_modules/${name}`, `${copy}/node_modules/${name}`);
  }
});
afterAll(() => temporary[Symbol.dispose]());

const node = (...args: string[]) => spawnSync(process.execPath, args, { encoding: 'utf8', cwd: copy });
const rdb = (...args: string[]) => node('dist/cli/main.js', 'rdb', ...args);

it('is asked for the package by its name, and only where it is needed', { timeout: 60_000 }, () => {
  expect(peerDependenciesMeta).toEqual({
    '@aws-sdk/client-s3': { optional: true },
    ioredis: { optional: true },
  });
  const opening = `import('holdfast')
    .then(({ open }) => open({ redis: 'redis://localhost:1' }))
    .catch(({ code, message }) => console.log(code, message))`;
  const text = 'connecting to Redis needs the package ioredis, which is not installed: npm install ioredis';
  expect(node('-e', opening).stdout).toBe(`NEEDS_PACKAGE ${text}\n`);
  expect(
    rdb('restore', temporary.path('sample.rdb'), '--to', 'redis://localhost:1', '--retry-ms', '0').stderr,
  ).toMatch(/no process listens/);
  expect(rdb('save', temporary.path('x.rdb'), '--from', 'redis://localhost:1').stderr).toMatch(
    /no process listens/,
  );
  expect(rdb('check', temporary.path('sample.rdb')).status).toBe(0);
});
