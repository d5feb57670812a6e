/**
 * `npm run test:platform -- PLATFORM [--no-build]`: builds the addon for another platform, and tests it on Linux x64 as
 * far as that is possible. It first installs the compiler and that platform's Node.js. `--no-build` uses the addons of
 * the previous run.
 */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { checkFailover } from '../short/failover.mjs';
import { installSuite } from '../short/install.mjs';
import { PARTS } from '../short/parts.mjs';
import { OtherLinux } from './linux.mjs';
import { checkLinkage } from './macos.mjs';
import { Wine } from './wine.mjs';

const ROOT = resolve(import.meta.dirname, '../../..');
const HOST_ADDON = 'holdfast.linux-x64-gnu.node';
/**
 * The suite has a shorter limit of its own, but its timer cannot fire if Node.js hangs while it exits, or if the server of
 * Wine has crashed. Wine 8 rarely does that during `checkSharedDirectory`, and then leaves `winedevice.exe` running.
 */
const PART_TIMEOUT_MS = 660_000;

/**
 * The names are those of `native/cross.mjs`. `System` runs the Node.js of the platform, and the other fields select
 * its packages in npm. Nothing can run an addon for macOS here, so only its linkage is checked.
 */
const PLATFORMS = {
  'alpine-x64': { os: 'linux', cpu: 'x64', libc: 'musl', System: OtherLinux },
  'alpine-arm64': { os: 'linux', cpu: 'arm64', libc: 'musl', System: OtherLinux },
  'linux-arm64': { os: 'linux', cpu: 'arm64', libc: 'glibc', System: OtherLinux },
  'macos-arm64': { os: 'darwin', cpu: 'arm64' },
  'macos-x64': { os: 'darwin', cpu: 'x64' },
  windows: { os: 'win32', cpu: 'x64', System: Wine },
};

const node = (args, stdout = 'inherit') =>
  execFileSync(process.execPath, args, { cwd: ROOT, stdio: ['ignore', stdout, 'inherit'], encoding: 'utf8' });

/** Returns a tarball with the addon in `dir` and the addon of this machine, so that one project serves both kinds of peers. */
function pack(dir) {
  cpSync(join(ROOT, 'build', HOST_ADDON), join(dir, HOST_ADDON));
  return join(dir, node(['release/package.mjs', '--addons', dir, '--out', dir], 'pipe').trim());
}

/** Runs the Node.js of `system` in the folder `project`. Rejects unless it exits with 0. */
async function runOn(system, project, ...args) {
  const { command, env } = system.launcher(project);
  const [program, ...first] = command;
  const child = spawn(program, [...first, ...args], {
    cwd: project,
    env,
    stdio: ['ignore', 'inherit', 'inherit'],
    timeout: PART_TIMEOUT_MS,
    killSignal: 'SIGKILL',
  });
  const [code, signal] = await once(child, 'exit');
  system.flush?.();
  if (child.killed) throw new Error(`node ${args.join(' ')} did not exit within ${PART_TIMEOUT_MS / 1000} s`);
  if (code !== 0) throw new Error(`node ${args.join(' ')} exited with ${code ?? signal}`);
}

async function runSuite(name, dir) {
  const { System, ...target } = PLATFORMS[name];
  const system = new System(dir, name, target);
  try {
    // Many user names contain a space or a non-ASCII letter, which a URL has to encode.
    const project = join(system.boot(), 'Zoë Doe', 'project');
    const npmFlags = Object.entries(target).map(([flag, value]) => `--${flag}=${value}`);
    await installSuite(project, [pack(dir), ...npmFlags]);
    system.adapt?.(project);
    // Each part gets its own time limit, because Wine and the emulator are slow.
    for (const part of Object.keys(PARTS)) await runOn(system, project, 'main.mjs', part);
    const host = { command: [process.execPath], cwd: project };
    await checkFailover([system.launcher(project), host, host]);
    console.log(`passed: a cluster of one peer on ${name} and two peers on Linux x64 with glibc`);
  } finally {
    await system.close?.();
  }
}

// A strict parser would answer --help or an unknown flag with a stack trace.
const { values: flags, positionals } = parseArgs({ strict: false });
const [name] = positionals;
const hasUnknownFlag = Object.keys(flags).some((flag) => flag !== 'no-build');
if (hasUnknownFlag || positionals.length !== 1 || !Object.hasOwn(PLATFORMS, name)) {
  console.error(`usage: npm run test:platform -- ${Object.keys(PLATFORMS).join('|')} [--no-build]`);
  process.exit(1);
}
if (process.platform !== 'linux' || process.arch !== 'x64')
  throw new Error(
    'this test needs Linux on x64; on any other platform, run the suite in test/release/short directly',
  );

if (!flags['no-build']) {
  node(['tools/setup.mjs']);
  node(['native/cross.mjs', name]);
}
/** `native/cross.mjs` writes its addon here. */
const dir = join(ROOT, 'build', name);
const { os, cpu } = PLATFORMS[name];
if (os === 'darwin')
  checkLinkage(join(dir, `holdfast.${os}-${cpu}.node`), cpu, join(ROOT, 'build', HOST_ADDON));
else await runSuite(name, dir);
