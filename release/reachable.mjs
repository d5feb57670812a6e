// Finds the files that a user of the package can reach. The build has a file for each source file, because the tests
// import single modules. The package gets a subset of the same files, so it contains no code that the tests have not run.
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** What `tools/bundle.mjs` writes instead of `import.meta.url`: the place that the module would have without chunks. */
const OWN_URL = /(?:new URL\("([^"]+)", )?new URL\("([^"]+)", import\.meta\.url\)\.href/g;
const RELATIVE_MODULE = /["'](\.\.?\/[^"']+\.c?js)["']/g;
const PAGE = /\b(docs\/[\w/-]+|CHANGELOG)\.md/g;

/** Returns the relative paths of the modules that `code` imports, requires, or starts as a thread or process. */
function modulesOf(code) {
  const plain = code.replace(OWN_URL, (_, path, own) => (path ? `"./${join(dirname(own), path)}"` : ''));
  return [...plain.matchAll(RELATIVE_MODULE)].map(([, path]) => path);
}

/** Returns the relative paths of the type files that `types` imports. Examples in comments import other files. */
function typesOf(types) {
  return modulesOf(types.replace(/^\s*(\/\*\*|\*).*/gm, '')).map((path) => path.replace(/js$/, 'd.ts'));
}

/** Returns the paths `entries`, and those of all code and type files that they lead to. */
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

/** Returns the pages of the documentation that the code among `files` names: in an error, or as help of the console. */
export function pagesNamedIn(files) {
  const code = [...files].filter((file) => file.endsWith('js'));
  return new Set(code.flatMap((file) => readFileSync(file, 'utf8').match(PAGE) ?? []));
}
