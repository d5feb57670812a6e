/** A GritQL plugin that no longer matches anything, for example after an upgrade of Biome, would pass silently. */
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../support/cluster.ts';
import { ROOT } from '../support/markdown.ts';

const BIOME = join(ROOT, 'node_modules/@biomejs/biome/bin/biome');

/** Code that breaks each rule of `tools/lint/`. */
const BROKEN: Readonly<Record<string, string>> = {
  'changed-errors.grit': 'failure.message += advice;',
  'clocks.grit': 'Math.random();',
  'deferred.grit': 'waiter.wake = resolve;',
  'match-object.grit': 'expect(error).toMatchObject({ message: /late/ });',
  'message-searches.grit': "error.message.includes('is damaged');",
  'packed-variables.grit': 'const [first, parts] = [piece, []];',
  'platforms.grit': "process.platform === 'win32';",
  'public-files.grit': 'mkdirSync(dir);',
  'realms.grit': 'value instanceof Map;',
  'threads.grit': 'new Worker(url);',
  'timers.grit': 'process.nextTick(flush);',
  'uncoded-errors.grit': "throw new Error('no member');",
  'waits.grit': 'Promise.race([reply, late]);',
};

test('each lint plugin reports an example that breaks it', () => {
  const plugins = readdirSync(join(ROOT, 'tools/lint'));
  expect(new Set(Object.keys(BROKEN))).toEqual(new Set(plugins));
  using dir = temporaryDirectory();
  for (const name of ['biome.jsonc', 'tools/lint'])
    cpSync(join(ROOT, name), join(dir.path, name), { recursive: true });
  for (const folder of ['src', 'test']) {
    mkdirSync(join(dir.path, folder));
    writeFileSync(join(dir.path, folder, 'broken.ts'), Object.values(BROKEN).join('\n'));
  }
  const args = [BIOME, 'lint', '--reporter=github', '--max-diagnostics=none', 'src', 'test'];
  const { stdout } = spawnSync(process.execPath, args, { cwd: dir.path, encoding: 'utf8' });
  for (const plugin of plugins) {
    const [, message] = /message="(.*)"/.exec(readFileSync(join(ROOT, 'tools/lint', plugin), 'utf8')) ?? [];
    expect(stdout, plugin).toContain(message);
  }
});
