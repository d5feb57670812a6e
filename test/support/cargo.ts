/** Builds and copies the Rust programs that tests need. */
import { execFileSync } from 'node:child_process';
import { cpSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from './markdown.js';

const ADDON = 'rustc --manifest-path native/Cargo.toml --lib --crate-type cdylib';

/** The cargo command for each program. */
const PROGRAMS = {
  /** The addon of a future release, for upgrade tests. */
  next: `${ADDON} --features node,next-version`,
  /** An addon with deliberate defects that the simulator can switch on. */
  breaks: `${ADDON} --features node,breaks --target-dir native/target/breaks`,
  /** The linearizability checker. */
  porcupine: 'build --locked --manifest-path test/chaos/porcupine/Cargo.toml',
};

export type TestProgram = keyof typeof PROGRAMS;

/** Builds a program or library if it is outdated, and returns its path. */
export function buildWithCargo(program: TestProgram): string {
  const flags = '--config native/test-programs.toml --quiet --message-format=json-render-diagnostics';
  const args = `${PROGRAMS[program]} ${flags}`.split(' ');
  const lines = execFileSync('cargo', args, { cwd: ROOT, encoding: 'utf8' }).trim().split('\n');
  return lines.map((line) => JSON.parse(line)).findLast(({ filenames }) => filenames).filenames[0];
}

/** Copies the addon into the package in `dir`. The rest of `build/` is left out, because other tests rewrite it meanwhile. */
export function copyAddon(dir: string): void {
  for (const name of readdirSync(join(ROOT, 'build')))
    if (name.endsWith('.node')) cpSync(join(ROOT, 'build', name), join(dir, 'build', name));
}
