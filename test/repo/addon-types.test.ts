/** The addon of a checkout has the cargo feature `simulator`, so no other test would notice if src/ needed it. */
import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { ROOT } from '../support/markdown.ts';

test('src/ compiles against the types of the addon that users get', { timeout: 120_000 }, () => {
  const args = ['node_modules/typescript/bin/tsc', '-p', 'tsconfig.build.json', '--noEmit', '--listFiles'];
  const { status, stdout } = spawnSync(process.execPath, args, { cwd: ROOT, encoding: 'utf8' });
  const lines = stdout.split('\n');
  expect(lines.filter((line) => / error TS|addon-simulator\.ts/.test(line))).toEqual([]);
  expect(stdout).toContain('src/native/addon-generated.ts');
  expect(status).toBe(0);
});
