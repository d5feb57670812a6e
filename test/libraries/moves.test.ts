/** The cluster clients of ioredis, node-redis and redis-py follow the moves of shards under load, without an error. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { socketOptions } from 'holdfast/node-redis';
import { Cluster } from 'ioredis';
import { createClient, createCluster } from 'redis';
import { expect, onTestFinished, test, vi } from 'vitest';
import { has, PYTHONPATH } from '../support/capabilities.ts';
import { portsKnown } from '../support/discovery.ts';
import { heldShards, openPartialMode, startSpare, tagOf } from '../support/partial.ts';

const LONG = { timeout: 60_000, interval: 20 };
const keysOf = (client: string): string[] => [0, 1, 2, 3].map((shard) => `${tagOf(shard)}${client}`);

/** A client that increments a counter in each shard, and checks each reply. It ends at its first error. */
interface Load {
  rounds: number;
  error?: unknown;
  stop(): Promise<unknown>;
}

interface Counting {
  incr(key: string): Promise<number>;
  get(key: string): Promise<unknown>;
}

function count(client: Counting, name: string): Load {
  let isDone = false;
  const step = async (key: string): Promise<void> => {
    expect([await client.incr(key), await client.get(key)]).toEqual([
      load.rounds + 1,
      String(load.rounds + 1),
    ]);
  };
  const run = async (): Promise<void> => {
    for (; !isDone; load.rounds++) await Promise.all(keysOf(name).map(step));
  };
  const stop = (): Promise<void> => {
    isDone = true;
    return running;
  };
  const load: Load = { rounds: 0, stop };
  const running = run().catch((error) => {
    load.error = new Error(`${name} has failed`, { cause: error });
  });
  return load;
}

function countInPython(port: number): Load {
  const child = spawn('python3', [join(import.meta.dirname, 'moves.py'), String(port), ...keysOf('py')], {
    env: { ...process.env, PYTHONPATH },
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  const ended = once(child, 'exit').then(([code]) => {
    if (code !== 0) load.error = new Error('redis-py has failed');
  });
  const stop = (): Promise<void> => {
    child.stdin.end('\n');
    return ended;
  };
  const load: Load = { rounds: 0, stop };
  createInterface(child.stdout).on('line', () => load.rounds++);
  return load;
}

/** Waits until each client has completed further rounds. */
async function expectProgress(loads: readonly Load[]): Promise<void> {
  const goals = loads.map(({ rounds }) => rounds + 5);
  await vi.waitUntil(() => loads.every(({ rounds, error }, at) => error || rounds >= (goals[at] ?? 0)), LONG);
  for (const { error } of loads) if (error !== undefined) throw error;
}

test.runIf(has('redis-py'))(
  'cluster clients follow an added member, and the removal of their first node',
  {
    timeout: 180_000,
  },
  async () => {
    const options = { copies: 2, timeoutMs: 60_000, resp: { port: 0, cluster: true } };
    await using cluster = await openPartialMode({ names: ['a', 'b'], ...options });
    await portsKnown(() => cluster.stores.map((store) => store.status()), 2);
    const [a, b] = [cluster.store('a'), cluster.store('b')];
    const seed = { host: '127.0.0.1', port: a.respAddress?.port ?? 0 };
    const ioredis = (scaleReads: 'master' | 'slave'): Load => {
      const client = new Cluster([seed], { scaleReads, slotsRefreshTimeout: LONG.timeout }).on(
        'error',
        () => {},
      );
      onTestFinished(() => client.disconnect());
      return count(client, `ioredis-${scaleReads}`);
    };
    const nodeRedis = createCluster({ rootNodes: [{ socket: seed }] }).on('error', () => {});
    await nodeRedis.connect();
    onTestFinished(() => nodeRedis.destroy());
    const loads = [ioredis('master'), ioredis('slave'), count(nodeRedis, 'node-redis')];
    const inProcess = await createClient({ socket: socketOptions(b) }).connect();
    onTestFinished(() => inProcess.destroy());
    loads.push(count(inProcess, 'in-process'));
    loads.push(countInPython(seed.port));
    await expectProgress(loads);

    const c = await startSpare(cluster, 'c');
    await b.members.add('c');
    await vi.waitFor(async () => expect(await heldShards(c)).toHaveLength(3), LONG);
    await expectProgress(loads);

    await b.members.remove('a');
    await vi.waitFor(async () => expect(await heldShards(a)).toEqual([0]), LONG);
    await expectProgress(loads);
    await cluster.stop('a');
    await expectProgress(loads);
    await Promise.all(loads.map((load) => load.stop()));
    expect(loads.flatMap(({ error }) => error ?? [])).toEqual([]);
    expect(nodeRedis.masters.map(({ port }) => port)).not.toContain(seed.port);
  },
);
