/** Runs the blocks in `mjs` of the documentation. They import packages that only this folder installs. */
import { spawnSync } from 'node:child_process';
import { rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { blocksOf, makeProject, readPages } from '../support/markdown.js';

const programs = readPages().flatMap(({ path, text }) =>
  blocksOf(text)
    .filter(({ language }) => language === 'mjs')
    .map((block) => ({ place: `${path}:${block.line}`, text: block.text })),
);

test.each(programs)('the program at $place runs to its end', ({ text }) => {
  const cwd = makeProject();
  onTestFinished(() => rmSync(cwd, { recursive: true, force: true }));
  for (const name of ['express', 'fastify', 'redis', 'zod'])
    symlinkSync(join(import.meta.dirname, 'node_modules', name), join(cwd, 'node_modules', name));
  const { status, stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', text], {
    cwd,
    encoding: 'utf8',
    timeout: 25_000,
  });
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
});
