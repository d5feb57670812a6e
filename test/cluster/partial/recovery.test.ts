/** Recovering a partially replicated cluster that has lost the majority of one shard, or of all members. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { open, type Store, type StoreStatus } from 'holdfast';
import { describe, expect, it, vi } from 'vitest';
import { run } from '../../cli/run-cli.ts';
import { freePeers, type TestCluster, temporaryDirectory } from '../../support/cluster.ts';
import { IS_LONG, variants } from '../../support/effort.ts';
import { heldShards, openNonHost, openPartialMode, tagOf } from '../../support/partial.ts';
import { ProcessCluster } from '../../support/processes.ts';

const LONG = { timeout: 60_000, interval: 50 };
const PATIENT = { timeoutMs: 60_000, openTimeoutMs: 100_000 };
const SMALL = { ...PATIENT, names: ['a', 'b', 'c'], closeTimeoutMs: 100 };
const TAGS = [0, 1, 2, 3].map((shard) => tagOf(shard));
/** A key of shard 1 of 2. */
const KEY = tagOf(1, 2);

const copiesOf = async (store: Store, shard = 1) =>
  (await store.status()).shards[shard]?.voters?.toSorted() ?? [];

/** Stops members, which keep their votes, and waits until the others have noticed it. */
async function lose(cluster: TestCluster, ...names: string[]): Promise<void> {
  await Promise.all(names.map((name) => cluster.stop(name)));
  await vi.waitFor(async () => {
    for (const store of cluster.stores)
      expect(
        (await store.status()).peers.filter(({ name, isConnected }) => isConnected && names.includes(name)),
      ).toEqual([]);
  }, LONG);
}

/** Waits until all open stores are connected to a process that starts. */
function meet(cluster: TestCluster, name: string): Promise<void> {
  return vi.waitFor(async () => {
    for (const store of cluster.stores)
      expect((await store.status()).peers).toContainEqual(
        expect.objectContaining({ name, isConnected: true }),
      );
  }, LONG);
}

const fill = (store: Store) => Promise.all(TAGS.map((tag) => store.set(tag, tag)));
const valuesOf = (store: Store) => Promise.all(TAGS.map((tag) => store.get(tag)));

