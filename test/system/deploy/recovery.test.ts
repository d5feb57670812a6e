/** The commands of `docs/operations/recovery.md`, in their order, with a directory as the archive. */
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { ROOT } from '../../support/markdown.ts';
import { redisVersion } from '../../support/redis.ts';
import { Laptop } from './laptop.ts';

const PAGE = 'operations/recovery.md';

/** Events that the log of peer `a` must have after a section. */
const LOGGED: Readonly<Record<string, RegExp>> = {
  'Practise on a laptop': / emptyArchive .* backup archive=\S+ timeline=1\n/s,
  'Lose all machines': / restore shard=0 timeline=1 .*isDone=true.* ready /s,
};

test.skipIf(redisVersion() === undefined)(
  'a cluster comes back after each disaster of the page',
  { timeout: 300_000 },
  async () => {
    await using laptop = new Laptop();
    for (let peer = 1; peer <= 5; peer++) for (const base of [7600, 6380]) await laptop.movePort(base + peer);
    const sections = readFileSync(`${ROOT}docs/${PAGE}`, 'utf8').split(/^## /m);
    const headings = sections
      .filter((text) => text.includes('```sh'))
      .map((text) => text.slice(0, text.indexOf('\n')));
    expect(headings).toEqual(expect.arrayContaining(Object.keys(LOGGED)));
    for (const heading of headings) {
      await laptop.follow(heading, PAGE);
      if (heading in LOGGED) expect(laptop.running.get('a')?.output).toMatch(LOGGED[heading] as RegExp);
    }
  },
);
