/**
 * Compiles a measured process's script to JavaScript. To strip types, each process would load a WebAssembly parser,
 * and so use more memory and start more slowly than a deployed application.
 */
import { mkdtemp } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { build, type Plugin } from 'esbuild';

export const OWN_BUILD = new URL('../../dist/', import.meta.url).href;

/** Leaves packages unbundled. The output lives outside the checkout, so it imports them by absolute path. */
const installedPackages = (entry: string): Plugin => ({
  name: 'installed-packages',
  setup(bundler) {
    bundler.onResolve({ filter: /^[\w@]/ }, ({ path }) => ({
      path: import.meta.resolve(path).replace(OWN_BUILD, new URL('.', entry).href),
      external: true,
    }));
  },
});

async function compile(script: URL, scratch: string, entry: string): Promise<URL> {
  const outdir = await mkdtemp(join(scratch, 'program-'));
  await build({
    entryPoints: { main: fileURLToPath(script) },
    outdir,
    outExtension: { '.js': '.mjs' },
    bundle: true,
    // Each process loads only the client or store that it uses.
    splitting: true,
    format: 'esm',
    platform: 'node',
    target: 'node26',
    plugins: [installedPackages(entry)],
  });
  return pathToFileURL(join(outdir, 'main.mjs'));
}

const programs = new Map<string, Promise<URL>>();

/**
 * Returns the compiled form of `script`, which the first call writes to `scratch`. The program must not locate files
 * with `import.meta.url`, because it runs in another directory. It imports holdfast from the build that contains `entry`.
 */
export function compiled(script: URL, scratch: string, entry = OWN_BUILD): Promise<URL> {
  const key = `${script.href}\n${scratch}\n${entry}`;
  return programs.getOrInsertComputed(key, () => compile(script, scratch, entry));
}
