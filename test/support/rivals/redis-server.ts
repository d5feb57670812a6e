/** A server of Redis or Valkey on one of several machines. */
import type { ChildProcess } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathOf, toolOf } from '../redis.ts';
import type { Address, ServerHosts } from './hosts.ts';

/** No snapshots, and a new replica receives the data at once. */
export const IN_MEMORY = [
  'save ""',
  'appendonly no',
  'repl-diskless-sync-delay 0',
  'repl-diskless-load swapdb',
];

/** Which server is started, and how. */
export interface ServerSetup {
  /** The command that starts it. Default: the `redis-server` of the tests. */
  readonly path?: string | undefined;
  /** Lines of its configuration file. */
  readonly settings: readonly string[];
  readonly isSentinel?: boolean;
}

/** A running server or Sentinel. */
export class RedisServer {
  readonly machine: string;
  readonly address: Address;
  process: ChildProcess;
  readonly #hosts: ServerHosts;
  readonly #command: readonly string[];

  /** Starts the server. It may not accept connections yet. */
  constructor(hosts: ServerHosts, machine: string, address: Address, setup: ServerSetup) {
    const { path = pathOf('redis-server'), settings, isSentinel = false } = setup;
    this.#hosts = hosts;
    this.machine = machine;
    this.address = address;
    const dir = hosts.newDirectory();
    const file = join(dir, 'server.conf');
    const own = [`dir "${dir}"`, `bind ${address.host}`, `port ${address.port}`, 'protected-mode no'];
    writeFileSync(file, [...own, ...settings, ''].join('\n'));
    this.#command = [path, file, ...(isSentinel ? ['--sentinel'] : [])];
    this.process = hosts.spawn(machine, this.#command);
  }

  /** Starts the server after its end. Sentinels rewrite the configuration files, so it has its latest role. */
  restart(): void {
    this.process = this.#hosts.spawn(this.machine, this.#command);
  }

  /** Returns the reply to a command as text, also if it is an error. */
  async call(...command: (string | number)[]): Promise<string> {
    return (await this.#runCli(command)).trim();
  }

  /** Returns the items of a reply, with an empty text for a null. Rejects with an error reply. */
  async items(...command: readonly string[]): Promise<string[]> {
    return (await this.#runCli(['-e', ...command])).split('\n');
  }

  /** Repeats a command until its reply matches `expected`. */
  untilReply(expected: RegExp, ...command: (string | number)[]): Promise<void> {
    const what = `${command.join(' ')} on machine ${this.machine} matches ${expected}`;
    return this.#hosts.until(what, async () => expected.test(await this.call(...command)));
  }

  /** Resolves when `count` replicas have acknowledged a write of this primary. */
  async untilReplicated(count: number): Promise<void> {
    await this.untilReply(/^OK/, 'set', 'replicated', 1);
    const offset = Number(/master_repl_offset:(\d+)/.exec(await this.call('info', 'replication'))?.[1]);
    await this.#hosts.until(`the replicas of machine ${this.machine} have its data`, async () => {
      const replicas = (await this.call('info', 'replication')).matchAll(/state=online,offset=(\d+)/g);
      return [...replicas].filter((replica) => Number(replica[1]) >= Math.max(offset, 1)).length >= count;
    });
  }

  /** A socket would not do, because this process can be outside of the network namespaces. */
  #runCli(words: readonly (string | number)[]): Promise<string> {
    const args = ['-h', this.address.host, '-p', this.address.port, ...words].map(String);
    return this.#hosts.run(this.machine, [toolOf('cli') ?? 'redis-cli', ...args]);
  }
}
