/** Runs the `mjs` blocks and the recipes of the documentation. They import packages that only this folder installs. */
import { spawnSync } from 'node:child_process';
import { rmSync, symlinkSync, unlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Queue } from 'bullmq';
import { open } from 'holdfast';
import { redisOptions } from 'holdfast/ioredis';
import { expect, onTestFinished, test } from 'vitest';
import { blocksOf, makeProject, ROOT, readPages } from '../support/markdown.ts';
import { printed, startProgram } from '../support/program.ts';
import { filesOf } from '../system/deploy/guide.ts';

const programs = readPages().flatMap(({ path, text }) =>
  blocksOf(text)
    .filter(({ language }) => language === 'mjs')
    .map((block) => ({ place: `${path}:${block.line}`, text: block.text })),
);

/** Returns a project with the libraries and the given files, which is removed after the test. */
function projectWith(files = new Map<string, string>()): string {
  const cwd = makeProject();
  onTestFinished(() => rmSync(cwd, { recursive: true, force: true }));
  // The types of two copies of BullMQ are incompatible, so use the one that NestJS finds.
  unlinkSync(join(cwd, 'node_modules/bullmq'));
  for (const name of ['@nestjs', 'bullmq', 'express', 'fastify', 'redis', 'zod'])
    symlinkSync(join(import.meta.dirname, 'node_modules', name), join(cwd, 'node_modules', name));
  for (const [name, text] of files) writeFileSync(join(cwd, name), text);
  return cwd;
}

test.each(programs)('the program at $place runs to its end', ({ text }) => {
  const cwd = projectWith();
  const { status, stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', text], {
    cwd,
    encoding: 'utf8',
    timeout: 25_000,
  });
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
});

test('a CommonJS module exports its client at import time', async () => {
  const cwd = projectWith(filesOf('guides/migration.md'));
  const program = `
    const { opening, redis } = require('./redis.cjs');
    redis.on('error', ({ code }) => console.log(code));
    redis.set('k', 'v').then(console.log).then(async () => (await opening).close(), () => {});`;
  const run = (DATA_DIR: string) =>
    startProgram(process.execPath, ['-e', program], { cwd, env: { ...process.env, DATA_DIR } }).ended;
  expect(await run('data')).toMatchObject({ exitCode: 0, stdout: 'OK\n', stderr: '' });
  expect(await run('redis.cjs')).toMatchObject({ exitCode: 1, stdout: 'IO\n' });
});

test('NestJS finishes an active job before it closes the store', { timeout: 60_000 }, async () => {
  const cwd = projectWith(filesOf('guides/redis-clients.md').set('package.json', '{ "type": "module" }'));
  const flags =
    '--strict --module nodenext --types node --skipLibCheck --experimentalDecorators --emitDecoratorMetadata';
  const compiler = startProgram(join(ROOT, 'node_modules/.bin/tsc'), [...flags.split(' '), 'main.ts'], {
    cwd,
  });
  expect(await compiler.ended).toMatchObject({ exitCode: 0, stdout: '' });
  await using store = await open({ dir: join(cwd, 'data') });
  const queue = new Queue('mail', { connection: redisOptions(store) });
  const job = await queue.add('send', {});

  const app = startProgram(process.execPath, ['main.js'], { cwd });
  await printed(app, /sending mail/);
  app.child.kill('SIGTERM');
  expect(await app.ended).toMatchObject({ stderr: '' });
  expect(await job.getState()).toBe('completed');
  await queue.close();
});
