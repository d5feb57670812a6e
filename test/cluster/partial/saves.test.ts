/** With partial replication, every way to save or compare the data covers all shards, from any process. */
import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { open, type Store } from 'holdfast';
import { diffRdb, inspectRdb, saveRdb } from 'holdfast/rdb';
import { Cluster, Redis } from 'ioredis';
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import { run } from '../../cli/run-cli.ts';
import { nextFailure, startPrimary } from '../../store/upstream/support.ts';
import { type TestCluster, temporaryDirectory } from '../../support/cluster.ts';
import { IS_LONG } from '../../support/effort.ts';
import {
  blockDrafts,
  borrowAndDrop,
  heldShards,
  openNonHost,
  openPartialMode,
  shardOf,
  startSpare,
  tagOf,
} from '../../support/partial.ts';
import { redisVersion } from '../../support/redis.ts';
import { startRedisCluster } from '../../support/rivals/redis-cluster.ts';

const LONG = { timeout: 30_000, interval: 50 };
const SMALL = {
  names: ['a', 'b', 'c'],
  copies: 1,
  timeoutMs: 60_000,
  openTimeoutMs: 100_000,
  closeTimeoutMs: 100,
  on: { unsafeClose: () => {} },
};
/** Only such a save copies the shards that its process lacks. */
const STALE = { stale: true };
const KEYS = Array.from({ length: 200 }, (_, n) => `key:${n}`);
const hasRedis = redisVersion() !== undefined;
const library = (reply: number) =>
  `#!lua name=lib\nredis.register_function('reply', function() return ${reply} end)`;

async function fill(store: Store): Promise<void> {
  await Promise.all(KEYS.map((key) => store.set(key, key)));
  await store.call('FUNCTION', 'LOAD', library(1));
}

const valuesOf = (client: { get(key: string): Promise<unknown> }) =>
  Promise.all(KEYS.map((key) => client.get(key)));

const differences = (before: string, after: string) => Array.fromAsync(diffRdb(before, after));

