/** The installed servers of Redis and Valkey, and a single one on the loopback. `rivals/` starts groups of them. */
import { spawnSync } from 'node:child_process';
import { freePort } from './ports.ts';
import { kill, printed, startProgram } from './program.ts';

/** The reason for skipping tests without redis-server. */
export const REDIS_MISSING = 'redis-server is not installed (Debian: apt-get install redis-server)';

const START_TIMEOUT_MS = 10_000;

/** The servers that the tests compare with. Known differences are listed for each of them. */
export type ServerKind = 'Redis 7.0' | 'Redis 8' | 'Valkey';

/**
 * The names by which tests ask for a server. The program is the value of `variable`, or else has this name on the
 * `PATH`. Tests that need any Redis use `redis-server`. CI requires each name to have its `version`.
 */
const PROGRAMS: Readonly<Record<string, { variable: string; version: string }>> = {
  'redis-server': { variable: 'HOLDFAST_TEST_REDIS', version: '7.0.' },
  'redis-server-8': { variable: 'HOLDFAST_TEST_REDIS_8', version: '8.8.' },
  'valkey-server': { variable: 'HOLDFAST_TEST_VALKEY', version: '9.' },
};

/** The names of all servers. */
export const SERVERS = Object.keys(PROGRAMS);

/** Returns the command that starts a server. */
export const pathOf = (program: string): string => process.env[PROGRAMS[program]?.variable ?? ''] || program;

const versionLines = new Map<string, string>();

function versionLine(program: string): string {
  const line =
    versionLines.get(program) ?? spawnSync(pathOf(program), ['--version'], { encoding: 'utf8' }).stdout ?? '';
  versionLines.set(program, line);
  return line;
}

/** The version of a server on this machine, or `undefined` if it is not installed. */
export function redisVersion(program = 'redis-server'): string | undefined {
  return /v=([0-9.]+)/.exec(versionLine(program))?.[1];
}

/** What a program really is: `redis-server` is Redis 8 on some systems, and Valkey on others. */
export function kindOf(program: string): ServerKind {
  if (versionLine(program).startsWith('Valkey')) return 'Valkey';
  return redisVersion(program)?.startsWith('7.0.') ? 'Redis 7.0' : 'Redis 8';
}

const tools = new Map<string, string | undefined>();

/** Returns the installed `redis-cli` or `redis-benchmark`, or its equivalent from Valkey. */
export function toolOf(tool: 'cli' | 'benchmark'): string | undefined {
  if (!tools.has(tool)) {
    const names = [`redis-${tool}`, `valkey-${tool}`];
    tools.set(
      tool,
      names.find((name) => spawnSync(name, ['--version']).status === 0),
    );
  }
  return tools.get(tool);
}

/** Returns a line for each server that is not installed, or has another version than the tests need. */
export function missingServers(): string[] {
  return Object.entries(PROGRAMS)
    .filter(([program, { version }]) => !redisVersion(program)?.startsWith(version))
    .map(
      ([program, { variable, version }]) =>
        `${program} ${version}x, on the PATH or in ${variable} (found: ${redisVersion(program) ?? 'none'})`,
    );
}

/** A running redis-server. */
export interface Redis extends AsyncDisposable {
  readonly port: number;
  readonly pid: number;
  readonly kind: ServerKind;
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
  const server = startProgram(pathOf(program), [...fixed, ...flags]);
  const stop = () => kill(server.child);
  const late = setTimeout(stop, START_TIMEOUT_MS);
  await printed(server, /Ready to accept connections/).finally(() => clearTimeout(late));
  return {
    port,
    log: server.stdout(),
    kind: kindOf(program),
    pid: server.child.pid ?? 0,
    [Symbol.asyncDispose]: stop,
  };
}
