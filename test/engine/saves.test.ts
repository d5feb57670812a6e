/** A save has every acknowledged write, or fails. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Workers } from '../cluster/sharing/workers.ts';
import { repliesOf } from '../resp-server/raw-client.ts';
import { TestCluster, temporaryDirectory } from '../support/cluster.ts';

test("a standby's save has the writes that another worker has just awaited", {
  timeout: 60_000,
}, async () => {
  using dir = temporaryDirectory();
  await using workers = new Workers();
  const [active, standby] = [await workers.start(), await workers.start()];
  for (let round = 1; round <= 3; round++) {
    await active.ask('setLong', `long:${round}`, 4 << 20);
    await active.ask('call', 'SET', `short:${round}`, 'v');
    expect(await standby.ask('save', join(dir.path, 'saved.rdb'))).toMatchObject({ keys: 2 * round });
  }
});

test('without a majority, only a stale save succeeds', { timeout: 60_000 }, async () => {
  await using cluster = await TestCluster.open({ durable: true, timeoutMs: 500, resp: { port: 0 } });
  const store = cluster.store('a');
  await expect.poll(() => store.set('k', 'v').catch(() => false), { timeout: 20_000 }).toBe(true);
  await cluster.stop('b');
  await cluster.stop('c');
  await expect.poll(() => store.dbsize().catch(() => 'refused'), { timeout: 20_000 }).toBe('refused');
  const path = join(cluster.dir('a'), 'dump.rdb');
  await expect(store.save(path)).rejects.toMatchObject({
    code: expect.stringMatching(/NO_QUORUM|TIMEOUT/),
    message: expect.stringContaining('{ stale: true }'),
  });
  expect((await repliesOf(store.respAddress?.port, 'SAVE'))[0]).toMatch(/^-.*rdb save --stale/);
  expect(existsSync(path)).toBe(false);
  expect(await store.save(path, { stale: true })).toMatchObject({ keys: 1 });
});
