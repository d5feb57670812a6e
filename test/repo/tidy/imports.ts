/** Rules about who imports whom. */
import { posix } from 'node:path';
import type { SourceFile } from './tree.ts';

/**
 * The layers of `src`. A file imports only from its own folder and from lower layers. Files directly in `src` are
 * listed without their ending.
 */
const LAYERS: readonly (readonly string[])[] = [
  ['base'],
  ['raft'],
  ['native'],
  ['platform'],
  ['disk', 'status'],
  ['net'],
  ['options'],
  ['resp'],
  ['commands', 'rdb'],
  ['requests'],
  ['engine'],
  ['cluster'],
  ['resp-server'],
  ['store'],
  ['console'],
  ['index', 'entries'],
  ['cli', 'testing'],
];
const LAYER_OF = new Map(LAYERS.flatMap((areas, layer) => areas.map((area) => [area, layer])));

const VALUE_IMPORT = /^(?:import|export) (?!type )[^;']*'(\.[^']+)'/gm;
/** `vitest.config.ts` resolves the name of the package to the build. */
const PACKAGE_IMPORT = /^(?:import|export) (?!type )[^;']*'holdfast(?:\/[^']+)?'/m;
const IMPORT = /(?:\bfrom|\bimport)\s*\(?\s*'([^']+)'/g;
const URL_OF_FILE = /new URL\('(\.[^']+\.js)',\s*import\.meta\.url\)/g;

/** Where the programs of the package begin: everything has to be reachable from there. */
const ENTRIES = [
  'src/index.ts',
  'src/entries/ioredis.ts',
  'src/entries/node-redis.ts',
  'src/entries/console.ts',
  'src/entries/rdb.ts',
  'src/cli/main.ts',
  'src/console/page/main.tsx',
  'src/testing/index.ts',
  'src/testing/ioredis-mock/index.ts',
  'src/testing/realm/index.ts',
  'src/testing/register.ts',
  'src/testing/vitest.ts',
];

const isSource = ({ path }: SourceFile): boolean => /^src\/.*\.tsx?$/.test(path);

/** The folder of a source file, or its name if it stands in `src` itself. */
function areaOf(path: string): string {
  return path.replace(/^src\//, '').replace(/(\/.*|\.ts)$/, '');
}

function specifiers(text: string, pattern: RegExp): string[] {
  return [...text.matchAll(pattern)].map(([, specifier = '']) => specifier);
}

/** Returns the source file that `specifier` names. A worker's URL names the built file, which ends with `.js`. */
function resolved(file: SourceFile, specifier: string): string {
  return posix.join(posix.dirname(file.path), specifier).replace(/\.js$/, '.ts');
}

/** Imports from the same or a higher layer. */
export function importDirections(file: SourceFile): string[] {
  if (!isSource(file)) return [];
  const area = areaOf(file.path);
  const layer = LAYER_OF.get(area);
  if (layer === undefined) return [`${file.path}: ${area} has no layer`];
  return specifiers(file.text, IMPORT).flatMap((specifier) => {
    if (!specifier.startsWith('.'))
      return area === 'raft' ? [`${file.path}: raft imports nothing, not ${specifier}`] : [];
    const target = areaOf(resolved(file, specifier));
    const isAllowed = target === area || (LAYER_OF.get(target) ?? layer) < layer;
    return isAllowed ? [] : [`${file.path}: ${area} may not import ${target}`];
  });
}

/** The files that `file` imports, with those of which it only imports types. */
function importedFiles(file: SourceFile): string[] {
  const relative = specifiers(file.text, IMPORT).filter((specifier) => specifier.startsWith('.'));
  return relative.map((specifier) => resolved(file, specifier));
}

/**
 * Returns the two sibling folders that an import connects. The files directly in a folder count as one more sibling.
 */
function siblingsOf(from: string, to: string): readonly [string, string] {
  const [source = [], target = []] = [from, to].map((path) => posix.dirname(path).split('/'));
  let common = 0;
  while (common < source.length && source[common] === target[common]) common++;
  const nameOf = (parts: string[]) =>
    `${parts.slice(0, common + 1).join('/')}/${parts.length > common ? '**' : '*'}`;
  return [nameOf(source), nameOf(target)];
}

/** Cycles between sibling folders at any depth, also of types. `LAYERS` has the stricter rule for the top of `src`. */
export function folderCycles(files: readonly SourceFile[]): string[] {
  /** For each folder: the siblings that it imports, each with one import as an example. */
  const graph = new Map<string, Map<string, string>>();
  for (const file of files.filter(isSource)) {
    for (const target of importedFiles(file).filter((path) => areaOf(path) === areaOf(file.path))) {
      const [from, to] = siblingsOf(file.path, target);
      if (from === to) continue;
      graph.set(from, (graph.get(from) ?? new Map()).set(to, `${file.path} imports ${target}`));
    }
  }
  return [...graph.keys()].flatMap((start) => {
    // The loop also visits the entries that it adds, so this is a breadth-first search for the shortest way back.
    const ways = new Map([[start, [] as string[]]]);
    for (const [folder, way] of ways) {
      for (const [next, example] of graph.get(folder) ?? []) {
        if (next === start) return [`${start} is part of a cycle: ${[...way, example].join('; ')}`];
        if (!ways.has(next)) ways.set(next, [...way, example]);
      }
    }
    return [];
  });
}

/**
 * The layers of `native/src`. A module uses only itself and lower layers. Tests and comments may name any module.
 */
const RUST_LAYERS: readonly (readonly string[])[] = [
  ['platform'],
  ['clock', 'glob', 'nonblocking', 'random', 'status', 'sync', 'version'],
  ['heap', 'queue'],
  ['activity', 'lazy_free'],
  ['structure'],
  ['number', 'reply', 'value'],
  ['resp', 'script'],
  ['keyspace'],
  ['rdb'],
  ['command'],
  ['state_machine'],
  ['log'],
  ['disk'],
  ['binding'],
];
const RUST_LAYER_OF = new Map(RUST_LAYERS.flatMap((modules, layer) => modules.map((name) => [name, layer])));

/** Returns Rust source without its comments, and without the module of tests at its end. */
function productCode(text: string): string {
  return text.replace(/#\[cfg\((?:all\()?test\b.*\]\s*mod \w+ \{[\s\S]*$/, '').replaceAll(/\/\/.*/g, '');
}

/** The modules after each `crate::` outside of comments and tests, also in a group such as `crate::{clock, heap}`. */
function usedModules(text: string): string[] {
  const code = productCode(text);
  return [...code.matchAll(/\bcrate::(?:(\w+)|\{([^;]*)\})/g)].flatMap(([, name, group = '']) => {
    if (name !== undefined) return [name];
    let names = group;
    while (/\{[^{}]*\}/.test(names)) names = names.replaceAll(/\{[^{}]*\}/g, '');
    return names.split(',').flatMap((path) => /\w+/.exec(path)?.[0] ?? []);
  });
}

/** Uses of the same or a higher layer in Rust. */
export function rustImportDirections(file: SourceFile): string[] {
  const name = /^native\/src\/(\w+)(?:\/.*)?(?:\.rs)$/.exec(file.path)?.[1];
  if (name === undefined || name === 'lib' || /\/(?:tests|testing)\b/.test(file.path)) return [];
  const layer = RUST_LAYER_OF.get(name);
  if (layer === undefined) return [`${file.path}: ${name} has no layer`];
  return usedModules(file.text)
    .filter((used) => used !== name && (RUST_LAYER_OF.get(used) ?? layer) >= layer)
    .map((used) => `${file.path}: ${name} may not use ${used}`);
}

/**
 * Tests that load both the sources and the build. Each module would then exist twice, so that a class or a constant
 * from one of them is not the one that the other uses.
 */
export function mixedBuilds(file: SourceFile): string[] {
  if (!/^test\/.*\.ts$/.test(file.path)) return [];
  const roots = specifiers(file.text, VALUE_IMPORT).map(
    (specifier) => resolved(file, specifier).split('/')[0],
  );
  const loadsBuild = roots.includes('dist') || PACKAGE_IMPORT.test(file.text);
  return roots.includes('src') && loadsBuild ? [`${file.path}: import from dist only`] : [];
}

/**
 * The only files of `examples/` that may import files from outside of it, each with the folder that it may use. The console
 * has no API for further screens, so the page of the demo is built from its sources. `build.mjs` is part of the build.
 */
const EXAMPLE_EXCEPTIONS = [
  ['examples/demo/page/', 'src/console/'],
  ['examples/demo/build.mjs', 'tools/'],
] as const;
const RELATIVE_PATH = /(?:\bfrom|\bimport|\brequire|\bURL)\s*\(?\s*['"`](\.\.?\/[^'"`]*\.\w+)['"`]/g;

/** Examples that use a file of the checkout. A user who copies an example has only the public entries of the package. */
export function privateImports(file: SourceFile): string[] {
  if (!/^examples\/.*\.([cm]?js|tsx?|css)$/.test(file.path)) return [];
  const exceptions = EXAMPLE_EXCEPTIONS.filter(([user]) => file.path.startsWith(user));
  const allowed = ['examples/', ...exceptions.map(([, folder]) => folder)];
  return specifiers(file.text, RELATIVE_PATH)
    .filter((specifier) => !allowed.some((folder) => resolved(file, specifier).startsWith(folder)))
    .map((specifier) => `${file.path}: use a public entry of holdfast instead of ${specifier}`);
}

/** Anything but `native/addon.ts` that loads the addon. */
export function addonLoaders(file: SourceFile): string[] {
  if (!isSource(file) || file.path === 'src/native/addon.ts') return [];
  const loads = /build\/holdfast|holdfast\.cjs|\.node['"]|process\.dlopen/.test(file.text);
  return loads ? [`${file.path}: only native/addon.ts loads the addon`] : [];
}

/** Node-API named outside of the binding. */
export function nodeApiUses(file: SourceFile): string[] {
  if (!/^native\/src\/.*\.rs$/.test(file.path) || file.path.startsWith('native/src/binding/')) return [];
  return /\bnapi/.test(file.text) ? [`${file.path}: only native/src/binding names napi`] : [];
}

/** The C library, the API of Windows, or a condition on the operating system. */
const RUST_PLATFORM_USE =
  /\b(?:libc|windows_sys)\b|\bos::(?:unix|windows|fd|linux|macos)\b|\bcfg(?:_attr|!)?\([^;{]*\b(?:target_(?:os|env|family|vendor)|unix|windows)\b/;

/** Rust that depends on the operating system outside of the module for that. Tests may depend on it. */
export function rustPlatformUses(file: SourceFile): string[] {
  const isChecked =
    /^native\/src\/(?!platform\/).*\.rs$/.test(file.path) && !/\/(?:tests|testing)\b/.test(file.path);
  if (!isChecked) return [];
  const found = RUST_PLATFORM_USE.exec(productCode(file.text));
  return found === null ? [] : [`${file.path}: ${found[0]} belongs in native/src/platform`];
}

/** Functions that Node calls without a guard against panics, which would end the process. */
export function unguardedExports(file: SourceFile): string[] {
  if (!/^native\/src\/binding\/.*\.rs$/.test(file.path)) return [];
  const classes = file.text.matchAll(/#\[napi\]\s+pub struct (?<name>\w+)/g);
  const unfinished = [...classes].map(
    ({ groups }) => `${file.path}: ${groups?.name} needs the option custom_finalize, and \`finalize!\``,
  );
  const exported = file.text.matchAll(/#\[napi(?<options>\([^#]*?\))?\]\s+pub fn (?<name>\w+)/g);
  const unguarded = [...exported].flatMap(({ groups }) =>
    /\b(catch_unwind|module_exports)\b/.test(groups?.options ?? '')
      ? []
      : [`${file.path}: ${groups?.name} needs the option catch_unwind`],
  );
  return [...unfinished, ...unguarded];
}

/** Source files that no entry reaches, neither by import nor as the file of a worker. */
export function unreachable(files: readonly SourceFile[]): string[] {
  const sources = new Map(files.filter(isSource).map((file) => [file.path, file]));
  const seen = new Set<string>();
  const waiting = ENTRIES.filter((path) => sources.has(path));
  for (let path = waiting.pop(); path !== undefined; path = waiting.pop()) {
    const file = sources.get(path);
    if (file === undefined || seen.has(path)) continue;
    seen.add(path);
    const next = [...specifiers(file.text, IMPORT), ...specifiers(file.text, URL_OF_FILE)];
    const paths = next.filter((specifier) => specifier.startsWith('.')).map((one) => resolved(file, one));
    waiting.push(...paths);
  }
  return [...sources.keys()].filter((path) => !seen.has(path)).map((path) => `${path}: nothing imports it`);
}
