/** Runs the two cluster recipes in `docs/deploy`. The one-machine recipe is in `test/libraries/pm2.test.ts`. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { open } from 'holdfast';
import { expect, test } from 'vitest';
import { has } from '../../support/capabilities.ts';
import { commandsOf, filesOf, visit, WAIT, whileCounting } from './guide.ts';
import { Laptop } from './laptop.ts';

const LONG = { timeout: 240_000 };

/** A reader who saves a page's files and pastes its commands. */
class Recipe extends Laptop {
  async save(page: string): Promise<void> {
    for (const base of [3000, 6380, 7600]) for (const peer of [1, 2, 3]) await this.movePort(base + peer);
    // Both recipes use the application of the first.
    const files = new Map([...filesOf('deploy/named-peers.md'), ...filesOf(page)]);
    expect([...files.keys()]).toEqual(['app.mjs', 'cluster.env']);
    for (const [name, text] of files) writeFileSync(join(this.cwd, name), this.localize(text));
  }

  override async follow(heading: string, page: string): Promise<void> {
    for (const line of commandsOf(heading, page)) await this.paste(line);
  }

  async paste(line: string): Promise<void> {
    // The page sleeps to let the backup catch up, which can take longer on a busy machine.
    if (line.startsWith('sleep ')) return this.archived('127.0.0.1:7601');
    const pidFiles = line.match(/\w\.pid/g) ?? [];
    const peer = /^PORT=300(\d)/.exec(line)?.[1];
    if (peer !== undefined) {
      // The shell waits for its background process, so that the test gets the exit code and can clean up.
      const env = {
        LINE: `${this.localize(line)}; wait $!`,
        HOLDFAST_RESP_PORT: this.localize(`638${peer}`),
      };
      this.running.set(pidFiles[0] ?? '', this.start('sh -c "$LINE"', env));
      return;
    }
    await this.run(line);
    for (const file of pidFiles)
      expect(await this.running.get(file)?.ended, line).toBe(line.startsWith('kill -9') ? 128 + 9 : 0);
  }
}

test.runIf(has('curl'))(
  'named peers survive a kill, and no call fails in a rolling restart',
  LONG,
  async () => {
    const page = 'deploy/named-peers.md';
    await using recipe = new Recipe();
    await recipe.save(page);
    for (const heading of ['Start it', 'Kill it']) await recipe.follow(heading, page);

    const restartEach = async () => {
      for (const [index, name] of ['a', 'b', 'c'].entries()) {
        await recipe.paste(`npx holdfast status --wait-safe --peer 127.0.0.1:${7601 + index}`);
        await recipe.paste(`kill $(cat ${name}.pid)`);
        await recipe.paste(commandsOf('Start it', page)[index] ?? '');
        await expect
          .poll(() => visit(Number(recipe.localize(`${3001 + index}`))), WAIT)
          .toBe(`${5 + index}\n`);
      }
    };
    const connect = [6381, 6382, 6383].map((port) => recipe.localize(`127.0.0.1:${port}`));
    await using client = await open({ connect });
    await whileCounting(() => client.incr('calls'), restartEach);
    await recipe.follow('Stop it', page);
  },
);

test.runIf(has('curl'))(
  'identical processes survive a kill, and restore the archive after all are killed',
  LONG,
  async () => {
    const page = 'deploy/identical-processes.md';
    await using recipe = new Recipe();
    await recipe.save(page);
    for (const heading of ['Start it', 'Kill it', 'Stop it']) await recipe.follow(heading, page);
  },
);
