/**
 * Compiles the program of the application processes to JavaScript. With the loader of TypeScript, each process would
 * have a further thread, more memory and a slower start than a deployed application.
 */
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { build, type Plugin } from 'esbuild';

const ENTRY = fileURLToPath(new URL('../applications/process.ts', import.meta.url));

/** Packages are loaded as they are installed. The output is outside of the checkout, so it needs their full paths. */
const installedPackages: Plugin = {
  name: 'installed-packages',
  setup(bundler) {
    bundler.onResolve({ filter: /^[\w@]/ }, ({ path }) => ({
      path: import.meta.resolve(path),
      external: true,
    }));
  },
};

async function compile(outdir: string): Promise<URL> {
  await build({
    entryPoints: [ENTRY],
    outdir,
    outExtension: { '.js': '.mjs' },
    bundle: true,
    // Each process loads only the client that it uses.
    splitting: true,
    format: 'esm',
    platform: 'node',
    target: 'node20',
    plugins: [installedPackages],
  });
  return pathToFileURL(join(outdir, 'process.mjs'));
}

const programs = new Map<string, Promise<URL>>();

/** Returns the compiled program. The first call writes it to `scratch`. */
export function applicationProgram(scratch: string): Promise<URL> {
  const program = programs.get(scratch) ?? compile(join(scratch, 'application'));
  programs.set(scratch, program);
  return program;
}
