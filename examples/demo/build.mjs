// Compiles the demo into build/demo/, because Node.js 20 can't run TypeScript. Called by `npm run build:ts`.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { build } from 'esbuild';
import { BROWSERS } from '../../tools/bundle-page.mjs';
import { mirror } from '../../tools/mirror.mjs';

// A running demo spawns peers from the output directory, so build elsewhere and update it with `mirror`.
const dir = mkdtempSync(join(tmpdir(), 'holdfast-build-'));
process.on('exit', () => rmSync(dir, { recursive: true, force: true }));
const common = { absWorkingDir: import.meta.dirname, outbase: '.', outdir: dir, bundle: true, format: 'esm' };
await build({
  ...common,
  entryPoints: ['main.ts', 'peer-main.ts'],
  platform: 'node',
  target: 'node20.19',
  packages: 'external',
});
await build({ ...common, entryPoints: ['page/main.tsx', 'page/main.css'], target: BROWSERS, minify: true });
mirror(dir, join(import.meta.dirname, '../../build/demo'));
