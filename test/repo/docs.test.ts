/**
 * Checks the pages in `docs`. The programs of a page run in order and in one directory. Each line that starts
 * with `$` must print the text below it. `HOLDFAST_WRITE_DOCS=1` writes the new output to the pages. Only
 * commit changes that you can explain.
 */
import { spawnSync } from 'node:child_process';
import { chmodSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { has } from '../support/capabilities.ts';
import { type Block, blocksOf, makeProject, ROOT } from '../support/markdown.ts';

const DOCS = join(ROOT, 'docs');
const TIMEOUT_MS = 120_000;
const IS_WRITING = process.env.HOLDFAST_WRITE_DOCS === '1';
const pages = readdirSync(DOCS, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.md'));

const projects: string[] = [];
afterAll(() => {
  for (const project of projects) rmSync(project, { recursive: true, force: true });
});

/** Runs the blocks of a page, one after the other, in a folder of their own. */
class Page {
  readonly #folder = makeProject();
  #printed = '';

  constructor() {
    projects.push(this.#folder);
    const bin = join(this.#folder, 'node_modules/.bin');
    mkdirSync(bin);
    const command = join(bin, 'holdfast');
    writeFileSync(command, `#!/bin/sh\nexec '${process.execPath}' '${ROOT}dist/cli/main.js' "$@"\n`);
    chmodSync(command, 0o755);
  }

  /** The block as it should be. */
  shown({ language, text, line }: Block): string {
    if (language === 'js') {
      this.#printed = this.#program(text, line);
      return text;
    }
    // The output of a program is in the next block.
    if (language === 'text') return this.#printed;
    return language === 'console' ? this.#console(text) : text;
  }

  #program(text: string, line: number): string {
    const file = `line-${line}.mjs`;
    writeFileSync(join(this.#folder, file), text);
    return this.#run(process.execPath, [file]);
  }

  #console(text: string): string {
    const commands = text.split('\n').filter((line) => line.startsWith('$ '));
    return commands.map((line) => `${line}\n${this.#run('sh', ['-c', line.slice(2)])}`).join('');
  }

  #run(command: string, args: readonly string[]): string {
    const { status, stdout, stderr } = spawnSync(command, args, {
      cwd: this.#folder,
      encoding: 'utf8',
      timeout: TIMEOUT_MS / 2,
      env: { ...process.env, NO_COLOR: '1', npm_config_offline: 'true', npm_config_update_notifier: 'false' },
    });
    expect({ status, stderr }, args.join(' ')).toEqual({ status: 0, stderr: '' });
    return stdout;
  }
}

describe.each(pages)('%s', (name) => {
  const canRun = name !== 'operations/security.md' || has('openssl');

  test.runIf(canRun)('prints what it shows', { timeout: TIMEOUT_MS }, () => {
    const path = join(DOCS, name);
    const markdown = readFileSync(path, 'utf8');
    const page = new Page();
    let shown = markdown;
    for (const block of blocksOf(markdown)) {
      const fence = `\`\`\`${block.language}\n`;
      shown = shown.replace(`${fence}${block.text}\`\`\``, () => `${fence}${page.shown(block)}\`\`\``);
    }
    if (IS_WRITING) writeFileSync(path, shown);
    else expect(markdown).toBe(shown);
  });
});

test('there are pages', () => {
  expect(pages).toContain('guides/rdb.md');
});
