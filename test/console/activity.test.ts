/** The command line and the activity screen. */
import { open, type Store } from 'holdfast';
import { createRedis } from 'holdfast/ioredis';
import { describe, expect, onTestFinished, test } from 'vitest';
import { isTraced } from '../../dist/commands/api/meter.js';
import type { LiveCommand } from '../../dist/console/protocol.js';
import { consoleOf, eventually, itemsUntil } from './support.ts';

const clientsOf = async (store: Store) => (await store.metrics()).clients;
const lineOf = ({ argv }: LiveCommand) => argv.map(({ data }) => data).join(' ');

describe('the command line', () => {
  test('has quotes, databases and transactions for each terminal', async () => {
    await using store = await open();
    const client = await consoleOf(store, { writable: true });
    expect(await client.run('SET "a b" "\\xff"')).toBe('OK');
    expect(await client.run('MGET "a b" missing')).toEqual([{ hex: 'ff' }, null]);
    expect(await client.run('GET "open')).toMatch(/^ERR .*unbalanced quotes/);
    expect(await client.command('SELECT 3')).toMatchObject({ db: 3 });
    expect(await client.command('SELECT 99', 3)).toMatchObject({ db: 3, reply: { type: 'error' } });
    expect(await client.command('MULTI', 3)).toMatchObject({ isInTransaction: true });
    expect(await client.run('INCR n', 3)).toBe('QUEUED');
    expect(await client.run('SUBSCRIBE news', 3)).toMatch(/inside a transaction/);
    expect(await client.run('INCR n', 3, 'second')).toBe('1');
    const reply = { type: 'array', items: [{ type: 'integer', text: '2' }] };
    expect(await client.command('EXEC', 3)).toMatchObject({ reply, db: 3, isInTransaction: false });
    expect(await client.run('GET n')).toBe(null);
  });

  test('does not run a command that was meant for the transaction of another process', async () => {
    await using store = await open();
    const client = await consoleOf(store, { writable: true });
    await client.run('PING', 0, 'shared');
    const request = { terminal: 'shared', db: 0, isInTransaction: true, line: 'SET k v' };
    const { value } = await (await client.stream('command', request)).next();
    expect(value).toMatchObject({ reply: { text: expect.stringMatching(/has not run/) } });
    expect(await store.exists('k')).toBe(0);
  });

  test('does not run a command that was meant for a lost transaction', async () => {
    await using store = await open();
    const client = await consoleOf(store, { writable: true });
    await client.run('MULTI');
    for (let other = 0; other < 20; other++) await client.run('PING', 0, `other ${other}`);
    expect((await clientsOf(store))?.connected).toBe(16);
    expect(await client.command('SET k v')).toMatchObject({
      reply: { type: 'error' },
      isInTransaction: false,
    });
    await client.run('WATCH k');
    await client.run('CLIENT KILL TYPE normal', 0, 'killer');
    await eventually(async () => (await clientsOf(store))?.connected).toBe(1);
    expect(await client.run('SET k v')).toMatch(/has not run/);
    expect(await client.run('EXISTS k')).toBe('0');
  });

  test('shows only the start of a long reply', async () => {
    await using store = await open();
    await store.rpush('list', Array<string>(5_000).fill('item'));
    await store.call('MSET', 'long', 'x'.repeat(100_000), 'huge', 'x'.repeat(3_000_000));
    const client = await consoleOf(store, { writable: true });
    expect((await client.command('LRANGE list 0 -1')).reply).toMatchObject({
      items: { length: 1_000 },
      omitted: 4_000,
    });
    expect((await client.command('GET long')).reply).toEqual({
      type: 'bulk',
      data: 'x'.repeat(65_536),
      length: 100_000,
    });
    expect(await client.run('GETDEL huge')).toMatch(/^TOO_LARGE the command has run/);
    expect(await client.run('PING')).toBe('PONG');
  });

  test('does not run reads that would stall the application', { timeout: 60_000 }, async () => {
    await using store = await open();
    const words = Array.from({ length: 3_000 }, (_, at) => String(at).padEnd(1_000, 'x'));
    await store.call('MSET', ...Array.from({ length: 10_001 }, (_, at) => [`key:${at}`, 'v']).flat());
    await store.call('MSET', 'string', words.join(), 'short', 'x'.repeat(10_000));
    await store.rpush('list', words);
    await store.sadd('set', words);
    await store.call('HSET', 'hash', ...words.flatMap((word, at) => [at, word]));
    await store.call('ZADD', 'zset', ...words.flatMap((word, at) => [at, word]));
    await Promise.all(words.map((word) => store.call('XADD', 'stream', '*', 'word', word)));
    await store.call('XGROUP', 'CREATE', 'stream', 'group', 0);
    await store.call('XREADGROUP', 'GROUP', 'group', 'reader', 'STREAMS', 'stream', '>');
    await store.sadd('small', 'member');
    const client = await consoleOf(store);
    const heavy = [
      'KEYS *; SCAN 0 COUNT 1 count 1000000000; GET string; MGET key:1 string; GETRANGE string 0 -1; DUMP list',
      'LCS short short; LRANGE list 0 -1; LPOS list x COUNT 1; SORT_RO list LIMIT 0 1 ALPHA; SORT_RO small GET *',
      'SMEMBERS set; SUNION small set; SRANDMEMBER small -100000000; SSCAN set 0 COUNT 5000; HGETALL hash; HVALS hash',
      'ZRANGE zset 0 -1; ZRANGE zset 0 1 BYSCORE; ZRANGEBYSCORE zset 0 +inf LIMIT 0 -1; XRANGE stream - +',
      'XREAD COUNT 0 STREAMS stream 0; XPENDING stream group - + 9000; XPENDING stream group IDLE 1 - + 9000',
      `EXISTS${' small'.repeat(20_000)}`,
    ].flatMap((line) => line.split('; '));
    for (const line of heavy)
      expect(await client.run(line), line.slice(0, 80)).toMatch(/^TOO_LARGE the command has not run/);
    expect((await store.metrics()).commands.filter(({ source }) => source === 'resp')).toEqual([]);
    const light = [
      'SCAN 0 COUNT 100; STRLEN string; GETRANGE string -10 -1; BITCOUNT string; LRANGE list -5 -1; LINDEX list 7',
      'SCARD set; SSCAN set 0; SRANDMEMBER set 5; SMEMBERS small; HGET hash 1; HSCAN hash 0 COUNT 50; TTL hash',
      'ZRANGE zset 0 9 WITHSCORES; ZRANGE zset 0 +inf BYSCORE LIMIT 0 9; XREVRANGE stream + - COUNT 9; MEMORY USAGE zset',
      'XREAD COUNT 2 STREAMS stream 0; XINFO STREAM stream; XPENDING stream group; EXISTS list set',
      'XPENDING stream group - + 9 reader; XPENDING stream group IDLE 9000 - + 9',
    ].flatMap((line) => line.split('; '));
    for (const line of light) expect(String(await client.run(line)), line).not.toMatch(/^(TOO_LARGE|ERR)/);
    expect(await client.run('KEYS *', 1)).toEqual([]);
  });

  test('does not match slow patterns, or walk names that are long in total', async () => {
    await using store = await open();
    const name = 'a'.repeat(60_000);
    await store.set(name, 'v');
    const client = await consoleOf(store);
    expect(await client.run(`KEYS *${'a'.repeat(20_000)}b`)).toMatch(/^ERR the pattern needs too many steps/);
    await store.call('MSET', ...Array.from({ length: 40 }, (_, at) => [name + at, 'v']).flat());
    for (const line of ['KEYS *b', 'SCAN 0 MATCH *b COUNT 9000'])
      expect(await client.run(line)).toMatch(/^TOO_LARGE the command has not run/);
    expect(await client.run('SCAN 0 MATCH *b COUNT 5')).toHaveLength(2);
  });

  test('of a light client does not walk all keys of its peer', async () => {
    await using peer = await open({ resp: { port: 0 } });
    await peer.call('MSET', ...Array.from({ length: 10_001 }, (_, at) => [`key:${at}`, 'v']).flat());
    await using store = await open({ connect: `127.0.0.1:${peer.respAddress?.port}` });
    const client = await consoleOf(store);
    for (const line of ['KEYS *', 'SCAN 0 COUNT 1000000'])
      expect(await client.run(line)).toMatch(/^TOO_LARGE the command has not run/);
    expect(await client.run('SCAN 0')).toHaveLength(2);
    expect(await client.run('KEYS *', 1)).toEqual([]);
  });

  test('estimates a queued read in the database in which it will run', async () => {
    await using store = await open();
    await store.set('long', 'x'.repeat(3_000_000));
    const client = await consoleOf(store);
    await client.run('MULTI', 1);
    expect(await client.run('GET long', 1)).toBe('QUEUED');
    for (const line of ['SELECT 0', 'SELECT 99', 'SELECT x'])
      expect(await client.run(line, 1)).toBe('QUEUED');
    expect(await client.run('GET long', 1)).toMatch(/^TOO_LARGE/);
    await client.run('MULTI', 0, 'second');
    expect(await client.run('GET long', 1, 'second')).toMatch(/^TOO_LARGE/);
  });

  test('ends a blocking command and a subscription with their requests', async () => {
    await using store = await open();
    const client = await consoleOf(store, { writable: true });
    const request = new AbortController();
    const blocked = client.post(
      'command',
      { terminal: 'first', db: 0, line: 'BLPOP jobs 0' },
      request.signal,
    );
    await eventually(() => clientsOf(store)).toMatchObject({ blocked: 1 });
    request.abort();
    await expect(blocked).rejects.toThrow();
    await eventually(() => clientsOf(store)).toMatchObject({ blocked: 0, connected: 0 });
    await store.rpush('jobs', 'job');
    expect(await store.llen('jobs')).toBe(1);

    const lines = await client.stream('command', { terminal: 'first', db: 0, line: 'SUBSCRIBE news' });
    expect((await lines.next()).value).toMatchObject({ isStreaming: true });
    await store.publish('news', 'ahoy');
    expect((await lines.next()).value).toMatchObject({
      reply: { items: [{}, { data: 'news' }, { data: 'ahoy' }] },
    });
    await lines.return();
    await eventually(() => clientsOf(store)).toMatchObject({ connected: 0 });
  });
});

