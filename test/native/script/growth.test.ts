/** Short requests that would need much memory: with and without a log, they stay within the margin above `maxMemory`. */
import { join } from 'node:path';
import { Keyspace, type OpenOptions, open, type Store } from 'holdfast';
import { describe, expect, onTestFinished, test } from 'vitest';
import { RequestWriter } from '../../../dist/cluster/entry-payload.js';
import { native } from '../../../dist/native/addon.js';
import { TestCluster, temporaryDirectory } from '../../support/cluster.ts';
import { variants } from '../../support/effort.ts';
import { encodeBatch, encodeControl, encodePayload } from '../../support/payloads.ts';

const MIB = 1024 * 1024;
const LIMIT = 16 * MIB;
/** The limit, the margin, and an allowance for the difference between estimated and real sizes. */
const BOUND = LIMIT + 16 * MIB + 8 * MIB;
const TIMEOUT = { timeout: 120_000 };

/** Would add 200 MB. */
const RUNAWAY = "local v = ('x'):rep(1e5) for i = 1, 2000 do redis.call('SET', ARGV[1] .. i, v) end";
const FILL = `for i = 1, 40 do local v = ('x'):rep(5e4) .. i
  redis.call('hset', 'hash', i, v) redis.call('sadd', 'set', v) redis.call('geoadd', 'geo', 1, 1, v)
  redis.call('xadd', 'stream', i, 'f', v) end redis.call('setrange', 'text', 2e6, 'x')`;

/** Each of these adds 2 MB to the key `$`. */
const BUILDERS = [
  'COPY hash $',
  'COPY stream $',
  'SETRANGE $ 2000000 x',
  'SETBIT $ 16000000 1',
  'BITFIELD $ SET u8 16000000 1',
  'BITOP NOT $ text',
  'SUNIONSTORE $ set',
  'SINTERSTORE $ set set',
  'SDIFFSTORE $ set none',
  'ZUNIONSTORE $ 1 geo',
  'ZINTERSTORE $ 1 geo',
  'ZDIFFSTORE $ 1 geo',
  'ZRANGESTORE $ geo 0 -1',
  'GEOSEARCHSTORE $ geo FROMLONLAT 1 1 BYRADIUS 9 km',
  'GEORADIUS geo 1 1 9 km STORE $',
  'SORT set ALPHA STORE $',
];

const argvOf = (command: string, key: string) =>
  command.replace('$', key).split(' ') as [string, ...string[]];
const usedBy = async (store: Store) => (await store.metrics()).keyspace?.memoryBytes;
const codesOf = async (calls: readonly Promise<unknown>[]) => {
  const settled = await Promise.allSettled(calls);
  return new Set(settled.map((call) => (call.status === 'rejected' ? call.reason.code : 'done')));
};