describe('saving with partial replication, during failures and moves', { timeout: 120_000 }, () => {
  it('rejects if the process cannot store a shard that it does not host, and works again later', async () => {
    using dir = temporaryDirectory();
    await using cluster = await openPartialMode({ ...SMALL, names: ['a'], shards: 2 });
    await using nonHost = await openNonHost(cluster, { dir: join(dir.path, 'nonHost') });
    const path = join(dir.path, 'all.rdb');
    await fill(nonHost);
    await borrowAndDrop(nonHost);
    const unblock = blockDrafts(join(dir.path, 'nonHost'), await cluster.store('a').status());
    const message = expect.stringMatching(/cannot copy shard 1 to this process: .*EISDIR/);
    await expect(nonHost.save(path, STALE)).rejects.toMatchObject({ code: 'IO', message });
    unblock();
    expect(await nonHost.save(path, STALE)).toMatchObject({ keys: KEYS.length });
  });

  it.runIf(IS_LONG)(
    'rejects if the leader cannot snapshot a shard that the process does not host',
    async () => {
      using dir = temporaryDirectory();
      await using cluster = await openPartialMode({ ...SMALL, names: ['a'], shards: 2 });
      await using nonHost = await openNonHost(cluster, { dir: join(dir.path, 'nonHost') });
      const path = join(dir.path, 'all.rdb');
      await fill(nonHost);
      await borrowAndDrop(nonHost);
      blockDrafts(cluster.dir('a'), await cluster.store('a').status());
      const message = expect.stringMatching(
        /cannot copy shard 1 .*the leader cannot take a snapshot.* of a,/,
      );
      await expect(nonHost.save(path, STALE)).rejects.toMatchObject({ code: 'IO', message });
      await expect(nonHost.save(path)).rejects.toMatchObject({
        code: 'IO',
        message: expect.stringMatching(/cannot save shard 1 .*led by a: .*Check the free space of a/),
      });
    },
  );

  it.runIf(IS_LONG)('completes after a single failed snapshot on the leader', async () => {
    using dir = temporaryDirectory();
    await using cluster = await openPartialMode({ ...SMALL, names: ['a'], shards: 2 });
    await using nonHost = await openNonHost(cluster, { dir: join(dir.path, 'nonHost') });
    await fill(nonHost);
    await borrowAndDrop(nonHost);
    const leader = cluster.store('a');
    const unblock = vi.fn(blockDrafts(cluster.dir('a'), await leader.status()));
    leader.on('snapshotFailed', unblock);
    expect(await nonHost.save(join(dir.path, 'all.rdb'), STALE)).toMatchObject({ keys: KEYS.length });
    expect(unblock).toHaveBeenCalledOnce();
  });

  it('captures all shards at one instant, even on two processes concurrently or while a leader restarts', async () => {
    using dir = temporaryDirectory();
    await using cluster = await openPartialMode({ ...SMALL, names: ['a', 'b', 'c', 'd'], copies: 3 });
    const counters = [0, 1, 2, 3].map((shard) => tagOf(shard));
    // The file of this shard has several chunks.
    const large = randomBytes(500_000).toString('hex');
    await cluster.store('a').set(`${tagOf(1)}large`, large);
    const leader = await cluster.leader(1);
    const restarted = cluster.names.find((name) => cluster.store(name) === leader) ?? '';
    const [writer, ...savers] = cluster.stores.filter((store) => store !== leader) as [Store, ...Store[]];
    const acknowledged = await Promise.all(counters.map((key) => writer.incr(key)));
    let isOver = false;
    const write = async () => {
      while (!isOver) for (const [at, key] of counters.entries()) acknowledged[at] = await writer.incr(key);
    };
    const saveUntilOver = async (saver: Store, at: number) => {
      const path = join(dir.path, `${at}.rdb`);
      await using loaded = await open();
      for (let saves = 0; saves < 3 || !isOver; saves++) {
        const before = acknowledged[3] ?? 0;
        await saver.save(path);
        await loaded.flushall();
        await loaded.load(path);
        const counts = (await loaded.mget(counters)).map(Number);
        // At any moment, the writer has incremented the first counters once more than the others.
        const sum = counts.reduce((total, count) => total + count);
        expect(counts).toEqual(counters.map((_, shard) => Math.floor((sum + 3 - shard) / 4)));
        expect(counts[3]).toBeGreaterThanOrEqual(before);
        expect((await loaded.get(`${tagOf(1)}large`)) === large).toBe(true);
      }
    };
    const restart = async () => {
      await cluster.stop(restarted);
      await cluster.start(restarted);
    };
    const end = () => {
      isOver = true;
    };
    const running = [write(), ...savers.map(saveUntilOver), restart()].map((work) => work.finally(end));
    await Promise.allSettled(running);
    await Promise.all(running);
    const drafts = (name: string) =>
      readdirSync(cluster.dir(name), { recursive: true }).filter((file) => String(file).endsWith('.tmp'));
    await vi.waitFor(() => expect(cluster.names.flatMap(drafts)).toEqual([]), LONG);
  });

  it.runIf(IS_LONG)(
    'keeps a shard that moves away while it is saved, and leaves no file after an abort or close()',
    async () => {
      using dir = temporaryDirectory();
      await using cluster = await openPartialMode({ ...SMALL, names: ['a'] });
      const a = cluster.store('a');
      await fill(a);
      await startSpare(cluster, 'b');
      let isMoved = false;
      const moving = a.members
        .add('b')
        .then(() => vi.waitFor(async () => expect((await heldShards(a)).length).toBeLessThan(4), LONG))
        .finally(() => {
          isMoved = true;
        });
      const path = join(dir.path, 'all.rdb');
      for (let stale = false; !isMoved; stale = !stale)
        expect(await a.save(path, { stale })).toMatchObject({ keys: KEYS.length });
      await moving;

      const ending = new AbortController();
      const onProgress = (done: number) => done > 0.3 && ending.abort(new Error('enough'));
      await expect(
        a.save(join(dir.path, 'aborted.rdb'), { signal: ending.signal, onProgress }),
      ).rejects.toThrow('enough');
      const closing = expect(a.save(join(dir.path, 'closed.rdb'))).rejects.toMatchObject({ code: 'CLOSED' });
      await cluster.stop('a');
      expect(readdirSync(dir.path)).toEqual(['all.rdb']);
      await closing;
    },
  );

  it.runIf(IS_LONG)(
    'names a shard without a majority, and with stale saves the shards that the process hosts',
    async () => {
      using dir = temporaryDirectory();
      const options = { ...SMALL, shards: 2, copies: 2, resp: { port: 0 } };
      await using cluster = await openPartialMode(options);
      await fill(cluster.store('a'));
      const [survivor = '', lost = ''] = (await cluster.store('a').status()).shards[1]?.voters ?? [];
      await using nonHost = await openNonHost(cluster, { timeoutMs: 3_000, resp: { port: 0 } });
      await cluster.store(survivor).digest();
      await cluster.stop(lost);
      await vi.waitFor(async () => expect((await nonHost.status()).shards[1]?.leader).toBeUndefined(), LONG);
      const path = join(dir.path, 'all.rdb');
      await expect(nonHost.save(path)).rejects.toMatchObject({
        code: 'NO_QUORUM',
        message: expect.stringContaining('shard 1 (on '),
      });
      expect(readdirSync(dir.path)).toEqual([]);
      const report = await saveRdb(cluster.respAddress(survivor), path, { stale: true });
      expect(report).toMatchObject({ keys: KEYS.length, consistency: 'per-shard' });
      expect(report.stalenessMs).toBeGreaterThan(0);
      expect(report).not.toHaveProperty('missingShards');

      const held = KEYS.filter((key) => shardOf(key, 2) === 0);
      const from = `127.0.0.1:${nonHost.respAddress?.port}`;
      const complete = readFileSync(path);
      const refusal = { code: 'NOT_EMPTY', message: expect.stringContaining('would be missing shards 1') };
      await expect(nonHost.save(path, { stale: true })).rejects.toMatchObject(refusal);
      await expect(saveRdb(from, path, { stale: true })).rejects.toMatchObject(refusal);
      expect([readdirSync(dir.path), readFileSync(path)]).toEqual([['all.rdb'], complete]);

      rmSync(path);
      expect(await nonHost.save(path, { stale: true })).toMatchObject({
        keys: held.length,
        missingShards: [1],
      });
      await using single = await open();
      expect(await single.load(path)).toMatchObject({ keys: held.length, missingShards: [1] });
      rmSync(path);
      const { stdout, exitCode } = await run(['rdb', 'save', path, '--stale', '--from', from]);
      expect(exitCode).toBe(1);
      expect(stdout).toContain('for each shard, not across shards');
      expect(stdout).toMatch(/NOT in the file\W+1\b/);
    },
  );
});

