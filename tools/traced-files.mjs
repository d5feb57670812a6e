// Next.js with `output: 'standalone'`, Vercel and similar tools deploy only the files that a static analysis of the code
// finds. They miss the addon, the workers and the files of the console, because we compute those paths at run time.
// So the build writes a module that names each of them literally. The module is never loaded.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { pagesNamedIn, reachableFrom } from '../release/reachable.mjs';

const TRACED_FILES = 'traced-files.js';
const MODULE_URL = /new URL\('(\.[^']+\.js)', import\.meta\.url\)/g;

/** Returns the code with which the chunk `fileName` leads a file tracer to the module. */
export function referenceFrom(fileName) {
  const path = posix.relative(posix.dirname(fileName), TRACED_FILES);
  return `function neverCalledButTraced() { return import("./${path}"); }`;
}

/** Returns a name such as `linux-x64-gnu` for a target of Rust. Loading `@napi-rs/cli` for this would slow down each build. */
function platformOf(target) {
  const [cpu, , system, abi] = target.split('-');
  const arch = { x86_64: 'x64', aarch64: 'arm64' }[cpu] ?? cpu;
  return [system === 'windows' ? 'win32' : system, arch, abi].filter(Boolean).join('-');
}

/** Returns the modules that `sources` start as threads. All paths are relative to the folder `src`. */
function workersOf(src, sources) {
  return sources.flatMap((source) =>
    [...readFileSync(join(src, source), 'utf8').matchAll(MODULE_URL)].map(([, path]) =>
      posix.join(posix.dirname(source), path),
    ),
  );
}

/** Writes the module into the finished build in `dir`. `page` is the folder with the files of the console. */
export function writeTracedFiles({ dir, src, sources, page, manifest }) {
  const { dependencies, peerDependencies, napi } = manifest;
  const path = join(dir, TRACED_FILES);
  const addons = napi.targets.map((target) => `${napi.packageName}-${platformOf(target)}`);
  const packages = [...Object.keys({ ...dependencies, ...peerDependencies }), ...addons];
  // The search for the help pages of the console passes through this file, so it must exist already.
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
    ...packages.map((name) => `\ttry { require("${name}"); } catch {}`),
    `\trequire(\`./../build/${napi.binaryName}.\${platform}.node\`);`,
    ...assets.map((asset) => `\tnew URL("${asset}", import.meta.url);`),
    '}',
  ];
  writeFileSync(path, `${lines.join('\n')}\n`);
}
