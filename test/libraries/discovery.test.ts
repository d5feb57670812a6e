/** node-redis and redis-py follow a failover as Sentinel clients and as cluster clients. */
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { createCluster, createSentinel } from 'redis';
import { expect, onTestFinished, test, vi } from 'vitest';
import { has, PYTHONPATH } from '../support/capabilities.ts';
import { nodesOf, PATIENT } from '../support/discovery.ts';
import { ProcessCluster } from '../support/processes.ts';

vi.setConfig({ testTimeout: 90_000 });

const KEYS = Array.from({ length: 40 }, (_, n) => `key:${n}`);

/** Starts `discovery.py`. The returned function lets it continue after the failover. */
async function startPython(mode: string, nodes: readonly { port: number }[]): Promise<() => Promise<void>> {
  const args = [join(import.meta.dirname, 'discovery.py'), mode, ...nodes.map(({ port }) => String(port))];
  const child = spawn('python3', args, {
    env: { ...process.env, PYTHONPATH },
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  expect((await lines.next()).value).toBe('ready');
  return async () => {
    child.stdin.end('\n');
    expect((await lines.next()).value).toBe('[80, 80]');
  };
}

test.runIf(has('redis-py'))('Sentinel clients follow a transfer, and SIGKILL of the leader', async () => {
  await using cluster = await ProcessCluster.open({ shards: 2, durable: false, resp: { port: 0 } });
  const nodes = await nodesOf(cluster);
  const sentinelRootNodes = nodes.map(({ host, port }) => ({ host, port }));
  const client = createSentinel({ name: 'mymaster', sentinelRootNodes }).on('error', () => {});
  await client.connect();
  onTestFinished(() => client.destroy());
  const servingPeer = async () => /holdfast_peer:(\w+)/.exec(await client.info('server'))?.[1] ?? '';
  expect(await servingPeer()).toBe(nodes[0].name);
  await expect
    .poll(() => client.sendCommand(false, ['SENTINEL', 'FAILOVER', 'mymaster']), PATIENT)
    .toBe('OK');
  await expect.poll(servingPeer, PATIENT).not.toBe(nodes[0].name);

  const finishPython = await startPython('sentinel', nodes);
  await client.set('before', 1);
  await cluster.peer(await servingPeer()).kill();
  await client.set('after', 2);
  expect([await client.get('before'), await client.get('after')]).toEqual(['1', '2']);
  expect(await client.info('replication')).toContain('role:master');
  await finishPython();
});

test.runIf(has('redis-py'))('cluster clients follow the shards after SIGKILL of a leader', async () => {
  await using cluster = await ProcessCluster.open({
    shards: 4,
    durable: false,
    resp: { port: 0, cluster: true },
  });
  const nodes = await nodesOf(cluster);
  const rootNodes = nodes.map(({ host, port }) => ({ socket: { host, port } }));
  const client = createCluster({ rootNodes }).on('error', () => {});
  await client.connect();
  onTestFinished(() => client.destroy());
  const finishPython = await startPython('cluster', nodes);
  await Promise.all(KEYS.map((key) => client.set(key, key)));

  await cluster.peer(nodes[0].name).kill();
  // node-redis repeats no command that it has sent on a lost connection.
  const read = () => Promise.all(KEYS.map((key) => client.withCommandOptions({ timeout: 500 }).get(key)));
  await expect.poll(read, PATIENT).toEqual(KEYS);
  expect(await Promise.all(KEYS.map((key) => client.del(key)))).toEqual(KEYS.map(() => 1));
  await finishPython();
});
