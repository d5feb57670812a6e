/** Chaos runs of a minute, one seed after the other, until time is up or a violation is found. */
import { randomInt } from 'node:crypto';
import { Command, InvalidArgumentError } from 'commander';
import { DEPLOYMENT_KINDS, runDeployments } from './deployments.js';
import { runChaos } from './run.js';

const RUN_SECONDS = 60;

function whole(text: string): number {
  if (!/^\d{1,9}$/.test(text)) throw new InvalidArgumentError('not a whole number');
  return Number(text);
}

const options = new Command('chaos')
  .description(
    'Kills and pauses the processes of a cluster, cuts networks, fills disks, and checks all replies.',
  )
  .option('--seconds <n>', 'duration', whole, RUN_SECONDS)
  .option('--seed <n>', 'first seed (default: random)', whole)
  .option('--harmless', 'only short pauses, slow disks and wrong clocks: each election is needless', false)
  .option('--starved', 'four shards, and no fault but a lack of processor time', false)
  .option('--deployments <n>', 'no faults: replace all three members n times, by open() and close()', whole)
  .parse()
  .opts<{ seconds: number; seed?: number; harmless: boolean; starved: boolean; deployments?: number }>();
const { seconds, harmless, starved, seed: first = randomInt(1_000_000) } = options;

if (options.deployments !== undefined) {
  for (const kind of DEPLOYMENT_KINDS) {
    const deployments = Math.ceil(options.deployments / DEPLOYMENT_KINDS.length);
    const { violations, ...numbers } = await runDeployments(kind, deployments);
    console.log(JSON.stringify({ ...kind, deployments, ...numbers, violations: violations.length }));
    for (const violation of violations.slice(0, 20)) console.error(violation);
    if (violations.length > 0) process.exit(1);
  }
  process.exit(0);
}

for (let left = seconds, seed = first; left > 0; left -= RUN_SECONDS, seed++) {
  const run = {
    seed,
    harmless,
    starved,
    seconds: Math.min(left, RUN_SECONDS),
    log: (line: string) => console.log(`  ${line}`),
  };
  console.log(`seed ${seed}, ${run.seconds} s`);
  const { violations, ...numbers } = await runChaos(run);
  console.log(JSON.stringify(numbers));
  if (violations.length === 0) continue;
  for (const violation of violations.slice(0, 20)) console.error(violation);
  console.error(
    `${violations.length} violations; npm run chaos -- --seed ${seed} --seconds ${run.seconds}${harmless ? ' --harmless' : ''}${starved ? ' --starved' : ''}`,
  );
  process.exitCode = 1;
  break;
}
