import { cpSync, linkSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Store } from 'holdfast';
import { describe, expect, it, vi } from 'vitest';
import { temporaryDirectory } from '../../support/cluster.ts';
import { IS_LONG } from '../../support/effort.ts';
import {
  blockDrafts,
  borrowAndDrop,
  heldShards,
  openNonHost,
  openPartialMode,
  startSpare,
  tagOf,
} from '../../support/partial.ts';

const TAGS = [0, 1, 2, 3].map((shard) => tagOf(shard));
const LONG = { timeout: 30_000, interval: 50 };

/** Increments a counter in each shard until the returned function is called, which checks all counters. */
function keepCounting(store: Store): () => Promise<void> {
  let isDone = false;
  const counting = Promise.all(
    TAGS.map(async (tag) => {
      for (let count = 1; !isDone; count++) {
        expect(await store.incr(`${tag}n`)).toBe(count);
        expect(await store.get(`${tag}n`)).toBe(String(count));
      }
    }),
  );
  counting.catch(() => {});
  return async () => {
    isDone = true;
    await counting;
  };
}

const copiesOf = async (store: Store) =>
  (await store.status()).shards.map(({ voters = [] }) => voters.toSorted().join(''));

function bytesIn(dir: string): number {
  const files = readdirSync(dir, { recursive: true, encoding: 'utf8' }).filter((name) =>
    name.endsWith('.state'),
  );
  return files.reduce(
    (sum, name) => sum + (statSync(join(dir, name), { throwIfNoEntry: false })?.size ?? 0),
    0,
  );
}

/** Returns the names of the files in `dir` that contain `text`. Throws if one is removed meanwhile. */
function filesWith(dir: string, text: string): string[] {
  return readdirSync(dir).filter((name) => readFileSync(join(dir, name)).includes(text));
}

