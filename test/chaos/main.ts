/** `npm run torture`: rounds of up to a minute, one seed after the other, until the time is up or a round does not pass. */
import { spawnSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Command, InvalidArgumentError, Option } from 'commander';
import { formatNumber } from '../../bench/report/format.ts';
import { has } from '../support/capabilities.ts';
import { REDIS_MISSING, redisVersion } from '../support/redis.ts';
import { DEPLOYMENT_KINDS, runDeployments } from './deployments.ts';
import { runDisasters } from './disasters/run.ts';
import { DISCOVERY_PARTS, type DiscoveryPart, runDiscovery } from './discovery/parts.ts';
import { buildPorcupine, worstOf } from './judge.ts';
import { Machines } from './machines.ts';
import { REJECTED_FILE, renderPage } from './page.ts';
import { countsOf, showProgress } from './progress.ts';
import { Round, type RoundOptions, TARGETS } from './run.ts';
import {
  addToTotals,
  commandOf,
  digestOf,
  findingsOf,
  type Summary,
  summarize,
  type WayTotals,
} from './summary.ts';

const ROUND_SECONDS = 60;
/** Unless an option selects the kind of all rounds, the last of this many has workers instead of peers. */
const WORKERS_PERIOD = 3;
/** After this time, all processes of an interrupted round have ended, and a further Ctrl-C ends the check. */
const CLEANUP_MS = 5_000;
const INTERRUPTED = 130;
const MACHINES_MISSING =
  'Network, disk and clock faults need Linux, the right to create user namespaces, and the programs unshare, ip and nft ' +
  '(Debian: apt-get install util-linux iproute2 nftables).';

function whole(text: string): number {
  if (!/^\d{1,9}$/.test(text)) throw new InvalidArgumentError('not a whole number');
  return Number(text);
}

function positive(text: string): number {
  if (whole(text) === 0) throw new InvalidArgumentError('must be at least 1');
  return Number(text);
}

const command = new Command('npm run torture --')
  .description(
    'Kills and pauses processes, cuts networks and fills disks. Checks that all replies are linearizable.',
  )
  .option('--seconds <n>', 'duration of the faults', positive, ROUND_SECONDS)
  .option('--seed <n>', 'seed of the first round (default: random)', whole)
  .option('--report <dir>', 'folder for index.html', 'build/torture')
  .addOption(new Option('--target <system>', 'system under test').choices(TARGETS).default('holdfast'))
  .option('--local-reads', 'also read from store.local, which can be stale, to see the test fail')
  .option('--harmless', 'only short pauses, slow disks and wrong clocks: each election is needless')
  .addOption(
    new Option('--starved', 'four shards, and no fault but a lack of processor time').conflicts('harmless'),
  )
  .addOption(
    new Option(
      '--moves',
      'five peers with three copies of each shard; members change during the faults',
    ).conflicts(['localReads', 'harmless', 'starved']),
  )
  .addOption(
    new Option(
      '--workers',
      'four workers on one directory in every round (default: in every third)',
    ).conflicts(['harmless', 'starved', 'moves', 'deployments', 'discovery', 'disasters']),
  )
  .addOption(
    new Option('--deployments <n>', 'no faults and no page: replace all members n times')
      .argParser(positive)
      .conflicts(['seconds', 'seed', 'report', 'localReads', 'harmless', 'starved', 'moves']),
  )
  .addOption(
    new Option(
      '--discovery [parts...]',
      'no page: peers that are found by DNS (default: all parts but times)',
    )
      .choices(Object.keys(DISCOVERY_PARTS))
      .conflicts(['seconds', 'localReads', 'harmless', 'starved', 'moves', 'deployments']),
  )
  .addOption(
    new Option(
      '--disasters <n>',
      'no page: lose all processes and directories n times, and restore the archive',
    )
      .argParser(positive)
      .conflicts(['seconds', 'localReads', 'harmless', 'starved', 'moves', 'deployments', 'discovery']),
  )
  .option('--steps <n>', 'with --discovery: the number of rollouts, scalings or kills in each part', positive)
  .parse();
const { report, deployments, disasters, discovery, steps, ...options } = command.opts<
  Omit<RoundOptions, 'seed'> & {
    seed?: number;
    report: string;
    deployments?: number;
    disasters?: number;
    discovery?: true | DiscoveryPart[];
    steps?: number;
  }
>();
if (
  options.target !== 'holdfast' &&
  (options.localReads ||
    options.harmless ||
    options.starved ||
    options.moves ||
    options.workers ||
    deployments ||
    discovery ||
    disasters)
)
  command.error(
    'error: --local-reads, --harmless, --starved, --moves, --workers, --deployments, --discovery and --disasters need --target holdfast',
  );
