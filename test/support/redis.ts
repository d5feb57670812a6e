/** A real redis-server for a test: on a free port of the loopback, without files, ended by its process id. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePort } from './ports.js';

/** The reason for skipping tests without redis-server. */
export const REDIS_MISSING = 'redis-server is not installed (Debian: apt-get install redis-server)';

const START_TIMEOUT_MS = 10_000;

/** The version of the redis-server on this machine, or `undefined`. */
export function redisVersion(program = 'redis-server'): string | undefined {
  const { stdout, status } = spawnSync(program, ['--version'], { encoding: 'utf8' });
  return status === 0 ? /v=([0-9.]+)/.exec(stdout)?.[1] : undefined;
}

/** The programs that the tests of replication use, if they are on the `PATH`. */
export const SERVERS = ['redis-server', 'valkey-server'];

/** A running redis-server. */
export interface Redis extends AsyncDisposable {
  readonly port: number;
  readonly pid: number;
  /** What it said until it was ready. */
  readonly log: string;
}

/** Starts a redis-server. `flags` are further settings, such as `--dir`; `at` is a port that is free. */
export async function startRedis(
  flags: readonly string[] = [],
  at?: number,
  program = 'redis-server',
): Promise<Redis> {
  const port = at ?? (await freePort());
  const fixed = ['--port', String(port), '--bind', '127.0.0.1', '--save', '', '--appendonly', 'no'];
  return startServer(program, [...fixed, ...flags], port, 'Ready to accept connections');
}

/** Starts a Sentinel. It writes to its configuration file `path`. */
export async function startSentinel(path: string): Promise<Redis> {
  const port = await freePort();
  const flags = [path, '--sentinel', '--port', String(port), '--bind', '127.0.0.1'];
  return startServer('redis-server', flags, port, '+monitor');
}

async function startServer(
  program: string,
  flags: string[],
  port: number,
  readyText: string,
): Promise<Redis> {
  const server = spawn(program, flags, { stdio: ['ignore', 'pipe', 'ignore'] });
  const log = await ready(server, readyText);
  return {
    port,
    log,
    pid: server.pid ?? 0,
    async [Symbol.asyncDispose]() {
      if (server.exitCode !== null) return;
      server.kill('SIGKILL');
      await once(server, 'exit');
    },
  };
}

async function ready(server: ChildProcess, readyText: string): Promise<string> {
  let log = '';
  server.stdout?.on('data', (chunk: Buffer) => {
    log += chunk.toString();
  });
  for (let waitedMs = 0; waitedMs < START_TIMEOUT_MS; waitedMs += 20) {
    if (log.includes(readyText)) return log;
    if (server.exitCode !== null) break;
    await sleep(20);
  }
  server.kill('SIGKILL');
  throw new Error(`redis-server did not start:\n${log}`);
}
