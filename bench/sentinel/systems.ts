/** The two systems, as their documentation starts them: three data processes on this machine, and three sentinels for Redis. */
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { Redis } from 'ioredis';
import { freePeers } from '../../test/support/cluster.js';
import { freePort } from '../../test/support/ports.js';

const HOLDFAST = fileURLToPath(new URL('../../dist/cli/main.js', import.meta.url));
const START_MS = 30_000;
const POLL_MS = 50;
const GROUP = 'main';
/** After this silence, sentinels regard the primary as down. The `sentinel.conf` of Redis has 30,000. */
export const DOWN_AFTER_MS = 1_000;

/** A running system, and a client that finds its way to it after a failover. */
export interface System extends AsyncDisposable {
  readonly name: string;
  readonly client: Redis;
  /** Kills the primary or leader, as `kill -9` does. */
  kill(): Promise<void>;
}

const CLIENT = { maxRetriesPerRequest: null, retryStrategy: () => 20, sentinelRetryStrategy: () => 20 };

/** Processes that end together. */
export class Processes implements AsyncDisposable {
  readonly #children: ChildProcess[] = [];

  start(command: string, args: readonly string[], cwd: string): ChildProcess {
    const child = spawn(command, args, { cwd, stdio: 'ignore' });
    this.#children.push(child);
    return child;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const child of this.#children) child.kill('SIGKILL');
    while (this.#children.some(({ exitCode, signalCode }) => exitCode === null && signalCode === null)) {
      await sleep(POLL_MS);
    }
  }
}

/** Polls until `probe` returns true. Errors count as false. */
export async function until(what: string, probe: () => Promise<boolean>): Promise<void> {
  const deadlineMs = performance.now() + START_MS;
  while (!(await probe().catch(() => false))) {
    if (performance.now() > deadlineMs) throw new Error(`timeout: ${what}`);
    await sleep(POLL_MS);
  }
}

async function ask<T>(port: number, question: (client: Redis) => Promise<T>): Promise<T> {
  const client = new Redis({ port, retryStrategy: () => null, lazyConnect: true });
  client.on('error', () => {}); // The call below rejects.
  try {
    await client.connect();
    return await question(client);
  } finally {
    client.disconnect();
  }
}

const roleOf = (port: number): Promise<unknown> => ask(port, async (client) => (await client.role())[0]);

/** A primary, two replicas and three sentinels. All data processes sync their append-only file once a second. */
export async function startRedisWithSentinel(scratch: string): Promise<System> {
  const processes = new Processes();
  const ports = await Promise.all([1, 2, 3, 4, 5, 6].map(freePort));
  const [primary = 0, ...others] = ports;
  const folders = ports.map((port) => join(scratch, `redis-${port}`));
  for (const folder of folders) mkdirSync(folder);
  const serve = (port: number, i: number, flags: readonly string[]): ChildProcess =>
    processes.start('redis-server', ['--port', `${port}`, '--appendonly', 'yes', ...flags], folders[i] ?? '');
  const first = serve(primary, 0, []);
  await until('the primary starts', async () => (await roleOf(primary)) === 'master');
  const replicas = others.slice(0, 2);
  replicas.forEach((port, i) => void serve(port, i + 1, ['--replicaof', '127.0.0.1', `${primary}`]));
  const sentinels = others.slice(2);
  sentinels.forEach((port, i) => {
    const settings = `port ${port}
sentinel monitor ${GROUP} 127.0.0.1 ${primary} 2
sentinel down-after-milliseconds ${GROUP} ${DOWN_AFTER_MS}
`;
    const folder = folders[i + 3] ?? '';
    writeFileSync(join(folder, 'sentinel.conf'), settings);
    processes.start('redis-server', ['sentinel.conf', '--sentinel'], folder);
  });
  await until('the sentinels know the group', async () => {
    const seen = await Promise.all(sentinels.map((port) => ask(port, (client) => client.info('sentinel'))));
    return seen.every((info) => info.includes('status=ok') && info.includes('slaves=2,sentinels=3'));
  });
  const client = new Redis({
    sentinels: sentinels.map((port) => ({ host: '127.0.0.1', port })),
    name: GROUP,
    ...CLIENT,
  });
  client.on('error', () => {}); // It connects again.
  return {
    name: 'Redis with Sentinel',
    client,
    async kill() {
      first.kill('SIGKILL');
    },
    async [Symbol.asyncDispose]() {
      client.disconnect();
      await processes[Symbol.asyncDispose]();
    },
  };
}

/** Three peers that sync each write to disk. The client is connected to a follower. */
export async function startHoldfast(scratch: string): Promise<System> {
  const processes = new Processes();
  const names = ['a', 'b', 'c'];
  const addresses = await freePeers(names);
  const peers = names.map((name) => `${name}=${addresses[name]}`).join();
  const ports = await Promise.all(names.map(freePort));
  const children = names.map((name, i) => {
    const args = ['serve', '--name', name, '--peers', peers, '--dir', name, '--resp-port', `${ports[i]}`];
    return processes.start(process.execPath, [HOLDFAST, ...args], scratch);
  });
  let leader = -1;
  await until('a leader is elected', async () => {
    leader = (await Promise.all(ports.map(roleOf))).indexOf('master');
    return leader >= 0;
  });
  const client = new Redis({ port: ports[(leader + 1) % ports.length] ?? 0, ...CLIENT });
  return {
    name: 'holdfast',
    client,
    async kill() {
      children[leader]?.kill('SIGKILL');
    },
    async [Symbol.asyncDispose]() {
      client.disconnect();
      await processes[Symbol.asyncDispose]();
    },
  };
}
