/** Builds the Rust programs that tests need. */
import { execFileSync } from 'node:child_process';
import { ROOT } from './markdown.js';

/** Runs a script of `package.json` that calls cargo, and returns the path of the program or library that it builds. */
export function buildWithCargo(script: 'build:next' | 'build:porcupine'): string {
  const args = ['run', '--silent', script, '--', '--quiet', '--message-format=json-render-diagnostics'];
  const lines = execFileSync('npm', args, { cwd: ROOT, encoding: 'utf8' }).trim().split('\n');
  return lines.map((line) => JSON.parse(line)).findLast(({ filenames }) => filenames).filenames[0];
}
