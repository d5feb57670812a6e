// Bundles the console page in src/console/page/ into the four files that the console handler serves.
import { appendFileSync } from 'node:fs';
import { cp } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { build } from 'esbuild';
import { licensesOf } from './licenses.mjs';

const ROOT = resolve(import.meta.dirname, '..');

/** The page's directory, relative to both src/ and dist/. */
export const PAGE = 'console/page';

/** The first releases that have `light-dark()` in CSS and `AbortSignal.any`. */
export const BROWSERS = ['chrome123', 'firefox124', 'safari17.5'];

/** Writes the page below `dir`, which is dist/ or its copy in the package. */
export async function bundlePage(dir) {
  const from = join(ROOT, 'src', PAGE);
  const outdir = join(dir, PAGE);
  const { metafile } = await build({
    entryPoints: [join(from, 'main.tsx'), join(from, 'styles/main.css')],
    entryNames: '[name]',
    outdir,
    bundle: true,
    format: 'esm',
    minify: true,
    metafile: true,
    target: BROWSERS,
  });
  const licenses = licensesOf(Object.keys(metafile.inputs));
  appendFileSync(join(outdir, 'main.js'), `/*! This file contains these libraries:\n\n${licenses}*/\n`);
  for (const name of ['index.html', 'icon.svg']) await cp(join(from, name), join(outdir, name));
}
