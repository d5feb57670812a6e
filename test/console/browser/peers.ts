/** Three processes of `holdfast serve`, each with a console. */

import { join } from 'node:path';
import { printed, type Running, start, startDemo } from '../../cli/run-cli.ts';
import { freePeers, temporaryDirectory } from '../../support/cluster.ts';
import { freePort } from '../../support/ports.ts';
import { sendSignal } from '../../support/processes.ts';

export const NAMES = ['a', 'b', 'c'] as const;
const TOKEN = 'the-token-of-the-first-start';

export class ServedPeers implements AsyncDisposable {
  readonly #dir = temporaryDirectory();
  readonly #flags: string[];
  readonly #ports = new Map<string, number>();
  readonly #running = new Map<string, Running>();

  private constructor(flags: string[]) {
    this.#flags = flags;
  }

  static async open(shards: number): Promise<ServedPeers> {
    const addresses = Object.entries(await freePeers(NAMES)).map((pair) => pair.join('='));
    const peers = new ServedPeers([
      '--peers',
      addresses.join(),
      '--shards',
      String(shards),
      '--resp-port',
      '0',
    ]);
    try {
      for (const name of NAMES) peers.#ports.set(name, await freePort());
      await Promise.all(NAMES.map((name) => printed(peers.start(name), /\bready\b/)));
    } catch (error) {
      await peers[Symbol.asyncDispose]();
      throw error;
    }
    return peers;
  }

  /** The link to the console of a peer. */
  url(name: string, token = TOKEN): string {
    return `http://127.0.0.1:${this.#ports.get(name)}/#token=${token}`;
  }

  /** Starts a peer, again if it was killed. It does not wait, because a peer without a majority never becomes ready. */
  start(name: string, token = TOKEN): Running {
    const own = [
      '--name',
      name,
      '--dir',
      join(this.#dir.path, name),
      '--console',
      String(this.#ports.get(name)),
    ];
    const running = start(['serve', ...this.#flags, ...own], { HOLDFAST_CONSOLE_TOKEN: token });
    this.#running.set(name, running);
    return running;
  }

  signal(name: string, signal: NodeJS.Signals): void {
    const running = this.#running.get(name);
    if (running !== undefined) sendSignal(running.child, signal);
  }

  async kill(name: string): Promise<void> {
    this.signal(name, 'SIGKILL');
    await this.#running.get(name)?.ended;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(NAMES.map((name) => this.kill(name)));
    this.#dir.remove();
  }
}

/** Starts the demo with `--console`. Disposing it ends the demo in order, so that it ends its peers. */
export async function startLiveDemo(...flags: string[]): Promise<{ url: string } & AsyncDisposable> {
  const running = startDemo(['--console', '--no-open', ...flags]);
  const url = await printed(running, /(http:\S+)\n/);
  const end = async () => {
    running.child.kill('SIGINT');
    await running.ended;
  };
  return { url, [Symbol.asyncDispose]: end };
}
