/** What Redis with Sentinel, Valkey and Redis Cluster have in common: the programs, and how they are started. */
import { type ChildProcess, spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { kindOf, pathOf, redisVersion } from '../../test/support/redis.js';
import type { Address } from './contender.js';
import type { Site } from './site.js';

/** After this silence, a primary counts as failed. The defaults are 30 s for Sentinel and 15 s for a cluster. */
export const DOWN_AFTER_MS = 1_000;

/** No snapshots, and a new replica receives the data at once. */
export const IN_MEMORY = [
  'save ""',
  'appendonly no',
  'repl-diskless-sync-delay 0',
  'repl-diskless-load swapdb',
];

/** The names of each brand's server on the `PATH`, the newest version first. */
const PROGRAMS = { Redis: ['redis-server-8', 'redis-server'], Valkey: ['valkey-server', 'redis-server'] };

/** Redis, or its fork. */
export type Brand = keyof typeof PROGRAMS;

/** Returns the installed server of a brand. Some systems install Valkey as `redis-server`. */
export function serverOf(brand: Brand): { path: string; version: string } | undefined {
  const program = PROGRAMS[brand].find((name) => redisVersion(name) && kindOf(name).startsWith(brand));
  return program === undefined ? undefined : { path: pathOf(program), version: redisVersion(program) ?? '' };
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

/** Returns why the servers of a brand cannot run, or undefined if they can. */
export function missingProgram(brand: Brand): string | undefined {
  if (serverOf(brand) === undefined) return `install ${brand.toLowerCase()}-server on the PATH`;
  return toolOf('cli') === undefined ? 'install redis-cli or valkey-cli on the PATH' : undefined;
}

/** A running server or Sentinel. */
export class RedisServer {
  readonly machine: string;
  readonly address: Address;
  readonly process: ChildProcess;
  readonly #site: Site;

  /** Starts the server. `settings` are lines of its configuration file, and `flags` follow that file. */
  constructor(
    site: Site,
    brand: Brand,
    place: { machine: string; address: Address },
    settings: readonly string[],
    flags: readonly string[] = [],
  ) {
    this.#site = site;
    this.machine = place.machine;
    this.address = place.address;
    const dir = site.newDirectory();
    const file = join(dir, 'server.conf');
    const own = [
      `dir "${dir}"`,
      `bind ${this.address.host}`,
      `port ${this.address.port}`,
      'protected-mode no',
    ];
    writeFileSync(file, [...own, ...settings, ''].join('\n'));
    this.process = site.spawn(this.machine, [serverOf(brand)?.path ?? '', file, ...flags]);
  }

  /** Returns the reply to a command as text. It uses `redis-cli`, because this process is outside of the namespaces. */
  async call(...command: (string | number)[]): Promise<string> {
    const { host, port } = this.address;
    const args = ['-h', host, '-p', port, ...command].map(String);
    return (await this.#site.run(this.machine, [toolOf('cli') ?? '', ...args])).trim();
  }

  /** Repeats a command until its reply matches `expected`. */
  untilReply(expected: RegExp, ...command: (string | number)[]): Promise<void> {
    const what = `${command.join(' ')} on machine ${this.machine} matches ${expected}`;
    return this.#site.until(what, async () => expected.test(await this.call(...command)));
  }

  /** Resolves when `count` replicas have acknowledged a write of this primary. */
  async untilReplicated(count: number): Promise<void> {
    await this.untilReply(/^OK/, 'set', 'replicated', 1);
    const offset = Number(/master_repl_offset:(\d+)/.exec(await this.call('info', 'replication'))?.[1]);
    await this.#site.until(`the replicas of machine ${this.machine} have its data`, async () => {
      const replicas = (await this.call('info', 'replication')).matchAll(/state=online,offset=(\d+)/g);
      return [...replicas].filter((replica) => Number(replica[1]) >= Math.max(offset, 1)).length >= count;
    });
  }
}
