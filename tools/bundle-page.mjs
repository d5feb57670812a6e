// Bundles the page of the console, from src/console/page/, into four files that the console's handler serves.
import { cpSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { build } from 'esbuild';

const ROOT = resolve(import.meta.dirname, '..');

/** The folder of the page, below src/ and below dist/. */
export const PAGE = 'console/page';

/** The packages that become part of main.js. Their licenses require that each copy contains their text. */
const BUNDLED = ['preact', 'uplot'];

function licenses() {
  const texts = BUNDLED.map(
    (name) => `${name}\n\n${readFileSync(join(ROOT, 'node_modules', name, 'LICENSE'), 'utf8').trim()}`,
  );
  return `/*! This file contains these libraries:\n\n${texts.join('\n\n')}\n*/`;
}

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
    // The first releases that have `light-dark()` in CSS and `AbortSignal.any`.
    target: ['chrome123', 'firefox124', 'safari17.5'],
    footer: { js: licenses() },
  });
  const packages = Object.keys(metafile.inputs).flatMap(
    (path) => /.*node_modules\/([^/]+)/.exec(path)?.[1] ?? [],
  );
  const unlisted = packages.find((name) => !BUNDLED.includes(name));
  if (unlisted !== undefined)
    throw new Error(`the page imports ${unlisted}: add it to BUNDLED, for its license`);
  for (const name of ['index.html', 'icon.svg']) cpSync(join(from, name), join(outdir, name));
}
