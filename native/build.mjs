// Builds the addon into build/. `npm ci` runs this through the `prepare` script. `--dev` rebuilds in seconds
// with little optimization: use it for tests, not benchmarks. `--dist` is the slowest build, for release
// packages. Other arguments go to `napi build`, such as
// `--target aarch64-unknown-linux-gnu --use-napi-cross`.
//
// The addons that users get, from `--dist` or an install from git, are built without the simulator's parts.
import { spawnSync } from 'node:child_process';
import { resolve, sep } from 'node:path';

if (spawnSync('cargo', ['--version'], { stdio: 'ignore' }).status !== 0) {
  console.error(
    'holdfast needs cargo to build its native part: install Rust from https://rustup.rs and run npm ci again.',
  );
  process.exit(1);
}

const PROFILES = { '--dev': [], '--dist': ['--profile', 'dist'] };
const args = process.argv.slice(2);
// npm builds a dependency from git in a clone inside its cache.
const isForUsers = args.includes('--dist') || import.meta.dirname.split(sep).includes('_cacache');
const flags = [
  'build',
  '--platform',
  ...(PROFILES[args.find((arg) => arg in PROFILES)] ?? ['--release']),
  ...args.filter((arg) => !(arg in PROFILES)),
  ...(isForUsers ? ['--no-default-features'] : []),
  '--features',
  'node',
  '--manifest-path',
  'native/Cargo.toml',
];
const outputs = ['--output-dir', 'build', '--binary-only'];
// On Windows, the command `napi` is a batch file, which would need a shell.
const napi = resolve(import.meta.dirname, '../node_modules/@napi-rs/cli/dist/cli.js');
const result = spawnSync(process.execPath, [napi, ...flags, ...outputs], { stdio: 'inherit' });
process.exit(result.status ?? 1);
