import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { type AddressInfo, createServer, type Server as NetServer } from 'node:net';
import { Keyspace } from 'holdfast';
import { RestoreError, restoreRdb, saveRdb } from 'holdfast/rdb';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { inspectRdb } from '../../../../dist/entries/rdb.js';
import { formatOf } from '../../../../dist/rdb/tools/remote/redis-version.js';
import { freeAddress } from '../../../support/cluster.ts';
import { REDIS_MISSING, redisVersion, type Redis as Server, startRedis } from '../../../support/redis.ts';
import { type RedisCluster, startRedisCluster } from '../../../support/rivals/redis-cluster.ts';
import { OWN_FIXTURES } from '../../fixtures.ts';
import { Temporary } from '../../temporary.ts';
import { refuser } from './cutter.ts';
import { type Sample, writeSample } from './files.ts';

const WITHIN_MS = 60_000;
const PASSWORD = 'p@ss:word/1';
const version = redisVersion();
if (version === undefined) console.warn(`skipped: ${REDIS_MISSING}`);

let temporary: Temporary;
let sample: Sample;
beforeAll(async () => {
  temporary = new Temporary();
  sample = await writeSample(temporary.path('sample.rdb'), 3_000);
}, WITHIN_MS);
afterAll(() => temporary[Symbol.dispose]());

/** What a keyspace of the file's keys is. */
async function digestOf(path: string): Promise<string> {
  using keyspace = new Keyspace();
  await keyspace.load(path);
  return keyspace.digest();
}

function leftovers(): string[] {
  return readdirSync(temporary.folder).filter((name) => name.includes('.tmp'));
}

describe('which payloads a server reads', () => {
  it.each([
    ['redis_version:5.0.14', 9],
    ['redis_version:6.2.1', 9],
    ['redis_version:7.0.15', 10],
    ['redis_version:7.2.4', 11],
    ['redis_version:7.4.0', 12],
    ['redis_version:8.2.1', 12],
    ['redis_version:8.6.0', 13],
    ['redis_version:8.10.0', 14],
    ['redis_version:7.2.4\r\nserver_name:valkey\r\nvalkey_version:8.1.0', 11],
    ['redis_version:7.2.4\r\nserver_name:valkey\r\nvalkey_version:9.0.0', 80],
  ])('%j: %d', (info, format) => {
    expect(formatOf(`# Server\r\n${info}\r\nos:Linux\r\n`)).toBe(format);
  });

  it('is refused of one that is too old', () => {
    expect(() => formatOf('redis_version:4.0.14\r\n')).toThrow(/Redis 4\.0 is too old/);
  });
});

describe('a server that accepts and never replies', () => {
  let server: NetServer;
  let address: string;
  beforeAll(async () => {
    server = createServer((socket) => socket.on('error', () => {})).listen(0, '127.0.0.1');
    await once(server, 'listening');
    address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  });
  afterAll(() => void server.close());

  it('is given up', async () => {
    const [url, times] = [`redis://${address}`, { timeoutMs: 200, retryMs: 0 }];
    const silence = { code: 'IO', message: expect.stringMatching(/no reply within 200 ms\. /) };
    await expect(restoreRdb(sample.path, url, times)).rejects.toMatchObject(silence);
    await expect(saveRdb(url, temporary.path('never.rdb'), times)).rejects.toMatchObject(silence);
  });

  it.each(['', 'redis://'])('is not waited for any longer than wanted: %s', async (scheme) => {
    const to = scheme + address;
    const attempts = [
      (signal: AbortSignal) => restoreRdb(sample.path, to, { timeoutMs: 600_000, signal }),
      (signal: AbortSignal) => saveRdb(to, temporary.path('never.rdb'), { timeoutMs: 600_000, signal }),
    ];
    for (const attempt of attempts) {
      const ending = new AbortController();
      const ended = expect(attempt(ending.signal)).rejects.toThrow(/^enough$/);
      await once(server, 'connection');
      ending.abort(new Error('enough'));
      await ended;
    }
  });
});

