/** `npm run test:upgrade`: checks that this checkout and another release can replace each other. */
import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { constants, tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { Command, Option } from 'commander';
import { ROOT } from '../../support/markdown.js';
import { checkoutRelease, installRelease, run } from './install.js';
import {
  refuseNewerData,
  reloadWorkers,
  restoreBackups,
  rollCopies,
  rollDiscovered,
  rollPeers,
  type Step,
} from './scenarios.js';

const SCENARIOS = {
  restore: restoreBackups,
  peers: rollPeers,
  copies: rollCopies,
  discovery: rollDiscovered,
  pm2: reloadWorkers,
};
const STEP_MS_MAX = 300_000;

const program = new Command('npm run test:upgrade --')
  .description(
    'Runs restores, PM2 reloads, rolling upgrades and rollbacks between this checkout and another release.',
  )
  .argument('<tarball>', 'from `npm pack holdfast@VERSION`, or from `npm run package` in another checkout')
  .addOption(new Option('--only <scenario>', 'run one scenario').choices(Object.keys(SCENARIOS)))
  .showHelpAfterError()
  .parse();
const { only } = program.opts<{ only?: string }>();
// npm runs scripts in the root of the package, wherever the user is.
const tarball = resolve(process.env.INIT_CWD ?? '', program.args[0] ?? '');
if (!statSync(tarball, { throwIfNoEntry: false })?.isFile()) program.error(`error: ${tarball} is not a file`);

// All temporary files go here, including those of an interrupted step. PM2's sockets need a short path.
const temporary = mkdtempSync(join(tmpdir(), 'upgrade-'));
process.env.TMPDIR = temporary;
const stopping = new AbortController();
const { signal } = stopping;
for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
  process.on(name, () => {
    process.exitCode = 128 + constants.signals[name];
    stopping.abort(new Error(`stopped by ${name}`));
  });
const stopped = new Promise<never>((_, reject) =>
  signal.addEventListener('abort', () => reject(signal.reason)),
);

let lastTitle = '';
const step: Step = (title, work) => {
  signal.throwIfAborted();
  lastTitle = title;
  console.log(`${process.uptime().toFixed(0).padStart(4)} s  ${title}`);
  const timer = setTimeout(() => stopping.abort(new Error('the step has timed out')), STEP_MS_MAX);
  return Promise.race([stopped, work()]).finally(() => clearTimeout(timer));
};

function installPm2(): Promise<unknown> {
  const code = "import('./tools/install.mjs').then(({ install }) => install('test/libraries'))";
  return run(process.execPath, ['--eval', code], { cwd: ROOT, signal });
}

async function main(): Promise<void> {
  const [other, own] = await step(`install ${tarball}`, () =>
    Promise.all([installRelease(tarball, temporary, signal), checkoutRelease(temporary)]),
  );
  await step('install PM2', installPm2);
  const [older, newer] = other.clusterVersion <= own.clusterVersion ? [other, own] : [own, other];
  const isSameVersion = older.clusterVersion === newer.clusterVersion;
  for (const [name, scenario] of Object.entries(SCENARIOS)) {
    if (name !== (only ?? name)) continue;
    await scenario(older, newer, step);
    // A new store starts with its release's newest cluster version, and has no rollback window.
    if (isSameVersion) await scenario(newer, older, step);
  }
  if (isSameVersion)
    console.log(`Both have cluster version ${own.clusterVersion}, so the rollback window never ends.`);
  else await refuseNewerData(older, newer, step);
  console.log(`Passed: ${other.label} and ${own.label} can replace each other.`);
}

await main().catch((error) => {
  console.error(`Failed to ${lastTitle}: ${(signal.reason ?? error).message}`);
  process.exitCode ??= 1;
});
rmSync(temporary, { recursive: true, force: true, maxRetries: 10 });
// The peers of an interrupted step exit together with this process.
process.exit();
