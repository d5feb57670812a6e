/** Redis with Sentinel as the system under test. Each machine runs a server, a sentinel, and a process with callers. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { temporaryDirectory } from '../support/cluster.js';
import { PeerProcess } from '../support/processes.js';
import { pathOf, redisVersion } from '../support/redis.js';
import type { Machines } from './machines.js';
import { type ClientOptions, NAMES, type System } from './system.js';

const GROUP = 'main';
const SERVER_PORT = 6379;
const SENTINEL_PORT = 26379;
/** After a long pause, a sentinel does not act for 30 seconds (its TILT mode). */
const WAIT_MS = 60_000;
const DOWN_AFTER_MS = 1_000;

/** Careful settings of a server: each write is synced, and a primary without a replica soon refuses writes. */
const CAREFUL = ['appendonly yes', 'appendfsync always', 'min-replicas-to-write 1', 'min-replicas-max-lag 1'];

async function end(child: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const exit = once(child, 'exit');
  child.kill(signal);
  await exit;
}

/** A primary, two replicas and three sentinels. The first primary is on machine `a`. */
export class Sentinel implements System {
  readonly setup = `Redis ${redisVersion()}, ${CAREFUL.join(', ')}, down-after-milliseconds ${DOWN_AFTER_MS}`;
  readonly durable = true;
  readonly #machines: Machines;
  readonly #signal: AbortSignal;
  readonly #directory = temporaryDirectory();
  readonly #servers = new Map<string, ChildProcess[]>();
  readonly #applications = new Map<string, PeerProcess>();

  private constructor(machines: Machines, signal: AbortSignal) {
    this.#machines = machines;
    this.#signal = signal;
  }

  /** `signal` ends all waiting for the servers. */
  static async open(machines: Machines, signal: AbortSignal): Promise<Sentinel> {
    const system = new Sentinel(machines, signal);
    try {
      for (const name of NAMES) system.#configure(name);
      await Promise.all(NAMES.map((name) => system.start(name)));
      await system.#until('the replicas and sentinels find each other', () => system.#isComplete());
    } catch (error) {
      await system[Symbol.asyncDispose]();
      throw error;
    }
    return system;
  }

  /** Writes the first configuration. The sentinels rewrite both files, so a restarted process has its latest role. */
  #configure(name: string): void {
    const dir = join(this.#directory.path, name);
    const address = (of: string) => `${this.#machines.host(of)} ${SERVER_PORT}`;
    const write = (file: string, lines: readonly string[]) =>
      writeFileSync(join(dir, file), [`dir "${dir}"`, 'protected-mode no', ...lines, ''].join('\n'));
    mkdirSync(dir);
    const role = name === 'a' ? [] : [`replicaof ${address('a')}`];
    write('server.conf', [...CAREFUL, 'save ""', 'repl-diskless-sync-delay 0', ...role]);
    write('sentinel.conf', [
      `sentinel monitor ${GROUP} ${address('a')} 2`,
      `sentinel down-after-milliseconds ${GROUP} ${DOWN_AFTER_MS}`,
      `sentinel failover-timeout ${GROUP} ${3 * DOWN_AFTER_MS}`,
      // A sentinel would look for replicas only every 10 seconds.
      ...NAMES.slice(1).map((replica) => `sentinel known-replica ${GROUP} ${address(replica)}`),
    ]);
  }

  /** Returns the lines of a reply. */
  async #ask(name: string, port: number, ...words: readonly string[]): Promise<string[]> {
    const [program = '', ...args] = [...this.#machines.plainPrefix(name), 'redis-cli', '-e', '-p', `${port}`];
    const { stdout } = await promisify(execFile)(program, [...args, ...words], { maxBuffer: 1 << 28 });
    return stdout.split('\n');
  }

