/** BullMQ workers in several processes. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Queue } from 'bullmq';
import { type OpenOptions, open } from 'holdfast';
import { redisOptions } from 'holdfast/ioredis';
import { expect, onTestFinished, test, vi } from 'vitest';
import { freePeers, temporaryDirectory } from '../support/cluster.ts';
import { ROOT } from '../support/markdown.ts';
import { kill } from '../support/program.ts';
import { Script } from '../support/script.ts';
import { diffsOf } from '../system/deploy/guide.ts';

vi.setConfig({ testTimeout: 60_000 });

type Peer = Script<{
  open(options: OpenOptions): void;
  work(concurrency: number): void;
  workers(): number;
}>;

async function startPeer(options: OpenOptions): Promise<Peer> {
  const peer: Peer = new Script(new URL('./outage-peer.mjs', import.meta.url));
  onTestFinished(() => peer.stop());
  await peer.call('open', options);
  return peer;
}

test('getWorkers() finds the workers of all processes of a directory', async () => {
  const { path: dir, remove } = temporaryDirectory();
  onTestFinished(remove);
  const peers = await Promise.all([startPeer({ dir }), startPeer({ dir }), startPeer({ dir })]);
  for (const peer of peers) await peer.call('work', 1);
  await expect.poll(() => Promise.all(peers.map((peer) => peer.call('workers')))).toEqual([3, 3, 3]);
});

/** Starts the worker of `examples/compose` with the guide's `redis.cjs` and further options. */
function startExampleWorker(cwd: string, options: OpenOptions) {
  const connection = (diffsOf('start/drop-redis.md').get('redis.cjs')?.after ?? '')
    .replace("'holdfast'", `'${ROOT}dist/index.js'`)
    .replaceAll(/'holdfast\/([\w-]+)'/g, `'${ROOT}dist/entries/$1.js'`)
    .replace('logger: console', `...${JSON.stringify(options)}`);
  writeFileSync(join(cwd, 'redis.cjs'), connection);
  for (const name of ['worker.cjs', 'shutdown.cjs'])
    copyFileSync(join(ROOT, 'examples/compose', name), join(cwd, name));
  const env = { ...process.env, NODE_PATH: join(import.meta.dirname, 'node_modules') };
  const worker = spawn(process.execPath, ['worker.cjs'], { cwd, env, stdio: 'inherit' });
  onTestFinished(() => kill(worker));
  return worker;
}

test('the example worker exits on SIGTERM after the other peers have stopped', async () => {
  const { path, remove } = temporaryDirectory();
  onTestFinished(remove);
  const peers = await freePeers(['a', 'b', 'c']);
  const optionsOf = (name: string) => ({ name, peers, dir: join(path, name), closeTimeoutMs: 500 });
  const worker = startExampleWorker(path, optionsOf('a'));
  const [b, c] = await Promise.all([open(optionsOf('b')), open(optionsOf('c'))]);
  const queue = new Queue('mail', { connection: redisOptions(b) });
  await queue.addBulk(Array.from({ length: 2_000 }, () => ({ name: 'welcome', data: {} })));
  await expect.poll(() => b.scard('sent')).toBeGreaterThan(0);
  await queue.close();
  await Promise.all([b.close(), c.close()]);

  worker.kill('SIGTERM');
  expect(await once(worker, 'exit')).toEqual([0, null]);
});
