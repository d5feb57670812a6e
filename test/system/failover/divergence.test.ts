/** A peer whose in-memory state has diverged from the log must be detected, and only that peer may stop. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type HoldfastError, Keyspace, type Store } from 'holdfast';
import { describe, expect, test, vi } from 'vitest';
import {
  COMPARE_EVERY_ENTRIES,
  Comparisons,
  decodeDigestReport,
  encodeDigestReport,
} from '../../../dist/cluster/comparison.js';
import { native } from '../../../dist/native/addon.js';
import { loadFile } from '../../../dist/rdb/index.js';
import { shardOfSlot } from '../../../dist/requests/route.js';
import { TestCluster, temporaryDirectory } from '../../support/cluster.ts';
import { IS_LONG, variants } from '../../support/effort.ts';

describe('digest comparisons', () => {
  test('name the peer that differs from a majority', () => {
    const three = new Comparisons();
    const voters = [1, 2, 3];
    expect(three.add(1, { index: 10, digest: 'x' }, voters)).toEqual([]);
    expect(three.add(2, { index: 10, digest: 'y' }, voters)).toEqual([]);
    expect(three.add(3, { index: 10, digest: 'y' }, voters)).toEqual([1]);
    expect(three.add(1, { index: 20, digest: 'x' }, voters)).toEqual([]);
    expect(three.add(2, { index: 20, digest: 'x' }, voters)).toEqual([]);
    expect(three.add(3, { index: 20, digest: 'x' }, voters)).toEqual([]);
  });

  test('reach no verdict without a majority', () => {
    const comparisons = new Comparisons();
    comparisons.add(1, { index: 10, digest: 'x' }, [1, 2]);
    expect(comparisons.add(2, { index: 10, digest: 'y' }, [1, 2])).toEqual([]);
    // Replicas do not vote.
    for (const replica of [3, 4, 5])
      expect(comparisons.add(replica, { index: 10, digest: 'y' }, [1, 2])).toEqual([]);
  });

  test('round-trip their reports, and reject malformed ones', () => {
    const report = { index: 5, digest: 'ab', differs: false, lost: false };
    expect(decodeDigestReport(encodeDigestReport({ index: 5, digest: 'ab' }))).toEqual(report);
    expect(decodeDigestReport(encodeDigestReport({ ...report, differs: true }))).toEqual({
      ...report,
      differs: true,
    });
    expect(() => decodeDigestReport(Buffer.from('{"index":"5"}'))).toThrow('invalid index');
    expect(() => decodeDigestReport(Buffer.from('}'))).toThrow('not valid JSON');
  });
});

/** Puts nothing in the place of everything that a replica holds: what a broken invariant might have done. */
const corrupt = async (replica: number): Promise<void> => {
  using directory = temporaryDirectory();
  const { path } = directory;
  const file = join(path, 'empty.rdb');
  writeFileSync(file, Buffer.from('REDIS0010\xff\0\0\0\0\0\0\0\0', 'latin1'));
  await loadFile(file, replica);
};

describe.each(variants(['the leader'], ['a follower']))('%s with diverged state', (who) => {
  test('is faulted, and the others keep running', { timeout: 60_000 }, async () => {
    using marker = new Keyspace();
    const faults = new Map<string, HoldfastError>();
    await using cluster = await TestCluster.open();
    for (const store of cluster.stores) store.on('fault', (error) => faults.set(store.name, error));
    await Promise.all(Array.from({ length: 2_000 }, (_, i) => cluster.store('a').set(`k${i}`, 'v')));
    const leader = await cluster.leader();
    const [follower] = await cluster.followers();
    const victim = (who === 'the leader' ? leader : follower) as Store;
    const others = cluster.stores.filter((store) => store !== victim) as [Store, Store];
    await cluster.settled();
    await corrupt(marker.id + 1 + cluster.names.indexOf(victim.name));

    const deadline = Date.now() + 30_000;
    const [writer] = others;
    for (let i = 0; faults.size === 0 && i < 4 * COMPARE_EVERY_ENTRIES && Date.now() < deadline; i++) {
      await writer.set('k0', String(i));
    }
    expect([...faults.keys()]).toEqual([victim.name]);
    expect(faults.get(victim.name)).toMatchObject({
      code: 'LOST_STATE',
      message: expect.stringContaining('differ'),
    });
    await expect(victim.get('k1')).rejects.toMatchObject({ code: 'LOST_STATE' });
    expect(() => victim.local.get('k1')).toThrow(expect.objectContaining({ code: 'LOST_STATE' }));
    expect(await others[1].get('k1')).toBe('v');
    await others[1].set('k1', 'w');
    expect(await writer.get('k1')).toBe('w');
  });
});

test.runIf(IS_LONG)('a fault in one shard stops the peer in all shards', { timeout: 60_000 }, async () => {
  using marker = new Keyspace();
  const shards = 3;
  await using cluster = await TestCluster.open({ shards });
  const victim = await cluster.leader(0);
  const [other] = cluster.stores.filter((store) => store !== victim) as [Store];
  const faults: string[] = [];
  victim.on('fault', ({ code }) => faults.push(code));
  const keys = Array.from({ length: 3_000 }, (_, i) => `k${i}`);
  const keyOf = (shard: number) =>
    keys.find((key) => shardOfSlot(native.slotOf(key), shards) === shard) ?? '';
  await Promise.all(keys.map((key) => other.set(key, 'v')));
  await cluster.settled();
  // On two threads or more, the second shard is not on the thread of the first one, which the victim leads.
  await corrupt(marker.id + 1 + cluster.names.indexOf(victim.name) * shards + 1);
  for (let i = 0; faults.length === 0 && i < 4 * COMPARE_EVERY_ENTRIES; i++)
    await other.set(keyOf(1), String(i));
  expect(faults).toEqual(['LOST_STATE']);
  for (const until = Date.now() + 1_000; Date.now() < until;) {
    expect(() => victim.leased.get(keyOf(0))).toThrow(expect.objectContaining({ code: 'LOST_STATE' }));
    await sleep(5);
  }
  expect(await other.get(keyOf(0))).toBe('v');
  await expect(victim.status()).rejects.toMatchObject({ code: 'LOST_STATE' });
  await expect(victim.save('never.rdb')).rejects.toMatchObject({ code: 'LOST_STATE' });
});

test("a single member's replica repairs diverged keys at its next start", {
  timeout: 60_000,
}, async () => {
  await using cluster = await TestCluster.open({ names: ['a', 'b'] });
  const member = cluster.store('a');
  await member.members.remove('b');
  using marker = new Keyspace();
  const on = { fault: vi.fn(), repair: vi.fn() };
  const options = { replica: true, dir: cluster.dir('r'), fsync: 'everysec', on } as const;
  const replica = await cluster.start('r', options);
  await Promise.all(Array.from({ length: 2_000 }, (_, i) => replica.set(`k${i}`, 'v')));
  await corrupt(marker.id + 1);
  while (on.fault.mock.calls.length === 0) await member.incr('n');
  await cluster.stop('r');
  expect((await cluster.start('r', options)).local.dbsize()).toBe(2_001);
  expect(on.repair.mock.calls).toMatchObject([[{ message: expect.stringContaining('differ') }]]);
});
