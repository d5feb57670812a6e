import type { Store } from 'holdfast';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { TestCluster } from '../../support/cluster.ts';
import { heldShards, openNonHost, openPartialMode, tagOf } from '../../support/partial.ts';

describe('calls to a shard that the process does not host', () => {
  let cluster: TestCluster;
  let nonHost: Store;
  const tag = tagOf(2);

  beforeAll(async () => {
    cluster = await openPartialMode();
    nonHost = await openNonHost(cluster);
  });
  afterAll(async () => {
    await nonHost.close();
    await cluster[Symbol.asyncDispose]();
  });

  it('keeps each shard on as many members as `copies` requires', async () => {
    const held = (await Promise.all(cluster.stores.map(heldShards))).flat();
    expect([0, 1, 2, 3].map((shard) => held.filter((other) => other === shard).length)).toEqual([4, 3, 3, 3]);
    expect(await heldShards(nonHost)).toEqual([0]);
  });

  it('reads the writes of all processes', async () => {
    for (const [n, writer] of [nonHost, ...cluster.stores].entries()) {
      expect(await writer.incr(`${tag}n`)).toBe(n + 1);
      for (const reader of [nonHost, ...cluster.stores])
        expect(await reader.get(`${tag}n`)).toBe(String(n + 1));
    }
  });

  it('runs transactions and scripts', async () => {
    expect(await nonHost.multi().set(`${tag}a`, 1).incr(`${tag}a`).get(`${tag}a`).exec()).toEqual([
      true,
      2,
      '2',
    ]);
    expect(await nonHost.call('EVAL', "return redis.call('INCR', KEYS[1])", 1, `${tag}a`)).toBe(3);
    expect(await nonHost.call('EVAL_RO', "return redis.call('GET', KEYS[1])", 1, `${tag}a`)).toBe('3');
    await expect(nonHost.lpop(`${tag}a`)).rejects.toMatchObject({ code: 'WRONGTYPE' });
    await expect(nonHost.llen(`${tag}a`)).rejects.toMatchObject({ code: 'WRONGTYPE' });
  });

  it('returns replies that exceed a frame, and the size that a session caches', async () => {
    const value = Buffer.alloc(12_000_000, 'holdfast');
    await nonHost.set(`${tag}big`, value);
    const copies = await Promise.all([1, 2, 3].map(() => nonHost.bytes.get(`${tag}big`)));
    expect(copies.map((copy) => copy?.equals(value))).toEqual([true, true, true]);
    expect((await nonHost.bytes.getdel(`${tag}big`))?.equals(value)).toBe(true);
  });

  it("resolves $ before the caller's next write, even while other reads are waiting", async () => {
    await nonHost.rpush(`${tag}list`, Array.from({ length: 2_000 }, String));
    const slowReads = Array.from({ length: 300 }, () => nonHost.lrange(`${tag}list`, 0, -1));
    const read = nonHost.xreadBlocking({ [`${tag}s`]: '$' }, { timeoutMs: 5_000 });
    await Promise.all([nonHost.xadd(`${tag}s`, { f: 'v' }, { id: '5-0' }), ...slowReads]);
    expect(await read).toMatchObject([{ entries: [{ id: '5-0' }] }]);
  });

  it('applies each write once, and fails no call, during a leader change', async () => {
    let isDone = false;
    const count = async () => {
      let calls = 0;
      for (; !isDone; calls++)
        expect(await nonHost.incr(`${tag}c`)).toBeLessThanOrEqual(Number(await nonHost.get(`${tag}c`)));
      return calls;
    };
    const counting = Promise.all([count(), count(), count()]);
    for (let n = 0; n < 6; n++) await (await cluster.leader(2)).transfer(2);
    isDone = true;
    const calls = (await counting).reduce((sum, one) => sum + one);
    expect(await nonHost.get(`${tag}c`)).toBe(String(calls));
  });
});
