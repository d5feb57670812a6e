// Next.js with `output: 'standalone'`, Nuxt, Vercel and similar tools deploy only the files that static analysis
// finds. They miss the addon, the workers and the console assets, whose paths we compute at run time. The
// build therefore emits a module that references each one literally. That module is never loaded.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { pagesNamedIn, reachableFrom } from '../release/reachable.mjs';

const TRACED_FILES = 'traced-files.js';
const MODULE_URL = /new URL\('(\.[^']+\.js)', import\.meta\.url\)/g;

/** Returns a snippet for the chunk `fileName` that points file tracers to the generated module. */
export function referenceFrom(fileName) {
  const path = posix.relative(posix.dirname(fileName), TRACED_FILES);
  return `function neverCalledButTraced() { return import("./${path}"); }`;
}

/**
 * Maps a Rust target to a name like `linux-x64-gnu`. Loading `@napi-rs/cli` for this would slow every build.
 */
function platformOf(target) {
  const [cpu, , system, abi] = target.split('-');
  const arch = { x86_64: 'x64', aarch64: 'arm64' }[cpu] ?? cpu;
  return [system === 'windows' ? 'win32' : system, arch, abi].filter(Boolean).join('-');
}

/** Returns the names of the packages that contain the addons, given the `napi` field of package.json. */
export const addonPackages = (napi) =>
  napi.targets.map((target) => `${napi.packageName}-${platformOf(target)}`);

/** Returns the modules that `sources` start as threads. All paths are relative to the folder `src`. */
function workersOf(src, sources) {
  return sources.flatMap((source) =>
    [...readFileSync(join(src, source), 'utf8').matchAll(MODULE_URL)].map(([, path]) =>
      posix.join(posix.dirname(source), path),
    ),
  );
}

/** Writes the module into the finished build in `dir`. `page` is the console's asset directory. */
export function writeTracedFiles({ dir, src, sources, page, manifest }) {
  const { dependencies, peerDependencies, napi } = manifest;
  const path = join(dir, TRACED_FILES);
  const packages = [...Object.keys({ ...dependencies, ...peerDependencies }), ...addonPackages(napi)];
  const addonFiles = napi.targets.map((target) => `../build/${napi.binaryName}.${platformOf(target)}.node`);
  // The search for the console's help pages follows imports through this file, so create it first.
  writeFileSync(path, '');
  const helpPages = [...pagesNamedIn(reachableFrom([join(dir, 'entries/console.js')]))].map(
    (name) => `../${name}`,
  );
  const pageFiles = readdirSync(join(dir, page)).filter((name) => /\.(html|css|svg|js)$/.test(name));
  const assets = [...pageFiles.map((name) => `./${page}/${name}`), ...helpPages];
  const lines = [
    '// Never loaded. Tools that trace the files of an application find here what holdfast loads at run time.',
    'import { createRequire } from "node:module";',
    'const require = createRequire(import.meta.url);',
    'export function tracedFiles(platform) {',
    // Turbopack copies the target of a URL, but follows the imports of a module only after `import()`.
    ...[...new Set(workersOf(src, sources))].sort().map((worker) => `\timport("./${worker}");`),
    ...[...packages, ...addonFiles].map((name) => `\ttry { require("${name}"); } catch {}`),
    // Covers an addon that was built for another platform. Nitro, which builds Nuxt, follows only the literal names above.
    `\trequire(\`./../build/${napi.binaryName}.\${platform}.node\`);`,
    ...assets.map((asset) => `\tnew URL("${asset}", import.meta.url);`),
    '}',
  ];
  writeFileSync(path, `${lines.join('\n')}\n`);
}
