/** The methods `migrate` and `waitaof`, the disks that `WAITAOF` counts, and random requests compared with Redis. */
import { open } from 'holdfast';
import { Redis } from 'ioredis';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { Vocabulary } from '../differential/vocabulary.js';
import { TestCluster, temporaryDirectory } from '../support/cluster.js';
import { SeededRandom } from '../support/random.js';
import { redisVersion, startRedis } from '../support/redis.js';
import { ask } from './ask.js';

vi.setConfig({ testTimeout: 120_000 });

const PATIENT = { timeoutMs: 60_000 };

function clientOf(port: number | undefined): Redis {
  const client = new Redis({ host: '127.0.0.1', port: port ?? 0, retryStrategy: () => null });
  onTestFinished(() => client.disconnect());
  return client;
}

describe('migrate', () => {
  test('moves and copies keys, also for a light client with its own permissions', async () => {
    const users = { default: 'on nopass +@all ~own:*' };
    await using store = await open({ resp: { port: 0, users } });
    await using light = await open({ connect: `127.0.0.1:${store.respAddress?.port}` });
    await using target = await open({ resp: { port: 0, users: { ann: 'on >p@ss +@all ~*' } } });
    const url = `redis://ann:p%40ss@127.0.0.1:${target.respAddress?.port}`;
    await store.mset({ 'own:a': 1, b: 2 });
    expect(await store.migrate(url, ['own:a', Buffer.from('b')], { copy: true, ...PATIENT })).toBe(true);
    await expect(store.migrate(url, 'b', PATIENT)).rejects.toThrow(/BUSYKEY/);
    await expect(light.migrate(url, 'b')).rejects.toMatchObject({ code: 'NOPERM' });
    expect(await light.migrate(url, 'own:a', { replace: true, ...PATIENT })).toBe(true);
    expect(await store.migrate(`${url}/3`, 'b', PATIENT)).toBe(true);
    expect(await store.migrate(url, 'b')).toBe(false);
    expect([await store.dbsize(), await target.mget(['own:a', 'b'])]).toEqual([0, ['1', '2']]);
  });

  test('rejects with the codes of a store, not with their replacements for Redis clients', async () => {
    await using cluster = await TestCluster.open({
      names: ['a', 'b'],
      durable: true,
      timeoutMs: 500,
      closeTimeoutMs: 100,
    });
    await cluster.stop('b');
    const moving = cluster.store('a').migrate('redis://127.0.0.1:1', 'k');
    await expect(moving).rejects.toMatchObject({
      code: expect.stringMatching(/^(NO_QUORUM|TIMEOUT)$/),
      message: expect.not.stringMatching(/^[A-Z_]+ /),
    });
  });

  test('misuse throws at once', async () => {
    await using store = await open();
    expect(() => store.migrate('host:6379', 'k')).toThrow(TypeError);
    expect(() => store.migrate('rediss://host', 'k')).toThrow(/cannot use TLS/);
    expect(() => store.migrate('redis://host', 'k', { db: 1 } as never)).toThrow(/db/);
    expect(() => store.waitaof({ timeoutMs: 0 })).toThrow(RangeError);
  });
});

describe('waitaof', () => {
  test('counts each peer by its own disk, whatever the others use', async () => {
    await using cluster = await TestCluster.open({ durable: true, shards: 2, resp: { port: 0 } });
    await cluster.stop('b');
    const everySecond = await cluster.start('b', { fsync: 'everysec' });
    const { peers } = cluster.options('a');
    await using replica = await open({ name: 'r', role: 'replica', shards: 2, ...(peers && { peers }) });
    await using light = await open({ connect: cluster.respAddress('b') });
    const syncsOf = async () => (await everySecond.metrics()).cluster?.fsync.count ?? 0;
    for (const store of [...cluster.stores, light]) {
      const before = await syncsOf();
      await replica.set('k', store.name);
      expect(await store.waitaof({ replicas: 2, ...PATIENT })).toEqual({ local: true, replicas: 2 });
      expect(await syncsOf()).toBeGreaterThan(before);
    }
    expect(await replica.waitaof({ local: false, replicas: 3, ...PATIENT })).toEqual({
      local: false,
      replicas: 3,
    });
    await expect(replica.waitaof()).rejects.toThrow(/appendonly is disabled/);
    const { replicas } = await everySecond.waitaof({ replicas: 3, timeoutMs: 600 });
    expect(replicas).toBeLessThan(3);
  });

  test('confirms the data of an earlier run, and a new write only after its sync', async () => {
    using dir = temporaryDirectory();
    for (let run = 0; run < 2; run++) {
      await using store = await open({ dir: dir.path, fsync: 'everysec' });
      expect(await store.waitaof(PATIENT)).toEqual({ local: true, replicas: 0 });
      const before = (await store.metrics()).cluster?.fsync.count ?? 0;
      await store.set('k', run);
      expect(await store.waitaof(PATIENT)).toEqual({ local: true, replicas: 0 });
      expect((await store.metrics()).cluster?.fsync.count).toBeGreaterThan(before);
    }
  });
});

