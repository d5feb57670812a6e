/** Measures how long writes pause during the move to a Redis Cluster, with the commands of `docs/guides/migrate-to-redis.md`. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { Command } from 'commander';
import { Keyspace } from 'holdfast';
import { wholeNumber } from '../src/cli/arguments.js';
import { run } from '../test/cli/run-cli.js';
import { TestCluster, temporaryDirectory } from '../test/support/cluster.js';
import { startRedisCluster } from '../test/support/redis-cluster.js';
import { keyOf, VALUE_BYTES } from './workload.js';

const { keys } = new Command('bench:move')
  .description('Moves strings of 100 bytes from three peers to a Redis Cluster of three masters.')
  .option('--keys <count>', 'number of keys', wholeNumber(1, 2 ** 31), 1_000_000)
  .parse()
  .opts<{ keys: number }>();

async function writeKeys(path: string): Promise<void> {
  using keyspace = new Keyspace();
  for (let i = 0; i < keys; i++) keyspace.set(keyOf(i), randomBytes(VALUE_BYTES));
  await keyspace.save(path);
}

/** Runs `holdfast rdb`. Returns its seconds, including the start of the process. */
async function rdb(...args: string[]): Promise<number> {
  const startMs = performance.now();
  const { exitCode, stdout, stderr } = await run(['rdb', ...args]);
  if (exitCode !== 0) throw new Error(`holdfast rdb ${args[0]} failed:\n${stdout}${stderr}`);
  return (performance.now() - startMs) / 1_000;
}

using dir = temporaryDirectory();
const [filled, moving, moved] = [
  join(dir.path, 'in.rdb'),
  join(dir.path, 'move.rdb'),
  join(dir.path, 'out.rdb'),
];
await using peers = await TestCluster.open({ durable: true, resp: { port: 0 } });
await using redis = await startRedisCluster(3, ['--repl-diskless-sync-delay', '0']);
const url = `redis://127.0.0.1:${redis.ports[0]}`;
await writeKeys(filled);
await peers.store('a').load(filled);
await peers.settled();

const backup = await rdb('backup', moving, '--from', peers.respAddress('a'), '--rdb-version', '12');
const restore = await rdb('restore', moving, '--to', url);
const comparison = (await rdb('backup', moved, '--from', url)) + (await rdb('diff', filled, moved));
console.log(`${keys} keys: writes pause for ${(backup + restore).toFixed(1)} s`);
console.log(`backup ${backup.toFixed(1)} s, restore ${restore.toFixed(1)} s`);
console.log(`the optional comparison adds ${comparison.toFixed(1)} s, and found no difference`);
