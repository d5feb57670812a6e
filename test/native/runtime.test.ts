/** An unsupported runtime is refused when the package is imported, before any work has begun. */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { ROOT } from '../support/markdown.ts';

const manifest = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
const oldest = Number(manifest.engines.node.replace('>=', ''));
const previous = `${oldest - 1}.9.0`;

/** Runs Node.js with `args`, in a process that reports `versions`. */
function runAs(versions: Record<string, string>, ...args: string[]) {
  const preload = `for (const [name, value] of Object.entries(${JSON.stringify(versions)}))
    Object.defineProperty(process.versions, name, { value });`;
  const url = `data:text/javascript,${encodeURIComponent(preload)}`;
  return spawnSync(process.execPath, ['--import', url, ...args], { cwd: ROOT, encoding: 'utf8' });
}

function importAs(versions: Record<string, string>, entry = 'holdfast'): string {
  const program = `import('${entry}').then(() => 'loaded', (error) => error.code + ': ' + error.message)`;
  return runAs(versions, '-e', `${program}.then(console.log)`).stdout.trim();
}

test.each(['', '/rdb', '/ioredis', '/node-redis', '/console', '/testing'])(
  'holdfast%s names the version of an older Node.js, and the one that it needs',
  (entry) => {
    expect(importAs({ node: previous }, `holdfast${entry}`)).toBe(
      `NOT_SUPPORTED: holdfast does not support Node.js ${previous}; run this program with Node.js ${oldest} or later, or with Bun 1.5 or later`,
    );
  },
);

test('the command line does too, without a stack trace', () => {
  const { status, stderr } = runAs({ node: previous }, 'dist/cli/main.js', 'status');
  expect(status).toBe(1);
  expect(stderr).toMatch(/^holdfast does not support Node\.js [^\n]*\n$/);
});

test.each([['--no-addons'], ['--permission', `--allow-fs-read=${ROOT}`]])(
  'with %s, the error names the flags instead of advising a build',
  (...flags) => {
    const { stderr } = runAs({}, ...flags, '-e', "import('holdfast')");
    expect(stderr).toMatch(/without --no-addons, and with --allow-addons.*code: 'NOT_SUPPORTED'/s);
  },
);

test('the first release that `engines` allows is accepted', () => {
  expect(importAs({ node: `${oldest}.0.0` })).toBe('loaded');
});

test('Bun is judged by its own version', () => {
  expect(importAs({ bun: '1.5.0', node: previous })).toBe('loaded');
  expect(importAs({ bun: '1.4.9' })).toContain('does not support Bun 1.4.9');
});
