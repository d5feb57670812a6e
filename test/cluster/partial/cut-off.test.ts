/** A process that cannot reach the members of a shard, while the other processes can. */
import { join } from 'node:path';
import { open } from 'holdfast';
import { it } from 'vitest';
import { eventually } from '../../console/support.ts';
import { openProxy } from '../../net/proxies.ts';
import { freeAddress, temporaryDirectory } from '../../support/cluster.ts';

it('is not ready while it cannot reach a shard that other processes can use', {
  timeout: 180_000,
}, async () => {
  using dir = temporaryDirectory();
  const members = [];
  for (const name of 'ab') {
    const listen = await freeAddress();
    members.push({ name, listen, proxy: await openProxy(listen) });
  }
  const peers = Object.fromEntries(members.map(({ name, proxy }) => [name, proxy.address]));
  const options = { peers, shards: 3, copies: 1, openTimeoutMs: 120_000 };
  const stores = await Promise.all(
    members.map(({ name, listen }) => open({ ...options, name, listen, dir: join(dir.path, name) })),
  );
  // The stores must close before the proxies do, or each would wait for the other one.
  await using _ = {
    async [Symbol.asyncDispose]() {
      for (const store of stores) await store.close();
    },
  };
  await using nonHost = await open({ ...options, name: 'cut-off-guest', replica: true });
  const leader = (await nonHost.status()).shards[0]?.leader;
  const other = members.find(({ name }) => name !== leader);

  other?.proxy.block(nonHost.name);
  await eventually(() => nonHost.health.unavailableShards).toHaveLength(1);
  await eventually(() => nonHost.health.state).toBe('no quorum');
  for (const store of stores) await eventually(() => store.health.state).toBe('ready');

  other?.proxy.block('another process');
  await eventually(() => nonHost.health.state).toBe('ready');
});