describe.skipIf(version === undefined)('one Redis', () => {
  let server: Server;
  let client: Redis;
  let url: string;
  beforeAll(async () => {
    server = await startRedis([
      '--requirepass',
      PASSWORD,
      '--dir',
      temporary.folder,
      '--dbfilename',
      'own.rdb',
    ]);
    url = `redis://:${encodeURIComponent(PASSWORD)}@127.0.0.1:${server.port}`;
    client = new Redis(server.port, '127.0.0.1', { password: PASSWORD });
  }, WITHIN_MS);
  afterAll(async () => {
    client.disconnect();
    await server[Symbol.asyncDispose]();
  });

  it('is restored to, and its saved file has the same keys', { timeout: WITHIN_MS }, async () => {
    await client.flushall();
    const report = await restoreRdb(sample.path, url);
    expect(report).toMatchObject({ restored: sample.keys, skipped: 0, refused: 0, unsent: 0 });
    expect(await client.dbsize()).toBe(sample.keys);
    expect(await client.call('PEXPIRETIME', 'user:10')).toBe(4_000_000_000_010);
    for (const diskless of ['no', 'yes']) {
      await client.config('SET', 'repl-diskless-sync', diskless);
      await client.config('SET', 'repl-diskless-sync-delay', '0');
      const out = temporary.path(`save-${diskless}.rdb`);
      const report = await saveRdb(url, out);
      expect(report).toMatchObject({ keys: sample.keys, sources: 1, checksum: 'right' });
      expect(await digestOf(out)).toBe(sample.digest);
    }
    expect(await client.info('replication')).toContain('connected_slaves:0');
    expect(leftovers()).toEqual([]);
  });

  it('keeps, replaces or refuses keys that are there', { timeout: WITHIN_MS }, async () => {
    await client.flushall();
    await client.set('shop:small', 'mine');
    const kept = await restoreRdb(sample.path, url, { onConflict: 'skip' });
    expect(kept).toMatchObject({ restored: sample.keys - 1, skipped: 1 });
    expect(await client.get('shop:small')).toBe('mine');
    const error = await restoreRdb(sample.path, url, { match: 'shop:small' }).catch(
      (error: unknown) => error,
    );
    expect(error).toMatchObject({ code: 'BUSYKEY', message: expect.stringContaining('"shop:small"') });
    const replaced = await restoreRdb(sample.path, url, { onConflict: 'replace', match: 'shop:*' });
    expect(replaced).toMatchObject({ restored: 2, unwanted: sample.keys - 2 });
    expect(await client.get('shop:small')).toBe('S');
  });

  it('has databases', { timeout: WITHIN_MS }, async () => {
    await client.flushall();
    await restoreRdb(sample.path, `${url}/3`, { match: 'user:1?' });
    await client.set('zero', '0');
    expect(await client.info('keyspace')).toMatch(/db0:keys=1,[\s\S]*db3:keys=10,/);
    const all = temporary.path('all.rdb');
    expect((await saveRdb(url, all)).keys).toBe(11);
    const third = temporary.path('third.rdb');
    expect((await saveRdb(`${url}/3`, third)).keys).toBe(10);
    expect((await inspectRdb(third)).databases).toEqual([{ db: 3, keys: 10 }]);
    await client.flushall();
    expect(await restoreRdb(all, url, { db: 3 })).toMatchObject({ restored: 10, unwanted: 1 });
    await client.flushall();
    await expect(restoreRdb(all, url)).rejects.toThrow(/10 of its 11 keys are not in database 0; .* --db/);
    expect(await client.dbsize()).toBe(0);
    await expect(saveRdb(url, third, { version: 9 })).rejects.toThrow(TypeError);
  });

  it('is left alone if it has not the database of the address', { timeout: WITHIN_MS }, async () => {
    await client.flushall();
    const refused = restoreRdb(sample.path, `${url}/16`, { onConflict: 'replace' });
    await expect(refused).rejects.toThrow(/DB index is out of range/);
    expect(await client.dbsize()).toBe(0);
  });

  it('refuses to save a missing database', { timeout: WITHIN_MS }, async () => {
    const out = temporary.path('sixteenth.rdb');
    await expect(saveRdb(`${url}/16`, out)).rejects.toThrow(/DB index is out of range/);
    expect(existsSync(out)).toBe(false);
  });

  it('without a password takes any', { timeout: WITHIN_MS }, async () => {
    await using open = await startRedis(['--dir', temporary.folder, '--repl-diskless-sync-delay', '0']);
    const needless = `redis://:${encodeURIComponent(PASSWORD)}@127.0.0.1:${open.port}`;
    expect((await restoreRdb(sample.path, needless)).restored).toBe(sample.keys);
    expect((await saveRdb(needless, temporary.path('open.rdb'))).keys).toBe(sample.keys);
  });

  it('is given up before it begins its dump', { timeout: WITHIN_MS }, async () => {
    await client.config('SET', 'repl-diskless-sync-delay', '3600');
    const ending = new AbortController();
    const aborted = saveRdb(url, temporary.path('aborted.rdb'), {
      signal: ending.signal,
      onProgress: ({ stage }) => {
        expect(stage).toBe('snapshot');
        ending.abort(new Error('enough'));
      },
    });
    await expect(aborted).rejects.toThrow(/^enough$/);
    expect(leftovers()).toEqual([]);
    await client.config('SET', 'repl-diskless-sync-delay', '0');
  });

  it('returns an error if a password is missing', { timeout: WITHIN_MS }, async () => {
    const without = `redis://127.0.0.1:${server.port}`;
    const wanted = {
      code: 'NOAUTH',
      message: expect.stringMatching(/: the server requires a password, as in redis:/),
    };
    await expect(restoreRdb(sample.path, without)).rejects.toMatchObject(wanted);
    await expect(saveRdb(without, temporary.path('none.rdb'))).rejects.toMatchObject(wanted);
  });

  it('refuses a wrong password, in its own words', { timeout: WITHIN_MS }, async () => {
    const wrong = `redis://:wrong@127.0.0.1:${server.port}`;
    await expect(restoreRdb(sample.path, wrong)).rejects.toMatchObject({ code: 'WRONGPASS' });
    const out = temporary.path('none.rdb');
    await expect(saveRdb(wrong, out)).rejects.toMatchObject({ code: 'WRONGPASS' });
    await expect(saveRdb(`redis://127.0.0.1:${server.port}`, out)).rejects.toMatchObject({
      code: 'NOAUTH',
    });
    await expect(saveRdb(`redis://${await freeAddress()}`, out)).rejects.toMatchObject({ code: 'IO' });
    expect(existsSync(out)).toBe(false);
    expect(leftovers()).toEqual([]);
  });

  it('gets older forms of what it could not read, and the names of what it cannot hold', {
    timeout: WITHIN_MS,
  }, async () => {
    await client.flushall();
    const path = `${OWN_FIXTURES}/redis-8.8-field-expiry.rdb`;
    const { keys } = await inspectRdb(path);
    const report = await restoreRdb(path, url);
    expect(report.refused).toBeGreaterThan(0);
    expect(report.restored + report.refused + report.expired + report.empty).toBe(keys);
    expect(report.refusals[0]?.message).toMatch(/^a hash with fields that expire/);
    using newer = new Keyspace();
    newer.sadd('set', ['a', 'b']);
    newer.xadd('stream', { f: 'v' }, { id: '5-1' });
    newer.xgroupCreate('stream', 'g', '0');
    const eleven = temporary.path('eleven.rdb');
    await newer.save(eleven, { version: 11 });
    expect(await restoreRdb(eleven, url)).toMatchObject({ restored: 2, refused: 0 });
    expect((await client.smembers('set')).sort()).toEqual(['a', 'b']);
    expect(await client.xrange('stream', '-', '+')).toEqual([['5-1', ['f', 'v']]]);
  });

  it('stops being restored to when it is full', { timeout: WITHIN_MS }, async () => {
    await client.flushall();
    await client.config('SET', 'maxmemory', '3mb');
    try {
      const error = await restoreRdb(sample.path, url).catch((error: unknown) => error);
      if (!(error instanceof RestoreError)) throw error;
      expect(error.code).toBe('OOM');
      expect(await client.dbsize()).toBe(error.report.restored);
    } finally {
      await client.config('SET', 'maxmemory', '0');
    }
  });

  it('is restored to without retries, however long the file is looked at', {
    timeout: WITHIN_MS,
  }, async () => {
    await client.flushall();
    const report = await restoreRdb(sample.path, url, {
      retryMs: 0,
      onProgress: ({ stage }) => {
        if (stage === 'check') Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 300);
      },
    });
    expect(report.restored).toBe(sample.keys);
  });

  it('that does not reply may have executed the request', { timeout: WITHIN_MS }, async () => {
    await client.flushall();
    await client.call('CLIENT', 'PAUSE', '3600000', 'WRITE');
    const error = await restoreRdb(sample.path, url, { retryMs: 300 }).catch((error: unknown) => error);
    await client.call('CLIENT', 'UNPAUSE');
    if (!(error instanceof RestoreError)) throw error;
    expect(error).toMatchObject({ code: 'TIMEOUT', mayTakeEffect: true, report: { restored: 0 } });
    const { unanswered, unsent } = error.report;
    expect(unanswered).toBeGreaterThan(0);
    expect(unanswered + unsent).toBe(sample.keys);
  });

  it('that allows some of the keys is told to have those', { timeout: WITHIN_MS }, async () => {
    await client.flushall();
    await client.call('ACL', 'SETUSER', 'some', 'on', '>some', '~user:1*', '+@all');
    const some = `redis://some:some@127.0.0.1:${server.port}`;
    const report = await restoreRdb(sample.path, some);
    // user:1, user:10 to user:19, and so on.
    expect(report).toMatchObject({ restored: 1_111, refused: sample.keys - 1_111, unsent: 0 });
    expect(report.refusals[0]).toMatchObject({ code: 'NOPERM' });
    expect(await client.dbsize()).toBe(1_111);
  });

  it('that does not permit RESTORE ends it at once', { timeout: WITHIN_MS }, async () => {
    await client.call('ACL', 'SETUSER', 'reader', 'on', '>reader', '~*', '+@all', '-restore');
    const reader = `redis://reader:reader@127.0.0.1:${server.port}`;
    await expect(restoreRdb(sample.path, reader)).rejects.toMatchObject({
      code: 'NOPERM',
      report: { restored: 0 },
    });
  });

  it('needs only the documented permissions', { timeout: WITHIN_MS }, async () => {
    await client.flushall();
    const documentation = readFileSync(new URL('../../../../docs/guides/rdb.md', import.meta.url), 'utf8');
    const users = [...documentation.matchAll(/^redis-cli ACL SETUSER (\w+) (.*)$/gm)];
    expect(users.map(([, name]) => name)).toEqual(['restorer', 'archivist']);
    for (const [, name = '', rights = ''] of users)
      await client.call('ACL', 'SETUSER', name, ...rights.replaceAll("'", '').split(' '));
    const as = (name: string) => `redis://${name}:secret@127.0.0.1:${server.port}`;
    expect((await restoreRdb(sample.path, as('restorer'))).restored).toBe(sample.keys);
    expect((await saveRdb(as('archivist'), temporary.path('rights.rdb'))).keys).toBe(sample.keys);
  });

  it('that ends the connection because of a key gets the others', { timeout: WITHIN_MS }, async () => {
    await client.flushall();
    await using proxy = await refuser(`127.0.0.1:${server.port}`, 'user:1234');
    const to = url.replace(`127.0.0.1:${server.port}`, proxy.address);
    const report = await restoreRdb(sample.path, to, { onConflict: 'replace', retryMs: 5_000 });
    expect(report).toMatchObject({ restored: sample.keys - 1, refused: 1, unanswered: 0, unsent: 0 });
    expect(report.refusals).toMatchObject([{ key: 'user:1234', code: 'IO' }]);
    expect(await client.dbsize()).toBe(sample.keys - 1);
  });

  it('is waited for while it is gone, and what was lost on the way is sent again', {
    timeout: WITHIN_MS,
  }, async () => {
    await client.flushall();
    let killed = 0;
    const report = await restoreRdb(sample.path, url, {
      onConflict: 'skip',
      onProgress: ({ stage }) => {
        if (stage === 'restore' && killed++ < 2)
          spawnSync('redis-cli', [
            '-p',
            String(server.port),
            '-a',
            PASSWORD,
            '--no-auth-warning',
            'client',
            'kill',
            'type',
            'normal',
            'skipme',
            'yes',
          ]);
      },
    });
    expect(report).toMatchObject({ refused: 0, unanswered: 0, unsent: 0, skipped: 0 });
    expect(report.restored + report.unsure).toBe(sample.keys);
    expect(await client.dbsize()).toBe(sample.keys);
  });
});

