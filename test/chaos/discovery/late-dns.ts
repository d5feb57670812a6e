/**
 * Name servers whose answers are late, like those of a platform. Each one is dnsmasq on a machine of its own, and gets its
 * records at its own times, so processes that ask different servers disagree about who is running. Each process asks through a
 * caching dnsmasq of its own, so even processes with the same server disagree.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { temporaryDirectory } from '../../support/cluster.ts';
import type { SeededRandom } from '../../support/random.ts';
import { nowMs } from '../history.ts';
import type { Machines } from '../machines.ts';

/** The name that has an A record for each running process. */
export const DNS_NAME = 'orders.test';

/** An A record. */
export interface HostRecord {
  readonly name: string;
  readonly host: string;
}

/** How late the answers are. An answer shows the processes of at most `2 * delayMs + ttlMs + cacheMs` ago. */
export interface Lateness {
  /** The longest time that the platform takes to pass its list to a server. */
  readonly delayMs: number;
  /** How long a server then keeps that list, as a cache does. */
  readonly ttlMs: number;
  /** How long the cache of each process keeps an answer, in whole seconds. */
  readonly cacheMs: number;
}

const DNSMASQ = 'setpriv --pdeathsig KILL dnsmasq --no-daemon --conf-file=/dev/null --no-resolv --no-hosts';

/** One name server. */
export class LateNameServer implements AsyncDisposable {
  /** While this is set, the name has no records. */
  isEmpty = false;
  /** While this is set, the records change only by {@link serve}. */
  isFrozen = false;
  /** The greatest age that a list has had when it was replaced. A busy host can make it exceed the planned one. */
  oldestListMs = 0;
  readonly #dir = temporaryDirectory();
  readonly #hostsFile = join(this.#dir.path, 'hosts');
  readonly #resolvConf = join(this.#dir.path, 'resolv.conf');
  readonly #child: ChildProcess;
  readonly #ended: Promise<unknown>;
  readonly #host: string;
  readonly #lateness: Lateness;
  #isDisposed = false;

  private constructor(machines: Machines, name: string, lateness: Lateness) {
    this.#host = machines.host(name);
    this.#lateness = lateness;
    writeFileSync(this.#hostsFile, '');
    writeFileSync(this.#resolvConf, 'nameserver 127.0.0.1\n');
    // With `setpriv`, the server also ends if this process is killed.
    const [program = '', ...args] = [...machines.plainPrefix(name), ...DNSMASQ.split(' ')];
    const flags = ['--local=/test/', `--local-ttl=${lateness.cacheMs / 1_000}`];
    this.#child = spawn(program, [...args, ...flags, `--addn-hosts=${this.#hostsFile}`], {
      stdio: ['ignore', 'ignore', 'pipe'],
      // Debian installs dnsmasq in a directory that only root has on its PATH.
      env: { PATH: `${process.env.PATH}:/usr/sbin` },
    });
    this.#ended = once(this.#child, 'close');
  }

  /** Starts a server on the machine `name`. */
  static async start(machines: Machines, name: string, lateness: Lateness): Promise<LateNameServer> {
    const server = new LateNameServer(machines, name, lateness);
    const lines = createInterface(server.#child.stderr as NodeJS.ReadableStream);
    const [line] = await Promise.race([once(lines, 'line'), once(lines, 'close')]);
    if (String(line).includes('started')) return server;
    await server[Symbol.asyncDispose]();
    throw new Error(`dnsmasq has not started on machine ${name}: ${line}`);
  }

  /** The command that runs a program with a cache of this server, without the program. The cache exits with the program. */
  get prefix(): string[] {
    const cache = `PATH=$PATH:/usr/sbin ${DNSMASQ} --no-negcache --server=${this.#host} 2> /dev/null`;
    const script = `${cache} & mount --no-mtab --bind "$0" /etc/resolv.conf && exec "$@"`;
    return ['unshare', '--mount', 'sh', '-c', script, this.#resolvConf];
  }

  /** Serves what `records` has returned some time ago, until the server is disposed. */
  async follow(records: () => readonly HostRecord[], random: SeededRandom): Promise<void> {
    const lateness = this.#lateness;
    // A cache has been filled at some time before the first process starts.
    await sleep(random.below(lateness.ttlMs + 1), undefined, { ref: false });
    for (let servedFromMs = nowMs(); !this.#isDisposed;) {
      const [listed, listedAtMs] = [records(), nowMs()];
      await sleep(random.below(lateness.delayMs + 1), undefined, { ref: false });
      if (this.#isDisposed) return;
      if (!this.isFrozen) this.serve(this.isEmpty ? [] : listed);
      this.oldestListMs = Math.max(this.oldestListMs, Math.round(nowMs() - servedFromMs));
      servedFromMs = listedAtMs;
      await sleep(lateness.ttlMs, undefined, { ref: false });
    }
  }

  /** Replaces the records now. The file is renamed, because dnsmasq must never read a part of a list. */
  serve(records: readonly HostRecord[]): void {
    writeFileSync(`${this.#hostsFile}.new`, records.map(({ host, name }) => `${host} ${name}\n`).join(''));
    renameSync(`${this.#hostsFile}.new`, this.#hostsFile);
    this.#child.kill('SIGHUP');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isDisposed = true;
    this.#child.kill('SIGKILL');
    await this.#ended;
    this.#dir.remove();
  }
}
