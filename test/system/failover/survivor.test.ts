/** The procedures of docs/operations/recovery.md for a cluster without directories, after two of its three processes were killed. */
import { join } from 'node:path';
import { Keyspace } from 'holdfast';
import { expect, test, vi } from 'vitest';
import { run } from '../../cli/run-cli.ts';
import { temporaryDirectory } from '../../support/cluster.ts';
import { ProcessCluster } from '../../support/processes.ts';

vi.setConfig({ testTimeout: 90_000 });

async function withOnlyA(): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.open({ durable: false, shards: 3, failFast: true, resp: { port: 0 } });
  await cluster.peer('a').ask('call', 'SET', 'k', 'kept');
  await cluster.peer('a').ask('call', 'SCRIPT', 'LOAD', 'return 1');
  await Promise.all(['b', 'c'].map((name) => cluster.peer(name).kill()));
  return cluster;
}

test('the survivor is saved with --stale, and continues as a new cluster without stopping', async () => {
  await using cluster = await withOnlyA();
  using dir = temporaryDirectory();
  const [address, path] = [cluster.address('a'), join(dir.path, 'data.rdb')];
  const save = ['rdb', 'save', path, '--from', await cluster.respAddress('a')];
  expect((await run(save)).stderr).toMatch(/NO_QUORUM.*--stale/s);
  const { stdout, stderr } = await run([...save, '--stale']);
  expect(stdout, stderr).toMatch(/maximum age\W+\d+\.\d s/);
  using keyspace = new Keyspace();
  await keyspace.load(path);
  expect(keyspace.get('k')).toBe('kept');

  const waiting = Promise.all(['b', 'c'].map((name) => cluster.start(name)));
  expect((await run(['recover', '--peer', address])).stdout).toContain('a is the only voter');
  await waiting;
  await cluster.peer('a').kill();
  const b = cluster.peer('b');
  expect(await b.ask('call', 'GET', 'k')).toBe('kept');
  expect(await b.ask('call', 'EVALSHA', 'e0e1f9fabfc9d4800c877a703b823ac0578ff8db', '0')).toBe(1);
});

test('processes that have met the survivor bootstrap a new cluster after its unsafe close', async () => {
  await using cluster = await withOnlyA();
  const a = cluster.peer('a');
  const waiting = Promise.all(['b', 'c'].map((name) => cluster.start(name)));
  const running = async () =>
    (await a.ask<{ peers: { isConnected: boolean }[] }>('status')).peers.filter(
      ({ isConnected }) => isConnected,
    );
  await expect.poll(running, { timeout: 30_000 }).toHaveLength(3);
  await a.ask('close');
  expect(await a.ask('unsafeCloses')).toEqual([
    expect.stringContaining('no majority of the voters is connected'),
  ]);
  await a.kill();
  await Promise.all([waiting, cluster.start('a')]);
  expect(await cluster.peer('b').ask('call', 'INCR', 'k')).toBe(1);
});
