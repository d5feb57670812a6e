/** The methods for the commands of Redis 8. `test/differential/families/redis-8.ts` compares their details with Redis. */
import { describe, expect, test } from 'vitest';
import { about, failure, misuse, type Open, type Surface, useSubject, wrong } from './subject.ts';

function describeStrings(open: Open): void {
  const on = useSubject(open);

  test('set and delex compare a value or its digest', async () => {
    expect(await on.db.digestOf('k')).toBeNull();
    expect(await on.db.set('k', 'abc', { ifEq: '' })).toBe(false);
    expect(await on.db.set('k', 'abc', { ifNe: 'abc' })).toBe(true);
    const digest = String(await on.bytes.digestOf('k'));
    expect(digest).toBe('78af5f94892f3950');
    expect(await on.db.set('k', 1, { ifDne: digest })).toBe(false);
    expect(await on.db.set('k', 1, { ifDeq: digest, get: true })).toBe('abc');
    expect([await on.db.delex('k', { ifDeq: digest }), await on.db.delex('k', { ifNe: 1 })]).toEqual([
      false,
      false,
    ]);
    expect([await on.db.delex('k', { ifEq: 1 }), await on.db.delex('k')]).toEqual([true, false]);
  });

  test('a comparison without a value does not become an unconditional write', () => {
    expect(misuse(() => on.db.delex('k', { ifEq: wrong(undefined) })).message).toContain("'ifEq'");
    expect(misuse(() => on.db.set('k', 1, { ifDeq: wrong(undefined) })).message).toContain("'ifDeq'");
  });

  test('msetex sets all keys or none', async () => {
    expect(await on.db.msetex({ '{k}a': 1, '{k}b': 2 }, { nx: true, ex: 100 })).toBe(true);
    expect(await on.db.msetex({ '{k}a': 3, '{k}c': 4 }, { xx: true })).toBe(false);
    expect(await on.db.msetex([['{k}b', 5]], { keepTtl: true })).toBe(true);
    expect(await on.db.mget(['{k}a', '{k}b', '{k}c'])).toEqual(['1', '5', null]);
    expect(about(await on.db.ttl('{k}b'))).toBe(100);
  });

  test('increx stays within its bounds, and keeps the first expiry with enx', async () => {
    expect(await on.db.increx('n', { ex: 100, enx: true })).toEqual({ value: 1, increment: 1 });
    expect(await on.db.increx('n', { byInt: 9, uBound: 5, persist: true })).toEqual({
      value: 1,
      increment: 0,
    });
    const saturated = await on.db.increx('n', { byInt: 9n, uBound: 5, saturate: true, ex: 900, enx: true });
    expect(saturated).toEqual({ value: 5, increment: 4 });
    expect(about(await on.db.ttl('n'))).toBe(100);
    const lowered = await on.db.increx('n', { byFloat: -9, lBound: 0.5, saturate: true });
    expect(lowered).toEqual({ value: 0.5, increment: -4.5 });
    expect((await failure(() => on.db.increx('n'))).code).toBe('ERR');
  });

  test('bitop has operations for differences', async () => {
    await on.db.mset({
      '{k}x': Buffer.of(0b11110000),
      '{k}y': Buffer.of(0b11001100, 1),
      '{k}z': Buffer.of(0b10101010),
    });
    const results = { diff: [0b10000, 0], diff1: [0b1110, 1], andor: [0b11100000, 0], one: [0b10110, 1] };
    for (const operation of ['diff', 'diff1', 'andor', 'one'] as const) {
      await on.db.bitop(operation, '{k}to', ['{k}x', '{k}y', '{k}z']);
      expect(await on.bytes.get('{k}to'), operation).toEqual(Buffer.from(results[operation]));
    }
  });
}

/** Creates a stream with four entries, of which two groups have read the first three. */
async function fillStream(db: Surface<string>): Promise<void> {
  for (const id of ['1-0', '2-0', '3-0', '4-0']) await db.xadd('s', { f: 'v' }, { id });
  for (const group of ['g', 'h']) {
    await db.xgroupCreate('s', group, '0');
    await db.xreadgroup(group, 'ann', { s: '>' }, { count: 3 });
  }
}

