/**
 * The same random commands to a real Redis and to a keyspace: the same replies, the same state. For more of it:
 * `npm run test:differential -- --seconds N --seed S`.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { Family } from '../differential/families/family.ts';
import { EQUAL, ONE_DATABASE, Pair } from '../differential/pair.ts';
import { compareWithRedis } from '../differential/run.ts';
import { variants } from '../support/effort.ts';
import { kindOf, type Redis, redisVersion, SERVERS, startRedis } from '../support/redis.ts';

const LONG = 'x'.repeat(70);
const FIVE = `XGROUP CREATE x g $ MKSTREAM; ${[1, 2, 3, 4, 5].map((id) => `XADD x ${id} f v`).join('; ')}`;
const read = (options: string) => `XREADGROUP GROUP g c ${options} STREAMS x >; XINFO GROUPS x`;

/** Details of Redis 8.8 that a few random requests seldom meet. */
const OF_REDIS_8 = {
  'the lag after trimming': `${FIVE}; ${read('COUNT 1')}; XTRIM x MAXLEN 1; XINFO GROUPS x; ${read('COUNT 9')}`,
  'the lag after a deletion': `${FIVE}; ${read('COUNT 1')}; XDEL x 2; ${read('COUNT 1')}; ${read('COUNT 9')}`,
  'an impossible ENTRIESREAD': `${FIVE}; XGROUP CREATE x h 1 ENTRIESREAD 9; XGROUP SETID x g 2 ENTRIESREAD 9; XINFO GROUPS x`,
  'a claim of an id that is used again': `${FIVE}; ${read('COUNT 1')}; XTRIM x MAXLEN 0; ${read('CLAIM 0')}; XSETID x 0-1; ${read('CLAIM 0')}; XADD x 1 f w; ${read('CLAIM 0')}`,
  'the score -0': `ZADD z -0 a -1 b; ZUNION 1 z WEIGHTS 0 WITHSCORES; ZADD z 1 ${LONG} -0 c; ZMSCORE z a c; ZINTERSTORE y 1 z WEIGHTS 0; ZMSCORE y a b c`,
  'the Lua number -0 as an argument': "EVAL return(redis.call('incrby','n',-ARGV[1])) 0 0",
  'the scores of ZSCAN': `ZADD z 0.1 a 1e-7 b 1e16 c 1e17 d -inf e 100 f 0 g; ZSCAN z 0; ZADD z 1 ${LONG}; ZSCAN z 0 COUNT 99`,
  'the digits of coordinates': `GEOADD g 0 38.1 a; EVAL return(redis.call('geopos','g','a')) 0`,
  'an empty weight of SORT': 'RPUSH l  1; SORT l; SORT l STORE m; EXISTS m',
  'the lowest count of LREM': 'RPUSH l a; LREM l -9223372036854775808 a; LLEN l',
  'a condition after the fields': 'HSET h NX 1; HEXPIRE h 900 FIELDS 1 NX XX; HEXPIRE h 900 FIELDS 1 NX',
};

for (const program of SERVERS) {
  describe.skipIf(redisVersion(program) === undefined)(`compared with ${program}`, () => {
    let redis: Redis;

    beforeAll(async () => {
      redis = await startRedis(ONE_DATABASE, undefined, program);
    });
    afterAll(async () => {
      await redis[Symbol.asyncDispose]();
    });

    test.each(variants([1, 2], [3, 4]))(
      'replies and state are the same, seed %d',
      { timeout: 60_000 },
      async (seed) => {
        const { difference, requests } = await compareWithRedis(redis, seed, 4000);
        expect(difference).toBeUndefined();
        expect(requests).toBeGreaterThanOrEqual(4000);
      },
    );

    if (kindOf(program) === 'Redis 8') {
      test.each(Object.entries(OF_REDIS_8))('is the reference for %s', async (_, lines) => {
        await using pair = new Pair(redis);
        await pair.clear();
        const answers = await pair.ask(lines.split('; ').map((line) => line.split(' ')));
        expect(answers.filter(({ verdict }) => verdict !== EQUAL)).toEqual([]);
      });
    }

    test('a difference is noticed, and told in a few requests', { timeout: 60_000 }, async () => {
      // Two draws from a small set are often equal. The difference would then not recur while its requests are reduced.
      const members = Array.from({ length: 100 }, (_, at) => `m${at}`);
      const drawn: Family = {
        name: 'drawn',
        rows: [(w) => ['SADD', w.key(), ...members], { fixed: true, make: (w) => ['SPOP', w.key(), '20'] }],
      };
      const { difference = '' } = await compareWithRedis(redis, 1, 4000, [drawn]);
      expect(difference).toMatch(/redis: .*\nholdfast: /);
      expect(difference.split('\n').length).toBeLessThan(10);
    });
  });
}
