// Finds the files reachable from the package's entry points. The build emits a file per source file, because
// tests import individual modules. The package ships a subset of those same files, so users run the code that
// was tested.
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** Matches what `tools/bundle.mjs` substitutes for `import.meta.url`: the module's unbundled location. */
const OWN_URL = /(?:new URL\("([^"]+)", )?new URL\("([^"]+)", import\.meta\.url\)\.href/g;
const RELATIVE_MODULE = /["'](\.\.?\/[^"']+\.c?js)["']/g;
const PAGE = /\b(docs\/[\w/-]+|CHANGELOG)\.md/g;

/** Returns the relative paths of the modules that `code` imports, requires, or starts as a thread or process. */
function modulesOf(code) {
  const plain = code.replace(OWN_URL, (_, path, own) => (path ? `"./${join(dirname(own), path)}"` : ''));
  return [...plain.matchAll(RELATIVE_MODULE)].map(([, path]) => path);
}

/**
 * Returns the relative paths of the declaration files that `types` imports, ignoring examples in comments.
 */
function typesOf(types) {
  return modulesOf(types.replace(/^\s*(\/\*\*|\*).*/gm, '')).map((path) => path.replace(/js$/, 'd.ts'));
}

/** Returns `entries` plus all code and declaration files reachable from them. */
export function reachableFrom(entries) {
  const reached = new Set(entries);
  for (const file of reached) {
    const paths = (file.endsWith('ts') ? typesOf : modulesOf)(readFileSync(file, 'utf8'));
    for (const path of paths.map((relative) => join(dirname(file), relative))) {
      if (!existsSync(path)) throw new Error(`${file} names ${path}, which the build does not contain`);
      reached.add(path);
    }
  }
  return reached;
}

/** Returns the doc pages that the code in `files` refers to, in error messages or console help. */
export function pagesNamedIn(files) {
  const code = [...files].filter((file) => file.endsWith('js'));
  return new Set(code.flatMap((file) => readFileSync(file, 'utf8').match(PAGE) ?? []));
}
