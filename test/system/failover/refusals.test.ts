/** Everything that a cluster must refuse: with an error that names the cause, and without losing data. */
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { Keyspace, type OpenOptions, open, type Store } from 'holdfast';
import { describe, expect, test } from 'vitest';
import { writeRdb } from '../../../dist/rdb/tools/index.js';
import { freeAddress, freePeers, TestCluster, temporaryDirectory } from '../../support/cluster.ts';
import { recordTimers } from '../../support/timers.ts';

describe('options', () => {
  const peers = { a: '127.0.0.1:7600', b: '127.0.0.1:7601', c: '127.0.0.1:7602' };

  test.each<[string, unknown, RegExp]>([
    ['an unknown option', { name: 'a', peers, shard: 3 }, /unknown option 'shard'/],
    ['a list of peers without the own name', { name: 'd', peers }, /"d" is not among the peers/],
    ['no own name', { peers }, /peers needs name; .* a, b, c$/],
    [
      'two peers at one address',
      { name: 'a', peers: { a: 'h:1', b: 'h:1' } },
      /a and b have the same address/,
    ],
    ['an address without a port', { name: 'a', peers: { a: 'localhost' } }, /port is missing/],
    ['an address that is none', { name: 'a', peers: { a: 'h:70000' } }, /port is not/],
    ['peers that are a number', { name: 'a', peers: 7600 }, /peers must be an object/],
    ['no peers at all', { name: 'a', peers: {} }, /peers must not be empty/],
    ['a fraction of a shard', { dir: 'd', shards: 1.5 }, /shards must be an integer/],
    ['too many shards', { dir: 'd', shards: 65 }, /shards must be an integer from 1 to 64/],
    ['shards without peers or directory', { shards: 3 }, /shards need peers, dir or backup/],
    ['an unknown fsync', { dir: 'd', fsync: 'never' }, /fsync must be/],
    ['fsync without a directory', { name: 'a', peers, fsync: 'always' }, /fsync needs dir/],
    ['an empty secret', { name: 'a', peers, secret: '' }, /secret must be a non-empty string/],
    ['a text for a number', { name: 'a', peers, timeoutMs: 'soon' }, /timeoutMs must be a number/],
    ['an unknown timer', { name: 'a', peers, timers: { heartbeat: 5 } }, /unknown timer 'heartbeat'/],
    [
      'a promise shorter than three heartbeats',
      { name: 'a', peers, timers: { leaseMs: 10 } },
      /three times timers.heartbeatMs/,
    ],
    [
      'an election timeout below a promise',
      { name: 'a', peers, timers: { electionTimeoutMs: 10 } },
      /at least timers.leaseMs/,
    ],
    ['a listener that is none', { on: { leader: true } }, /on.leader must be a function/],
    ['a listener of nothing', { on: { leaders: () => {} } }, /unknown event 'leaders'/],
    ['options that are none', null, /options must be an object/],
  ])('refuse %s', async (_name, options, message) => {
    await expect(open(options as never)).rejects.toThrow(message);
  });
});

