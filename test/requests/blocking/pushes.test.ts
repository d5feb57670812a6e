/** The writes that can serve blocked clients, compared with what random commands of all families do. */
import { afterAll, describe, expect, test } from 'vitest';
import { factOf } from '../../../dist/commands/facts.js';
import { native } from '../../../dist/native/addon.js';
import { pushOf } from '../../../dist/requests/blocking/pushes.js';
import { FAMILIES } from '../../differential/families/index.ts';
import { Generator } from '../../differential/generate.ts';
import { SeededRandom } from '../../support/random.ts';

const REQUESTS = 12_000;
const LENGTH: Readonly<Record<string, string>> = { list: 'LLEN', zset: 'ZCARD' };

describe('pushes', () => {
  const keyspace = native.keyspaceCreate();
  const handle = native.attach([keyspace], 'plain', false);
  afterAll(() => {
    handle.release();
    native.keyspaceClose(keyspace);
  });

  test('are all commands that can create lists and sorted sets', () => {
    const generator = new Generator(new SeededRandom(1), FAMILIES);
    const pushing = new Set<string>();
    for (let i = 0; i < REQUESTS; i++) {
      const argv = generator.next();
      const command = factOf(argv[0] ?? '');
      if (command === undefined || !command.write) continue;
      const missing = new Set(argv.slice(1).filter((key) => handle.call('EXISTS', key) === 0));
      try {
        handle.call(argv);
      } catch {
        continue;
      }
      for (const key of missing) {
        const length = LENGTH[String(handle.call('TYPE', key))];
        if (length === undefined) continue;
        pushing.add(command.name);
        const push = pushOf({ argv, command });
        expect(push?.keys, argv.join(' ')).toContain(key);
        expect(push?.count, argv.join(' ')).toBeGreaterThanOrEqual(Number(handle.call(length, key)));
      }
      if (i % 50 === 0) handle.call('FLUSHALL');
    }
    expect(pushing.size).toBeGreaterThan(10);
  });
});
