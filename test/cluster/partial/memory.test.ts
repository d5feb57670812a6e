/** With partial replication, each shard gets its own share of the memory limit. */
import { formatPrometheus, type Store } from 'holdfast';
import { createRedis } from 'holdfast/ioredis';
import { expect, onTestFinished, test, vi } from 'vitest';
import { failure } from '../../commands/suite/subject.ts';
import { freeAddress } from '../../support/cluster.ts';
import { heldShards, openNonHost, openPartialMode, startSpare, tagOf } from '../../support/partial.ts';

// The tests start processes and move shards, which takes long on a busy machine.
vi.setConfig({ testTimeout: 120_000, hookTimeout: 120_000 });

const MIB = 2 ** 20;
/** With its key, it fits into an allocation of a sixteenth of a MiB. */
const VALUE = 'v'.repeat(60_000);
const SOON = { timeout: 60_000 };

/** Adds about `mebibytes` to a shard, one key after the other. */
async function fill(store: Store, shard: number, mebibytes: number, name = ''): Promise<void> {
  for (let n = 0; n < mebibytes * 16; n++) await store.set(`${tagOf(shard)}${name}${n}`, VALUE);
}

const budgetOf = async (store: Store) => (await store.metrics()).keyspace?.largestShard?.budgetBytes;
const keysOf = async (store: Store, shard: number) => (await store.keys(`${tagOf(shard)}*`)).length;

function clientOf(store: Store) {
  const client = createRedis(store);
  onTestFinished(() => client.disconnect());
  return client;
}

test('a shard evicts at its share of the limit, which grows as members are added', async () => {
  const limit = { maxMemory: 6 * MIB, maxMemoryPolicy: 'allkeys-lru' } as const;
  await using cluster = await openPartialMode({
    names: ['a', 'b'],
    copies: 1,
    ...limit,
    timeoutMs: 60_000,
    localKeys: [1, 2, 3].map((shard) => tagOf(shard)),
  });
  const a = cluster.store('a');
  // One member has shard 0 and two others. Through `localKeys`, both processes have all four, and exceed the limit together.
  expect(await budgetOf(a)).toBe(2 * MIB);
  for (const shard of [0, 1, 2]) await fill(a, shard, 1.5);
  await fill(a, 3, 3);
  expect((await a.metrics()).keyspace?.memoryBytes).toBeGreaterThan(limit.maxMemory);
  expect(await Promise.all([0, 1, 2].map((shard) => keysOf(a, shard)))).toEqual([24, 24, 24]);
  const kept = await keysOf(a, 3);
  expect(kept).toBeGreaterThan(24);
  expect(kept).toBeLessThan(34);
  const advice = await clientOf(a).call('MEMORY', 'DOCTOR');
  expect(advice).toContain('The limit of 6.00M is near or reached');
  expect(advice).not.toContain('A shard is near');

  await startSpare(cluster, 'c');
  await a.members.add('c');
  for (const store of cluster.stores) await expect.poll(() => budgetOf(store), SOON).toBe(3 * MIB);
  await fill(a, 3, 0.5, 'more');
  expect(await Promise.all([0, 1, 2, 3].map((shard) => keysOf(a, shard)))).toEqual([24, 24, 24, kept + 8]);
});

test('a full shard refuses writes with the reason, and keeps a member from being removed', async () => {
  await using cluster = await openPartialMode({
    names: ['a', 'b', 'c'],
    copies: 1,
    maxMemory: 6 * MIB,
    timeoutMs: 60_000,
  });
  await using nonHost = await openNonHost(cluster);
  const first = await cluster.leader(0);
  // The leader of shard 0 must learn the size of this shard from a report.
  const held = await heldShards(first);
  const shard = [1, 2, 3].find((other) => !held.includes(other)) ?? 0;
  const owner = await cluster.leader(shard);
  const refusal = await failure(() => fill(nonHost, shard, 4));
  expect(refusal).toMatchObject({ code: 'OOM', message: expect.stringContaining('its share of the limit') });
  await nonHost.set(tagOf(0), VALUE);
  const keys = await keysOf(nonHost, shard);
  expect(keys).toBeGreaterThan(40);

  const info = await clientOf(owner).info('memory');
  expect(info).toContain(`maxmemory:${6 * MIB}\r`);
  expect(info).toContain(`maxmemory_per_shard:${3 * MIB}\r`);
  expect(Number(/used_memory_largest_shard:(\d+)/.exec(info)?.[1])).toBeGreaterThan(2.9 * MIB);
  expect(await clientOf(owner).call('MEMORY', 'DOCTOR')).toContain('A shard is near or at 3.00M');
  expect(formatPrometheus(await owner.metrics())).toMatch(/holdfast_shard_limit_bytes\{.*\} 3145728/);

  for (const store of cluster.stores)
    await expect
      .poll(async () => (await store.status()).shards[shard]?.usedBytes, SOON)
      .toBeGreaterThan(2.9 * MIB);
  const { message } = await failure(() => nonHost.members.remove(owner.name));
  expect(message).toMatch(`shard ${shard} uses 3`);
  expect(message).toMatch(`could only use ${2 * MIB} after this change`);

  await clientOf(nonHost).config('SET', 'maxmemory', '12mb');
  await nonHost.members.remove(owner.name);
  await expect.poll(() => budgetOf(nonHost), SOON).toBe(4 * MIB);
  // The new host has received the changed limit with the shard.
  await fill(nonHost, shard, 0.5, 'more');
  expect(await keysOf(nonHost, shard)).toBe(keys + 8);
  expect((await failure(() => fill(nonHost, shard, 1, 'too many'))).code).toBe('OOM');
});

test('a member added before it starts receives only the shards that fit', async () => {
  const options = { copies: 2, zone: 'east', maxMemory: 6 * MIB, timeoutMs: 60_000 };
  await using cluster = await openPartialMode({ names: ['a', 'b', 'c'], ...options });
  const a = cluster.store('a');
  await fill(a, 1, 1.75);
  for (const store of cluster.stores)
    await expect
      .poll(async () => (await store.status()).shards[1]?.usedBytes, SOON)
      .toBeGreaterThan(1.6 * MIB);
  const address = await freeAddress();
  const adding = a.members.add('d', address);
  await expect.poll(async () => (await a.members.list()).map(({ name }) => name), SOON).toContain('d');
  // As the only member of its zone, it should hold all shards.
  const d = await cluster.start('d', { peers: { ...cluster.options('d').peers, d: address }, zone: 'west' });
  await expect.poll(() => heldShards(d), SOON).toHaveLength(3);
  await expect
    .poll(async () => (await a.status()).placement?.moves, SOON)
    .toMatchObject([{ to: 'd', isRunning: false }]);
  expect(await budgetOf(a)).toBe(2 * MIB);
  await a.set(tagOf(1), VALUE);

  await clientOf(a).config('SET', 'maxmemory', '12mb');
  await adding;
  await expect.poll(() => heldShards(d), SOON).toEqual([0, 1, 2, 3]);
});
