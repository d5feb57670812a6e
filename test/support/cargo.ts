/** Builds and copies the Rust programs that tests need. */
import { execFileSync } from 'node:child_process';
import { cpSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from './markdown.js';

/** Runs a script of `package.json` that calls cargo, and returns the path of the program or library that it builds. */
export function buildWithCargo(script: 'build:next' | 'build:breaks' | 'build:porcupine'): string {
  const args = ['run', '--silent', script, '--', '--quiet', '--message-format=json-render-diagnostics'];
  const lines = execFileSync('npm', args, { cwd: ROOT, encoding: 'utf8' }).trim().split('\n');
  return lines.map((line) => JSON.parse(line)).findLast(({ filenames }) => filenames).filenames[0];
}

/** Copies the addon into the package in `dir`. The rest of `build/` is left out, because other tests rewrite it meanwhile. */
export function copyAddon(dir: string): void {
  for (const name of readdirSync(join(ROOT, 'build')))
    if (name.endsWith('.node')) cpSync(join(ROOT, 'build', name), join(dir, 'build', name));
}
