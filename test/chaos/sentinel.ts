/** Redis with Sentinel as the system under test. Each machine runs a server, a sentinel, and a process with callers. */
import { PeerProcess } from '../support/processes.ts';
import { redisVersion } from '../support/redis.ts';
import { ServerHosts } from '../support/rivals/hosts.ts';
import type { RedisServer } from '../support/rivals/redis-server.ts';
import { GROUP, startSentinelGroup } from '../support/rivals/sentinel.ts';
import type { Machines } from './machines.ts';
import { type ClientOptions, NAMES, type System } from './system.ts';

const SERVER_PORT = 6379;
const SENTINEL_PORT = 26379;
/** After a long pause, a sentinel does not act for 30 seconds (its TILT mode). */
const WAIT_MS = 60_000;
const POLL_MS = 100;
const DOWN_AFTER_MS = 1_000;

/** Careful settings of a server: each write is synced, and a primary without a replica soon refuses writes. */
const CAREFUL = ['appendonly yes', 'appendfsync always', 'min-replicas-to-write 1', 'min-replicas-max-lag 1'];

/** A primary, two replicas and three sentinels. The first primary is on machine `a`. */
export class Sentinel implements System {
  readonly setup = `Redis ${redisVersion()}, ${CAREFUL.join(', ')}, down-after-milliseconds ${DOWN_AFTER_MS}`;
  readonly durable = true;
  readonly #machines: Machines;
  readonly #hosts: ServerHosts;
  #servers: readonly RedisServer[] = [];
  readonly #applications = new Map<string, PeerProcess>();

  private constructor(machines: Machines, signal: AbortSignal) {
    this.#machines = machines;
    // With `setpriv`, a server also ends if this process is killed.
    const serverPrefix = (name: string) => [...machines.prefix(name), 'setpriv', '--pdeathsig', 'KILL'];
    this.#hosts = new ServerHosts(NAMES, {
      network: machines,
      serverPrefix,
      signal,
      waitMs: WAIT_MS,
      pollMs: POLL_MS,
    });
  }

  /** `signal` ends all waiting for the servers. */
  static async open(machines: Machines, signal: AbortSignal): Promise<Sentinel> {
    const system = new Sentinel(machines, signal);
    const at = {
      data: (name: string) => ({ host: machines.host(name), port: SERVER_PORT }),
      sentinel: (name: string) => ({ host: machines.host(name), port: SENTINEL_PORT }),
    };
    try {
      for (const name of NAMES) system.#startApplication(name);
      system.#servers = await startSentinelGroup(system.#hosts, at, {
        settings: [...CAREFUL, 'save ""', 'repl-diskless-sync-delay 0'],
        downAfterMs: DOWN_AFTER_MS,
        failoverTimeoutMs: 3 * DOWN_AFTER_MS,
        staggerMs: 0,
      });
    } catch (error) {
      await system[Symbol.asyncDispose]();
      throw error;
    }
    return system;
  }

  #startApplication(name: string): void {
    this.#applications.set(name, new PeerProcess(this.#hosts.newDirectory(), this.#machines.prefix(name)));
  }

  #serversOn(name: string): RedisServer[] {
    return this.#servers.filter(({ machine }) => machine === name);
  }

  /** Returns the items of a reply of the server or the sentinel on machine `name`. */
  async #ask(name: string, port: number, ...words: readonly string[]): Promise<string[]> {
    const server = this.#serversOn(name).find(({ address }) => address.port === port);
    if (server === undefined) throw new Error(`there is no machine "${name}"`);
    return server.items(...words);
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
    const servers = this.#serversOn(name);
    for (const server of servers) server.restart();
    this.#startApplication(name);
    await Promise.all(servers.map((server) => server.untilReply(/PONG/, 'PING')));
  }

  async #end(name: string, signal: NodeJS.Signals): Promise<void> {
    const stopping = this.#serversOn(name).map(({ process }) => this.#hosts.stop(process, signal));
    await Promise.all([this.#applications.get(name)?.kill(), ...stopping]);
  }

  kill(name: string): Promise<void> {
    return this.#end(name, 'SIGKILL');
  }

  close(name: string): Promise<void> {
    return this.#end(name, 'SIGTERM');
  }

  signal(name: string, signal: NodeJS.Signals): void {
    for (const server of this.#serversOn(name)) server.process.kill(signal);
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
    return this.#hosts.until('all sentinels name the same primary, and it accepts writes', async () => {
      const [primary = '', ...others] = new Set(await Promise.all(NAMES.map((name) => this.#primary(name))));
      return others.length === 0 && (await this.#ask(primary, SERVER_PORT, 'SET', 'healed', ''))[0] === 'OK';
    });
  }

  async read(keys: readonly string[]): Promise<string[]> {
    return this.#ask(await this.#primary('a'), SERVER_PORT, 'MGET', ...keys);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(NAMES.map((name) => this.kill(name)));
    await this.#hosts[Symbol.asyncDispose]();
  }
}