describe('a healthy cluster with partial replication', { timeout: 120_000 }, () => {
  let cluster: TestCluster;

  beforeAll(async () => {
    cluster = await openPartialMode({ ...SMALL, resp: { port: 0 } });
  }, 120_000);
  afterEach(async () => {
    await cluster.store('a').flushall();
    await cluster.store('a').call('FUNCTION', 'FLUSH');
  });
  afterAll(() => cluster[Symbol.asyncDispose]());

  it('saves all shards from a non-host, and loads them into a different number of peers and shards', async () => {
    using dir = temporaryDirectory();
    await using nonHost = await openNonHost(cluster);
    await fill(nonHost);
    const path = join(dir.path, 'all.rdb');
    // A deployment replaces the library while the shards are collected.
    let replacing: Promise<unknown> | undefined;
    const onProgress = () => {
      replacing ??= nonHost.call('FUNCTION', 'LOAD', 'REPLACE', library(2));
    };
    const saved = await nonHost.save(path, { onProgress });
    await replacing;
    expect(saved).toEqual({ keys: KEYS.length, bytes: expect.any(Number), durationMs: expect.any(Number) });
    expect(await heldShards(nonHost)).toEqual([0]);
    expect(await inspectRdb(path)).toMatchObject({
      bytes: saved.bytes,
      checksum: 'right',
      aux: [],
    });
    expect(readdirSync(dir.path)).toEqual(['all.rdb']);

    await using other = await openPartialMode({ ...SMALL, names: ['x', 'y'], shards: 3 });
    await other.store('x').load(path);
    expect(await valuesOf(other.store('y'))).toEqual(KEYS);
    expect(await other.store('y').call('FCALL', 'reply', 1, tagOf(2, 3))).toBe(1);

    await using single = await open({ shards: 4, dir: join(dir.path, 'single'), timeoutMs: 60_000 });
    await single.load(path);
    await single.call('FUNCTION', 'LOAD', 'REPLACE', library(2));
    const digest = await single.digest();
    expect(await Promise.all([nonHost.digest(), cluster.store('a').digest()])).toEqual([digest, digest]);
    await vi.waitFor(async () => expect(await heldShards(nonHost)).toEqual([0]), LONG);
  });

  it('serves SAVE and the command line, and refuses Redis replicas', async () => {
    using dir = temporaryDirectory();
    await fill(cluster.store('a'));
    // Only version 12 can store this.
    await cluster.store('a').hset(`${tagOf(3)}hash`, { field: 1 });
    await cluster.store('a').call('HEXPIRE', `${tagOf(3)}hash`, 3_600, 'FIELDS', 1, 'field');
    const path = join(dir.path, 'cli.rdb');
    const { stdout } = await run(['rdb', 'save', path, '--from', cluster.respAddress('b')]);
    expect(stdout).toMatch(/keys\W+201\b/);
    expect(stdout).not.toContain('for each shard');

    const client = new Redis(cluster.respAddress('c'));
    try {
      await client.save();
      await expect(client.call('PSYNC', '?', '-1')).rejects.toThrow('cannot have Redis replicas');
    } finally {
      client.disconnect();
    }
    expect(await differences(path, join(cluster.dir('c'), 'dump.rdb'))).toEqual([]);
    expect(readdirSync(cluster.dir('b')).filter((name) => name.includes('.rdb'))).toEqual([]);
  });

  it.runIf(IS_LONG && hasRedis)('restores a saved file into a Redis Cluster', async () => {
    using dir = temporaryDirectory();
    await using redis = await startRedisCluster();
    await fill(cluster.store('a'));
    const path = join(dir.path, 'all.rdb');
    await cluster.store('b').save(path);
    const restored = await run(['rdb', 'restore', path, '--to', `127.0.0.1:${redis.ports[0]}`]);
    expect(restored).toMatchObject({ exitCode: 0 });
    const client = new Cluster(redis.ports.map((port) => ({ host: '127.0.0.1', port })));
    try {
      expect(await valuesOf(client)).toEqual(KEYS);
    } finally {
      client.disconnect();
    }
  });

  it.runIf(hasRedis)(
    'follows a Redis server from a non-host, and all processes know whether the copy is complete',
    async () => {
      await using primary = await startPrimary(['--databases', '20']);
      await using nonHost = await openNonHost(cluster);
      const a = cluster.store('a');
      await primary.client.mset(Object.fromEntries(KEYS.slice(0, 100).map((key) => [key, key])));
      await nonHost.upstream.follow(primary.url);
      await vi.waitFor(() => expect(a.upstream.status()).toMatchObject({ isComplete: true }), LONG);

      // The command fails in a shard that the non-host lacks.
      const failure = nextFailure(nonHost);
      await primary.client.pipeline().set(tagOf(2), 1).move(tagOf(2), 17).exec();
      expect(await failure).toMatchObject({ code: 'DIVERGED' });
      expect(nonHost.upstream.status()).toMatchObject({ isComplete: false });
      using dir = temporaryDirectory();
      await expect(a.save(join(dir.path, 'all.rdb'))).rejects.toThrow('its copy is incomplete');

      await primary.client.multi().select(17).flushdb().select(0).exec();
      await nonHost.upstream.follow(primary.url);
      await primary.client.mset(Object.fromEntries(KEYS.slice(100).map((key) => [key, key])));
      expect(await nonHost.upstream.cutOver()).toBe(true);
      expect(await valuesOf(a)).toEqual(KEYS);
      expect(await a.incr(tagOf(3))).toBe(1);
    },
  );
});