describe.each(variants([['without a log', false]], [['with a log', true]]))('%s', (_, hasLog) => {
  async function opened(options: OpenOptions = {}) {
    const dir = temporaryDirectory();
    const store = await open({
      maxMemory: LIMIT,
      ...(hasLog && { dir: dir.path }),
      timeoutMs: 100_000,
      ...options,
    });
    return { store, [Symbol.asyncDispose]: () => store.close().finally(dir.remove) };
  }

  test.each([
    "redis.call('SET', 'k' .. i, v)",
    "redis.call('APPEND', 'k', v)",
    "redis.call('RPUSH', 'k', v)",
    "redis.call('XADD', 'k', '*', 'f', v)",
    "redis.call('SET', 'k', 1) redis.call('RENAME', 'k', v .. i)",
    "redis.call('XGROUP', 'CREATE', 'k', v .. i, 0, 'MKSTREAM')",
    "redis.pcall('XGROUP', 'CREATE', 'k', 'g', 0, 'MKSTREAM') redis.call('XAUTOCLAIM', 'k', 'g', v .. i, 0, 0)",
  ])('a script stops growing at the margin: %s', TIMEOUT, async (body) => {
    await using held = await opened();
    const script = `local v = ('x'):rep(1e5) for i = 1, 2000 do ${body} end`;
    await expect(held.store.eval(script)).rejects.toMatchObject({ code: 'OOM' });
    expect(await usedBy(held.store)).toBeGreaterThan(LIMIT);
    expect(await usedBy(held.store)).toBeLessThan(BOUND);
  });

  test.each(BUILDERS)('a pipeline and a script of %s stop at the margin', TIMEOUT, async (command) => {
    await using held = await opened();
    const { store } = held;
    const keys = Array.from({ length: 60 }, (_, i) => `to${i}`);
    await store.eval(FILL);
    expect(await codesOf(keys.map((key) => store.call(...argvOf(command, key))))).toEqual(
      new Set(['done', 'OOM']),
    );
    expect(await usedBy(store)).toBeLessThan(BOUND);
    await store.del(keys);
    const script = `for i = 1, 60 do redis.call('${argvOf(command, "to'..i..'").join("', '")}') end`;
    await expect(store.eval(script)).rejects.toMatchObject({ code: 'OOM' });
    expect(await usedBy(store)).toBeLessThan(BOUND);
  });

  test.each([
    "redis.call('COPY', 'zset', i)",
    "redis.call('COPY', 'set', i)",
    "redis.call('ZUNIONSTORE', i, 1, 'zset')",
    "redis.call('ZADD', i, 1, ('x'):rep(65))",
    "redis.call('XADD', i, '*', 'f', 'v')",
  ])('small collections count with the size of their encoding: %s', TIMEOUT, async (body) => {
    await using held = await opened();
    const script = `for i = 1, 200 do redis.call('ZADD', 'zset', i, i) redis.call('SADD', 'set', 'a' .. i) end
      for i = 1, 1e6 do ${body} end`;
    await expect(held.store.eval(script)).rejects.toMatchObject({ code: 'OOM' });
    expect(await usedBy(held.store)).toBeLessThan(BOUND + 8 * MIB);
  });

  test('scripts that continue above the limit do not get the margin again', TIMEOUT, async () => {
    await using held = await opened();
    const { store } = held;
    for (let i = 0; i < 3; i++)
      await codesOf([store.eval(`redis.call('DEL', 'x') ${RUNAWAY}`, { args: [`${i}:`] })]);
    expect(await usedBy(store)).toBeLessThan(BOUND + 2 * 4 * MIB);
    await store.eval("redis.call('DEL', '0:1') redis.call('SET', 'done', 1)");
  });

  test('a cache loads a file of compressed values that is larger than its limit', TIMEOUT, async () => {
    using dir = temporaryDirectory();
    const path = join(dir.path, 'bitmaps.rdb');
    await using source = await open();
    await source.eval("for i = 1, 1000 do redis.call('SETBIT', i, 8e5, 1) end");
    await source.save(path);
    await using cache = await opened({ maxMemoryPolicy: 'allkeys-lru' });
    expect(await cache.store.load(path)).toMatchObject({ keys: 1000 });
    await using full = await opened();
    await expect(full.store.load(path)).rejects.toMatchObject({ code: 'OOM' });
  });

  test('a transaction stops at the margin', TIMEOUT, async () => {
    await using held = await opened();
    const transaction = held.store.multi();
    for (let i = 0; i < 60; i++) transaction.setrange(`to${i}`, 2e6, 'x');
    await expect(transaction.exec()).rejects.toMatchObject({ code: 'OOM' });
    expect(await usedBy(held.store)).toBeLessThan(BOUND);
  });

  test('a single command that exceeds the margin changes nothing', TIMEOUT, async () => {
    await using held = await opened();
    const { store } = held;
    using source = new Keyspace();
    source.setrange('zeros', 100 * MIB, 'x');
    await store.eval(FILL);
    const calls = [
      store.setrange('to', 100 * MIB, 'x'),
      store.call('RESTORE', 'to', 0, source.bytes.call('DUMP', 'zeros') as Buffer),
      store.call('SORT', 'set', 'ALPHA', ...Array(50).fill(['GET', '#']).flat(), 'STORE', 'to'),
    ];
    expect(await codesOf(calls)).toEqual(new Set(['OOM']));
    expect(await store.exists('to')).toBe(0);
  });

  test(
    'a full cache accepts ordinary writes, long values, and scripts that free what they build',
    TIMEOUT,
    async () => {
      await using held = await opened({ maxMemoryPolicy: 'allkeys-lru' });
      const { store } = held;
      const value = 'v'.repeat(10_000);
      const calls = Array.from({ length: 5000 }, (_, i) =>
        i % 2
          ? store.set(`k${i}`, value)
          : store.eval("redis.call('HSET', KEYS[1], 'f', ARGV[1])", { keys: [`k${i}`], args: [value] }),
      );
      expect(await codesOf(calls)).toEqual(new Set(['done']));
      await store.eval(`local v = ('x'):rep(1e5) redis.call('SADD', 'from', v) for i = 1, 400 do
      redis.call('SET', 'same', v) redis.call('SUNIONSTORE', 'result', 'from')
      redis.call('RPUSH', 'temporary', v) redis.call('DEL', 'temporary') end`);
      await store.eval("redis.call('SET', 'long', ARGV[1])", { args: [Buffer.alloc(40 * MIB)] });
    },
  );

  test('a cache stays near its limit during a series of large writes', TIMEOUT, async () => {
    await using held = await opened({ maxMemoryPolicy: 'volatile-ttl', maxMemory: 2 * LIMIT });
    const { store } = held;
    await store.eval("for i = 1, 2e5 do redis.call('SET', i, ('x'):rep(100), 'EX', 999) end");
    await codesOf(Array.from({ length: 40 }, (_, i) => store.setrange(`to${i}`, 4e6, 'x')));
    expect(await usedBy(store)).toBeLessThan(LIMIT + BOUND);
  });

  test.each([
    "'MGET', unpack(many('k'))",
    "'HMGET', 'hash', unpack(many('f'))",
    "'SRANDMEMBER', 'set', -1500",
    "'HRANDFIELD', 'hash', -1500, 'WITHVALUES'",
    "'ZRANDMEMBER', 'zset', -1500",
    "'SORT', 'list', 'BY', 'nosort', 'GET', 'k*'",
    "'XPENDING', 'stream', 'g', '-', '+', 1500",
    "'XINFO', 'STREAM', 'stream', 'FULL', 'COUNT', 0",
  ])('a reply that repeats a value is refused before it is built: %s', TIMEOUT, async (argv) => {
    await using held = await opened();
    const script = `local call, v = redis.call, ('x'):rep(2^20)
      local function many(word) local t = {} for i = 1, 1500 do t[i] = word end return t end
      call('set', 'k', v) call('hset', 'hash', 'f', v) call('sadd', 'set', v) call('zadd', 'zset', 1, v)
      call('rpush', 'list', unpack(many(''))) for i = 1, 1500 do call('xadd', 'stream', i, 'f', 'v') end
      call('xgroup', 'create', 'stream', 'g', 0) call('xreadgroup', 'group', 'g', v, 'streams', 'stream', '>')
      return #redis.pcall(${argv})`;
    const before = process.resourceUsage().maxRSS;
    await expect(held.store.eval(script)).rejects.toThrow(/^SCRIPT_LIMIT .* memory/);
    await expect(held.store.mget(Array(1500).fill('k'))).rejects.toThrow('too long');
    expect((process.resourceUsage().maxRSS - before) * 1024).toBeLessThan(200 * MIB);
  });
});