describe.skipIf(version === undefined)('a Redis Cluster', () => {
  let cluster: RedisCluster;
  let url: string;
  beforeAll(async () => {
    cluster = await startRedisCluster(['repl-diskless-sync-delay 0']);
    url = `redis://127.0.0.1:${cluster.ports[1]}`;
  }, WITHIN_MS);
  afterAll(() => cluster[Symbol.asyncDispose]());

  const cli = (i: number, ...argv: string[]): string => {
    const { stdout } = spawnSync('redis-cli', ['-p', String(cluster.ports[i]), ...argv], {
      encoding: 'utf8',
    });
    return stdout.trim();
  };
  const sizes = (): number[] => cluster.ports.map((_, i) => Number(cli(i, 'dbsize')));
  const flush = (): void => {
    for (const i of cluster.ports.keys()) cli(i, 'flushall');
  };

  it('receives every key on the master of its slot, and saves the keys of all masters', {
    timeout: WITHIN_MS,
  }, async () => {
    const report = await restoreRdb(sample.path, url);
    expect(report).toMatchObject({ restored: sample.keys, refused: 0, unsent: 0 });
    expect(sizes().reduce((sum, size) => sum + size, 0)).toBe(sample.keys);
    for (const size of sizes()) expect(size).toBeGreaterThan(500);
    const again = await restoreRdb(sample.path, url, { onConflict: 'skip' });
    expect(again).toMatchObject({ restored: 0, skipped: sample.keys });
    const out = temporary.path('cluster.rdb');
    expect(await saveRdb(url, out)).toMatchObject({ keys: sample.keys, sources: 3, checksum: 'right' });
    expect(await digestOf(out)).toBe(sample.digest);
    expect((await inspectRdb(out)).aux).toContainEqual(['redis-ver', version]);
    expect(leftovers()).toEqual([]);
  });

  it('is followed while slots move', { timeout: WITHIN_MS }, async () => {
    flush();
    const ids = cluster.ports.map((_, i) => cli(i, 'cluster', 'myid'));
    const slot = cli(0, 'cluster', 'keyslot', 'user:1');
    const owner = cluster.ports.findIndex((_, i) => cli(i, 'get', 'user:1') === '');
    const taker = (owner + 1) % 3;
    cli(taker, 'cluster', 'setslot', slot, 'importing', ids[owner] ?? '');
    cli(owner, 'cluster', 'setslot', slot, 'migrating', ids[taker] ?? '');
    await expect(saveRdb(url, temporary.path('moving.rdb'))).rejects.toMatchObject({ code: 'TRYAGAIN' });
    expect((await restoreRdb(sample.path, url)).restored).toBe(sample.keys);
    for (const i of [taker, owner, 3 - taker - owner])
      cli(i, 'cluster', 'setslot', slot, 'node', ids[taker] ?? '');
    expect((await restoreRdb(sample.path, url, { onConflict: 'skip' })).skipped).toBe(sample.keys);
    expect((await saveRdb(url, temporary.path('moved.rdb'))).keys).toBe(sample.keys);
  });

  it('refuses a file that no server could load', { timeout: WITHIN_MS }, async () => {
    const load = (i: number, result: number): string =>
      cli(
        i,
        ...['function', 'load', 'replace'],
        `#!lua name=mylib\nredis.register_function('f', function() return ${result} end)`,
      );
    expect(cluster.ports.map((_, i) => load(i, 1))).toEqual(['mylib', 'mylib', 'mylib']);
    const out = temporary.path('functions.rdb');
    await saveRdb(url, out);
    expect((await inspectRdb(out)).libraries).toHaveLength(1);
    load(2, 2);
    await expect(saveRdb(url, out)).rejects.toMatchObject({
      code: 'NOT_SUPPORTED',
      message: expect.stringMatching(/^the function library 'mylib' differs between the masters/),
    });
    for (const i of cluster.ports.keys()) cli(i, 'function', 'flush');
  });

  it('has one database', { timeout: WITHIN_MS }, async () => {
    // The server itself refuses `SELECT`, so the error has its code.
    await expect(restoreRdb(sample.path, `${url}/1`)).rejects.toMatchObject({ code: 'ERR' });
  });
});
