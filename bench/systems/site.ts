/** The machines on which a system runs. They are all on this computer. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import { Machines } from '../../test/chaos/machines.js';
import { freePort } from '../../test/support/ports.js';
import { kill } from '../harness/processes.js';
import type { Address } from './contender.js';
import { until } from './until.js';

const LOG_TAIL_CHARACTERS = 400;

/** What a question needs from a system. */
export interface Needs {
  /** Number of machines. Default: 3. */
  readonly machines?: number;
  /** Whether faults will occur. Clients are then set up for a fast failover. */
  readonly faults?: boolean;
  /**
   * Whether each process has dozens of calls at a time. ioredis then uses automatic pipelining, which costs more than
   * it saves with only a few calls.
   */
  readonly manyCalls?: boolean;
  /** Whether each peer of holdfast opens its port for Redis clients. */
  readonly port?: boolean;
}

/** Machines with their addresses, directories and server processes. */
export class Site implements AsyncDisposable {
  readonly names: readonly string[];
  readonly needs: Needs;
  /** The network namespaces, if faults will occur and this computer has them. Otherwise all machines use loopback. */
  readonly network: Machines | undefined;
  readonly #directory: string;
  /** The running servers, with the file of their output. */
  readonly #servers = new Map<ChildProcess, string>();

  private constructor(scratch: string, names: readonly string[], needs: Needs, network?: Machines) {
    this.names = names;
    this.needs = needs;
    this.network = network;
    this.#directory = mkdtempSync(join(scratch, 'site-'));
  }

  static async open(scratch: string, needs: Needs): Promise<Site> {
    const names = [...'abcdefghi'].slice(0, needs.machines ?? 3);
    const network = needs.faults && Machines.areSupported() ? await Machines.open(names) : undefined;
    return new Site(scratch, names, needs, network);
  }

  /** Returns an unused address of `machine`. */
  async newAddress(machine: string): Promise<Address> {
    return { host: this.network?.host(machine) ?? '127.0.0.1', port: await freePort() };
  }

  /** Returns a function that maps each machine to an unused address of it. */
  async newAddresses(): Promise<(machine: string) => Address> {
    const addresses = await Promise.all(this.names.map((name) => this.newAddress(name)));
    return (machine) => addresses[this.names.indexOf(machine)] as Address;
  }

  /** Creates an empty directory, which is removed with the site. */
  newDirectory(): string {
    return mkdtempSync(join(this.#directory, 'data-'));
  }

  /** Returns the command that runs a program on `machine`, without the program. */
  prefix(machine: string): string[] {
    return this.network?.plainPrefix(machine) ?? [];
  }

  /** Starts a server on `machine`. It is killed with the site at the latest. */
  spawn(machine: string, command: readonly string[]): ChildProcess {
    const [program = '', ...args] = [...this.prefix(machine), ...command];
    const log = join(this.newDirectory(), `${basename(command[0] ?? '')}.log`);
    const output = openSync(log, 'w');
    const server = spawn(program, args, { stdio: ['ignore', output, output] });
    closeSync(output);
    this.#servers.set(server, log);
    return server;
  }

  /** Runs a program on `machine` to its end, and returns its output. */
  async run(machine: string, command: readonly string[]): Promise<string> {
    const [program = '', ...args] = [...this.prefix(machine), ...command];
    return (await promisify(execFile)(program, args)).stdout;
  }

  /** Polls until `probe` returns true. Rejects at once, with its last output, if a server has exited by itself. */
  until(what: string, probe: () => Promise<boolean>): Promise<void> {
    return until(what, () => {
      for (const [server, log] of this.#servers) {
        if (server.exitCode === null) continue;
        const output = readFileSync(log, 'utf8').slice(-LOG_TAIL_CHARACTERS);
        throw new Error(`${basename(log, '.log')} exited with code ${server.exitCode}: ${output}`);
      }
      return probe().catch(() => false);
    });
  }

  /** Kills all servers. */
  async killServers(): Promise<void> {
    await Promise.all([...this.#servers.keys()].map(kill));
    this.#servers.clear();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.killServers();
    await this.network?.[Symbol.asyncDispose]();
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
