/** The workflows of GitHub, which no test can run. */
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { has } from '../support/capabilities.ts';
import { ROOT } from '../support/markdown.ts';

const FOLDER = join(ROOT, '.github', 'workflows');
const read = (name: string) => readFileSync(join(FOLDER, name), 'utf8');
const workflow = read('release.yml');
const jobsWith = (text: string) => workflow.split(/^(?= {2}\w+:$)/m).filter((job) => job.includes(text));

test.runIf(has('actionlint'))('actionlint accepts the workflows', () => {
  // The result must not depend on whether these two further linters are installed.
  const args = ['-shellcheck=', '-pyflakes=', ...readdirSync(FOLDER)];
  const { status, stdout, stderr } = spawnSync('actionlint', args, { cwd: FOLDER, encoding: 'utf8' });
  expect({ status, output: stdout + stderr }).toEqual({ status: 0, output: '' });
});

test('a release builds each target of package.json, and tries them all', () => {
  const { napi } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
  expect([...workflow.matchAll(/- target: (\S+)/g)].map(([, target]) => target)).toEqual(napi.targets);

  expect(jobsWith('test/release/short/install.mjs')).toEqual([
    expect.stringMatching(/^ {2}try:.*matrix: \*platforms/s),
  ]);
});

test('a tag publishes only after the checklist, the tests, the upgrade and all platforms', () => {
  expect(jobsWith('release/publish.mjs')).toEqual([expect.stringContaining('needs: [test, try, upgrade]\n')]);
  expect(jobsWith('release/check.mjs')).toEqual([expect.stringMatching(/^ {2}check:/)]);
  expect(jobsWith('workflows/test.yml')).toEqual([expect.stringMatching(/^ {2}test:\s+needs: check/)]);
  expect(jobsWith('release/upgrade.mjs')).toEqual([expect.stringMatching(/^ {2}upgrade:/)]);
  expect(workflow + read('test.yml')).not.toMatch(/continue-on-error|always\(\)|cancelled\(\)/);
});

test('only the job that publishes has a credential, and it is not a stored token', () => {
  expect(jobsWith('id-token: write')).toEqual([expect.stringMatching(/^ {2}publish:.*PROVENANCE: 'true'/s)]);
  expect(workflow).not.toContain('secrets.');
});

test('actions are pinned to commits, and a release is built with the compiler that tested it', () => {
  const all = [...readdirSync(FOLDER), '../actions/tools/action.yml'].map(read).join('');
  expect(all.match(/uses: [^.]\S+/g)?.filter((action) => !/@[0-9a-f]{40}$/.test(action))).toEqual([]);
  const [, rust] = /RUSTUP_TOOLCHAIN: (\d+\.\d+\.\d+)/.exec(workflow) ?? [];
  expect(read('test.yml')).toContain(`image: rust:${rust}-`);
});
