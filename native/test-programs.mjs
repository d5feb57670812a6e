// `node native/test-programs.mjs NAME...` builds Rust programs that tests need, and prints their paths. It
// imports only Node.js built-ins, because `.ci/run` starts it while packages are still being installed.
import { execFileSync } from 'node:child_process';

const ROOT = new URL('..', import.meta.url);
const FLAGS = '--config native/test-programs.toml --quiet --message-format=json-render-diagnostics';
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

for (const name of process.argv.slice(2)) {
  if (!(name in PROGRAMS))
    throw new RangeError(`unknown program ${name}; choose from ${Object.keys(PROGRAMS).join(', ')}`);
  const args = `${PROGRAMS[name]} ${FLAGS}`.split(' ');
  const lines = execFileSync('cargo', args, { cwd: ROOT, encoding: 'utf8' }).trim().split('\n');
  console.log(lines.map((line) => JSON.parse(line)).findLast(({ filenames }) => filenames).filenames[0]);
}
