/** Light clients of a cluster. */
import { open } from 'holdfast';
import { expect, test } from 'vitest';
import { TestCluster } from '../../support/cluster.ts';

test('each write takes effect exactly once during a rolling restart', async () => {
  await using cluster = await TestCluster.open({ durable: true, resp: { port: 0 } });
  const connect = cluster.stores.map(({ respAddress }) => `127.0.0.1:${respAddress?.port}`);
  await using store = await open({ connect });
  let isStopped = false;
  const lanes = Array.from({ length: 10 }, async (_, lane) => {
    const pushed: string[] = [];
    for (let i = 0; !isStopped; i++) {
      await store.rpush('list', `${lane}:${i}`);
      pushed.push(`${lane}:${i}`);
    }
    return pushed;
  });
  for (const name of ['a', 'b']) {
    await cluster.stop(name);
    await cluster.start(name);
  }
  isStopped = true;
  const pushed = (await Promise.all(lanes)).flat();
  expect((await store.lrange('list', 0, -1)).sort()).toEqual(pushed.sort());
});
