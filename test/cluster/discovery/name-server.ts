/** A real name server for the domain `test`, on a port of its own. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { temporaryDirectory } from '../../support/cluster.ts';
import { freePort } from '../../support/ports.ts';

/** Debian installs dnsmasq in a directory that only root has on its PATH. */
const env = { PATH: `${process.env.PATH}:/usr/sbin` };

/** dnsmasq, with the files that a reader of DNS names needs. It refuses the names of other domains. */
export class NameServer implements AsyncDisposable {
  readonly #dir = temporaryDirectory();
  readonly hostsFile = join(this.#dir.path, 'hosts');
  readonly resolvConf = join(this.#dir.path, 'resolv.conf');
  readonly servers: readonly string[];
  readonly #port: number;
  #child: ChildProcess | undefined;

  private constructor(port: number) {
    this.#port = port;
    this.servers = [`127.0.0.1:${port}`];
  }

  /** `records` are lines of the configuration of dnsmasq, such as `host-record=a.test,127.0.0.1`. */
  static async start(records: readonly string[]): Promise<NameServer> {
    const server = new NameServer(await freePort());
    await server.serve(records);
    return server;
  }

  /** Replaces all records, by a restart. */
  async serve(records: readonly string[]): Promise<void> {
    await this.stop();
    const path = join(this.#dir.path, 'dnsmasq.conf');
    const fixed = ['no-resolv', 'no-hosts', 'bind-interfaces', 'listen-address=127.0.0.1', 'local=/test/'];
    writeFileSync(path, [...fixed, `port=${this.#port}`, ...records, ''].join('\n'));
    const child = spawn('dnsmasq', ['--no-daemon', `--conf-file=${path}`], { env });
    this.#child = child;
    const [line] = await once(createInterface(child.stderr), 'line');
    if (!String(line).includes('started')) throw new Error(String(line));
  }

  /** The server keeps its port, but replies no more. */
  freeze(): void {
    this.#child?.kill('SIGSTOP');
  }

  async stop(): Promise<void> {
    if (this.#child?.kill('SIGKILL')) await once(this.#child, 'exit');
    this.#child = undefined;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
    this.#dir[Symbol.dispose]();
  }
}
