/** vitest calls this before it runs any file of this folder. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';

export function setup(): void {
  execFileSync(process.execPath, [join(import.meta.dirname, 'install.mjs')], { stdio: 'inherit' });
}