test('a single command and a transaction have a limit of steps', TIMEOUT, () => {
  using keyspace = new Keyspace();
  keyspace.setrange('text', 64 * MIB, 'x');
  expect(() => keyspace.call('BITOP', 'OR', 'to', ...Array(6000).fill('text'))).toThrow('too many steps');
  const transaction = keyspace
    .multi()
    .call('BITOP', 'OR', 'to', ...Array(6000).fill('text'))
    .set('after', 1);
  expect(() => transaction.exec()).toThrow('too many steps');
  expect(keyspace.exists(['to', 'after'])).toBe(0);
});

test('shards share the free memory', TIMEOUT, async () => {
  using dir = temporaryDirectory();
  await using store = await open({ dir: dir.path, shards: 2, maxMemory: 4 * LIMIT, timeoutMs: 100_000 });
  await expect(store.eval(RUNAWAY, { keys: ['{a}'], args: ['{a}'] })).rejects.toMatchObject({ code: 'OOM' });
  // Half of the limit and the margin is 40 MiB.
  expect(await usedBy(store)).toBeGreaterThan(35 * MIB);
  expect(await usedBy(store)).toBeLessThan(50 * MIB);
});

test('a read in a transaction does not change the random numbers of a later write', () => {
  /** Returns the members that `SPOP` removes on a peer that has not freed this number of expired keys. */
  const popped = (expired: number) => {
    const id = native.machineCreate();
    onTestFinished(() => native.machineClose(id));
    const apply = (index: number, commands: (string | number)[][]) => {
      const writer = new RequestWriter();
      writer.writeTransaction(commands);
      const time = {
        groupMs: index * 100,
        wallMs: index * 100,
        trustedMs: 1,
        addedMs: 0,
        outagePending: false,
      };
      const runs = [
        encodeControl('HOLDFAST.SESSION', 'OPEN', 7, 0),
        encodeBatch({ session: 7, firstSeq: index, lowestUnacked: index, count: 1 }, [writer.take()]),
      ];
      return String(native.machineApply(id, index, encodePayload(1, time, [1, 2], runs), 7, 100_000));
    };
    const members = Array.from({ length: 100 }, (_, i) => `member${i}`);
    const expiring = Array.from({ length: expired }, (_, i) => ['SET', i, 1, 'PX', 50]);
    apply(1, [['SADD', 'set', ...members], ...expiring]);
    return apply(2, [['RANDOMKEY'], ['SPOP', 'set', 5]]).match(/member\d+/g);
  };
  expect(popped(0)).toHaveLength(5);
  expect(popped(1000)).toEqual(popped(0));
});

