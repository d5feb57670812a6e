import { randomBytes } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Keyspace, open, type Store } from 'holdfast';
import { restoreRdb, type SaveProgress, saveRdb } from 'holdfast/rdb';
import { afterAll, beforeAll, describe, expect, it, test } from 'vitest';
import { freeAddress, TestCluster } from '../../../support/cluster.ts';
import { Temporary } from '../../temporary.ts';
import { cutter } from './cutter.ts';
import { type Sample, writeSample } from './files.ts';
import { expectKeysOf } from './shifted.ts';

const WITHIN_MS = 60_000;
const password = 'of three peers';
const resp = { port: 0, password };

let temporary: Temporary;
let sample: Sample;
let cluster: TestCluster;
beforeAll(async () => {
  temporary = new Temporary();
  sample = await writeSample(temporary.path('sample.rdb'), 3_000);
  cluster = await TestCluster.open({ resp, durable: true });
  await restoreRdb(sample.path, cluster.respAddress('a'), { password });
}, WITHIN_MS);
afterAll(async () => {
  await cluster[Symbol.asyncDispose]();
  temporary[Symbol.dispose]();
});

/** Returns the expiry of each key of the sample that has one. */
async function expiriesIn(source: Store | Keyspace): Promise<number[]> {
  return Promise.all([...sample.expiries.keys()].map((key) => source.pexpiretime(key)));
}

/**
 * Runs `save`, and checks that its file at `path` has exactly the keys of the sample.
 *
 * The group clock can shift expiries, so the file must have those that `store` reports before or after the save.
 */
async function expectSample<T>(store: Store, path: string, save: () => Promise<T>): Promise<T> {
  const before = await expiriesIn(store);
  const result = await save();
  const after = await expiriesIn(store);
  using keyspace = new Keyspace();
  await keyspace.load(path);
  const saved = await expiriesIn(keyspace);
  expect(saved.filter((atMs, i) => atMs !== before[i] && atMs !== after[i])).toEqual([]);
  expectKeysOf(sample, keyspace);
  return result;
}

const temporaryFilesIn = (folder: string): string[] =>
  readdirSync(folder).filter((name) => name.startsWith('holdfast-rdb-') && !name.endsWith('.done'));
const leftovers = (): string[] => readdirSync(temporary.folder).filter((name) => name.includes('.tmp'));

async function nothingLeft(): Promise<void> {
  while (cluster.names.some((name) => temporaryFilesIn(cluster.dir(name)).length > 0)) await sleep(5);
}

test('what a killed process has left of a save goes when its store is opened again', async () => {
  const dir = temporary.path('store');
  mkdirSync(dir);
  const [left, begun] = ['1.rdb.2.tmp', '3.rdb'].map((end) => `holdfast-rdb-${process.pid}-${end}`) as [
    string,
    string,
  ];
  for (const name of [left, begun]) writeFileSync(join(dir, name), 'a part');
  utimesSync(join(dir, left), 1, 1);
  await using store = await open({ dir });
  expect(store.name).toBe('main');
  expect(temporaryFilesIn(dir)).toEqual([begun]);
});

