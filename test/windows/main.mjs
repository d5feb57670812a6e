/**
 * `npm run test:windows [-- --no-build]`: tests the tarball in the Node.js for Windows, under Wine on Linux x64. It first
 * installs Wine, the compiler and `node.exe`. `--no-build` takes the addons of the previous run.
 */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { checkFailover } from '../short/failover.mjs';
import { installSuite } from '../short/install.mjs';
import { Wine } from './wine.mjs';

const ROOT = resolve(import.meta.dirname, '../..');
/** `native/cross.mjs` writes its addon here. */
const DIR = join(ROOT, 'build', 'windows');
const LINUX_ADDON = 'holdfast.linux-x64-gnu.node';

const node = (args, stdout = 'inherit') =>
  execFileSync(process.execPath, args, { cwd: ROOT, stdio: ['ignore', stdout, 'inherit'], encoding: 'utf8' });

/** Returns the path of a tarball with the addons for Windows and Linux, so that one project serves both kinds of peers. */
function pack() {
  cpSync(join(ROOT, 'build', LINUX_ADDON), join(DIR, LINUX_ADDON));
  return join(DIR, node(['release/package.mjs', '--addons', DIR, '--out', DIR], 'pipe').trim());
}

const { values: flags } = parseArgs({ options: { 'no-build': { type: 'boolean' } } });
if (process.platform !== 'linux' || process.arch !== 'x64')
  throw new Error('this test needs Linux on x64; on Windows itself, run the suite in test/short');
mkdirSync(DIR, { recursive: true });
if (!flags['no-build']) {
  node(['tools/setup.mjs']);
  node(['native/cross.mjs', 'windows']);
}

const wine = new Wine(DIR);
try {
  wine.boot();
  // The names of many Windows users contain a space or a letter outside of ASCII, which a URL has to encode.
  const project = join(wine.drive, 'Zoë Doe', 'project');
  await installSuite(project, [pack(), '--os=win32', '--cpu=x64']);
  // Each part has its own time limit, because Wine is slow.
  for (const part of ['stores', 'programs', 'windows', 'failover'])
    await wine.node(project, 'main.mjs', part);
  const linux = { command: [process.execPath], cwd: project };
  await checkFailover([wine.launcher(project), linux, linux]);
  console.log('passed: a cluster of one Windows peer and two Linux peers');
} finally {
  await wine.close();
}
