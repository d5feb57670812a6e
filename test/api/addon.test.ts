/** What a program sees where the addon is missing or damaged. */
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { ROOT } from '../support/markdown.js';

const { platform, arch } = process;

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'holdfast-addon-'));
  cpSync(join(ROOT, 'dist'), join(folder, 'dist'), { recursive: true });
  writeFileSync(join(folder, 'package.json'), '{ "type": "module" }');
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

/** Runs a program in the folder of the copy, and returns what it prints. */
function run(program: string): string {
  const args = ['--input-type=module', '-e', program];
  const { stdout, stderr } = spawnSync(process.execPath, args, { cwd: folder, encoding: 'utf8' });
  return stdout + stderr;
}

test('an error names the platform without an addon', () => {
  expect(run("import './dist/index.js';")).toContain(
    `Error: holdfast has no prebuilt addon for ${platform}-${arch}`,
  );
});

test.runIf(platform === 'linux')('an error contains the reason why the addon does not load', () => {
  mkdirSync(join(folder, 'build'));
  const file = join(folder, 'build', `holdfast.linux-${arch}-gnu.node`);
  writeFileSync(file, 'no ELF file');
  expect(run("import './dist/index.js';")).toContain(
    `the addon of holdfast does not load: ${file}: file too short`,
  );
});

test('a keyspace loads no code of clusters, clients and thread pools', () => {
  symlinkSync(join(ROOT, 'build'), join(folder, 'build'));
  // There is no `node_modules` either.
  for (const file of ['cluster/app/peer.js', 'resp/server/server.js', 'rdb-tools/index.js']) {
    rmSync(join(folder, 'dist', file));
  }
  const program = "import { Keyspace } from './dist/index.js'; console.log(new Keyspace().dbsize());";
  expect(run(program)).toBe('0\n');
});
