// Bundles src/ into a few files in dist/chunks/. With hundreds of modules, Node.js spends more time resolving
// and linking than running them, and pays that cost again in every worker thread.
//
// Each source file also gets a stub at the matching path in dist/, which re-exports from its chunk. A test
// can therefore import `dist/native/addon.js` and get the same module instance as the package.
//
// `--no-types` skips the declarations, which take most of the time. `npm run check` fails without them.
// `--package DIR` writes to DIR instead and omits source maps, because the package ships no sources.
import { spawnSync } from 'node:child_process';
import { globSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { cp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, dirname, join, posix, relative, resolve, sep } from 'node:path';
import { parseArgs } from 'node:util';
import { build } from 'rolldown';
import { bundlePage, PAGE } from './bundle-page.mjs';
import { licensesOf } from './licenses.mjs';
import { mirror } from './mirror.mjs';
import { referenceFrom, writeTracedFiles } from './traced-files.mjs';

const ROOT = resolve(import.meta.dirname, '..');
const SRC = join(ROOT, 'src');
const ADDON = join(SRC, 'native', 'addon.ts');
const TYPESCRIPT_IMPORT = /(\b(?:from |import[ (])['"]\.[^'"]*)\.ts(?=['"])/g;

/** Entry modules: those that start a thread, or that `open()` imports lazily. Keys appear in chunk names. */
const STARTS = {
  api: 'index.ts',
  peer: 'cluster/app/peer-engine.ts',
  shard: 'cluster/worker/worker.ts',
  port: 'resp-server/endpoint/worker.ts',
  endpoint: 'resp-server/endpoint/endpoint.ts',
  cli: 'cli/run.ts',
};

/** Returns `path` with forward slashes, for use in an import or URL. */
const withSlashes = (path) => path.replaceAll(sep, '/');
const withoutExtension = (path) => path.replace(/\.ts$/, '');

/** Returns the modules that `start` loads by static imports, directly or indirectly. */
function importedBy(start, graph) {
  const importsOf = (id) => graph.getModuleInfo(id)?.importedIds ?? [];
  const modules = new Set(importsOf(join(SRC, start)));
  for (const id of modules) for (const imported of importsOf(id)) modules.add(imported);
  return modules;
}

let starts;

/**
 * Returns the chunk name for module `id`, or null if it stays in its own file. Modules share a chunk when the
 * same entry modules (`STARTS`) load them, so an entry loads only what it imports and chunks have no cycles.
 * Entries themselves stay out of chunks: a test that imports part of a worker must not run the worker.
 */
function chunkOf(id, graph) {
  starts ??= Object.entries(STARTS).map(([name, start]) => ({ name, modules: importedBy(start, graph) }));
  const names = starts.filter(({ modules }) => modules.has(id)).map(({ name }) => name);
  return names.length === starts.length ? 'all' : names.join('-') || null;
}

/**
 * Modules locate workers and the addon relative to their own path, so `import.meta.url` must not point to the
 * chunk. The first hook records the module's path, and the second makes it relative to the output file.
 * Neither shifts any lines, so source maps stay valid.
 */
const ownUrls = {
  name: 'own-urls',
  transform: {
    filter: { id: /\.ts$/, code: 'import.meta.url' },
    handler(code, id) {
      const path = `${withoutExtension(withSlashes(relative(SRC, id)))}.js`;
      return { code: code.replaceAll('import.meta.url', `OWN_URL("${path}")`), map: null };
    },
  },
  renderChunk(code, { fileName }) {
    const urlOf = (_, path) =>
      `new URL("./${posix.relative(posix.dirname(fileName), path)}", import.meta.url).href`;
    return { code: code.replace(/OWN_URL\("(.*?)"\)/g, urlOf), map: null };
  },
};

/**
 * Writes an entry point's CommonJS wrapper. It returns the ES module, so a program that mixes `require` and
 * `import` gets one copy of the package. The plain `require` also lets file tracers find the module.
 */
function writeCommonJs(entry) {
  const path = join(dir, relative('dist', entry.require.default));
  const loader = `./${withSlashes(relative(dirname(path), join(dir, 'entries/commonjs.cjs')))}`;
  const module = `./${basename(entry.default)}`;
  const lines = [
    "'use strict';",
    `const { isSandboxed, requireOutside } = require('${loader}');`,
    `module.exports = isSandboxed ? requireOutside(__filename, '${module}') : require('${module}');`,
  ];
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, `${lines.join('\n')}\n`);
}

/**
 * Writes the types that TypeScript accepts for `require()` with `--module node16`. In package.json, `require` precedes
 * `types`, because the first condition that matches wins. `typesVersions` serves `"module": "commonjs"`, which ts-jest
 * sets, and with which TypeScript 5 ignores `exports`.
 */
function writeCommonJsTypes(entry) {
  const module = `./${basename(entry.default)}`;
  // `export *` leaves out the default export.
  const hasDefault = /^export default /m.test(readFileSync(join(dir, relative('dist', entry.types)), 'utf8'));
  const lines = ['*', ...(hasDefault ? ['{ default }'] : [])].map(
    (names) => `// @ts-ignore: Node.js loads ES modules with require().\nexport ${names} from '${module}';\n`,
  );
  writeFileSync(join(dir, relative('dist', entry.require.types)), lines.join(''));
}

/** Returns the path of `source` relative to the final location of the source map `map`. */
function pathFromTarget(source, map) {
  const folder = dirname(map);
  return withSlashes(relative(join(target, relative(dir, folder)), resolve(folder, source)));
}

function writeTypes() {
  const args = ['node_modules/typescript/bin/tsc', '-p', 'tsconfig.build.json', '--outDir', dir];
  // Parallel checkers repeat much of each other's work, and tests build packages while all cores are busy.
  if (values.package !== undefined) args.push('--checkers', '1');
  const { status } = spawnSync(process.execPath, args, { cwd: ROOT, stdio: 'inherit' });
  if (status !== 0) process.exit(status ?? 1);
  // tsc copies the sources' specifiers into the declarations, but the package has only JavaScript files.
  for (const path of globSync('**/*.d.ts', { cwd: dir })) {
    const types = readFileSync(join(dir, path), 'utf8');
    writeFileSync(join(dir, path), types.replace(TYPESCRIPT_IMPORT, '$1.js'));
  }
  // Since version 6, TypeScript loads the types of Node.js only on request, and ours need `Buffer`.
  for (const entry of entries) {
    const path = join(dir, relative('dist', entry.types));
    writeFileSync(path, `/// <reference types="node" />\n${readFileSync(path, 'utf8')}`);
    writeCommonJsTypes(entry);
  }
}

const manifest = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
const { dependencies, peerDependencies } = manifest;
const entries = Object.values(manifest.exports).filter((entry) => typeof entry === 'object');
const { values } = parseArgs({ options: { package: { type: 'string' }, 'no-types': { type: 'boolean' } } });
const target = values.package ?? join(ROOT, 'dist');
// Programs may be running from the target directory, so update it only once the build is complete.
const dir = mkdtempSync(join(tmpdir(), 'holdfast-build-'));
process.on('exit', () => rmSync(dir, { recursive: true, force: true }));
process.on('SIGINT', () => process.exit(130));
const files = readdirSync(SRC, { recursive: true }).map(withSlashes);
const sources = files.filter((path) => /(?<!\.d)\.ts$/.test(path) && !path.startsWith(`${PAGE}/`));

const { output } = await build({
  cwd: ROOT,
  input: Object.fromEntries(sources.map((path) => [withoutExtension(path), join(SRC, path)])),
  platform: 'node',
  // Only Node.js built-ins and declared dependencies stay external. The CLI's packages are bundled so that
  // applications don't have to install them, as are rolldown's helpers.
  external: [/^node:/, ...Object.keys({ ...dependencies, ...peerDependencies })],
  plugins: [ownUrls],
  transform: { target: 'node26' },
  // Keep the code as written, so that stack traces and profiles are easy to match to the sources.
  treeshake: false,
  optimization: { inlineConst: false },
  preserveEntrySignatures: 'allow-extension',
  output: {
    dir,
    chunkFileNames: 'chunks/[name].js',
    codeSplitting: {
      includeDependenciesRecursively: false,
      groups: [{ name: chunkOf, debugName: 'starts' }],
    },
    // Every entry point loads the addon.
    footer: ({ moduleIds, fileName }) => (moduleIds.includes(ADDON) ? referenceFrom(fileName) : ''),
    comments: false,
    minify: false,
    minifyInternalExports: false,
    sourcemap: values.package === undefined,
    sourcemapPathTransform: pathFromTarget,
  },
});

const licenses = licensesOf(output.flatMap(({ moduleIds }) => moduleIds ?? []));
writeFileSync(join(dir, 'LICENSES.txt'), `The command line contains these libraries:\n\n${licenses}`);
await bundlePage(dir);
writeTracedFiles({ dir, src: SRC, sources, page: PAGE, manifest });

for (const entry of entries) writeCommonJs(entry);
// A `.cjs` file in src/ is copied as it is. It replaces a generated entry point with the same path.
for (const path of files) if (path.endsWith('.cjs')) await cp(join(SRC, path), join(dir, path));
if (!values['no-types']) writeTypes();
mirror(dir, target);