describe('shard recovery', { timeout: 180_000 }, () => {
  it('continues from a lagging survivor, although other processes have later writes', async () => {
    await using cluster = await openPartialMode({ ...SMALL, names: ['a', 'b', 'c', 'd', 'e'], shards: 2 });
    const [survivor = '', ...lost] = await copiesOf(cluster.store('a'));
    const [one, two] = cluster.stores.filter(({ name }) => name !== survivor && !lost.includes(name)) as [
      Store,
      Store,
    ];
    await using host = await openNonHost(cluster, { localKeys: [KEY] });
    await expect(one.members.recover()).rejects.toThrow('needs no recovery');
    await one.set(KEY, 10);
    await cluster.store(survivor).get(KEY);
    await lose(cluster, survivor);
    // The sessions of these processes, and the keys of the host, are now ahead of the survivor.
    for (const store of [one, two, host]) await store.incr(KEY);
    expect(host.local.get(KEY)).toBe('13');
    await lose(cluster, ...lost);
    const opening = cluster.start(survivor);
    await meet(cluster, survivor);
    for (const store of [one, two]) await store.incr(tagOf(0, 2));

    const results = await Promise.allSettled([one.members.recover(), two.members.recover()]);
    // On a slow machine, one of them can begin after the end of the other.
    for (const result of results) {
      if (result.status === 'rejected') expect(result.reason.message).toContain('needs no recovery');
      else expect(result.value.shards).toMatchObject([{ shard: 1, survivor, isEmpty: false }]);
    }
    await opening;
    expect([await one.incr(KEY), await two.incr(KEY), await host.incr(KEY)]).toEqual([11, 12, 13]);
    expect(await host.incr(KEY)).toBe(14);
    await vi.waitFor(() => expect(host.local.get(KEY)).toBe('14'), LONG);
    expect((await one.status()).shards[1]?.term).toBeLessThan(2e13);

    // The lost members are a majority of the previous voters, and have the lost writes. They must not continue with them.
    await lose(cluster, survivor);
    const returning = lost.map((name) => cluster.start(name));
    await one.incr(tagOf(0, 2));
    await Promise.all([cluster.start(survivor), ...returning]);
    for (const name of lost) expect(await cluster.store(name).get(KEY)).toBe('14');
    await vi.waitFor(async () => expect(await copiesOf(one)).toEqual([survivor, ...lost]), LONG);
    await lose(cluster, survivor);
    expect(await two.incr(KEY)).toBe(15);
  });

  it('recovers several shards with one command after a machine is lost', async () => {
    await using cluster = await ProcessCluster.open({ ...PATIENT, shards: 4, copies: 2 });
    for (const tag of TAGS) await cluster.peer('a').ask('call', 'SET', tag, 1);
    await cluster.peer('c').kill();
    rmSync(cluster.dir('c'), { recursive: true });
    // The new process receives a vote in shard 0, but the shards of its rows have no majority for that.
    const opening = cluster.start('c');
    const { stdout } = await run(['recover', '--peer', cluster.address('a')]);
    expect(stdout.match(/\d\W+[ab]\W+writes of the last/g)).toHaveLength(2);
    await opening;
    for (const tag of TAGS) expect(await cluster.peer('c').ask('call', 'INCR', tag)).toBe(2);
    const { shards } = await cluster.peer('c').ask<StoreStatus>('status');
    expect(shards.filter(({ isHosted }) => isHosted).map(({ voters }) => voters?.length)).toEqual([3, 2, 2]);
  });

  it('continues from the directory of a non-voter in the shard, and warns', async () => {
    await using cluster = await openPartialMode({ ...SMALL, shards: 2, copies: 1 });
    const [lost = ''] = await copiesOf(cluster.store('a'));
    const [{ name }, asked] = cluster.stores.filter(({ name }) => name !== lost) as [Store, Store];
    await asked.set(KEY, 1);
    await lose(cluster, name);
    await cluster.start(name, { localKeys: [KEY] });
    await lose(cluster, name, lost);
    const opening = cluster.start(name, { localKeys: [KEY] });
    await meet(cluster, name);
    await asked.incr(tagOf(0, 2));
    await expect(asked.members.recover({ emptyShards: [1] })).rejects.toThrow('cannot be emptied');
    const { stdout } = await run(['recover', '--peer', cluster.address(asked.name)]);
    expect(stdout).toContain(`Warning for shard 1: ${name} has no vote`);
    await opening;
    expect(await asked.get(KEY)).toBe('1');
  });

  it('empties a shard without a copy only on request, and an RDB file fills it again', async () => {
    using dir = temporaryDirectory();
    await using cluster = await openPartialMode({ ...SMALL, copies: 1 });
    await fill(cluster.store('a'));
    const [lost = ''] = await copiesOf(cluster.store('a'), 2);
    const [store] = cluster.stores.filter(({ name }) => name !== lost) as [Store];
    const saved = join(dir.path, 'all.rdb');
    await store.save(saved);
    await lose(cluster, lost);
    await expect(store.members.recover()).rejects.toThrow(`no copy is left of shard 2 (on ${lost})`);
    await expect(store.members.recover({ emptyShards: [1, 2] })).rejects.toThrow('shard 1 cannot be emptied');
    const { stdout } = await run(['recover', '--peer', cluster.address(store.name), '--empty-shards', '2']);
    expect(stdout).toMatch(/2\W+\w\W+all keys/);
    expect(await valuesOf(store)).toEqual(TAGS.with(2, null as never));
    await store.load(saved);
    await store.members.remove(lost);
    expect(await valuesOf(store)).toEqual(TAGS);
  });
});