describe('opening a peer', () => {
  test('on a port in use names the port', async () => {
    const address = await freeAddress();
    const [host, port] = address.split(':');
    const server = createServer();
    await new Promise<void>((resolve) => server.listen(Number(port), host, resolve));
    try {
      const opening = open({ name: 'a', peers: { a: address, b: '127.0.0.1:1' } });
      await expect(opening).rejects.toMatchObject({ code: 'IO', message: expect.stringContaining(address) });
    } finally {
      server.close();
    }
  });

  test('rejects if the other peers cannot be reached', async () => {
    const peers = await freePeers(['a', 'b', 'c']);
    const opening = open({ name: 'a', peers, openTimeoutMs: 5_000 });
    await expect(opening).rejects.toMatchObject({
      code: 'NO_QUORUM',
      message: expect.stringMatching(/a new cluster starts only when all peers.*b \(.*ECONNREFUSED.*c \(/),
    });
  });

  test('rejects when the signal is aborted', async () => {
    const peers = await freePeers(['a', 'b']);
    const signal = AbortSignal.timeout(100);
    await expect(open({ name: 'a', peers, signal })).rejects.toMatchObject({ name: 'TimeoutError' });
  });

  test('rejects when it is aborted in the same turn', async () => {
    const peers = await freePeers(['a', 'b']);
    const controller = new AbortController();
    const opening = open({ name: 'a', peers, signal: controller.signal });
    controller.abort();
    await expect(opening).rejects.toMatchObject({ name: 'AbortError' });
  });

  /** Opens two peers, and returns their errors. Their time is over when each has heard that it is refused. */
  async function openBoth(options: (i: number) => OpenOptions) {
    const peers = await freePeers(['a', 'b']);
    using timers = recordTimers();
    const opened: Promise<Store>[] = [];
    const heard = Object.keys(peers).map(
      (name, i) =>
        new Promise((refused) => opened.push(open({ name, peers, ...options(i), on: { refused } }))),
    );
    const outcomes = Promise.allSettled(opened);
    const refused = await Promise.all(heard);
    timers.expireOpen();
    return { refused, outcomes: await outcomes };
  }

  test('with a different secret is refused by both sides, with the reason', async () => {
    const { refused, outcomes } = await openBoth((i) => ({ secret: `secret ${i}` }));
    for (const outcome of outcomes) {
      expect(outcome).toMatchObject({
        reason: { code: 'NO_QUORUM', message: expect.stringContaining('the secret differs') },
      });
    }
    expect(refused).toMatchObject([{ code: 'FOREIGN' }, { code: 'FOREIGN' }]);
  });

  test('with a different shard count is refused', async () => {
    const { outcomes } = await openBoth((i) => ({ shards: i + 1 }));
    for (const outcome of outcomes) {
      expect(outcome).toMatchObject({ reason: { message: expect.stringContaining('shards') } });
    }
  });
});

describe('a directory', () => {
  const reopen = (dir: string, options = {}) => open({ name: 'solo', dir, ...options });
  const filled = async (dir: string): Promise<void> => {
    await using store = await reopen(dir);
    for (let i = 0; i < 50; i++) await store.set(`k${i}`, `value ${i}`);
  };
  const logFile = (dir: string): string => {
    const shard = join(dir, 'shard-0');
    const [name = ''] = readdirSync(shard)
      .filter((file) => statSync(join(shard, file)).size > 1_000)
      .sort();
    return join(shard, name);
  };

  test('persists a single-process store', async () => {
    using directory = temporaryDirectory();
    const { path } = directory;
    await filled(path);
    await using store = await reopen(path);
    expect(await store.get('k49')).toBe('value 49');
    expect(store.leased.get('k0')).toBe('value 0');
  });

  test('from a cluster with different shards or timers is refused', async () => {
    const { path, remove } = temporaryDirectory();
    try {
      await filled(path);
      await expect(reopen(path, { shards: 2 })).rejects.toMatchObject({ code: 'FOREIGN' });
      await expect(reopen(path, { timers: { leaseMs: 200 } })).rejects.toMatchObject({
        code: 'FOREIGN',
        message: expect.stringContaining('timers.leaseMs: 150, which cannot be changed to 200'),
      });
      await using store = await reopen(path);
      expect(await store.get('k49')).toBe('value 49');
    } finally {
      remove();
    }
  });

  test('in use by another store is refused', async () => {
    using directory = temporaryDirectory();
    const { path } = directory;
    await using store = await reopen(path);
    await expect(reopen(path)).rejects.toMatchObject({ code: 'IO' });
    await store.set('k', 'v');
  });

  test('with a flipped bit in its log is refused with the file and offset, and left untouched', async () => {
    using directory = temporaryDirectory();
    const { path } = directory;
    await filled(path);
    const file = logFile(path);
    const bytes = readFileSync(file);
    const at = bytes.indexOf('value 20');
    bytes[at] = (bytes[at] ?? 0) ^ 1;
    writeFileSync(file, bytes);
    await expect(reopen(path)).rejects.toMatchObject({
      code: 'CORRUPT',
      message: expect.stringMatching(/shard-0.*offset \d+/),
    });
    expect(readFileSync(file).equals(bytes)).toBe(true);
    bytes[at] = (bytes[at] ?? 0) ^ 1;
    writeFileSync(file, bytes);
    await using store = await reopen(path);
    expect(await store.get('k49')).toBe('value 49');
  });
});

describe('without a majority', { timeout: 60_000 }, () => {
  test('writes and reads fail on time, local reads continue, and service resumes afterwards', async () => {
    await using cluster = await TestCluster.open({ durable: true, timeoutMs: 700 });
    const [one, two] = cluster.names.slice(1) as [string, string];
    const left = cluster.store('a');
    await left.set('k', 'before');
    await cluster.stop(one);
    await cluster.stop(two);
    const write = left.set('k', 'lost?');
    await expect(write).rejects.toMatchObject({ code: 'NO_QUORUM' });
    await expect(left.get('k')).rejects.toMatchObject({ code: 'NO_QUORUM' });
    expect(left.local.get('k')).toBe('before');
    expect(left.local.staleness()).toBeGreaterThan(500);
    expect(() => left.leased.get('k')).toThrow(expect.objectContaining({ code: 'NOT_LEASED' }));
    await cluster.start(one);
    await left.set('k', 'after');
    expect(await cluster.store(one).get('k')).toBe('after');
  });
});

describe('misuse of an open store', () => {
  test('throws immediately, and says what is wrong', async () => {
    await using store = await open();
    const wrong = store as unknown as Record<string, (...args: unknown[]) => unknown>;
    expect(() => wrong.on?.('nope', () => {})).toThrow(/unknown event 'nope'/);
    expect(() => wrong.load?.(5)).toThrow(/path must be/);
    expect(() => wrong.load?.('file', { progress: 1 })).toThrow(/'progress'/);
    expect(() => store.transfer(7)).toThrow(/no shard 7/);
  });
});

describe('an RDB file', () => {
  test.each(['memory', 'one peer'])('is merged with the existing data of a store (%s)', async (kind) => {
    using directory = temporaryDirectory();
    const { path } = directory;
    using keyspace = new Keyspace();
    keyspace.mset({ held: 'new', other: '2', '17': 'short' });
    keyspace.zadd('board', { ann: 1, bob: 2 });
    const file = join(path, 'keys.rdb');
    await keyspace.save(file);
    await using store = await open(kind === 'memory' ? {} : { dir: join(path, 'store') });
    await store.mset({ held: 'before', mine: '1' });
    const progress: number[] = [];
    const loaded = await store.load(file, { onProgress: ({ keys }) => progress.push(keys) });
    expect(loaded.keys).toBe(4);
    expect(progress.at(-1)).toBe(4);
    expect(await store.mget(['held', 'mine', 'other', '17'])).toEqual(['new', '1', '2', 'short']);
    expect(await store.zscore('board', 'bob')).toBe(2);
  });
});

describe('an RDB file with a database above 15', () => {
  test.each(['memory', 'one peer'])('changes nothing in a store (%s)', async (kind) => {
    using directory = temporaryDirectory();
    const { path } = directory;
    const file = join(path, 'two.rdb');
    await writeRdb(file, [
      { key: 'held', type: 'string', value: 'new' },
      { db: 16, key: 'other', type: 'string', value: '1' },
    ]);
    await using store = await open(kind === 'memory' ? {} : { dir: join(path, 'store') });
    await store.set('held', 'before');
    await expect(store.load(file)).rejects.toMatchObject({
      code: 'NOT_SUPPORTED',
      message: expect.stringContaining('database 16 has keys'),
    });
    expect(await store.get('held')).toBe('before');
  });
});

describe('a damaged RDB file', () => {
  test('changes nothing on any peer', async () => {
    await using cluster = await TestCluster.open();
    using directory = temporaryDirectory();
    const { path } = directory;
    const [a] = cluster.stores as [Store];
    await a.set('held', 'before');
    const file = join(path, 'cut.rdb');
    writeFileSync(file, Buffer.from('REDIS0010\xfe\x00\x00\x04held\x05other', 'latin1'));
    await expect(a.load(file)).rejects.toMatchObject({
      code: 'CORRUPT',
      message: expect.stringMatching(/cut\.rdb.*offset \d+/),
    });
    await expect(a.load(join(path, 'missing.rdb'))).rejects.toMatchObject({ code: 'IO' });
    for (const store of cluster.stores) expect(await store.get('held')).toBe('before');
  });
});
