/** The committed files of Redis and Valkey, compared with what these servers returned. `make-fixtures.ts` writes both. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Keyspace } from 'holdfast';
import { expect, test } from 'vitest';
import { comparable } from '../differential/compare.ts';
import { OWN_FIXTURES } from './fixtures.ts';

test.each(['redis-7.0', 'redis-8.8', 'valkey-9', 'redis-8.8-field-expiry', 'valkey-9-field-expiry'])(
  'a keyspace that has loaded %s replies as the server did',
  async (name) => {
    using keyspace = new Keyspace();
    await keyspace.load(join(OWN_FIXTURES, `${name}.rdb`));
    const recorded: [string, unknown][] = JSON.parse(
      readFileSync(join(OWN_FIXTURES, 'replies', `${name}.json`), 'utf8'),
    );
    expect(recorded.length).toBeGreaterThan(10);
    for (const [line, reply] of recorded) {
      const [command = '', ...args] = line.split(' ');
      const own = comparable([command, ...args], keyspace.bytes.call(command, ...args));
      // A keyspace returns members with their scores as pairs, and RESP2 as a flat array.
      expect(command === 'ZRANGE' && Array.isArray(own) ? own.flat() : own, line).toEqual(reply);
    }
  },
);
