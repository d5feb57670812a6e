/** A reader who follows a page with peers in several terminals of one machine. */
import { expect } from 'vitest';
import type { StatusReport } from '../../../src/cli/status.ts';
import { commandsOf, Guide, type Terminal, WAIT } from './guide.ts';

/** Follows the commands of a page, and its comments such as `# Stop a and b with Ctrl-C.` */
export class Laptop extends Guide {
  /** The peers that run, by their names. */
  readonly running = new Map<string, Terminal>();
  readonly #commands = new Map<string, string>();

  async follow(heading: string, page?: string): Promise<void> {
    for (const line of commandsOf(heading, page)) {
      const served = /^npx holdfast serve --name (\w+)/.exec(line)?.[1];
      if (served !== undefined) {
        this.#commands.set(served, line);
        this.running.set(served, this.start(line));
        continue;
      }
      for (const peer of this.running.values())
        await expect.poll(() => peer.output, WAIT).toContain(' ready ');
      if (!line.startsWith('#')) this.#copyFrom(await this.run(line), line);
      else if (line === '# Wait until the archive has this.') await this.archived();
      else for (const name of line.match(/\b[a-e]\b/g) ?? ['']) await this.#act(line, name);
    }
  }

  /** The page has an example where the reader inserts a log entry that a command has printed. */
  #copyFrom(output: string, line: string): void {
    if (!line.includes(' backups list ')) return;
    const entry = /\b(\d+:\d+) .*FLUSHALL/.exec(output)?.[1];
    this.replaced.set('0:1234', entry ?? expect.fail(`no entry in:\n${output}`));
  }

  async #act(comment: string, name: string): Promise<void> {
    const peer = this.running.get(name);
    if (comment.endsWith('prints backupFailed.')) {
      const clusterId = () => /backupFailed .* --cluster ([\w-]+)/.exec(peer?.output ?? '')?.[1];
      await expect.poll(clusterId, WAIT).toBeDefined();
      this.replaced.set('CLUSTER_ID', clusterId() ?? '');
      return;
    }
    this.running.delete(name);
    if (/^# Start .* again/.test(comment)) this.running.set(name, this.start(this.#commands.get(name) ?? ''));
    else if (comment.endsWith('Ctrl-C.')) expect(await peer?.signal('SIGINT'), peer?.output).toBe(0);
    else if (comment.endsWith('kill -9.')) expect(await peer?.signal('SIGKILL')).toBeNull();
    else throw new Error(`unknown step: ${comment}`);
  }

  /** Resolves when the age in `holdfast status` is less than the time since this call. */
  async archived(peerAddress?: string): Promise<void> {
    const sinceMs = performance.now();
    const [peer] = this.running.values();
    const address = peerAddress ?? / opening .*address=(\S+)/.exec(peer?.output ?? '')?.[1];
    const isComplete = async () => {
      const askedMs = performance.now();
      const status: StatusReport = JSON.parse(await this.run(`npx holdfast status --json --peer ${address}`));
      return askedMs - (status.backup?.lagMs ?? Number.POSITIVE_INFINITY) > sinceMs;
    };
    await expect.poll(isComplete, { ...WAIT, interval: 300 }).toBe(true);
  }
}
