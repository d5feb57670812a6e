/** The machines on which rival servers run, for tests and for benchmarks. They are all on this computer. */
import { type ChildProcess, execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import { freePort } from '../ports.ts';
import { kill, type Running, startProgram } from '../program.ts';
import { until } from '../until.ts';

const LOG_TAIL_CHARACTERS = 400;
/** The torture reads all of its keys with one command. */
const OUTPUT_BYTES_MAX = 1 << 28;

/** A TCP address. */
export interface Address {
  readonly host: string;
  readonly port: number;
}

/** Options of {@link ServerHosts}. */
export interface HostOptions {
  /** The network namespaces of the machines. Without them, all machines use loopback. */
  readonly network?: { host(machine: string): string; plainPrefix(machine: string): string[] } | undefined;
  /** Returns the command that runs a server on a machine, if that differs from the one for other programs. */
  readonly serverPrefix?: (machine: string) => string[];
  /** The directory in which the files of the servers are created. Default: that for temporary files. */
  readonly scratch?: string;
  /** The time limit of {@link ServerHosts.until}. */
  readonly waitMs?: number;
  /** The time between two attempts of {@link ServerHosts.until}. */
  readonly pollMs?: number;
  /** Ends {@link ServerHosts.until}. */
  readonly signal?: AbortSignal;
}

/** Machines with their addresses, directories and server processes. Disposing of them kills the servers. */
export class ServerHosts implements AsyncDisposable {
  readonly names: readonly string[];
  readonly #options: HostOptions;
  readonly #directory: string;
  /** The servers that should be running, with the names of their programs. */
  readonly #servers = new Map<ChildProcess, Running & { name: string }>();

  constructor(names: readonly string[], options: HostOptions = {}) {
    this.names = names;
    this.#options = options;
    this.#directory = mkdtempSync(join(options.scratch ?? tmpdir(), 'holdfast-servers-'));
  }

  /** Returns an unused address of `machine`. */
  async newAddress(machine: string): Promise<Address> {
    return { host: this.#options.network?.host(machine) ?? '127.0.0.1', port: await freePort() };
  }

  /** Returns a function that maps each machine to an unused address of it. */
  async newAddresses(): Promise<(machine: string) => Address> {
    const addresses = await Promise.all(this.names.map((name) => this.newAddress(name)));
    return (machine) => addresses[this.names.indexOf(machine)] as Address;
  }

  /** Creates an empty directory, which is removed with the machines. */
  newDirectory(): string {
    return mkdtempSync(join(this.#directory, 'data-'));
  }

  /** Returns the command that runs a program on `machine`, without the program. */
  prefix(machine: string): string[] {
    return this.#options.network?.plainPrefix(machine) ?? [];
  }

  /** Starts a server on `machine`. */
  spawn(machine: string, command: readonly string[]): ChildProcess {
    const [program = '', ...args] = [
      ...(this.#options.serverPrefix?.(machine) ?? this.prefix(machine)),
      ...command,
    ];
    const server = startProgram(program, args);
    this.#servers.set(server.child, { ...server, name: basename(command[0] ?? '') });
    return server.child;
  }

  /** Ends a server with `signal`, and resolves when it has exited. */
  stop(server: ChildProcess, signal?: NodeJS.Signals): Promise<void> {
    this.#servers.delete(server);
    return kill(server, signal);
  }

  /** Runs a program on `machine` to its end, and returns its output. */
  async run(machine: string, command: readonly string[]): Promise<string> {
    const [program = '', ...args] = [...this.prefix(machine), ...command];
    return (await promisify(execFile)(program, args, { maxBuffer: OUTPUT_BYTES_MAX })).stdout;
  }

  /**
   * Polls until `probe` returns true. An error counts as false, because a server may still be starting. Rejects at once,
   * with its last output, if a server has exited by itself.
   */
  until(what: string, probe: () => Promise<boolean>): Promise<void> {
    const { signal, pollMs, waitMs } = this.#options;
    const attempt = (): Promise<boolean> => {
      signal?.throwIfAborted();
      for (const { child, name, output } of this.#servers.values()) {
        if (child.exitCode !== null)
          throw new Error(
            `${name} exited with code ${child.exitCode}: ${output().slice(-LOG_TAIL_CHARACTERS)}`,
          );
      }
      return probe().catch(() => false);
    };
    return until(what, attempt, pollMs, waitMs);
  }

  /** Kills all servers. */
  async killServers(): Promise<void> {
    await Promise.all([...this.#servers.keys()].map((server) => this.stop(server)));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.killServers();
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
