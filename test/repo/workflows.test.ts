/** The workflows of GitHub, which no test can run. */
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { ROOT } from '../support/markdown.js';

const FOLDER = join(ROOT, '.github', 'workflows');
const hasActionlint = spawnSync('actionlint', ['--version']).status === 0;

test.runIf(hasActionlint)('actionlint accepts the workflows', () => {
  // The result must not depend on whether these two further linters are installed.
  const args = ['-shellcheck=', '-pyflakes=', ...readdirSync(FOLDER)];
  const { status, stdout, stderr } = spawnSync('actionlint', args, { cwd: FOLDER, encoding: 'utf8' });
  expect({ status, output: stdout + stderr }).toEqual({ status: 0, output: '' });
});

test('a release builds each target of package.json, and publishes after it has tried them all', () => {
  const { napi } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
  const workflow = readFileSync(join(FOLDER, 'release.yml'), 'utf8');
  expect([...workflow.matchAll(/- target: (\S+)/g)].map(([, target]) => target)).toEqual(napi.targets);

  const jobs = workflow.split(/^(?= {2}\w+:$)/m);
  const jobsWith = (text: string) => jobs.filter((job) => job.includes(text));
  expect(jobsWith('test/release/short/install.mjs')).toEqual([
    expect.stringMatching(/^ {2}try:.*matrix: \*platforms/s),
  ]);
  expect(jobsWith('npm publish')).toEqual([expect.stringContaining('needs: try\n')]);
  expect(workflow).not.toMatch(/continue-on-error|always\(\)|cancelled\(\)/);
});