test('entries in flight share the free memory, also on a peer that has loaded a snapshot', TIMEOUT, () => {
  const time = { groupMs: 1, wallMs: 1, trustedMs: 1, addedMs: 0, outagePending: false };
  const [replica, restored] = [native.machineCreate(), native.machineCreate()];
  onTestFinished(() => {
    for (const id of [replica, restored]) native.machineClose(id);
  });
  /** Applies an entry that adds 10 MB. The leader had 25 MB after the entry `measuredAt`, or has no limit. */
  const isRefused = (id: number, index: number, measuredAt?: number) => {
    const writer = new RequestWriter();
    writer.write(['SETRANGE', index, 10e6, 'x']);
    const runs = [
      encodeControl('HOLDFAST.SESSION', 'OPEN', 7, 0),
      ...(measuredAt === undefined ? [] : [encodeControl('HOLDFAST.ROOM', 25e6, measuredAt)]),
      encodeBatch({ session: 7, firstSeq: index, lowestUnacked: index, count: 1 }, [writer.take()]),
    ];
    return String(native.machineApply(id, index, encodePayload(1, time, [0, 0], runs), 7, 100_000)).includes(
      'OOM',
    );
  };
  expect([isRefused(replica, 1, 0), isRefused(replica, 2, 0)]).toEqual([false, false]);
  native.machineRestore(restored, 2, native.machineSave(replica));
  for (const id of [replica, restored])
    expect([isRefused(id, 3, 0), isRefused(id, 4), isRefused(id, 5, 4)]).toEqual([true, false, false]);
});

test('all peers refuse the same commands, also after a restart', TIMEOUT, async () => {
  await using cluster = await TestCluster.open({ durable: true, maxMemory: LIMIT, timeoutMs: 100_000 });
  const calls = cluster.stores.flatMap((store) =>
    [0, 1].map((n) => store.eval(RUNAWAY, { args: [store.name + n] })),
  );
  expect(await codesOf(calls)).toEqual(new Set(['OOM']));
  const [digest, ...others] = await cluster.settled();
  expect(others).toEqual([digest, digest]);
  await cluster.stop('c');
  await cluster.start('c');
  expect(await cluster.settled()).toEqual([digest, digest, digest]);
  expect(await usedBy(cluster.store('c'))).toBeLessThan(BOUND + 12 * MIB);
});
