/** The commands of `deployment.md` and `recovery.md` in `docs/operations` for the laptop, in their order. */
import { open } from 'holdfast';
import { expect, test } from 'vitest';
import { redisVersion } from '../support/redis.js';
import { commandsOf, Guide, type Terminal, WAIT, whileCounting } from './guide.js';

/** Follows the commands of the page, and its comments such as `# Stop a and b with Ctrl-C.` */
class Laptop extends Guide {
  readonly #commands = new Map<string, string>();
  readonly #running = new Map<string, Terminal>();

  async follow(heading: string, page?: string): Promise<void> {
    for (const line of commandsOf(heading, page)) {
      const served = /^npx holdfast serve --name (\w+)/.exec(line)?.[1];
      if (served !== undefined) {
        this.#commands.set(served, line);
        this.#running.set(served, this.start(line));
        continue;
      }
      for (const peer of this.#running.values())
        await expect.poll(() => peer.output, WAIT).toContain(' ready ');
      if (!line.startsWith('#')) await this.run(line);
      else for (const name of line.match(/\b[abc]\b/g) ?? ['']) await this.#act(line, name);
    }
  }

  async #act(comment: string, name: string): Promise<void> {
    const peer = this.#running.get(name);
    this.#running.delete(name);
    if (/^# Start .* again/.test(comment))
      this.#running.set(name, this.start(this.#commands.get(name) ?? ''));
    else if (comment.endsWith('Ctrl-C.')) expect(await peer?.signal('SIGINT'), peer?.output).toBe(0);
    else if (comment.endsWith('kill -9.')) expect(await peer?.signal('SIGKILL')).toBeNull();
    else throw new Error(`unknown step: ${comment}`);
  }
}

test.skipIf(redisVersion() === undefined)(
  'three peers are started, upgraded, lost, restored and recovered',
  { timeout: 240_000 },
  async () => {
    await using laptop = new Laptop();
    for (const port of [7601, 7602, 7603, 9601, 9602, 9603]) await laptop.movePort(port);
    const ports = await Promise.all([6381, 6382, 6383].map((port) => laptop.movePort(port)));
    await laptop.follow('Three terminals on a laptop');
    {
      await using client = await open({ connect: ports.map((port) => `127.0.0.1:${port}`) });
      await whileCounting(
        () => client.incr('visits'),
        () => laptop.follow('Rolling upgrade'),
      );
    }
    for (const heading of ['Lose a peer', 'Backup and restore', 'Disaster recovery'])
      await laptop.follow(heading, 'operations/recovery.md');
  },
);