if (steps !== undefined && !discovery) command.error('error: --steps needs --discovery');
if (discovery && !Machines.areSupported()) command.error(`--discovery cannot run. ${MACHINES_MISSING}`);
if (discovery && !has('dnsmasq'))
  command.error('--discovery cannot run: dnsmasq is not installed (Debian: apt-get install dnsmasq-base)');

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
async function deploy(count: number, signal: AbortSignal): Promise<number> {
  for (const kind of DEPLOYMENT_KINDS) {
    const deployments = Math.ceil(count / DEPLOYMENT_KINDS.length);
    // Ctrl-C also ends the child processes, which causes errors that are no defects.
    const result = await runDeployments(kind, deployments, signal).catch((error) => {
      if (!signal.aborted) throw error;
    });
    if (result === undefined) return INTERRUPTED;
    const { violations, ...numbers } = result;
    console.log(JSON.stringify({ ...kind, deployments, ...numbers, violations: violations.length }));
    for (const violation of violations.slice(0, 20)) console.error(violation);
    if (violations.length > 0) return 1;
  }
  return 0;
}

function printRound(round: Round, summary: Summary): void {
  const { judgement, setup, problems, gaps, errors, elections, leaseReads, pageReads } = summary;
  const { own, porcupine } = findingsOf(judgement);
  const lines = [
    setup,
    `${countsOf(round)}${elections === undefined ? '' : `, ${elections} elections`}`,
    leaseReads === undefined ? '' : `${formatNumber(leaseReads)} calls read on followers under a read lease`,
    pageReads === undefined ? '' : `${formatNumber(pageReads)} calls read on standbys through a commit page`,
    `${formatNumber(summary.readsBehindSlowWrites)} reads overlapped a slow write to their key`,
    `errors of calls: ${errors}`,
    ...problems,
    ...gaps.map((gap) => `too little was tested: ${gap}`),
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

/** Whether the round at this position has workers instead of peers. */
function hasWorkers(at: number): boolean {
  const { target, harmless, starved, moves, workers = false } = options;
  if (target !== 'holdfast' || harmless || starved || moves) return false;
  return workers || (at + 1) % WORKERS_PERIOD === 0;
}

/** Returns the exit status. */
async function torture(signal: AbortSignal, hasMachines: boolean): Promise<number> {
  const { seconds, seed: first = randomInt(1_000_000) } = options;
  const count = Math.ceil(seconds / ROUND_SECONDS);
  // The rounds are equally long, because a short last one could test too little to pass.
  const length = Math.ceil(seconds / count);
  const path = resolve(report, 'index.html');
  const rounds: Summary[] = [];
  const totals = new Map<string, WayTotals>();
  mkdirSync(report, { recursive: true });
  // If this run crashes, the verdict of an earlier one must not remain.
  for (const file of [path, join(report, REJECTED_FILE)]) rmSync(file, { force: true });
  for (let at = 0; at < count && !signal.aborted; at++) {
    const round = new Round({
      ...options,
      seed: first + at,
      seconds: length,
      workers: hasWorkers(at),
      signal,
    });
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
  writeFileSync(
    path,
    renderPage({ target: options.target, verdict, interrupted, hasMachines, rounds, totals }),
  );
  console.log(`Verdict: ${verdict}${interrupted ? ', for the calls until the interruption' : ''}`);
  console.log(`Report: ${pathToFileURL(path)}`);
  if (verdict === 'failed') return 1;
  return interrupted ? INTERRUPTED : verdict === 'passed' ? 0 : 1;
}

const hasMachines = deployments === undefined && disasters === undefined && checkTools();
if (disasters === undefined) {
  console.log('Building the checker. The first time, this takes about a minute.');
  buildPorcupine();
}

const interruption = new AbortController();
let interruptedAtMs: number | undefined;
function interrupt(): void {
  // npm forwards the signal of the terminal, so one Ctrl-C can arrive twice.
  interruptedAtMs ??= performance.now();
  if (performance.now() - interruptedAtMs > CLEANUP_MS) process.exit(INTERRUPTED);
  interruption.abort();
}
for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(name, interrupt);
// With `npm run torture | tee`, Ctrl-C also ends the reader of the output. The page must still be written.
process.stdout.on('error', () => {});
if (deployments !== undefined) process.exit(await deploy(deployments, interruption.signal));
if (discovery || disasters !== undefined) {
  const { signal } = interruption;
  const { seed = randomInt(1_000_000) } = options;
  const parts = discovery === true ? undefined : discovery;
  const hasPassed = await (disasters === undefined
    ? runDiscovery({ parts, steps, seed, report, signal })
    : runDisasters({ rounds: disasters, seed, report, signal }));
  process.exit(signal.aborted ? INTERRUPTED : Number(!hasPassed));
}
// The timers of interrupted faults would keep the process alive.
process.exit(await torture(interruption.signal, hasMachines));
