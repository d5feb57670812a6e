/** The keys screen, with the same expectations for each kind of store. */
import { open, type Store } from 'holdfast';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import type {
  Edit,
  Expectation,
  Folder,
  Row,
  TreeRequest,
  ValueRequest,
} from '../../dist/console/protocol.js';
import { TestCluster } from '../support/cluster.ts';
import { startRedis } from '../support/redis.ts';
import { type Client, consoleOf, eventually } from './support.ts';

const range = (count: number) => Array.from({ length: count }, (_, at) => at);
const numbered = (prefix: string, count: number) =>
  range(count).map((at) => prefix + String(at).padStart(4, '0'));

/** Each function returns a store, and then what has to be closed after it. */
const KINDS: Record<string, () => Promise<[Store, ...AsyncDisposable[]]>> = {
  'a store in memory': async () => [await open()],
  async 'a follower with three shards'() {
    const cluster = await TestCluster.open({ shards: 3 });
    return [(await cluster.followers())[0] as Store, cluster];
  },
  async 'a light client'() {
    const peer = await open({ resp: { port: 0 } });
    return [await open({ connect: `127.0.0.1:${peer.respAddress?.port}` }), peer];
  },
  async 'a store on Redis'() {
    const redis = await startRedis();
    return [await open({ redis: `redis://127.0.0.1:${redis.port}` }), redis];
  },
};

async function pagesOf(client: Client, request: Partial<TreeRequest>): Promise<Folder[]> {
  const page = await client.folder(request);
  return page.next === undefined
    ? [page]
    : [page, ...(await pagesOf(client, { ...request, cursor: page.next }))];
}

async function rowsOf(client: Client, key: string, request: Partial<ValueRequest> = {}): Promise<Row[]> {
  const page = await client.call('value', { db: 0, key, ...request });
  const rows = 'rows' in page ? page.rows : [];
  expect(rows.length).toBeLessThan(200);
  return [
    ...rows,
    ...(page.next === undefined ? [] : await rowsOf(client, key, { ...request, cursor: page.next })),
  ];
}

