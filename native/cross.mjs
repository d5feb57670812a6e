// Builds the addon for another platform on Linux, into build/PLATFORM/, and first installs the tools for that.
//
//   node native/cross.mjs PLATFORM [--dev | --check]
//
// `--dev` builds with little optimization. `--check` only compiles the C code and runs clippy, which is much faster.
// These addons are for tests. The release workflow builds those of the packages, for Windows with Microsoft's compiler.
import { spawnSync } from 'node:child_process';
import { copyFileSync, existsSync, mkdirSync, realpathSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { CACHE, install, isInstalled, PATH, requireTool } from '../tools/cache.mjs';

/**
 * `group` is the argument of `.ci/install` that provides `program`, and `remedy` says how to install it by hand.
 * `library` is the file that cargo writes. `prepare` creates what the tools lack, and returns the flags for rustc.
 */
const MINGW = {
  group: 'mingw',
  program: 'x86_64-w64-mingw32-gcc',
  remedy: 'Run: apt-get install gcc-mingw-w64-x86-64-win32',
  library: 'holdfast.dll',
  prepare: prepareMingw,
};
const ZIG = {
  group: 'zig',
  program: 'cargo-zigbuild',
  remedy: 'Run: pip install cargo-zigbuild',
};
const MACOS = { ...ZIG, library: 'libholdfast.dylib', prepare: prepareMacos };
const GLIBC = { ...ZIG, library: 'libholdfast.so', prepare: () => [] };
// By default, a target with musl links the C library statically, and then cannot be a shared library.
const MUSL = { ...ZIG, library: 'libholdfast.so', prepare: () => ['-Ctarget-feature=-crt-static'] };

const PLATFORMS = {
  windows: { ...MINGW, target: 'x86_64-pc-windows-gnu', addon: 'win32-x64-gnu' },
  'macos-arm64': { ...MACOS, target: 'aarch64-apple-darwin', addon: 'darwin-arm64' },
  'macos-x64': { ...MACOS, target: 'x86_64-apple-darwin', addon: 'darwin-x64' },
  'linux-arm64': { ...GLIBC, target: 'aarch64-unknown-linux-gnu', addon: 'linux-arm64-gnu' },
  'alpine-arm64': { ...MUSL, target: 'aarch64-unknown-linux-musl', addon: 'linux-arm64-musl' },
  'alpine-x64': { ...MUSL, target: 'x86_64-unknown-linux-musl', addon: 'linux-x64-musl' },
};

const root = resolve(import.meta.dirname, '..');
/** `RUSTC_BOOTSTRAP` changes how some crates are built, so a shared folder would make other builds start over. */
const targetFolder = join(root, 'native/target/cross');
const env = {
  ...process.env,
  PATH,
  // Allows `-Zbuild-std` with a stable compiler. Then one source package serves all targets.
  RUSTC_BOOTSTRAP: '1',
};

function fail(message) {
  console.error(`native/cross.mjs: ${message}`);
  process.exit(1);
}

function run(program, args) {
  const { status, error } = spawnSync(program, args, { cwd: root, env, stdio: 'inherit' });
  if (status !== 0) fail(`${program} failed${error === undefined ? '' : `: ${error.message}`}`);
}

/** Installs what is missing, and returns the folder with the source of Rust's standard library. */
function installTools({ group, program, remedy }) {
  install('rust_source', group);
  const source = join(CACHE, 'rust-library');
  requireTool("The source of Rust's library", existsSync(source), 'Run: rustup component add rust-src');
  requireTool(program, isInstalled(program), remedy);
  return realpathSync(source);
}

/** Creates the files that the linker of MinGW needs, and returns the flags for rustc. */
function prepareMingw(target, source) {
  const folder = join(targetFolder, 'mingw');
  mkdirSync(folder, { recursive: true });
  // napi-build insists on this library. With the feature `dyn-symbols`, nothing is taken from it.
  writeFileSync(join(folder, 'libnode.dll'), '');
  env.LIBNODE_PATH = folder;
  // `-Zbuild-std` leaves out these two objects, which rustc links into each library.
  for (const name of ['rsbegin', 'rsend']) {
    const [input, output] = [join(source, `rtstartup/${name}.rs`), join(folder, `${name}.o`)];
    run('rustc', ['--target', target, '--emit=obj', '--cap-lints=allow', '-o', output, input]);
  }
  return [`-Lnative=${folder}`];
}

/** Declares the one function that mimalloc uses from two headers of macOS that Zig lacks. */
function prepareMacos() {
  const folder = join(targetFolder, 'macos');
  const headers = {
    'CommonCryptoError.h': 'enum { kCCSuccess = 0 };',
    'CommonRandom.h': 'int CCRandomGenerateBytes(void *bytes, size_t count);',
  };
  mkdirSync(join(folder, 'CommonCrypto'), { recursive: true });
  for (const [name, text] of Object.entries(headers)) writeFileSync(join(folder, 'CommonCrypto', name), text);
  env.CPATH = folder;
  return [];
}

function cargoArguments({ group, target, prepare }, source) {
  const features = group === 'mingw' ? 'node,napi/dyn-symbols' : 'node';
  const flags = prepare(target, source);
  return [
    ...['--manifest-path', 'native/Cargo.toml', '--target', target, '--target-dir', targetFolder],
    ...['--features', features, '-Zbuild-std=std,panic_unwind'],
    ...['--config', `target.${target}.rustflags=${JSON.stringify(flags)}`],
  ];
}

const [name = '', mode, ...rest] = process.argv.slice(2);
if (!Object.hasOwn(PLATFORMS, name) || ![undefined, '--dev', '--check'].includes(mode) || rest.length > 0)
  fail(`usage: node native/cross.mjs ${Object.keys(PLATFORMS).join('|')} [--dev | --check]`);

const platform = PLATFORMS[name];
const source = installTools(platform);
env.__CARGO_TESTS_ONLY_SRC_ROOT = source;
const args = cargoArguments(platform, source);
const [cargo, build] = platform.group === 'zig' ? ['cargo-zigbuild', 'zigbuild'] : ['cargo', 'build'];
if (mode === '--check') {
  env.CARGO_PROFILE_DEV_OPT_LEVEL = '0';
  // The second lint reports each `thread_local!` of MinGW, even if it is `const`.
  run(cargo, ['clippy', ...args, '--', '-Dwarnings', '-Aclippy::missing_const_for_thread_local']);
} else {
  run(cargo, [build, ...args, ...(mode === '--dev' ? [] : ['--release'])]);
  const built = join(targetFolder, platform.target, mode === '--dev' ? 'debug' : 'release', platform.library);
  const addon = join('build', name, `holdfast.${platform.addon}.node`);
  mkdirSync(join(root, 'build', name), { recursive: true });
  copyFileSync(built, join(root, addon));
  console.log(addon);
}
