/** Matching can take the product of the lengths of pattern and name, and both come from clients. */
import { open } from 'holdfast';
import { describe, expect, test } from 'vitest';

const NAME = 'a'.repeat(40_000);
const SLOW = `*${'a'.repeat(8_000)}b`;
const tooSlow = { code: 'ERR', message: expect.stringContaining('too many steps') };

describe('a pattern that is too slow', () => {
  test('ends its own subscription, and the others receive the message', async () => {
    await using store = await open();
    const slow = await store.psubscribe(SLOW);
    const usual = await store.psubscribe('*[a-z0-9]:*b');
    const ordinary = await store.psubscribe('a*');
    expect(await store.publish(NAME, 'first')).toBe(1);
    await expect(slow.next()).rejects.toMatchObject({ code: 'OVERFLOW' });
    expect((await ordinary.next()).value).toMatchObject({ message: 'first' });
    await store.publish(`${NAME}:b`, 'second');
    expect((await usual.next()).value).toMatchObject({ message: 'second' });
  });

  test('is refused by the commands that list names', async () => {
    await using store = await open();
    await store.subscribe(NAME);
    await store.call('FUNCTION', 'LOAD', `#!lua name=${NAME}\nredis.register_function('f', function() end)`);
    await expect(store.call('PUBSUB', 'CHANNELS', SLOW)).rejects.toMatchObject(tooSlow);
    await expect(store.call('FUNCTION', 'LIST', 'LIBRARYNAME', SLOW)).rejects.toMatchObject(tooSlow);
    expect(await store.call('PUBSUB', 'CHANNELS', `${'a'.repeat(8_000)}*`)).toEqual([NAME]);
  });

  test('is refused by KEYS and the scans', async () => {
    await using store = await open();
    await Promise.all([
      store.set(NAME, 'v'),
      store.call('HSET', 'h', NAME, 1),
      store.sadd('s', NAME),
      store.call('ZADD', 'z', 1, NAME),
    ]);
    await expect(store.keys(SLOW)).rejects.toMatchObject(tooSlow);
    for (const [name = '', ...key] of [['SCAN'], ['HSCAN', 'h'], ['SSCAN', 's'], ['ZSCAN', 'z']])
      await expect(store.call(name, ...key, 0, 'COUNT', 9999, 'MATCH', SLOW)).rejects.toMatchObject(tooSlow);
  });

  test('has one budget for many short names', async () => {
    await using store = await open();
    await store.call(
      'MSET',
      ...Array.from({ length: 100 }, (_, at) => [NAME.slice(0, 400) + at, 'v']).flat(),
    );
    await expect(store.keys(`*${'a'.repeat(200)}b`)).rejects.toMatchObject(tooSlow);
    expect(await store.keys('*aaaa[0-9]7')).toHaveLength(9);
  });

  test('ends a feed of changes', async () => {
    await using store = await open();
    const changes = await store.changes(SLOW);
    await store.set(NAME, 'v');
    await expect(changes.next()).rejects.toMatchObject({ ...tooSlow, code: 'OVERFLOW' });
  });
});
