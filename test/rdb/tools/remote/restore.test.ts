import { readFile, writeFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { Keyspace, open, type Store, type StoreStatus } from 'holdfast';
import { RestoreError, type RestoreProgress, restoreRdb, saveRdb } from 'holdfast/rdb';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { repliesOf } from '../../../resp-server/raw-client.ts';
import { freeAddress, TestCluster } from '../../../support/cluster.ts';
import { IS_LONG, variants } from '../../../support/effort.ts';
import { ProcessCluster } from '../../../support/processes.ts';
import { Temporary } from '../../temporary.ts';
import { cutter, freezer } from './cutter.ts';
import { BIG_CHARS, type Sample, writeSample } from './files.ts';
import { expectKeysOf, isShiftOf } from './shifted.ts';

const WITHIN_MS = 60_000;
const password = 'of three peers';
const resp = { port: 0, password };
const none = {
  skipped: 0,
  unsure: 0,
  refused: 0,
  expired: 0,
  empty: 0,
  unwanted: 0,
  unanswered: 0,
  unsent: 0,
};

let temporary: Temporary;
let sample: Sample;
/** More than can be in flight at once. */
let large: Sample;
let cluster: TestCluster;
beforeAll(async () => {
  temporary = new Temporary();
  sample = await writeSample(temporary.path('sample.rdb'), 3_000);
  large = await writeSample(temporary.path('large.rdb'), 60_000);
  cluster = await TestCluster.open({ resp });
}, WITHIN_MS);
afterAll(async () => {
  await cluster[Symbol.asyncDispose]();
  temporary[Symbol.dispose]();
});

async function empty(): Promise<Store> {
  const store = cluster.store('a');
  await store.flushall();
  return store;
}

/** Checks that all peers have exactly the keys of `expected`. */
async function expectRestored(
  expected: Sample,
  peers: TestCluster | ProcessCluster = cluster,
): Promise<void> {
  expect(new Set(await peers.settled()).size).toBe(1);
  const path = temporary.path('restored.rdb');
  await (peers instanceof TestCluster ? peers.store('a').save(path) : peers.peer('a').ask('save', path));
  using keyspace = new Keyspace();
  await keyspace.load(path);
  expectKeysOf(expected, keyspace);
}

async function failureOf(work: Promise<unknown>): Promise<RestoreError> {
  const error = await work.then(
    () => undefined,
    (error: unknown) => error,
  );
  if (error instanceof RestoreError) return error;
  throw new Error(`not a failed restore: ${String(error)}`);
}

describe('restoring into a running store', () => {
  it.each(variants(['a'], ['b', 'c']))(
    'through peer %s, every key is there on all peers',
    { timeout: WITHIN_MS },
    async (name) => {
      await empty();
      const report = await restoreRdb(sample.path, cluster.respAddress(name), { password });
      expect(report).toMatchObject({ ...none, keys: sample.keys, restored: sample.keys, refusals: [] });
      await expectRestored(sample);
    },
  );

  it('goes to the shards of several', { timeout: WITHIN_MS }, async () => {
    await using sharded = await TestCluster.open({ resp, shards: 3 });
    const report = await restoreRdb(sample.path, sharded.respAddress('c'), { password });
    expect(report.restored).toBe(sample.keys);
    const store = sharded.store('b');
    expect(await store.dbsize()).toBe(sample.keys);
    expect(await store.get('user:6')).toBe('value 6 xxxxxx');
    expect(await store.pexpiretime('user:10')).toSatisfy((atMs: number) =>
      isShiftOf(4_000_000_000_010, atMs),
    );
    expect(await store.strlen('shop:big')).toBe(BIG_CHARS);
  });

  it('takes the keys that are asked for', { timeout: WITHIN_MS }, async () => {
    const store = await empty();
    const at = cluster.respAddress('a');
    const prefixed = await restoreRdb(sample.path, at, { password, match: 'shop:*' });
    expect(prefixed).toMatchObject({ restored: 2, unwanted: sample.keys - 2 });
    const typed = await restoreRdb(sample.path, at, { password, match: '*:1?', types: ['hash', 'list'] });
    const wanted = ['shop:big', 'shop:small', 'user:13', 'user:14', 'user:19'];
    expect(typed.restored).toBe(3);
    expect((await store.keys('*')).sort()).toEqual(wanted);
    const moved = await restoreRdb(sample.path, at, { password, match: 'shop:small', prefix: 'new:' });
    expect(moved.restored).toBe(1);
    expect(await store.get('new:shop:small')).toBe('S');
    expect(await restoreRdb(sample.path, at, { password, db: 5 })).toMatchObject({
      restored: 0,
      unwanted: sample.keys,
    });
  });

  it('leaves keys that are there, and counts them', { timeout: WITHIN_MS }, async () => {
    const store = await empty();
    await store.set('user:0', 'mine');
    const report = await restoreRdb(sample.path, cluster.respAddress('b'), { password, onConflict: 'skip' });
    expect(report).toMatchObject({ ...none, restored: sample.keys - 1, skipped: 1 });
    expect(await store.get('user:0')).toBe('mine');
  });

  it('replaces keys that are there', { timeout: WITHIN_MS }, async () => {
    const store = await empty();
    await store.set('user:0', 'mine');
    const report = await restoreRdb(sample.path, cluster.respAddress('b'), {
      password,
      onConflict: 'replace',
    });
    expect(report).toMatchObject({ ...none, restored: sample.keys });
    await expectRestored(sample);
  });

  it('ends at a key that is there, and names it', { timeout: WITHIN_MS }, async () => {
    const store = await empty();
    await store.set('shop:small', 'mine');
    const error = await failureOf(
      restoreRdb(sample.path, cluster.respAddress('b'), { password, match: 'shop:*' }),
    );
    expect(error).toMatchObject({ code: 'BUSYKEY', message: expect.stringContaining('"shop:small"') });
    expect(error.report.skipped).toBe(1);
    expect(await store.get('shop:small')).toBe('mine');
  });

  it('can be run again', { timeout: WITHIN_MS }, async () => {
    await empty();
    const to = cluster.respAddress('c');
    await restoreRdb(sample.path, to, { password });
    const again = await restoreRdb(sample.path, to, { password, onConflict: 'skip' });
    expect(again).toMatchObject({ ...none, restored: 0, skipped: sample.keys });
    await expectRestored(sample);
  });

  it('reports its progress', { timeout: WITHIN_MS }, async () => {
    await empty();
    const seen: RestoreProgress[] = [];
    await restoreRdb(sample.path, cluster.respAddress('a'), {
      password,
      onProgress: (one) => seen.push(one),
    });
    expect(seen.at(-1)?.report).toMatchObject({ ...none, restored: sample.keys });
    expect(seen[0]).toMatchObject({ stage: 'check', report: { restored: 0 } });
    const stages = seen.map(({ stage }) => stage);
    expect(stages).toEqual([...stages].sort());
    expect(stages.at(-1)).toBe('restore');
  });
});

describe('a restore that ends early', () => {
  it('has a report when it is aborted, and continues when it is repeated', {
    timeout: WITHIN_MS,
  }, async () => {
    await empty();
    const ending = new AbortController();
    const to = cluster.respAddress('a');
    const aborted = restoreRdb(large.path, to, {
      password,
      signal: ending.signal,
      onProgress: ({ stage }) => {
        if (stage === 'restore') ending.abort(new Error('enough'));
      },
    });
    const error = await failureOf(aborted);
    expect(error).toMatchObject({ code: 'ABORTED', message: 'enough' });
    const { keys, restored, unanswered, unsent } = error.report;
    expect(restored + unanswered + unsent).toBe(keys);
    expect(unsent).toBeGreaterThan(0);
    const again = await restoreRdb(large.path, to, { password, onConflict: 'skip' });
    expect(again.restored + again.skipped).toBe(large.keys);
    await expectRestored(large);
  });

  it('before it begins, has done nothing', { timeout: WITHIN_MS }, async () => {
    const error = await failureOf(
      restoreRdb(sample.path, cluster.respAddress('a'), {
        password,
        signal: AbortSignal.abort(new Error('no')),
      }),
    );
    expect(error).toMatchObject({ code: 'ABORTED', report: { restored: 0, unsent: 0 } });
  });

  it('is refused with another password, or none', { timeout: WITHIN_MS }, async () => {
    await empty();
    const to = cluster.respAddress('a');
    await expect(restoreRdb(sample.path, to, { password: 'of others' })).rejects.toMatchObject({
      code: 'WRONGPASS',
    });
    await expect(restoreRdb(sample.path, to)).rejects.toMatchObject({ code: 'NOAUTH' });
    expect(await cluster.store('a').dbsize()).toBe(0);
  });

  it('names the RESP port if it reaches the port of the peers, or no server', {
    timeout: WITHIN_MS,
  }, async () => {
    for (const to of [cluster.address('a'), await freeAddress()]) {
      await expect(restoreRdb(sample.path, to, { retryMs: 200 })).rejects.toMatchObject({
        code: 'IO',
        message: expect.stringMatching(/use its RESP port .*--resp-port/),
      });
    }
  });

  it.each([
    [300, /^no progress for 300 ms; .*ECONNREFUSED/],
    [0, /^retries are disabled; .*ECONNREFUSED/],
  ])(
    'has a report if the server is gone, with retryMs %d',
    { timeout: WITHIN_MS },
    async (retryMs, message) => {
      await using store = await open({ resp: { port: 0 } });
      const port = store.respAddress?.port ?? 0;
      // The restore begins without the permission to ask for the other peers.
      await repliesOf(port, 'ACL SETUSER default -cluster');
      const proxy = await cutter(`127.0.0.1:${port}`, 'up', Number.POSITIVE_INFINITY);
      let gone: Promise<void> | undefined;
      const onProgress = (): void => {
        gone ??= proxy[Symbol.asyncDispose]();
      };
      const error = await failureOf(restoreRdb(sample.path, proxy.address, { retryMs, onProgress }));
      await gone;
      expect(error).toMatchObject({
        code: 'IO',
        report: { restored: 0, unsent: sample.keys, unanswered: 0 },
      });
      expect(error.message).toMatch(message);
    },
  );

  it('changes nothing where the file is damaged', { timeout: WITHIN_MS }, async () => {
    const store = await empty();
    const bytes = Buffer.from(await readFile(sample.path));
    bytes[bytes.length - 1] = (bytes.at(-1) ?? 0) ^ 1;
    const path = temporary.path('damaged.rdb');
    await writeFile(path, bytes);
    await expect(restoreRdb(path, cluster.respAddress('a'), { password })).rejects.toMatchObject({
      code: 'CORRUPT',
    });
    expect(await store.dbsize()).toBe(0);
  });

  it('refuses wrong options', async () => {
    await expect(restoreRdb(sample.path, 'nowhere')).rejects.toThrow(TypeError);
    await expect(restoreRdb(sample.path, [])).rejects.toThrow(TypeError);
  });

  it.each<[object, ErrorConstructor, string]>([
    [{ onConflict: 'merge' }, TypeError, 'onConflict must be one of'],
    [{ onconflict: 'skip' }, TypeError, "unknown option 'onconflict'"],
    [{ match: null }, TypeError, 'match must be'],
    [{ prefix: 5 }, TypeError, 'prefix must be'],
    [{ types: ['hsah'] }, RangeError, 'unknown type "hsah"'],
    [{ types: 'hash' }, TypeError, 'types must be'],
    [{ db: Number.NaN }, RangeError, 'db must be'],
    [{ timeoutMs: Number.POSITIVE_INFINITY }, RangeError, 'timeoutMs must be a number from 1 to 600000'],
    [{ timeoutMs: -1 }, RangeError, 'timeoutMs must be'],
    [{ retryMs: Number.NaN }, RangeError, 'retryMs must be a number from 0 to 600000'],
    [{ password: 5 }, TypeError, 'password must be'],
    [{ version: 10 }, TypeError, "unknown option 'version'"],
  ])('refuses %o', async (options, kind, message) => {
    for (const to of [cluster.respAddress('a'), 'redis://127.0.0.1:1']) {
      const refusal = await restoreRdb(sample.path, to, options).catch((error: unknown) => error);
      expect(refusal).toBeInstanceOf(kind);
      expect(refusal).toMatchObject({ message: expect.stringContaining(message) });
    }
  });

  it('by the progress callback has a report, too', { timeout: WITHIN_MS }, async () => {
    await empty();
    const error = await failureOf(
      restoreRdb(sample.path, cluster.respAddress('a'), {
        password,
        onProgress: ({ report }) => {
          if (report.restored > 0) throw new Error('no more');
        },
      }),
    );
    expect(error).toMatchObject({ code: 'ABORTED', message: 'no more', report: { keys: sample.keys } });
    expect(error.report.restored).toBeGreaterThan(0);
  });
});

describe('a store that is small', () => {
  it('names the keys that it refuses, and stops when it is full', { timeout: WITHIN_MS }, async () => {
    const address = await freeAddress();
    await using store = await open({ name: 'one', peers: { one: address }, resp, maxMemory: 4_000_000 });
    const error = await failureOf(
      restoreRdb(large.path, `127.0.0.1:${store.respAddress?.port}`, { password }),
    );
    expect(error.code).toBe('OOM');
    expect(await store.dbsize()).toBe(error.report.restored);
  });
});

describe('a connection that is cut', () => {
  it.each(
    variants(
      [
        ['up', 100],
        ['up', 50_000],
        ['down', 700],
      ],
      [
        ['up', 0],
        ['up', 200],
        ['up', 900],
        ['up', 3_050_000],
        ['down', 0],
        ['down', 300],
        ['down', 1_500],
      ],
    ),
  )('%s after %d bytes: the rest goes another time', { timeout: WITHIN_MS }, async (direction, bytes) => {
    await empty();
    await using proxy = await cutter(cluster.respAddress('b'), direction, bytes);
    const report = await restoreRdb(sample.path, proxy.address, { password, onConflict: 'skip' });
    expect(proxy.cuts).toBe(1);
    expect(report).toMatchObject({ skipped: 0, refused: 0, unanswered: 0, unsent: 0 });
    expect(report.restored + report.unsure).toBe(sample.keys);
    await expectRestored(sample);
  });
});

describe('the choice of the server', () => {
  const portOf = (store: Store): number => store.respAddress?.port ?? 0;

  it('waits for a store that is about to start', { timeout: WITHIN_MS }, async () => {
    const address = await freeAddress();
    const starting = sleep(300).then(() => open({ resp: { port: Number(address.split(':')[1]) } }));
    const [report, store] = await Promise.all([
      restoreRdb(sample.path, address, { match: 'shop:small' }),
      starting,
    ]);
    await store.close();
    expect(report.restored).toBe(1);
  });

  it('does not continue at another store that has the announced loopback address', {
    timeout: WITHIN_MS,
  }, async () => {
    await using unrelated = await open({ resp: { port: 0 } });
    await using remote = await open({ resp: { port: 0, announcePort: portOf(unrelated) } });
    await using tunnel = await cutter(`127.0.0.1:${portOf(remote)}`, 'up', 50_000);
    await restoreRdb(sample.path, tunnel.address);
    expect(tunnel.cuts).toBe(1);
    expect([await remote.dbsize(), await unrelated.dbsize()]).toEqual([sample.keys, 0]);
  });

  it.runIf(IS_LONG)('leaves a peer that has become silent', { timeout: WITHIN_MS }, async () => {
    await using store = await open({ resp: { port: 0 } });
    const direct = `127.0.0.1:${portOf(store)}`;
    await using silent = await freezer(direct, 'RESTORE');
    const report = await restoreRdb(sample.path, [silent.address, direct], {
      match: 'shop:small',
      retryMs: 9_000,
    });
    expect(report).toMatchObject({ restored: 1, unanswered: 0 });
  });
});

describe('a cluster with users, several shards and a port in cluster mode', () => {
  const library = "#!lua name=shop\nredis.register_function('one', function() return 1 end)";
  const [FIELD_MS, KEY_MS] = [3_000_000_000_000, 4_000_000_000_000];

  async function setExpiries(store: Store, db: number): Promise<void> {
    await store.call('HPEXPIREAT', `cart:${db}`, FIELD_MS + db, 'FIELDS', 1, 'teapot');
    await store.pexpireat(`cart:${db}`, KEY_MS + db);
  }

  /** Checks the expiries in a database, and removes the shift of the group clock from them. */
  async function expectExpiries(store: Store, db: number): Promise<void> {
    await store.call('SWAPDB', 0, db);
    const [fieldMs] = (await store.call('HPEXPIRETIME', `cart:${db}`, 'FIELDS', 1, 'teapot')) as number[];
    expect(fieldMs).toSatisfy((atMs: number) => isShiftOf(FIELD_MS + db, atMs));
    expect(await store.pexpiretime(`cart:${db}`)).toSatisfy((atMs: number) => isShiftOf(KEY_MS + db, atMs));
    await setExpiries(store, db);
    await store.call('SWAPDB', 0, db);
  }

  it('keeps databases, functions and expiries in a restore and a save', {
    timeout: WITHIN_MS,
  }, async () => {
    const [path, copy] = [temporary.path('all.rdb'), temporary.path('all-again.rdb')];
    await using source = await open();
    await source.functionLoad(library);
    for (let db = 15; db >= 0; db--) {
      await source.hset(`cart:${db}`, { teapot: db, cup: 2 });
      await setExpiries(source, db);
      if (db > 0) await source.call('MOVE', `cart:${db}`, db);
    }
    await source.save(path, { version: 12 });

    await using sharded = await TestCluster.open({ shards: 3, resp: { port: 0, cluster: true } });
    const [follower] = await sharded.followers();
    const documentation = await readFile(new URL('../../../../docs/guides/rdb.md', import.meta.url), 'utf8');
    for (const [, command = ''] of documentation.matchAll(/^redis-cli (ACL SETUSER .*)$/gm))
      await repliesOf(follower?.respAddress?.port ?? 0, command.replaceAll("'", ''));
    await repliesOf(follower?.respAddress?.port ?? 0, 'ACL SETUSER restorer +select');
    const as = (user: string) => `redis://${user}:secret@${sharded.respAddress(follower?.name ?? '')}`;

    expect(await restoreRdb(path, as('restorer'))).toMatchObject({
      ...none,
      restored: 16,
      restoredFunctions: 1,
    });
    for (const key of ['a', 'b', 'c']) expect(await sharded.store('a').call('FCALL', 'one', 1, key)).toBe(1);
    await saveRdb(as('archivist'), copy);
    await using loaded = await open();
    await loaded.load(copy);
    for (let db = 0; db < 16; db++) await expectExpiries(loaded, db);
    expect(await loaded.digest()).toBe(await source.digest());
    expect(await loaded.call('FCALL', 'one', 0)).toBe(1);
  });
});

describe('a failover in the middle', () => {
  // Like a machine without power, a stopped process closes no connection.
  it.each(
    variants(
      [[2, 'SIGKILL']],
      [
        [1, 'SIGKILL'],
        [1, 'SIGSTOP'],
      ],
    ),
  )(
    'is survived: the leader of %d shards receives %s',
    { timeout: 2 * WITHIN_MS },
    async (shards, signal) => {
      await using processes = await ProcessCluster.open({ resp, shards });
      const leader = await processes.leader('a');
      const announced = async () =>
        (await processes.peer(leader).ask<StoreStatus>('status')).peers.filter((peer) => peer.resp);
      await expect.poll(announced, { timeout: WITHIN_MS }).toHaveLength(3);
      let hasFailed = false;
      const report = await restoreRdb(large.path, await processes.respAddress(leader), {
        password,
        onConflict: 'skip',
        onProgress: ({ report: { restored } }) => {
          if (restored === 0 || hasFailed) return;
          hasFailed = true;
          processes.peer(leader).signal(signal);
        },
      });
      expect(hasFailed).toBe(true);
      expect(report).toMatchObject({ refused: 0, unanswered: 0, unsent: 0, skipped: 0 });
      expect(report.restored + report.unsure).toBe(large.keys);
      await processes.peer(leader).kill();
      await processes.start(leader);
      await expectRestored(large, processes);
    },
  );
});