describe('a cluster with moving shards', { timeout: 120_000 }, () => {
  it('grows and shrinks under load', async () => {
    await using cluster = await openPartialMode({ names: ['a', 'b'], copies: 2, timeoutMs: 60_000 });
    const [a, b] = [cluster.store('a'), cluster.store('b')];
    const check = keepCounting(a);
    const c = await startSpare(cluster, 'c');
    expect(await heldShards(c)).toEqual([0]);
    await a.members.add('c');
    await vi.waitFor(async () => {
      for (const store of [a, b, c]) expect(await heldShards(store)).toHaveLength(3);
    }, LONG);
    expect((await a.status()).placement?.moves).toEqual([]);
    await b.members.remove('c');
    expect(await heldShards(a)).toEqual([0, 1, 2, 3]);
    await vi.waitFor(async () => expect(await heldShards(c)).toEqual([0]), LONG);
    await cluster.stop('c');
    await check();
  });

  it.runIf(IS_LONG)(
    'deletes the files of a shard that moved away, and takes it back after a restart',
    async () => {
      await using cluster = await openPartialMode({
        names: ['a', 'b'],
        copies: 2,
        timeoutMs: 60_000,
        snapshotLogBytes: 1024 * 1024,
      });
      const values = TAGS.map(() => Buffer.from(crypto.getRandomValues(new Uint8Array(60_000))));
      for (const [shard, tag] of TAGS.entries())
        for (let n = 0; n < 20 * Math.sign(shard); n++)
          await cluster.store('a').set(`${tag}${n}`, values[shard] as Buffer);
      await vi.waitFor(() => expect(bytesIn(cluster.dir('b'))).toBeGreaterThan(2_000_000), LONG);
      await cluster.store('a').members.remove('b');
      await vi.waitFor(() => expect(bytesIn(cluster.dir('b'))).toBeLessThan(50_000), LONG);
      await cluster.stop('b');
      const b = await cluster.start('b');
      await b.members.add('b');
      await b.members.remove('a');
      await cluster.stop('a');
      expect((await b.bytes.get(`${TAGS[3]}19`))?.equals(values[3] as Buffer)).toBe(true);
    },
  );

  it("leaves none of a shard's values in its previous host's files, even after a crash", async () => {
    using before = temporaryDirectory();
    await using cluster = await openPartialMode({
      names: ['a', 'b'],
      shards: 2,
      copies: 2,
      timeoutMs: 60_000,
    });
    const dir = join(cluster.dir('b'), 'shard-1');
    await cluster.store('a').set(tagOf(1, 2), 'a secret');
    await vi.waitFor(() => expect(filesWith(dir, 'a secret')).toHaveLength(1), LONG);
    const [segment = ''] = filesWith(dir, 'a secret');
    // The link keeps the segment with all later writes.
    linkSync(join(dir, segment), join(before.path, segment));
    await cluster.store('a').members.remove('b');
    await vi.waitFor(() => expect(filesWith(dir, 'a secret')).toEqual([]), LONG);

    // The state after a crash before the removal of the older files.
    await cluster.stop('b');
    cpSync(before.path, dir, { recursive: true });
    writeFileSync(join(dir, 'snapshot-1-1.state'), 'a secret');
    await cluster.start('b');
    await vi.waitFor(() => expect(filesWith(dir, 'a secret')).toEqual([]), LONG);
  });

  it('moves nothing when peers restart', async () => {
    await using cluster = await openPartialMode();
    await using nonHost = await openNonHost(cluster);
    const check = keepCounting(nonHost);
    await vi.waitFor(async () => expect(await copiesOf(nonHost)).toHaveLength(4));
    const before = await copiesOf(nonHost);
    for (const name of cluster.names) {
      await cluster.stop(name);
      await cluster.start(name);
    }
    await check();
    await vi.waitFor(async () => expect(await copiesOf(nonHost)).toEqual(before), LONG);
  });

  it.runIf(IS_LONG)(
    'reports why a move is stuck, and does not open its emptied source until the move is done',
    async () => {
      await using cluster = await openPartialMode({
        names: ['a', 'b', 'c'],
        shards: 2,
        timeoutMs: 100_000,
        openTimeoutMs: 100_000,
        closeTimeoutMs: 100,
        on: { unsafeClose: () => {} },
      });
      const [a, d] = [cluster.store('a'), await startSpare(cluster, 'd')];
      await borrowAndDrop(d);
      const before = await a.status();
      const unblocks = ['a', 'b', 'c'].map((name) => blockDrafts(cluster.dir(name), before));
      const replacing = a.members.replace('c', 'd');
      replacing.catch(() => {});
      const stuck = { from: 'c', to: 'd', failure: expect.stringContaining('cannot take a snapshot') };
      await vi.waitFor(async () => expect((await a.status()).placement?.moves).toMatchObject([stuck]), LONG);

      // A deployment would stop `a` or `b` as soon as `c` is open, and the shard would then have one voter of three.
      await cluster.stop('c');
      rmSync(cluster.dir('c'), { recursive: true });
      const waiting = ({ reason }: { reason: string }) => {
        if (
          /^shard 1 has lost one of its copies.* until d has a new one\. .*cannot take a snapshot/.test(
            reason,
          )
        )
          for (const unblock of unblocks) unblock();
      };
      await cluster.start('c', { on: { waiting, unsafeClose: () => {} } });
      expect((await copiesOf(await cluster.leader(1)))[1]).toBe('abd');
      await replacing;
    },
  );

  it('fails only the keys of a shard without a majority, and names its members', async () => {
    await using cluster = await openPartialMode({
      names: ['a', 'b', 'c'],
      copies: 1,
      timeoutMs: 2_000,
    });
    const [a, shard] = [cluster.store('a'), (await heldShards(cluster.store('c')))[1] as number];
    await cluster.stop('c');
    const error = { code: 'NO_QUORUM', message: expect.stringContaining(`shard ${shard} (on c)`) };
    const failing = [a.get(tagOf(shard)), a.set(tagOf(shard), 1)];
    await Promise.all(failing.map((call) => expect(call).rejects.toMatchObject(error)));
    for (const tag of TAGS) if (tag !== tagOf(shard)) expect(await a.incr(tag)).toBe(1);
  });

  it("adds and removes a member while another member's shard has no majority", async () => {
    await using cluster = await openPartialMode({ copies: 1, timeoutMs: 60_000 });
    const hosts = await copiesOf(cluster.store('a'));
    const [lost, leaving, staying] = hosts.slice(1) as [string, string, string];
    const store = cluster.store(staying);
    await store.set(tagOf(2), 'kept');
    await cluster.stop(lost);
    await store.members.remove(leaving);
    await store.members.add(leaving);
    expect(await store.get(tagOf(2))).toBe('kept');
  });
});
