// Cross-compiles the addon on Linux into build/PLATFORM/, installing the toolchain first.
//
//   node native/cross.mjs PLATFORM [--dev | --check]
//
// `--dev` builds with little optimization. `--check` only compiles the C code and runs clippy, which is much
// faster. These addons are for tests. The release workflow builds the published ones, using MSVC for Windows.
import { spawnSync } from 'node:child_process';
import { copyFileSync, existsSync, mkdirSync, realpathSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { CACHE, install, isInstalled, PATH, requireTool } from '../tools/cache.mjs';

/**
 * `group` is the `.ci/install` group that provides `program`, and `remedy` says how to install it by hand.
 * `library` is cargo's output file. `prepare` creates any files missing from the toolchain and returns the
 * rustc flags.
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
// By default, musl targets link libc statically, which rules out building a shared library.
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
/** `RUSTC_BOOTSTRAP` changes how some crates compile, so sharing a target directory would force rebuilds. */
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

/** Creates the files that the MinGW linker needs, and returns the rustc flags. */
function prepareMingw(target, source) {
  const folder = join(targetFolder, 'mingw');
  mkdirSync(folder, { recursive: true });
  // napi-build requires this library to exist, but links nothing from it with the `dyn-symbols` feature.
  writeFileSync(join(folder, 'libnode.dll'), '');
  env.LIBNODE_PATH = folder;
  // `-Zbuild-std` leaves out these two objects, which rustc links into each library.
  for (const name of ['rsbegin', 'rsend']) {
    const [input, output] = [join(source, `rtstartup/${name}.rs`), join(folder, `${name}.o`)];
    run('rustc', ['--target', target, '--emit=obj', '--cap-lints=allow', '-o', output, input]);
  }
  return [`-Lnative=${folder}`];
}

/** Stubs two macOS headers that Zig does not ship, declaring the one function that mimalloc needs. */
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
    ...['--no-default-features', '--features', features, '-Zbuild-std=std,panic_unwind'],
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
  // On MinGW, `missing_const_for_thread_local` flags every `thread_local!`, even `const` ones.
  run(cargo, ['clippy', ...args, '--', '-Dwarnings', '-Aclippy::missing_const_for_thread_local']);
} else {
  run(cargo, [build, ...args, ...(mode === '--dev' ? [] : ['--release'])]);
  const built = join(targetFolder, platform.target, mode === '--dev' ? 'debug' : 'release', platform.library);
  const addon = join('build', name, `holdfast.${platform.addon}.node`);
  mkdirSync(join(root, 'build', name), { recursive: true });
  copyFileSync(built, join(root, addon));
  console.log(addon);
}