describe.each(Object.entries(KINDS))('%s', { timeout: 60_000 }, (kind, start) => {
  let opened: Awaited<ReturnType<typeof start>>;
  let store: Store;
  let client: Client;
  const setAll = (keys: readonly (string | Buffer)[]) => Promise.all(keys.map((key) => store.set(key, 'v')));

  beforeAll(async () => {
    opened = await start();
    [store] = opened;
  });
  afterAll(async () => {
    for (const one of opened) await one[Symbol.asyncDispose]();
  });
  beforeEach(async () => {
    client = await consoleOf(store, { writable: true });
    await client.run('FLUSHALL');
  });

  test('a folder has the counts and the bytes of all keys below it', async () => {
    await setAll(['user:1:name', 'user:1:mail', 'user:2:name', 'user:', 'user', ':odd']);
    await store.hset('cart', { tea: 1 });
    await store.pexpire('cart', 600_000);
    const root = await client.folder();
    expect(root).toMatchObject({
      count: 7,
      folders: [
        { prefix: ':', count: 1 },
        { prefix: 'user:', count: 4 },
      ],
      keys: [
        { key: 'cart', type: 'hash', ttlMs: expect.closeTo(600_000, -5.5) },
        { key: 'user', type: 'string', bytes: Number(await client.run('MEMORY USAGE user')) },
      ],
    });
    expect(root.keys[1]).not.toHaveProperty('ttlMs');
    expect([...root.folders, ...root.keys].reduce((sum, { bytes }) => sum + bytes, 0)).toBe(root.bytes);
    expect(await client.folder({ prefix: 'user:' })).toMatchObject({
      bytes: root.folders[1]?.bytes,
      folders: [
        { prefix: 'user:1:', count: 2 },
        { prefix: 'user:2:', count: 1 },
      ],
      keys: [{ key: 'user:' }],
    });
  });

  test('the pages of a large folder have each entry once, in natural order and with its whole count', async () => {
    const [folders, keys] = [range(1_300).map((at) => `big:f${at}`), range(1_100).map((at) => `big:k${at}`)];
    await setAll([...folders.flatMap((name) => [`${name}:a`, `${name}:b`]), ...keys, 'other']);
    const pages = await pagesOf(client, { prefix: 'big:' });
    expect(pages.map(({ count }) => count)).toEqual(Array(5).fill(3_700));
    const listed = pages.flatMap((page) => page.folders).map(({ prefix, count }) => [prefix, count]);
    expect(listed).toEqual(folders.map((name) => [`${name}:`, 2]));
    expect(pages.flatMap((page) => page.keys).map(({ key }) => key)).toEqual(keys);
  });

  test('a search selects keys by pattern, type and database', async () => {
    await setAll(['a:1', 'a:2', 'b:1', 'a*:1']);
    await store.sadd('c:1', 'member');
    await client.run('SET a:1:elsewhere v', 5);
    const names = async (request: Partial<TreeRequest>) =>
      (await client.folder({ isFlat: true, ...request })).keys.map(({ key }) => key);
    expect(await names({ match: '?:1' })).toEqual(['a:1', 'b:1', 'c:1']);
    expect(await names({ match: '*:1', prefix: 'a:' })).toEqual(['a:1']);
    expect(await names({ prefix: 'a*:' })).toEqual(['a*:1']);
    expect(await names({ type: 'set' })).toEqual(['c:1']);
    expect(await names({ db: 5 })).toEqual(['a:1:elsewhere']);
    expect((await client.call('databases')).databases).toEqual([
      { db: 0, keys: 5 },
      { db: 5, keys: 1 },
    ]);
  });

  test('binary, empty and very long names are listed', async () => {
    await setAll([Buffer.from('ff3a00', 'hex'), '', '__proto__', '\ufeff<b>\n', `z${'é'.repeat(50_000)}`]);
    const root = await client.folder();
    expect(root.folders).toMatchObject([{ prefix: { hex: 'ff3a' } }]);
    expect(root.keys.map(({ key, keyLength }) => [key, keyLength])).toEqual([
      ['', undefined],
      ['__proto__', undefined],
      [`z${'é'.repeat(2_047)}`, 100_001],
      ['\ufeff<b>\n', undefined],
    ]);
    expect((await client.folder({ prefix: { hex: 'ff3a' } })).keys).toMatchObject([
      { key: { hex: 'ff3a00' } },
    ]);
    for (const key of ['', '\ufeff<b>\n', { hex: 'ff3a00' }])
      expect(await client.call('key', { db: 0, key })).toMatchObject({ key, length: 1, encoding: 'embstr' });
    await expect(client.call('key', { db: 0, key: 'missing' })).rejects.toMatchObject({ status: 404 });
  });

  test('the pages of each collection have all of its elements', async () => {
    const words = numbered('w', 700);
    await store.rpush('list', words);
    await store.sadd('set', words);
    await store.hset('hash', Object.fromEntries(words.map((word) => [word, `${word}!`])));
    await store.call('ZADD', 'zset', ...words.flatMap((word, at) => [at + 0.5, word]));
    await Promise.all(words.map((word, at) => store.call('XADD', 'stream', `7-${at}`, 'word', word)));
    const cells = async (key: string) =>
      (await rowsOf(client, key)).map((row) => row.cells.map(({ data }) => data));
    expect(await cells('list')).toEqual(words.map((word, at) => [String(at), word]));
    expect((await cells('set')).sort()).toEqual(words.map((word) => [word]));
    expect((await cells('hash')).sort()).toEqual(words.map((word) => [word, `${word}!`]));
    expect(await cells('zset')).toEqual(words.map((word, at) => [word, String(at + 0.5)]));
    expect(await cells('stream')).toEqual(words.map((word, at) => [`7-${at}`, 'word', word]));
    for (const key of ['list', 'set', 'hash', 'zset', 'stream']) {
      expect(await client.call('key', { db: 0, key })).toMatchObject({ type: key, length: 700 });
      const cursor = key === 'stream' ? '8-0' : '999999999';
      if (key !== 'set' && key !== 'hash') expect(await rowsOf(client, key, { cursor })).toEqual([]);
    }
  });

  test('a sorted set and a stream can be read from their end, also with long elements', async () => {
    const words = numbered('w', 250);
    const long = (word: string) => `${word}${'.'.repeat(4_000)}end of ${word}`;
    const ids = words.map((_, at) => `${1 + (at >> 3) ** 8}-${at}`);
    await store.call('ZADD', 'zset', ...words.flatMap((word, at) => [at, long(word)]));
    await Promise.all(words.map((word, at) => store.call('XADD', 'stream', ids[at] ?? '', long(word), 'v')));
    for (const [cell, key] of ['zset', 'stream'].entries()) {
      for (const filter of [{}, { search: 'end of' }]) {
        const rows = await rowsOf(client, key, { isReversed: true, ...filter });
        expect(rows.map(({ cells }) => String(cells[cell]?.data).slice(0, 5))).toEqual(words.toReversed());
      }
      const [found] = await rowsOf(client, key, { isReversed: true, search: 'of w0007' });
      expect(found?.rank).toBe(key === 'zset' ? 243 : undefined);
      const rest = await client.call('element', { db: 0, key, row: 0, ...found?.place, cell, offset: 4_005 });
      expect(rest.data).toBe('end of w0007');
    }
  });

  test('a search within a value reads a limited part of it in each request', async () => {
    await store.rpush('list', numbered('w', 10_050));
    const first = await client.call('value', { db: 0, key: 'list', search: 'w10049' });
    expect(first).toMatchObject({ rows: [], searched: 10_000, next: '10000' });
    expect(await rowsOf(client, 'list', { search: 'w10049', cursor: '10000' })).toEqual([
      { cells: [{ data: '10049' }, { data: 'w10049' }] },
    ]);
    await store.call('HSET', 'hash', ...numbered('w', 1_200));
    expect(await rowsOf(client, 'hash', { search: '0701' })).toEqual([
      { cells: [{ data: 'w0700' }, { data: 'w0701' }] },
    ]);
  });

  test('a stream has its groups, with their lag and pending entries', async () => {
    await Promise.all(range(5).map((at) => store.call('XADD', 'stream', `7-${at}`, 'f', 'v')));
    await client.run('XGROUP CREATE stream mail 0');
    await client.run('XREADGROUP GROUP mail ada COUNT 2 STREAMS stream >');
    const oldest = ['7-0', '7-1'].map((id) => ({ id, consumer: { data: 'ada' }, deliveries: 1 }));
    expect((await client.call('groups', { db: 0, key: 'stream' })).groups).toMatchObject([
      { name: { data: 'mail' }, consumers: 1, lag: 3, pending: 2, lastDeliveredId: '7-1', oldest },
    ]);
  });

  test('an edit keeps the expiry of a field', async () => {
    const target = { db: 0, key: 'tokens' };
    await store.hset('tokens', { phone: 'a', laptop: 'b' });
    // Redis 7.0 has no expiries of fields, and the requests must work there too.
    const expires = Array.isArray(await client.run('HEXPIRE tokens 900 FIELDS 1 phone'));
    expect(expires || kind === 'a store on Redis').toBe(true);
    await client.call('edit', { ...target, action: 'setField', field: 'phone', value: 'c', old: 'a' });
    expect(await store.hget('tokens', 'phone')).toBe('c');
    expect(await client.run('HTTL tokens FIELDS 1 phone')).not.toEqual(['-1']);
    const { ttlsMs } = await client.call('expiries', { ...target, fields: ['phone', 'laptop'] });
    expect(ttlsMs).toEqual([expires ? expect.closeTo(900_000, -5.5) : -1, -1]);
  });

  test('an addition does not create an expired key again, and works on a busy key', async () => {
    const add = () =>
      client.call('edit', { db: 0, key: 'set', action: 'addMember', member: 'm', hadExpiry: true });
    await expect(add()).rejects.toMatchObject({ code: 'CONFLICT' });
    await store.sadd('set', 'first');
    let isDone = false;
    const added = add().finally(() => {
      isDone = true;
    });
    for (let at = 0; !isDone; at++)
      await Promise.all([store.sadd('set', String(at)), new Promise(setImmediate)]);
    await added;
    expect(await client.run('SISMEMBER set m')).toBe('1');
  });

  test('the chunks of a string and of an element do not split a character', async () => {
    const text = `x${'€'.repeat(50_000)}`;
    await store.set('text', text);
    await store.rpush('list', ['short', text]);
    let [read, cursor]: [string, string | undefined] = ['', '0'];
    while (cursor !== undefined) {
      const page = await client.call('value', { db: 0, key: 'text', cursor });
      [read, cursor] = [read + (page.type === 'string' && page.chunk.data), page.next] as [
        string,
        string | undefined,
      ];
    }
    expect(read).toBe(text);
    expect((await rowsOf(client, 'list'))[1]?.cells[1]).toEqual({
      data: text.slice(0, 342),
      length: 150_001,
    });
    const chunk = await client.call('element', { db: 0, key: 'list', row: 1, cell: 1, offset: 149_995 });
    expect(chunk).toEqual({ data: '€€', offset: 149_995, end: 150_001, length: 150_001 });
  });

  test('an edit with an expectation changes nothing if the key differs', async () => {
    const edit = (key: string, request: Edit & Expectation) =>
      client.call('edit', { db: 3, key, ...request });
    const edits = {
      s: (value: string): Edit => ({ action: 'setString', value }),
      h: (value: string): Edit => ({ action: 'setField', field: 'f', value }),
      l: (value: string): Edit => ({ action: 'setItem', index: 0, value }),
      z: (score: string): Edit => ({ action: 'setScore', member: 'm', score }),
    };
    const conflict = { code: 'CONFLICT' };
    for (const [key, set] of Object.entries(edits)) {
      await expect(edit(key, { ...set('1'), old: '1' })).rejects.toMatchObject(conflict);
      await edit(key, key === 'l' ? { action: 'pushItem', value: '1' } : { ...set('1'), absent: 'key' });
      for (const stale of [{ absent: 'key' }, { absent: 'element' }, { old: '0' }] as const)
        await expect(edit(key, { ...set('3'), ...stale })).rejects.toMatchObject(conflict);
      await edit(key, { ...set('2'), old: '1' });
      await expect(edit(key, { ...set('3'), old: '1' })).rejects.toMatchObject(conflict);
      await edit(key, { ...set('3'), old: '2' });
      await edit(key, { action: 'delete' });
    }
  });

  test('each edit has its effect', async () => {
    const after = async (edit: Edit, check: string, key = '{k}') => {
      await client.call('edit', { db: 2, key, ...edit });
      return client.run(check, 2);
    };
    expect(await after({ action: 'setString', value: { hex: 'ff' } }, 'GET {k}')).toEqual({ hex: 'ff' });
    expect(await after({ action: 'expire', ttlMs: 900_000 }, 'TTL {k}')).toMatch(/^[89]\d\d$/);
    expect(await after({ action: 'setString', value: 'v' }, 'TTL {k}')).toMatch(/^[89]\d\d$/);
    expect(await after({ action: 'expire', ttlMs: null }, 'TTL {k}')).toBe('-1');
    expect(await after({ action: 'rename', to: '{k}2' }, 'GET {k}2')).toBe('v');
    expect(await after({ action: 'setField', field: 'f', value: 'v' }, 'HGETALL {k}')).toEqual(['f', 'v']);
    await expect(after({ action: 'rename', to: '{k}2' }, 'PING')).rejects.toThrow('the new name exists');
    await expect(after({ action: 'pushItem', value: 'a' }, 'PING')).rejects.toMatchObject({
      code: 'WRONGTYPE',
    });
    expect(await after({ action: 'deleteField', field: 'f' }, 'EXISTS {k}')).toBe('0');
    expect(await after({ action: 'pushItem', value: 'a' }, 'LRANGE {k} 0 -1')).toEqual(['a']);
    expect(await after({ action: 'setItem', index: 0, value: 'b' }, 'LRANGE {k} 0 -1')).toEqual(['b']);
    expect(await after({ action: 'deleteItem', value: 'b' }, 'EXISTS {k}')).toBe('0');
    expect(await after({ action: 'addMember', member: 'm' }, 'SMEMBERS {k}')).toEqual(['m']);
    expect(await after({ action: 'deleteMember', member: 'm' }, 'EXISTS {k}')).toBe('0');
    expect(await after({ action: 'setScore', member: 'm', score: '2.5' }, 'ZSCORE {k} m')).toBe('2.5');
    expect(await after({ action: 'deleteScored', member: 'm' }, 'EXISTS {k}')).toBe('0');
    const [[id]] = (await after({ action: 'addEntry', fields: ['f', 'v'] }, 'XRANGE {k} - +')) as [[string]];
    expect(await after({ action: 'deleteEntry', id }, 'XLEN {k}')).toBe('0');
    expect(await after({ action: 'delete' }, 'EXISTS {k}')).toBe('0');
  });
});