test('live commands include the methods of this store only, hide passwords, and stop with the request', async () => {
  await using store = await open();
  await using other = await open();
  const redis = createRedis(store);
  onTestFinished(() => redis.disconnect());
  await redis.ping();
  const lines = await (await consoleOf(store)).stream('monitor');
  await other.set('foreign', 'v');
  await store.get('read');
  await store.multi().set('long', 'é'.repeat(1_000)).exec();
  await redis.auth('user', 'hunter2').catch(() => {});
  await redis.set('last', Buffer.from([0xff]));
  const items = await itemsUntil(lines, ({ argv }) => argv[1]?.data === 'last');
  expect(items.slice(0, 3).map(lineOf)).toEqual(['GET read', `SET long ${'é'.repeat(128)}`, 'EXEC']);
  expect(items[1]).toMatchObject({ client: 'store', argv: [{}, {}, { length: 2_000 }] });
  expect(items.at(-1)).toMatchObject({ db: 0, argv: [{ data: 'set' }, {}, { data: { hex: 'ff' } }] });
  expect(items.map(lineOf)).toContain('auth (redacted) (redacted)');
  await eventually(isTraced).toBe(false);
  await eventually(() => clientsOf(store)).toMatchObject({ connected: 1 });
});

test('a flood of messages is counted instead of kept, and a huge message does not end the stream', async () => {
  await using store = await open();
  const client = await consoleOf(store);
  const lines = await client.stream('messages', { pattern: 'news:*' });
  await Promise.all(Array.from({ length: 1_000 }, () => store.publish('news:all', 'x'.repeat(3_000))));
  await store.publish('news:all', 'x'.repeat(3_000_000));
  for (let seen = 0; seen < 1_001;) {
    const { items = [], dropped = 0 } = (await lines.next()).value ?? {};
    expect(items.length).toBeLessThanOrEqual(100);
    for (const { message } of items) expect(message).toEqual({ data: 'x'.repeat(2_048), length: 3_000 });
    seen += items.length + dropped;
  }
  await eventually(() => store.publish('news:last', 'ahoy')).toBeGreaterThan(0);
  const timer = setInterval(() => void store.publish('news:last', 'ahoy'), 50);
  const [last] = await itemsUntil(lines, () => true).finally(() => clearInterval(timer));
  expect(last).toMatchObject({ channel: { data: 'news:last' }, message: { data: 'ahoy' } });
});

