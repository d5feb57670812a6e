/** The `failFast` option. Without it, the rejected calls would outlast the tests. */
import { open } from 'holdfast';
import { expect, test } from 'vitest';
import { TestCluster } from '../../support/cluster.ts';
import { ProcessCluster } from '../../support/processes.ts';

const options = { failFast: true, timeoutMs: 600_000 };

test('an isolated peer rejects calls without applying them until a majority is back', async () => {
  await using cluster = await TestCluster.open({ ...options, durable: true });
  const store = cluster.store('c');
  await store.incr('n');
  await cluster.stop('a');
  await cluster.stop('b');
  await expect.poll(() => store.get('n').catch(({ code }) => code), { timeout: 10_000 }).toBe('NO_QUORUM');
  await expect(store.incr('n')).rejects.toMatchObject({ code: 'NO_QUORUM', mayTakeEffect: false });
  await cluster.start('a');
  expect(await store.incr('n')).toBe(2);
});

test('a write that was sent before the others fell silent may take effect', async () => {
  await using cluster = await ProcessCluster.open({ ...options, durable: false });
  const name = await cluster.leader('a');
  for (const other of cluster.names) if (other !== name) cluster.peer(other).signal('SIGSTOP');
  const write = () => cluster.peer(name).ask('call', 'INCR', 'n');
  await expect(write()).rejects.toThrow(/no majority.*may still take effect/);
  await expect(write()).rejects.toThrow(/no majority.*will not take effect/);
});

test('calls wait during a failover', async () => {
  await using cluster = await ProcessCluster.open({ ...options, durable: false });
  const name = await cluster.leader('a');
  await cluster.peer(name).kill();
  const survivors = cluster.names.filter((other) => other !== name);
  const counts = await Promise.all(survivors.map((other) => cluster.peer(other).ask('call', 'INCR', 'n')));
  expect(counts.sort()).toEqual([1, 2]);
});

test('failFast is a boolean', async () => {
  await expect(async () => open({ failFast: 1 as never })).rejects.toThrow('failFast must be true or false');
});