describe.skipIf(redisVersion('redis-server-8') === undefined)('with Redis 8.8', () => {
  const KEYS = ['a', 'b', 'c'];

  /** Returns a request, in which `PORT` stands for the port of the target. */
  function migration(w: Vocabulary): string[] {
    const option = () =>
      w.pick(
        ['COPY'],
        ['replace'],
        ['REPLACE'],
        ['AUTH', 'pw'],
        ['AUTH2', 'default', 'pw'],
        ['AUTH'],
        ['NOSUCH'],
      );
    const hasKeys = w.random.once(2);
    const key = hasKeys && !w.random.once(10) ? '' : w.key();
    const [db, timeout] = [w.pick('0', '0', '0', '0', 'x', '1.5'), w.pick('60000', '60000', '60000', 'x')];
    // For a key that is named twice, Redis reports that its second copy has found the first one.
    const keys = hasKeys ? ['KEYS', ...new Set(w.keys(0, 3))] : [];
    const login = w.pick(['AUTH', 'pw'], ['AUTH2', 'default', 'pw']);
    const options = w.random.some(0, 2, option).flat();
    return ['MIGRATE', '127.0.0.1', 'PORT', key, db, timeout, ...options, ...login, ...keys];
  }

  function request(w: Vocabulary): string[] {
    const number = () => w.pick('0', '0', '1', '2', '-1', w.odd());
    return w.pick(
      ['SET', w.key(), w.text(), ...w.maybe('PXAT', '4102444800500')],
      ['RPUSH', w.key(), w.text()],
      migration(w),
      migration(w),
      ['WAITAOF', number(), number(), w.pick('1', '1', '-1', 'x', '9223372036854775807')].slice(
        0,
        w.pick(3, 4, 4, 4),
      ),
    );
  }

  test('random requests have the same replies and move the same keys', async () => {
    await using redis = await startRedis([], undefined, 'redis-server-8');
    await using store = await open({ resp: { port: 0 } });
    await using target = await startRedis(['--requirepass', 'pw'], undefined, 'redis-server-8');
    const taker = new Redis({ host: '127.0.0.1', port: target.port, password: 'pw' });
    onTestFinished(() => taker.disconnect());
    const contentOf = async (client: Redis, key: string) => [
      await ((await client.type(key)) === 'list' ? client.lrange(key, 0, -1) : client.get(key)),
      (await client.pttl(key)) > 0,
    ];
    async function run(source: Redis): Promise<unknown[]> {
      const w = new Vocabulary(new SeededRandom(8), KEYS, []);
      const results = [];
      for (let step = 0; step < 600; step++) {
        if (step % 20 === 0) await taker.flushall();
        const [name = '', ...words] = request(w);
        const sent = words.map((word) => (word === 'PORT' ? target.port : word));
        const reply = await source.call(name, ...sent).catch((error: Error) => error.message);
        const keys = name === 'MIGRATE' ? KEYS : [];
        const values = [source, taker].flatMap((client) => keys.map((key) => contentOf(client, key)));
        results.push({ request: [name, ...words].join(' '), reply, values: await Promise.all(values) });
      }
      return results;
    }
    const theirs = await run(clientOf(redis.port));
    expect(await run(clientOf(store.respAddress?.port))).toEqual(theirs);
    for (const reply of ['"OK"', '"NOKEY"', 'BUSYKEY', 'appendonly', '[0,0]'])
      expect(JSON.stringify(theirs)).toContain(reply);
  });

  test('a store on Redis can migrate, but does not confirm syncs that it has not seen', async () => {
    await using redis = await startRedis([], undefined, 'redis-server-8');
    await using store = await open({ redis: `redis://127.0.0.1:${redis.port}` });
    await using target = await open({ resp: { port: 0 } });
    await store.set('k', 'v');
    expect(await store.migrate(`redis://127.0.0.1:${target.respAddress?.port}`, 'k', PATIENT)).toBe(true);
    expect([await store.get('k'), await ask(clientOf(target.respAddress?.port), 'GET k')]).toEqual([
      null,
      'v',
    ]);
    await expect(store.waitaof()).rejects.toMatchObject({ code: 'NOT_SUPPORTED' });
  });
});
