/** `npm run torture`: rounds of a minute, one seed after the other, until the time is up or a round does not pass. */
import { spawnSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Command, InvalidArgumentError, Option } from 'commander';
import { formatNumber } from '../../bench/report/format.js';
import { REDIS_MISSING, redisVersion } from '../support/redis.js';
import { DEPLOYMENT_KINDS, runDeployments } from './deployments.js';
import { buildPorcupine, worstOf } from './judge.js';
import { Machines } from './machines.js';
import { REJECTED_FILE, renderPage } from './page.js';
import { countsOf, showProgress } from './progress.js';
import { Round, type RoundOptions, TARGETS } from './run.js';
import {
  addToTotals,
  commandOf,
  digestOf,
  findingsOf,
  type Summary,
  summarize,
  type WayTotals,
} from './summary.js';

const ROUND_SECONDS = 60;
const MACHINES_MISSING =
  'Network, disk and clock faults need Linux, the right to create user namespaces, and the programs unshare, ip and nft ' +
  '(Debian: apt-get install util-linux iproute2 nftables).';

function whole(text: string): number {
  if (!/^\d{1,9}$/.test(text)) throw new InvalidArgumentError('not a whole number');
  return Number(text);
}

const ofHoldfast = (flags: string, help: string) => new Option(flags, help).conflicts('target');

const command = new Command('npm run torture --')
  .description(
    'Kills and pauses processes, cuts networks and fills disks. Checks that all replies are linearizable.',
  )
  .option('--seconds <n>', 'duration of the faults', whole, ROUND_SECONDS)
  .option('--seed <n>', 'seed of the first round (default: random)', whole)
  .option('--report <dir>', 'folder for index.html', 'build/torture')
  .addOption(new Option('--target <system>', 'system under test').choices(TARGETS).default('holdfast'))
  .addOption(
    ofHoldfast('--local-reads', 'also read from store.local, which can be stale, to see the test fail'),
  )
  .addOption(
    ofHoldfast('--harmless', 'only short pauses, slow disks and wrong clocks: each election is needless'),
  )
  .addOption(ofHoldfast('--starved', 'four shards, and no fault but a lack of processor time'))
  .addOption(
    ofHoldfast('--deployments <n>', 'no faults and no page: replace all members n times').argParser(whole),
  )
  .parse();
const { report, deployments, ...options } = command.opts<
  Omit<RoundOptions, 'seed'> & { seed?: number; report: string; deployments?: number }
>();

/** Ends the program if the target cannot run. Returns whether the machines are available. */
function checkTools(): boolean {
  const hasMachines = Machines.areSupported();
  if (options.target === 'holdfast') {
    if (!hasMachines) console.error(`${MACHINES_MISSING}\nThis run only has faults of processes.`);
    return hasMachines;
  }
  const lacks = (program: string) => spawnSync(program, ['--version']).status !== 0;
  const missing = [
    !hasMachines && MACHINES_MISSING,
    redisVersion() === undefined && REDIS_MISSING,
    lacks('redis-cli') && 'redis-cli is not installed (Debian: apt-get install redis-tools)',
    lacks('setpriv') && 'setpriv is not installed (Debian: apt-get install util-linux)',
  ].filter(Boolean);
  if (missing.length > 0) command.error(['--target sentinel cannot run:', ...missing].join('\n- '));
  return hasMachines;
}

/** Returns the exit status. */
async function deploy(count: number): Promise<number> {
  for (const kind of DEPLOYMENT_KINDS) {
    const deployments = Math.ceil(count / DEPLOYMENT_KINDS.length);
    const { violations, ...numbers } = await runDeployments(kind, deployments);
    console.log(JSON.stringify({ ...kind, deployments, ...numbers, violations: violations.length }));
    for (const violation of violations.slice(0, 20)) console.error(violation);
    if (violations.length > 0) return 1;
  }
  return 0;
}

function printRound(round: Round, { judgement, setup, problems, elections, leaseReads }: Summary): void {
  const { own, porcupine } = findingsOf(judgement);
  const lines = [
    setup,
    `${countsOf(round)}${elections === undefined ? '' : `, ${elections} elections`}`,
    leaseReads === undefined ? '' : `${formatNumber(leaseReads)} calls read on followers under a read lease`,
    ...problems,
    `porcupine-rs: ${porcupine}`,
    `own checker: ${own}`,
    ...digestOf(judgement, 2).first.map((violation) => `  ${violation}`),
  ];
  for (const line of lines) if (line !== '') console.log(`  ${line}`);
}

/** Saves all calls of the keys that a checker has not accepted, so that a reader can check them with another tool. */
function saveRejected({ history }: Round, { judgement }: Summary): void {
  const { illegal, undecided } = judgement;
  const lines = [...history.keys.values()]
    .filter((one) => [...illegal, ...undecided].includes(one.key) || one.violations(0).length > 0)
    .map(({ key, final, calls }) => `${JSON.stringify({ key, zeroMs: history.zeroMs, final, calls })}\n`);
  if (lines.length > 0) writeFileSync(join(report, REJECTED_FILE), lines.join(''));
}

/** Returns the exit status. */
async function torture(signal: AbortSignal, hasMachines: boolean): Promise<number> {
  const { seconds, seed: first = randomInt(1_000_000) } = options;
  const count = Math.ceil(seconds / ROUND_SECONDS);
  const rounds: Summary[] = [];
  const totals = new Map<string, WayTotals>();
  mkdirSync(report, { recursive: true });
  rmSync(join(report, REJECTED_FILE), { force: true });
  for (let at = 0; at < count && !signal.aborted; at++) {
    const length = Math.min(ROUND_SECONDS, seconds - at * ROUND_SECONDS);
    const round = new Round({ ...options, seed: first + at, seconds: length, signal });
    console.log(`Round ${at + 1} of ${count}: ${options.target}, seed ${first + at}, ${length} s`);
    const progress = showProgress(round);
    const summary = summarize(round, await round.run().finally(progress[Symbol.dispose]));
    const { verdict } = summary.judgement;
    // A round that was interrupted before its first replies must not change the verdict of the earlier ones.
    if (signal.aborted && verdict === 'undecided' && summary.judgement.undecided.length === 0) break;
    rounds.push(summary);
    addToTotals(totals, round);
    printRound(round, summary);
    if (verdict === 'passed') continue;
    saveRejected(round, summary);
    console.log(`  to repeat: ${commandOf(summary)}`);
    break;
  }
  const verdict = worstOf(rounds.map(({ judgement }) => judgement.verdict));
  const interrupted = signal.aborted;
  const path = resolve(report, 'index.html');
  writeFileSync(
    path,
    renderPage({ target: options.target, verdict, interrupted, hasMachines, rounds, totals }),
  );
  console.log(`Verdict: ${verdict}${interrupted ? ', for the calls until the interruption' : ''}`);
  console.log(`Report: ${pathToFileURL(path)}`);
  if (verdict === 'failed') return 1;
  return interrupted ? 130 : verdict === 'passed' ? 0 : 1;
}

const hasMachines = checkTools();
console.log('Building the checker. The first time, this takes about a minute.');
buildPorcupine();
if (deployments !== undefined) process.exit(await deploy(deployments));

const interruption = new AbortController();
// npm forwards the signal of the terminal, so one Ctrl-C can arrive twice.
for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(name, () => interruption.abort());
// With `npm run torture | tee`, Ctrl-C also ends the reader of the output. The page must still be written.
process.stdout.on('error', () => {});
// The timers of interrupted faults would keep the process alive.
process.exit(await torture(interruption.signal, hasMachines));