test.each(['a peer', 'a light client'])('%s does not list very many channels', async (place) => {
  await using peer = await open({ resp: { port: 0 } });
  await using light = await open({ connect: `127.0.0.1:${peer.respAddress?.port}` });
  await using _feed = await peer.subscribe(Array.from({ length: 2_001 }, (_, at) => `room:${at}`));
  const client = await consoleOf(place === 'a peer' ? peer : light);
  await expect(client.call('channels')).rejects.toThrow('2001 channels');
  if (place === 'a peer') expect(await client.run('PUBSUB CHANNELS')).toMatch(/^TOO_LARGE/);
});

test('channels are listed in natural order', async () => {
  await using store = await open();
  const names = ['room:1', 'room:1a', 'room:2', 'room:01', 'room:10', 'room:a'];
  await using _feed = await store.subscribe(names.toReversed());
  const { channels } = await (await consoleOf(store)).call('channels');
  expect(channels.map(({ channel }) => channel)).toEqual(names);
});

test('the slow log has the commands of Redis clients', async () => {
  await using store = await open();
  const client = await consoleOf(store, { writable: true });
  await client.run('CONFIG SET slowlog-log-slower-than 0');
  await client.run('SET k v');
  const [newest] = (await client.call('slowlog')).entries;
  expect(newest).toMatchObject({
    argv: [{ data: 'SET' }, { data: 'k' }, { data: 'v' }],
    durationMs: expect.any(Number),
  });
});

test('samples have the rates of the interval, and each line has only new ones', async () => {
  await using store = await open();
  const lines = await (await consoleOf(store)).stream('state');
  expect((await lines.next()).value?.cluster).toMatchObject({ kind: 'memory', problems: [] });
  await Promise.all([store.set('a', 1), store.set('b', 1), store.get('a'), store.llen('a').catch(() => {})]);
  const all = [];
  for await (const { samples } of lines) {
    all.push(...samples);
    if (all.some(({ writesPerSecond }) => writesPerSecond > 0) && all.at(-1)?.writesPerSecond === 0) break;
  }
  const [busy, ...others] = all.filter(({ writesPerSecond }) => writesPerSecond > 0);
  const rate = busy?.writesPerSecond ?? 0;
  expect(others).toEqual([]);
  expect(busy).toMatchObject({
    readsPerSecond: rate,
    errorsPerSecond: rate / 2,
    keys: 2,
    p99Ms: expect.any(Number),
  });
  expect(all.at(-1)).toMatchObject({ p50Ms: null });
});
