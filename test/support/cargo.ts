/** Builds and copies the Rust programs that tests need. */
import { execFileSync } from 'node:child_process';
import { cpSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from './markdown.ts';

/** Builds a program or library if it is outdated, and returns its path. */
export function buildWithCargo(program: 'next' | 'breaks' | 'porcupine'): string {
  const script = join(ROOT, 'native/test-programs.mjs');
  return execFileSync(process.execPath, [script, program], { encoding: 'utf8' }).trim();
}

/** Copies the addon into the package in `dir`. The rest of `build/` is left out, because other tests rewrite it meanwhile. */
export function copyAddon(dir: string): void {
  for (const name of readdirSync(join(ROOT, 'build')))
    if (name.endsWith('.node')) cpSync(join(ROOT, 'build', name), join(dir, 'build', name));
}
