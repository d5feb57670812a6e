/**
 * `npm run docs` builds the documentation site, checks its links, and serves it on this machine.
 * `npm run docs -- --build` passes `--build`, which ends after the check. Neither needs Rust or the built package.
 * `--base /holdfast/` builds the site for that sub-path of its server. `--layout` ends after also checking the pages in
 * Chromium.
 */
import { existsSync, rmSync } from 'node:fs';
import { join, posix } from 'node:path';
import { parseArgs } from 'node:util';
import { readResult, writeReport } from '../bench/report/files.ts';
import { install } from '../tools/install.mjs';
import { checkLinks } from './links.mjs';
import { copyPages } from './pages.mjs';
import { BENCHMARK, HTML, ROOT, SITE, TARGET } from './paths.mjs';

/** The server takes the next free port if this one is in use. */
const PORT = 4173;

const { values: flags } = parseArgs({
  options: {
    build: { type: 'boolean' },
    layout: { type: 'boolean' },
    base: { type: 'string', default: '/' },
  },
});
const base = posix.join('/', flags.base, '/');

// The API reference needs the types of Node.js and ioredis, and the benchmark report needs its plotting library.
if (!existsSync(join(ROOT, 'node_modules'))) await install(ROOT);
await install(SITE);

// These modules need the packages that were just installed.
const { writeCommands } = await import('./api/commands.mjs');
const { writeEntries } = await import('./api/entries.mjs');
const { build } = await import('vitepress');
const { preview } = await import('vite');

console.log('Generating the API reference');
rmSync(TARGET, { recursive: true, force: true });
const commandPages = writeCommands();
await writeEntries();
copyPages(commandPages);
await build(SITE, { base });
await writeReport(join(HTML, BENCHMARK), readResult(join(ROOT, BENCHMARK)));
checkLinks(HTML, base);

if (flags.layout || !flags.build) {
  // `vitepress preview` would listen on all interfaces.
  const server = await preview({
    root: SITE,
    base,
    appType: 'mpa',
    build: { outDir: HTML },
    preview: { host: '127.0.0.1', port: PORT },
  });
  const [address] = server.resolvedUrls.local;
  if (flags.layout) {
    const { checkLayout } = await import('./layout.mjs');
    await checkLayout(address).finally(() => server.close());
  } else console.log(`The documentation is at ${address} until you press Ctrl-C.`);
}