test('an element that is larger than any reply opens in parts', async () => {
  await using store = await open();
  const huge = Buffer.alloc(20_000_000, 'x');
  await store.set('string', huge);
  await store.call('HSET', 'hash', 'field', huge);
  await store.call('XADD', 'stream', '1-1', 'field', huge, ...range(100));
  const client = await consoleOf(store);
  const last = await client.call('value', { db: 0, key: 'string', cursor: '19999998' });
  expect(last).toEqual({ type: 'string', chunk: { data: 'xx', offset: 19_999_998, end: 2e7, length: 2e7 } });
  expect(await rowsOf(client, 'hash')).toEqual([
    { cells: [{ data: 'field' }, { data: 'x'.repeat(1_024), length: 2e7 }], place: expect.anything() },
  ]);
  expect(await rowsOf(client, 'stream')).toMatchObject([{ omitted: 38 }]);
  const chunk = await client.call('element', { db: 0, key: 'stream', row: 0, cell: 2, offset: 1e7 });
  expect(chunk).toEqual({ data: 'x'.repeat(65_536), offset: 1e7, end: 1e7 + 65_536, length: 2e7 });
});

test('looking at keys counts no hit, and omits expired keys and fields', async () => {
  await using store = await open();
  await store.hset('hash', { stays: 1, expires: 2 });
  await store.call('HPEXPIRE', 'hash', 1, 'FIELDS', 1, 'expires');
  await store.call('SET', 'gone', 'v', 'PX', 1);
  await eventually(async () => [await store.exists('gone'), await store.hlen('hash')]).toEqual([0, 1]);
  const { hits } = (await store.metrics()).keyspace ?? {};
  const client = await consoleOf(store);
  expect((await client.folder()).keys).toMatchObject([{ key: 'hash' }]);
  expect(await rowsOf(client, 'hash')).toEqual([{ cells: [{ data: 'stays' }, { data: '1' }] }]);
  expect((await store.metrics()).keyspace?.hits).toBe(hits);
});

test('a scan reports progress, and lets the event loop turn', async () => {
  await using store = await open();
  await store.call('MSET', ...range(50_000).flatMap((at) => [`key:${at}:name`, 'v']));
  const client = await consoleOf(store);
  const lines = await Array.fromAsync(await client.stream('tree', { db: 0, prefix: 'key:' }));
  // The first line follows the first slice. If that had read all keys, it would report 1.
  expect(lines[0]).toEqual({ type: 'progress', done: expect.toSatisfy((done) => done > 0 && done < 1) });
  expect(lines.at(-1)).toMatchObject({ count: 50_000, folders: { length: 500 } });
});
