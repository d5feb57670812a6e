/** `holdfast recover`: one peer survives the loss of a majority. */
import { cpSync, rmSync } from 'node:fs';
import { expect, test } from 'vitest';
import { recoverCluster } from '../../src/cluster/recover.js';
import { run } from '../cli/run-cli.js';
import { TestCluster } from '../support/cluster.js';

const TIMEOUT = { timeout: 60_000 };

test('a surviving peer becomes a new cluster, which the others join', TIMEOUT, async () => {
  await using cluster = await TestCluster.open({ durable: true, shards: 2 });
  await Promise.all(['k1', 'k2', 'k3'].map((key) => cluster.store('b').set(key, key)));
  await cluster.settled();
  await Promise.all(cluster.names.map((name) => cluster.stop(name)));
  const previous = `${cluster.dir('b')}-previous`;
  cpSync(cluster.dir('b'), previous, { recursive: true });
  for (const name of ['b', 'c']) rmSync(cluster.dir(name), { recursive: true });

  const recovered = { dir: cluster.dir('a'), name: 'a', secret: undefined, timeoutMs: 2_000 };
  expect(await recoverCluster(recovered)).toMatchObject([{ shard: 0 }, { shard: 1 }]);
  const a = await cluster.start('a');
  expect(await Promise.all(['k1', 'k2', 'k3'].map((key) => a.get(key)))).toEqual(['k1', 'k2', 'k3']);
  await a.set('k1', 'changed');

  await cluster.start('b');
  await cluster.start('c');
  while (!(await a.safeToStop())) await new Promise((resolve) => setTimeout(resolve, 20));
  await cluster.stop('a');
  expect(await cluster.store('b').get('k1')).toBe('changed');

  // The previous data of b belongs to the previous cluster.
  await cluster.start('a');
  await cluster.stop('b');
  rmSync(cluster.dir('b'), { recursive: true });
  cpSync(previous, cluster.dir('b'), { recursive: true });
  await expect(cluster.start('b', { openTimeoutMs: 5_000 })).rejects.toMatchObject({
    code: 'NO_QUORUM',
    message: expect.stringContaining('another cluster'),
  });
});

test('is refused while a majority can work, and changes nothing', TIMEOUT, async () => {
  await using cluster = await TestCluster.open({ durable: true });
  await cluster.stop('a');
  const options = { dir: cluster.dir('a'), name: 'a', secret: undefined, timeoutMs: 5_000 };
  await expect(recoverCluster(options)).rejects.toMatchObject({
    code: 'ERR',
    message: expect.stringContaining('b, c can be reached'),
  });
  await cluster.start('a');
  await cluster.store('a').set('k', 'v');
});

test('a backup becomes a new cluster when no peer is left', TIMEOUT, async () => {
  await using cluster = await TestCluster.open({ durable: true, shards: 2 });
  const backup = `${cluster.dir('a')}.rdb`;
  await Promise.all(['k1', 'k2', 'k3'].map((key) => cluster.store('b').set(key, key)));
  await cluster.store('b').save(backup);
  const peers = cluster.names.map((name) => `${name}=${cluster.address(name)}`).join();
  const recover = () =>
    run(['recover', cluster.dir('a'), '--name', 'a', '--backup', backup, '--peers', peers, '--shards', '2']);
  const destroy = async (name: string) => {
    await cluster.stop(name);
    rmSync(cluster.dir(name), { recursive: true });
  };
  await destroy('a');
  expect(await recover()).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining('b, c can be reached'),
  });
  await Promise.all(['b', 'c'].map(destroy));
  expect(await recover()).toMatchObject({ exitCode: 0, stdout: expect.stringContaining('Loaded 3 keys') });
  expect(await recover()).toMatchObject({ exitCode: 1, stderr: expect.stringContaining('contains a store') });

  await cluster.start('a');
  const waitSafe = ['status', '--peer', cluster.address('a'), '--wait-safe'];
  expect(await run([...waitSafe, '0'])).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining('cannot stop'),
  });
  const [safe] = await Promise.all([run(waitSafe), cluster.start('b'), cluster.start('c')]);
  expect(safe.exitCode).toBe(0);
  await cluster.stop('a');
  expect(await cluster.store('c').dbsize()).toBe(3);
});
