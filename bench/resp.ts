/** Runs redis-benchmark against redis-server and holdfast in turns, and measures how fast a blocked client wakes. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { Command } from 'commander';
import { open } from 'holdfast';
import { Redis } from 'ioredis';
import { freePort } from '../test/support/ports.js';
import { startRedis } from '../test/support/redis.js';
import { quantile } from './statistics.js';

/** The unit of the processor times in `/proc`. */
const TICK_US = 10_000;
const KEYS = 100_000;
const WAKE_UPS = 300;
/** Opens a store, prints its port, and ends with its parent. */
const SERVE = `
  import { open } from 'holdfast';
  const store = await open({ ...JSON.parse(process.argv[1]), resp: { port: 0 } });
  process.stdout.write(String(store.respAddress.port));
  process.stdin.on('end', () => store.close()).resume();`;

const options = new Command('bench:resp')
  .description('Compares the port for Redis clients with redis-server, without persistence (Linux).')
  .option('--tests <names>', 'tests of redis-benchmark', 'get,set')
  .option('--requests <count>', 'requests of a run without pipelining', Number, 60_000)
  .option('--runs <count>', 'runs of each server; the median counts', Number, 3)
  .parse()
  .opts<{ tests: string; requests: number; runs: number }>();

interface Server {
  readonly port: number;
  readonly pid: number;
}

async function startHoldfast(storeOptions: object): Promise<Server & Disposable> {
  const args = ['--input-type=module', '-e', SERVE, JSON.stringify(storeOptions)];
  const child = spawn(process.execPath, args, { stdio: ['pipe', 'pipe', 'inherit'] });
  const [port] = await once(child.stdout, 'data');
  return { port: Number(port), pid: child.pid ?? 0, [Symbol.dispose]: () => child.stdin.end() };
}

/** Returns the processor time of all threads of a process. */
function cpuUs(pid: number): number {
  const [user, system] = readFileSync(`/proc/${pid}/stat`, 'utf8').split(' ').slice(13);
  return (Number(user) + Number(system)) * TICK_US;
}

function benchmark({ port, pid }: Server, test: string, pipeline: number) {
  const requests = options.requests * Math.ceil(pipeline / 2);
  const args = ['-p', port, '-t', test, '-n', requests, '-P', pipeline, '-r', KEYS, '--csv'];
  const before = cpuUs(pid);
  const rows = execFileSync('redis-benchmark', args.map(String), { encoding: 'utf8' }).trim().split('\n');
  return { perSecond: Number(rows.at(-1)?.split('","')[1]), us: (cpuUs(pid) - before) / requests };
}

function compare(servers: readonly Server[], test: string, pipeline: number): string[] {
  const runs = Array.from({ length: options.runs }, () =>
    servers.map((server) => benchmark(server, test, pipeline)),
  );
  const median = (at: number, name: 'perSecond' | 'us') =>
    quantile(
      runs.map((run) => run[at]?.[name] ?? 0),
      0.5,
    );
  return servers.map((_, at) => {
    const perSecond = median(at, 'perSecond');
    const ratio = (perSecond / median(0, 'perSecond')).toFixed(2);
    return `${Math.round(perSecond / 1000)}k/s ${ratio}x ${median(at, 'us').toFixed(1)} us`;
  });
}

/** Returns the time from the start of a push to the reply of a blocked client. By default, another client pushes. */
async function wakeUp(port: number, push?: () => Promise<unknown>): Promise<string> {
  const [blocked, pusher] = [new Redis(port), new Redis(port)];
  const times: number[] = [];
  for (let i = 0; i < WAKE_UPS; i++) {
    const popped = blocked.blpop('queue', 0).then(() => performance.now());
    await sleep(2);
    const startMs = performance.now();
    await (push?.() ?? pusher.rpush('queue', 'x'));
    times.push((await popped) - startMs);
  }
  await Promise.all([blocked.quit(), pusher.quit()]);
  return `${quantile(times, 0.5).toFixed(2)} ms, p95 ${quantile(times, 0.95).toFixed(2)} ms`;
}

async function wakeUpByApplication(storeOptions: object): Promise<string> {
  await using store = await open({ ...storeOptions, resp: { port: 0 } });
  return await wakeUp(store.respAddress?.port ?? 0, () => store.rpush('queue', 'x'));
}

const print = (...cells: string[]) =>
  console.log(
    cells
      .map((cell) => cell.padEnd(26))
      .join('')
      .trimEnd(),
  );
const onePeer = async () => ({ name: 'a', peers: { a: `127.0.0.1:${await freePort()}` } });

await using redis = await startRedis();
using memory = await startHoldfast({});
using peer = await startHoldfast(await onePeer());
const servers = [redis, memory, peer];
// Creates the keys, and warms up the compiler.
for (const server of servers) for (const pipeline of [16, 1]) benchmark(server, 'set', pipeline);
console.log('Commands per second, their ratio to Redis, and processor time per command. 50 connections.');
print('', 'redis-server', 'holdfast in memory', 'holdfast, one peer');
for (const pipeline of [1, 16]) {
  for (const test of options.tests.split(','))
    print(`${test} -P ${pipeline}`, ...compare(servers, test, pipeline));
}
print('wake-up by a client', await wakeUp(redis.port), await wakeUp(memory.port), await wakeUp(peer.port));
print(
  'wake-up by store.rpush',
  '',
  await wakeUpByApplication({}),
  await wakeUpByApplication(await onePeer()),
);
