// Bundles the demo's page into build/demo/. Called by `npm run build:ts`.
import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { build } from 'esbuild';
import { BROWSERS } from '../../tools/bundle-page.mjs';
import { mirror } from '../../tools/mirror.mjs';

// A demo that is starting reads the output directory, so build elsewhere and update it with `mirror`.
using dir = mkdtempDisposableSync(join(tmpdir(), 'holdfast-build-'));
await build({
  absWorkingDir: import.meta.dirname,
  entryPoints: ['page/main.tsx', 'page/main.css'],
  outdir: dir.path,
  bundle: true,
  format: 'esm',
  target: BROWSERS,
  minify: true,
});
mirror(dir.path, join(import.meta.dirname, '../../build/demo'));
