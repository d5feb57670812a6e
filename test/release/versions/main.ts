import { Command } from 'commander';
import { temporaryDirectory } from '../../support/cluster.ts';
import { createBuilds } from './builds.ts';
import { roll } from './rolling.ts';

const options = new Command('node test/release/versions/main.ts')
  .description(
    'Replaces peers under load, alternating between this build and a test build of the next release.',
  )
  .option('--replacements <n>', 'number of replacements before the upgrade', Number, 100)
  .option('--seed <n>', 'selects peers and requests', Number, Math.floor(Math.random() * 2 ** 31))
  .parse()
  .opts<{ replacements: number; seed: number }>();

console.log(
  `repeat: node test/release/versions/main.ts --replacements ${options.replacements} --seed ${options.seed}`,
);
using dir = temporaryDirectory();
const transactions = await roll(createBuilds(dir.path), { ...options, log: console.log });
console.log(`${transactions} transactions, no failed call, nothing lost, equal digests`);
