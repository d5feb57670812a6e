/** The cluster of `docs/start/tutorial.md`: its program, with the commands and the failures of the page. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { has } from '../../support/capabilities.ts';
import { blocksOf, ROOT } from '../../support/markdown.ts';
import { commandsOf, Guide, type Terminal, WAIT } from './guide.ts';

const PAGE = 'start/tutorial.md';
const PORTS: Record<string, string> = { a: '3001', b: '3002', c: '3003' };

class Tutorial extends Guide {
  readonly peers = new Map<string, Terminal>();
  /** The page calls the first leader `a`, and asks the reader to swap names and ports if it is another peer. */
  firstLeader = 'a';

  async follow(heading: string): Promise<void> {
    for (const line of commandsOf(heading, PAGE).map((written) => this.#swapped(written))) {
      const [, command = '', started] = /^(node server\.mjs (\w) \d+) &$/.exec(line) ?? [];
      if (started !== undefined) {
        this.peers.set(started, this.start(command));
        continue;
      }
      for (const peer of this.peers.values())
        await expect.poll(() => peer.output, WAIT).toContain('is ready');
      if (line.startsWith('kill -9')) await this.#kill(line.match(/\b[abc]\b/g) ?? []);
      else await this.run(line);
    }
  }

  async #kill(names: readonly string[]): Promise<void> {
    for (const name of names) {
      expect(await this.peers.get(name)?.signal('SIGKILL')).toBeNull();
      this.peers.delete(name);
    }
  }

  #swapped(line: string): string {
    const [leader, port = ''] = [this.firstLeader, PORTS[this.firstLeader]];
    const swaps: Record<string, string> = { a: leader, [leader]: 'a', 3001: port, [port]: '3001' };
    return line.replaceAll(/\b([abc]|300\d)\b/g, (word) => swaps[word] ?? word);
  }
}

test.runIf(has('curl'))(
  'the leaderboard survives the loss of its leader and of the majority',
  {
    timeout: 120_000,
  },
  async () => {
    await using tutorial = new Tutorial();
    const blocks = blocksOf(readFileSync(join(ROOT, 'docs', PAGE), 'utf8'));
    let program = blocks.find(({ language }) => language === 'ts')?.text ?? '';
    for (const port of Object.values(PORTS)) await tutorial.movePort(Number(port));
    for (const port of [7601, 7602, 7603])
      program = program.replace(String(port), String(await tutorial.movePort(port)));
    writeFileSync(join(tutorial.cwd, 'server.mjs'), program);

    await tutorial.follow('Run three peers');
    const leaders = tutorial.peers.get('a')?.output.match(/(?<=the leader is )[abc]$/gm) ?? [];
    expect(leaders).not.toEqual([]);
    tutorial.firstLeader = leaders.at(-1) ?? '';
    await tutorial.follow('Kill the leader');
    expect([...tutorial.peers.values()].map(({ output }) => output).join('')).toContain('failover after');
    await tutorial.follow('Lose the majority');
    for (const peer of tutorial.peers.values()) expect(await peer.signal('SIGTERM'), peer.output).toBe(0);
  },
);
