/** Two copies and a witness. */
import { randomBytes } from 'node:crypto';
import { readdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { open, type Store, type StoreStatus } from 'holdfast';
import { createRedis } from 'holdfast/ioredis';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { run } from '../cli/run-cli.js';
import { freeAddress, TestCluster } from '../support/cluster.js';
import { type HammerResult, ProcessCluster } from '../support/processes.js';

const SOON = { timeout: 30_000 };
const SLOW = { timeout: 90_000 };

function bytesIn(dir: string, ending: string): number {
  const names = readdirSync(dir, { recursive: true, encoding: 'utf8' }).filter((name) =>
    name.endsWith(ending),
  );
  return names.reduce(
    (sum, name) => sum + (statSync(join(dir, name), { throwIfNoEntry: false })?.size ?? 0),
    0,
  );
}

async function votersOf(store: Store): Promise<string> {
  const voters = (await store.members.list()).filter(({ isMember, up }) => isMember && up);
  return voters
    .map(({ name, isWitness }) => (isWitness ? `(${name})` : name))
    .sort()
    .join(' ');
}

test('a witness refuses options that need data', async () => {
  const options = { role: 'witness', name: 'w', peers: { a: '127.0.0.1:1', w: '127.0.0.1:2' } } as const;
  await expect(open({ role: 'witness' })).rejects.toThrow('needs other peers');
  await expect(open({ ...options, resp: { port: 0 } })).rejects.toThrow('set resp on another peer');
  await expect(open({ ...options, backup: { dir: 'b' } })).rejects.toThrow('set backup on another peer');
});

describe('a cluster that a witness has founded', SLOW, () => {
  let cluster: TestCluster;
  beforeAll(async () => {
    cluster = await TestCluster.open({ witness: 'a', durable: true, shards: 2, snapshotLogBytes: 200_000 });
  });
  afterAll(() => cluster[Symbol.asyncDispose]());

  test('refuses every use of data on the witness', async () => {
    const witness = cluster.store('a');
    const file = `${cluster.dir('a')}.rdb`;
    await cluster.store('b').set('k', 'v');
    await cluster.store('b').save(file);
    const calls = [
      () => witness.get('k'),
      () => witness.set('k', 'w'),
      () => witness.blpop('list'),
      () => witness.multi().incr('n').exec(),
      async () => witness.local.get('k'),
      async () => witness.leased.get('k'),
      () => witness.subscribe('news'),
      () => witness.publish('news', 'text'),
      () => witness.changes()[Symbol.asyncIterator]().next(),
      () => witness.lock('job', { ttlMs: 1_000 }),
      () => witness.call('EVAL', 'return 1', 0),
      () =>
        createRedis(witness)
          .on('error', () => {})
          .get('k'),
      () => witness.digest(),
      () => witness.save(file),
      () => witness.load(file),
    ];
    for (const call of calls) await expect(call(), String(call)).rejects.toMatchObject({ code: 'NOT_PEER' });
  });

  test('shows the witness, and transfers no shard to it', async () => {
    expect(await votersOf(cluster.store('b'))).toBe('(a) b c');
    expect(await (await cluster.leader()).transfer(0, 'a')).toBe(false);
    const peer = ['--peer', cluster.address('b')];
    expect((await run(['members', 'list', ...peer])).stdout).toMatch(/\ba\b.*witness/);
    expect((await run(['status', ...peer])).stdout).toMatch(/\ba\W+witness/);
  });

  test('keeps the files of the witness small, and compares no digest with it (W1, W3)', async () => {
    // More entries than between two comparisons.
    for (let i = 0; i < 1_100; i++) await cluster.store('b').set(`{k}${i}`, randomBytes(8_000));
    expect(bytesIn(cluster.dir('b'), '.rdb')).toBeGreaterThan(4_000_000);
    await expect.poll(() => bytesIn(cluster.dir('a'), '.log'), SOON).toBeLessThan(4_000_000);
    expect(bytesIn(cluster.dir('a'), '.rdb')).toBeLessThan(5_000);
    expect(await votersOf(cluster.store('a'))).toBe('(a) b c');
  });

  test('never takes the directory of the witness for a copy (W5)', async () => {
    await cluster.stop('a');
    await expect.poll(() => cluster.store('b').safeToStop(), SOON).toBe(false);
    await expect(cluster.start('a', { role: 'member' })).rejects.toMatchObject({ code: 'FOREIGN' });
    const recovery = await run(['recover', cluster.dir('a'), '--name', 'a']);
    expect(recovery.stderr).toContain('belongs to a witness');
    await cluster.start('a');
    await expect.poll(() => cluster.store('b').safeToStop(), SOON).toBe(true);
  });

  test('replaces a lost witness without sending it the data (W4)', async () => {
    await cluster.stop('a');
    rmSync(cluster.dir('a'), { recursive: true });
    const witness = await cluster.start('a');
    await expect.poll(() => votersOf(witness), SOON).toBe('(a) b c');
    expect(bytesIn(cluster.dir('a'), '.rdb')).toBeGreaterThan(0);
    expect(bytesIn(cluster.dir('a'), '.rdb')).toBeLessThan(5_000);
  });

  test('has at most one witness, and at least one copy (W5)', async () => {
    const store = cluster.store('b');
    const peers = { b: cluster.address('b'), c: cluster.address('c'), w: await freeAddress() };
    await cluster.start('w', { role: 'witness', peers, dir: undefined });
    await expect(store.members.add('w')).rejects.toThrow('can have only one');
    await store.members.replace('a', 'w');
    await store.members.remove('w');
    await store.members.add('w');
    await store.members.remove('c');
    await expect(store.members.remove('b')).rejects.toThrow('only the witness w would remain');
    await expect.poll(() => votersOf(store), SOON).toBe('(w) b');
    expect(await store.dbsize()).toBe(1_101);
  });

  test('makes a copy of a witness that starts without its role', async () => {
    await cluster.store('b').members.promote('c');
    await cluster.stop('w');
    const peers = { b: cluster.address('b'), c: cluster.address('c'), w: await freeAddress() };
    const copy = await cluster.start('w', { peers });
    await expect.poll(() => votersOf(copy), SOON).toBe('b c w');
    expect(copy.local.dbsize()).toBe(1_101);
  });

  test('names the missing members of today, not the founders', async () => {
    await expect.poll(() => votersOf(cluster.store('b')), SOON).toBe('b c w');
    await Promise.all(cluster.stores.map(({ name }) => cluster.stop(name)));
    // On a busy machine, the first attempts end before the directory is read.
    let attempts = 0;
    const failure = () => cluster.start('b', { openTimeoutMs: 500 * 2 ** attempts++ }).catch(String);
    await expect
      .poll(failure, SOON)
      .toMatch(/Members: b .*; w \(.*cannot be reached.*; c \(.*cannot be reached/);
  });
});

describe('processes that are killed', SLOW, () => {
  test('lose no write that only a lost leader and the witness have (TC11)', async () => {
    await using cluster = await ProcessCluster.open({ witness: 'c' });
    await cluster.peer('b').kill();
    await cluster.peer('a').ask('startHammer', { key: 'count', list: 'list', width: 20, tag: 'a' });
    await expect.poll(() => cluster.peer('a').ask('call', 'LLEN', 'list'), SOON).toBeGreaterThan(500);
    const { acknowledged } = await cluster.peer('a').ask<HammerResult>('stopHammer');
    await Promise.all(['a', 'c'].map((name) => cluster.peer(name).kill()));
    rmSync(cluster.dir('a'), { recursive: true });
    await Promise.all(['b', 'c'].map((name) => cluster.start(name)));
    await cluster.start('a');
    const list = await cluster.peer('a').ask<string[]>('call', 'LRANGE', 'list', '0', '-1');
    expect(list.sort()).toEqual(acknowledged.sort());
  });

  test('wait for the leader if a copy lacks more than the witness keeps (TC12)', async () => {
    await using cluster = await ProcessCluster.open({ witness: 'c', snapshotLogBytes: 1_024 });
    const shardOfWitness = async () => (await cluster.peer('c').ask<StoreStatus>('status')).shards[0];
    await cluster.peer('b').kill();
    for (let i = 0; i < 50; i++) await cluster.peer('a').ask('setLong', `k${i}`, 1_000);
    await expect.poll(async () => (await shardOfWitness())?.snapshotIndex, SOON).toBeGreaterThan(20);
    await cluster.peer('a').kill();
    const starting = cluster.start('b');
    await expect.poll(shardOfWitness, SOON).toMatchObject({ role: 'candidate', leader: undefined });
    await Promise.all([cluster.start('a'), starting]);
    expect(await cluster.peer('b').ask('local', 'DBSIZE')).toBe(50);
  });
});