describe('whole-cluster recovery with partial replication', { timeout: 180_000 }, () => {
  it('refuses a sole survivor that is missing a shard, running or not, and continues from an RDB file', async () => {
    using dir = temporaryDirectory();
    await using cluster = await openPartialMode({ ...SMALL, copies: 2 });
    const a = cluster.store('a');
    await fill(a);
    const held = await heldShards(a);
    const lacked = [1, 2, 3].find((shard) => !held.includes(shard));
    const saved = join(dir.path, 'all.rdb');
    await a.save(saved);
    await vi.waitFor(async () => expect(await heldShards(a)).toEqual(held), LONG);
    await lose(cluster, 'b', 'c');
    const reason = new RegExp(`it is missing shard ${lacked} \\(on (b, c|c, b)\\)\\.`);
    await expect(a.members.recover()).rejects.toThrow(`no copy is left of shard ${lacked}`);
    await cluster.stop('a');
    expect((await run(['recover', cluster.dir('a'), '--name', 'a'])).stderr).toMatch(reason);

    const peers = await freePeers(['x', 'y', 'z']);
    const flags = ['--shards', '4', '--copies', '2', '--peers', `x=${peers.x},y=${peers.y},z=${peers.z}`];
    const recovered = await run(['recover', join(dir.path, 'x'), '--name', 'x', '--rdb', saved, ...flags]);
    expect(recovered).toMatchObject({ exitCode: 0 });
    const options = { ...PATIENT, peers, shards: 4, copies: 2, closeTimeoutMs: 100 };
    await using x = await open({ ...options, name: 'x', dir: join(dir.path, 'x') });
    await using y = await open({ ...options, name: 'y', dir: join(dir.path, 'y') });
    expect(await heldShards(y)).toHaveLength(3);
    await using z = await open({ ...options, name: 'z', dir: join(dir.path, 'z') });
    // Each member is open only when it votes in its shards.
    for (const store of [y, z]) {
      const held = (await store.status()).shards.filter(({ isHosted }) => isHosted);
      expect(held.filter(({ voters }) => voters?.includes(store.name))).toHaveLength(3);
    }
    await vi.waitFor(async () => expect((await heldShards(x)).length).toBeLessThan(4), LONG);
    expect(await valuesOf(y)).toEqual(TAGS);
  });

  it.runIf(IS_LONG)(
    'continues with the shards of two survivors, and the lost members return with or without data',
    async () => {
      await using cluster = await openPartialMode({ ...SMALL, names: ['a', 'b', 'c', 'd'], shards: 8 });
      const tags = Array.from({ length: 8 }, (_, shard) => tagOf(shard, 8));
      const increment = (store: Store) => Promise.all(tags.map((tag) => store.incr(tag)));
      const [a, b] = [cluster.store('a'), cluster.store('b')];
      for (const store of [a, b]) await increment(store);
      // A majority without a and b can commit a write. This read waits until their copies have it.
      for (const store of [a, b]) await store.digest();
      await vi.waitFor(async () => {
        for (const store of [a, b]) expect((await heldShards(store)).length).toBeLessThan(8);
      }, LONG);
      const { shards: before } = await a.status();
      const lost = before.filter(({ voters = [] }) => voters.includes('c') && voters.includes('d'));
      await lose(cluster, 'c', 'd');

      const { shards } = await a.members.recover();
      expect(shards?.map(({ shard }) => shard)).toEqual(lost.map(({ shard }) => shard));
      expect(await increment(a)).toEqual(Array(8).fill(3));
      expect(await increment(b)).toEqual(Array(8).fill(4));
      await expect(b.members.recover()).rejects.toThrow('needs no recovery');

      rmSync(cluster.dir('c'), { recursive: true });
      const repair = vi.fn();
      const [c, d] = await Promise.all([cluster.start('c'), cluster.start('d', { on: { repair } })]);
      await lose(cluster, 'a');
      expect(await increment(c)).toEqual(Array(8).fill(5));
      expect(await increment(d)).toEqual(Array(8).fill(6));
      expect(repair).not.toHaveBeenCalled();
    },
  );

  it.runIf(IS_LONG)(
    'continues from survivors waiting in open(), and stops the cluster that the others kept running',
    async () => {
      await using cluster = await openPartialMode({ ...SMALL, names: ['a', 'b', 'c', 'd', 'e'], copies: 4 });
      await fill(cluster.store('a'));
      for (const name of ['a', 'b']) await cluster.store(name).digest();
      await lose(cluster, 'a', 'b');
      // These three are a majority, and even recover shards.
      await cluster.store('c').members.recover();
      for (const tag of TAGS) await cluster.store('c').set(tag, 'lost');
      await lose(cluster, 'c', 'd', 'e');

      const opening = Promise.all([cluster.start('a'), cluster.start('b')]);
      await vi.waitFor(async () => {
        const { stdout } = await run(['members', 'list', '--peer', cluster.address('a')]);
        expect(stdout).toMatch(/\bb\b.*\bup\b/);
      }, LONG);
      const { stdout } = await run(['recover', '--peer', cluster.address('a')]);
      expect(stdout.match(/\d\W+[ab]\W+writes/g)).toHaveLength(4);
      await opening;
      await lose(cluster, 'a', 'b');

      // The previous cluster works until it meets the new one.
      const returned = await Promise.all(['c', 'd', 'e'].map((name) => cluster.start(name)));
      for (const store of returned) store.on('fault', () => {});
      expect(await valuesOf(cluster.store('c'))).toEqual(TAGS.map(() => 'lost'));
      await Promise.all([cluster.start('a'), cluster.start('b')]);
      // They have generations that a and b have never seen, so they must not join with their logs.
      for (const store of returned)
        await vi.waitFor(() => expect(store.status()).rejects.toMatchObject({ code: 'LOST_STATE' }), LONG);
      await cluster.stop('c');
      expect(await valuesOf(await cluster.start('c'))).toEqual(TAGS);
      await cluster.store('c').set(TAGS[0] as string, 'new');
      expect(await cluster.store('a').get(TAGS[0] as string)).toBe('new');
    },
  );

  it.each(variants(['stopped'], ['running']))(
    'continues from a %s survivor that hosts all shards',
    async (state) => {
      await using cluster = await openPartialMode({ ...SMALL, names: ['a', 'b'], copies: 2 });
      await fill(cluster.store('a'));
      await lose(cluster, 'b');
      rmSync(cluster.dir('b'), { recursive: true });
      if (state === 'running') expect((await cluster.store('a').members.recover()).shards).toHaveLength(4);
      else {
        await cluster.stop('a');
        expect(await run(['recover', cluster.dir('a'), '--name', 'a'])).toMatchObject({ exitCode: 0 });
        await cluster.start('a');
      }
      const b = await cluster.start('b');
      expect([await valuesOf(b), await heldShards(b)]).toEqual([TAGS, [0, 1, 2, 3]]);
      await vi.waitFor(async () => expect((await b.status()).placement?.moves).toEqual([]), LONG);
    },
  );
});