describe('a save of a running store', () => {
  it('keeps the permissions of the previous file', { timeout: WITHIN_MS }, async () => {
    const out = temporary.path('private.rdb');
    writeFileSync(out, 'older', { mode: 0o600 });
    await saveRdb(cluster.respAddress('a'), out, { password });
    expect(readFileSync(out, 'latin1')).toMatch(/^REDIS/);
    expect(statSync(out).mode & 0o777).toBe(0o600);
  });

  it.each(['a', 'b', 'c'])('from peer %s has every key', { timeout: WITHIN_MS }, async (name) => {
    const out = temporary.path(`${name}.rdb`);
    const seen: SaveProgress[] = [];
    const report = await expectSample(cluster.store(name), out, () =>
      saveRdb(cluster.respAddress(name), out, {
        password,
        onProgress: (one) => seen.push(one),
      }),
    );
    expect(report).toMatchObject({ keys: sample.keys, sources: 1, checksum: 'right' });
    expect(seen.at(-1)).toEqual({ stage: 'transfer', done: report.bytes, total: report.bytes });
    expect(leftovers()).toEqual([]);
    await nothingLeft();
  });

  it('is complete if several run at once', { timeout: WITHIN_MS }, async () => {
    const saves = ['one', 'two', 'three'].map((name) => {
      const out = temporary.path(`${name}.rdb`);
      return expectSample(cluster.store('a'), out, () =>
        saveRdb(cluster.respAddress('a'), out, { password }),
      );
    });
    for (const report of await Promise.all(saves)) expect(report.keys).toBe(sample.keys);
    await nothingLeft();
  });

  it('has what was acknowledged before, wherever it was', { timeout: WITHIN_MS }, async () => {
    const [follower] = await cluster.followers();
    for (let i = 0; i < 5; i++) {
      await (await cluster.leader()).set('counter', String(i));
      const out = temporary.path(`fresh-${i}.rdb`);
      await saveRdb(cluster.respAddress(follower?.name ?? ''), out, { password });
      using keyspace = new Keyspace();
      await keyspace.load(out);
      expect(keyspace.get('counter')).toBe(String(i));
    }
    await cluster.store('a').del('counter');
  });

  it('of several shards is one file', { timeout: WITHIN_MS }, async () => {
    await using sharded = await TestCluster.open({ resp, shards: 4 });
    await restoreRdb(sample.path, sharded.respAddress('a'), { password });
    const out = temporary.path('sharded.rdb');
    const from = [await freeAddress(), sharded.respAddress('b')];
    const report = await expectSample(sharded.store('b'), out, () => saveRdb(from, out, { password }));
    expect(report).toMatchObject({ keys: sample.keys, sources: 1 });
  });

  it('names a key that the version cannot hold', { timeout: WITHIN_MS }, async () => {
    await using store = await open({ resp });
    const address = `127.0.0.1:${store.respAddress?.port}`;
    await store.hset('timed', { field: 'v' });
    await store.hpexpire('timed', 100_000, ['field']);
    const out = temporary.path('timed.rdb');
    await expect(saveRdb(address, out, { password, version: 10 })).rejects.toMatchObject({
      code: 'NOT_SUPPORTED',
    });
    expect(existsSync(out)).toBe(false);
    expect(await saveRdb(address, out, { password, version: 12 })).toMatchObject({ keys: 1 });
    expect(await saveRdb(address, out, { password })).toMatchObject({ keys: 1 });
    expect(readFileSync(out, 'latin1')).toMatch(/^REDIS0012/);
    await expect(saveRdb(address, out, { password, version: 8 })).rejects.toThrow(RangeError);
  });

  it('is refused with another password, and without a server', { timeout: WITHIN_MS }, async () => {
    const out = temporary.path('refused.rdb');
    await expect(saveRdb(cluster.respAddress('a'), out, { password: 'other' })).rejects.toMatchObject({
      code: 'WRONGPASS',
    });
    await expect(saveRdb(await freeAddress(), out)).rejects.toMatchObject({ code: 'IO' });
    expect(existsSync(out)).toBe(false);
    expect(leftovers()).toEqual([]);
  });

  it('names the RESP port, and what remains without one, at the port of the peers', {
    timeout: WITHIN_MS,
  }, async () => {
    const [from, out] = [cluster.address('a'), temporary.path('wrong-port.rdb')];
    await expect(saveRdb(from, out)).rejects.toThrow(/use its RESP port .* not its port in peers$/);
    await expect(saveRdb(from, out, { stale: true })).rejects.toThrow(
      /store\.save\(path, \{ stale: true \}\).* holdfast recover --peer$/,
    );
  });

  it.skipIf(process.platform !== 'linux')(
    'is hidden from other users on the peer',
    { timeout: WITHIN_MS },
    async () => {
      await using store = await open({ resp: { port: 0 } });
      // The file is larger than the buffers of the sockets, so the peer keeps it open while the client does not read.
      await store.set('large', randomBytes(32 * 2 ** 20));
      const client = connect(store.respAddress?.port ?? 0, '127.0.0.1');
      client.write('REPLCONF holdfast-save fresh\r\nSYNC\r\n');
      for await (const piece of client.iterator({ destroyOnReturn: false })) if (piece.includes('$')) break;
      const modes = readdirSync('/proc/self/fd').flatMap((fd) => {
        const path = `/proc/self/fd/${fd}`;
        try {
          return readlinkSync(path).startsWith(join(tmpdir(), 'holdfast-rdb-'))
            ? statSync(path).mode & 0o777
            : [];
        } catch {
          // The descriptor was closed meanwhile.
          return [];
        }
      });
      client.destroy();
      expect(modes).toEqual([0o600]);
    },
  );

  it('is given up', { timeout: WITHIN_MS }, async () => {
    const out = temporary.path('aborted.rdb');
    const ending = new AbortController();
    const aborted = saveRdb(cluster.respAddress('b'), out, {
      password,
      signal: ending.signal,
      onProgress: ({ stage }) => {
        if (stage === 'transfer') ending.abort(new Error('enough'));
      },
    });
    await expect(aborted).rejects.toThrow('enough');
    expect(existsSync(out)).toBe(false);
    expect(leftovers()).toEqual([]);
    await nothingLeft();
  });

  it.each([
    ['up', 0],
    ['up', 100],
    ['up', 200],
    ['down', 0],
    ['down', 30],
    ['down', 700],
    ['down', 100_000],
    ['down', 3_000_000],
  ] as const)(
    'that is cut %s after %d bytes leaves nothing behind',
    { timeout: WITHIN_MS },
    async (direction, bytes) => {
      await using proxy = await cutter(cluster.respAddress('c'), direction, bytes);
      const out = temporary.path('cut.rdb');
      await expect(saveRdb(proxy.address, out, { password })).rejects.toMatchObject({ code: 'IO' });
      expect(existsSync(out)).toBe(false);
      expect(leftovers()).toEqual([]);
      await nothingLeft();
    },
  );
});