function describeCollections(open: Open): void {
  const on = useSubject(open);
  const entries = async () => (await on.db.xrange('s', '-', '+')).map(({ id }) => id);

  test('hsetex, hgetex and hgetdel change fields together with their lifetime', async () => {
    expect(await on.db.hsetex('h', { a: 1, b: 2, c: 3 }, { fnx: true, ex: 100 })).toBe(true);
    expect(await on.db.hsetex('h', { a: 4, d: 5 }, { fxx: true })).toBe(false);
    expect(await on.db.hsetex('h', { a: 4 }, { keepTtl: true })).toBe(true);
    expect(await on.db.hgetex('h', ['b', 'd'], { persist: true })).toEqual(['2', null]);
    expect(await on.bytes.hgetex('h', 'c', { ex: 500 })).toEqual([Buffer.from('3')]);
    expect((await on.db.httl('h', ['a', 'b', 'c'])).map(about)).toEqual([100, -1, 500]);
    expect(await on.db.hgetex('h', 'c', { pxAt: new Date(1) })).toEqual(['3']);
    expect(await on.db.hgetdel('h', ['a', 'b', 'c'])).toEqual(['4', '2', null]);
    expect(await on.db.type('h')).toBe('none');
  });

  test('the aggregate count adds the weights', async () => {
    await on.db.zadd('{k}a', { x: 5, y: 6 });
    await on.db.sadd('{k}b', 'x');
    await on.db.zunionstore('{k}to', ['{k}a', '{k}b'], { weights: [2, 3], aggregate: 'count' });
    expect(await on.db.zmscore('{k}to', ['x', 'y'])).toEqual([5, 2]);
  });

  test('xackdel and xdelex respect the other groups', async () => {
    await fillStream(on.db);
    expect(await on.db.xackdel('s', 'g', ['1-0', '4-0'], { policy: 'acked' })).toEqual([2, -1]);
    expect(await on.db.xackdel('s', 'h', '1-0', { policy: 'acked' })).toEqual([1]);
    expect(await on.db.xdelex('s', '4-0', { policy: 'acked' })).toEqual([2]);
    expect(await on.db.xdelex('s', ['1-0', '2-0'], { policy: 'delRef' })).toEqual([-1, 1]);
    expect(await on.db.xdelex('s', '3-0')).toEqual([1]);
    expect(await entries()).toEqual(['4-0']);
    expect([await on.db.xack('s', 'h', '2-0'), await on.db.xack('s', 'h', '3-0')]).toEqual([0, 1]);
  });

  test('xreadgroup with claim takes over an entry that becomes idle during the wait', async () => {
    await on.db.xadd('s', { f: 'v' }, { id: '1-0' });
    await on.db.xgroupCreate('s', 'g', '0');
    const [fresh] = await on.db.xreadgroup('g', 'ann', { s: '>' }, { claim: 0 });
    expect(fresh?.entries).toEqual([{ id: '1-0', fields: [['f', 'v']], idleMs: 0, deliveries: 0 }]);
    const [claimed] = (await on.db.xreadgroupBlocking('g', 'bob', { s: '>' }, { claim: 120 })) ?? [];
    expect(claimed?.entries).toMatchObject([{ id: '1-0', deliveries: 1 }]);
    expect(claimed?.entries[0]?.idleMs).toBeGreaterThanOrEqual(120);
  });

  test('trimming keeps or releases the pending entries', async () => {
    await fillStream(on.db);
    for (const group of ['g', 'h']) await on.db.xack('s', group, '2-0');
    expect(await on.db.xtrim('s', { maxLen: 0, policy: 'acked' })).toBe(1);
    await on.db.xadd('s', { f: 'v' }, { id: '5-0', maxLen: 3, policy: 'delRef' });
    expect(await entries()).toEqual(['3-0', '4-0', '5-0']);
    expect(await on.db.xack('s', 'g', '1-0')).toBe(0);
  });
}

export function describeRedis8(open: Open): void {
  describe('strings of Redis 8', () => describeStrings(open));
  describe('collections of Redis 8', () => describeCollections(open));
}