  /** Polls until `probe` returns true. An error counts as false, because a server may still be starting. */
  async #until(what: string, probe: () => Promise<boolean>): Promise<void> {
    const deadlineMs = performance.now() + WAIT_MS;
    while (!(await probe().catch(() => false))) {
      if (performance.now() > deadlineMs) throw new Error(`timeout while waiting until ${what}`);
      await sleep(100, undefined, { signal: this.#signal });
    }
  }

  async #isComplete(): Promise<boolean> {
    const views = await Promise.all(NAMES.map((name) => this.#ask(name, SENTINEL_PORT, 'INFO', 'sentinel')));
    const replication = await this.#ask('a', SERVER_PORT, 'INFO', 'replication');
    return (
      views.every((view) => /status=ok.*slaves=2,sentinels=3/.test(view.join())) &&
      replication.filter((line) => line.includes('state=online')).length === 2
    );
  }

  /** Returns the machine of the primary, in the view of the sentinel on machine `by`. */
  async #primary(by: string): Promise<string> {
    const [host] = await this.#ask(by, SENTINEL_PORT, 'SENTINEL', 'GET-MASTER-ADDR-BY-NAME', GROUP);
    return NAMES.find((name) => this.#machines.host(name) === host) ?? '';
  }

  application(name: string): PeerProcess {
    const application = this.#applications.get(name);
    if (application === undefined) throw new Error(`machine ${name} was not started`);
    return application;
  }

  startClients(options: ClientOptions): Promise<void> {
    // Like a peer of holdfast, the callers first ask their own machine.
    const names = new Set([options.peer, ...NAMES]);
    const sentinels = [...names].map((name) => ({ host: this.#machines.host(name), port: SENTINEL_PORT }));
    return this.application(options.peer).ask('startClients', options, { name: GROUP, sentinels });
  }

  async start(name: string): Promise<void> {
    // With `setpriv`, a server also ends if this process is killed.
    const [program = '', ...args] = [...this.#machines.prefix(name), 'setpriv', '--pdeathsig', 'KILL'];
    const run = (file: string, ...flags: string[]) =>
      spawn(program, [...args, pathOf('redis-server'), join(this.#directory.path, name, file), ...flags], {
        stdio: 'ignore',
      });
    this.#servers.set(name, [run('server.conf'), run('sentinel.conf', '--sentinel')]);
    this.#applications.set(name, new PeerProcess(this.#directory.path, this.#machines.prefix(name)));
    await this.#until(`Redis runs on ${name}`, async () => {
      await Promise.all([SERVER_PORT, SENTINEL_PORT].map((port) => this.#ask(name, port, 'PING')));
      return true;
    });
  }

  async #end(name: string, signal: NodeJS.Signals): Promise<void> {
    const servers = this.#servers.get(name) ?? [];
    await Promise.all([
      this.#applications.get(name)?.kill(),
      ...servers.map((server) => end(server, signal)),
    ]);
  }

  kill(name: string): Promise<void> {
    return this.#end(name, 'SIGKILL');
  }

  close(name: string): Promise<void> {
    return this.#end(name, 'SIGTERM');
  }

  signal(name: string, signal: NodeJS.Signals): void {
    for (const server of this.#servers.get(name) ?? []) server.kill(signal);
    this.application(name).signal(signal);
  }

  async transfer(name: string): Promise<boolean> {
    if ((await this.#primary(name)) !== name) return false;
    // A sentinel refuses during another failover, or without a suitable replica.
    const reply = await this.#ask(name, SENTINEL_PORT, 'SENTINEL', 'FAILOVER', GROUP).catch(() => []);
    return reply[0] === 'OK';
  }

  async terms(): Promise<number> {
    const epochOf = async (name: string): Promise<number> => {
      const fields = await this.#ask(name, SENTINEL_PORT, 'SENTINEL', 'MASTER', GROUP);
      return Number(fields[fields.indexOf('config-epoch') + 1]);
    };
    // A sentinel that is cut off has not heard of the latest failover.
    return Math.max(...(await Promise.all(NAMES.map(epochOf))));
  }

  heal(): Promise<void> {
    return this.#until('all sentinels name the same primary, and it accepts writes', async () => {
      const [primary = '', ...others] = new Set(await Promise.all(NAMES.map((name) => this.#primary(name))));
      return others.length === 0 && (await this.#ask(primary, SERVER_PORT, 'SET', 'healed', ''))[0] === 'OK';
    });
  }

  async read(keys: readonly string[]): Promise<string[]> {
    return this.#ask(await this.#primary('a'), SERVER_PORT, 'MGET', ...keys);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(NAMES.map((name) => this.kill(name)));
    this.#directory.remove();
  }
}
