import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { Queue } from 'bullmq';
import { expect, onTestFinished, test, vi } from 'vitest';
import { freePeers, temporaryDirectory } from '../support/cluster.ts';
import { repetitions } from '../support/effort.ts';
import { closing } from './library.ts';

const JOBS_PER_PHASE = repetitions(100, 1_000);
const WAIT = { timeout: 60_000, interval: 50 };
/** The number of jobs that a worker of `queue-peer.mjs` runs at a time. */
const CONCURRENCY = 4;

type Step = 'leader' | 'added' | 'started' | 'stopped' | 'error';

/** A process of `queue-peer.mjs`, and its reports. */
interface Peer extends Record<Step, string[]> {
  readonly name: string;
  readonly path: string;
  readonly child: ChildProcess;
  readonly ended: Promise<unknown[]>;
}

function startPeer(name: string, peers: Record<string, string>, dir: string): Peer {
  const path = join(dir, `${name}.sock`);
  const options = JSON.stringify({ name, peers, dir: join(dir, name), resp: { path } });
  const child = fork(join(import.meta.dirname, 'queue-peer.mjs'), [options], { execArgv: [] });
  const reports: Record<Step, string[]> = { leader: [], added: [], started: [], stopped: [], error: [] };
  child.on('message', ({ step, value }: { step: Step; value: string }) => reports[step].push(value));
  const ended = once(child, 'close');
  onTestFinished(async () => {
    child.kill('SIGKILL');
    await ended;
  });
  return { name, path, child, ended, ...reports };
}

const all = (peers: readonly Peer[], step: Step): string[] => peers.flatMap((peer) => peer[step]);

async function moreJobs(peers: readonly Peer[]): Promise<void> {
  const goal = all(peers, 'started').length + JOBS_PER_PHASE;
  await expect.poll(() => all(peers, 'started').length, WAIT).toBeGreaterThan(goal);
}

test('BullMQ loses no job when the leader is killed during a job', { timeout: 180_000 }, async () => {
  const dir = temporaryDirectory();
  onTestFinished(dir.remove);
  const addresses = await freePeers(['a', 'b', 'c']);
  const peers = Object.keys(addresses).map((name) => startPeer(name, addresses, dir.path));
  await moreJobs(peers);

  const leader = await vi.waitUntil(() => peers.find((peer) => peer.leader.at(-1) === peer.name), WAIT);
  leader.child.send('die');
  expect(await leader.ended).toEqual([null, 'SIGKILL']);
  const survivors = peers.filter((peer) => peer !== leader);
  await moreJobs(survivors);
  for (const { child } of survivors) child.send('stop');
  await expect.poll(() => all(survivors, 'stopped'), WAIT).toHaveLength(2);

  const queue = closing(new Queue('jobs', { connection: { path: survivors[0]?.path } }));
  await expect.poll(() => queue.getJobCountByTypes('waiting', 'delayed', 'active'), WAIT).toBe(0);
  const completed = (await queue.getCompleted()).map(({ name }) => name);
  const started = all(survivors, 'started');
  expect(all(peers, 'error')).toEqual([]);
  expect(all(peers, 'added')).not.toEqual([]);
  expect(
    all(peers, 'added').filter((name) => !completed.includes(name)),
    'lost jobs',
  ).toEqual([]);
  expect(new Set(completed).size, 'no job is added twice').toBe(completed.length);
  expect(new Set(started).size, 'the survivors start no job twice').toBe(started.length);
  expect(started, 'the interrupted job runs again').toContain(leader.started.at(-1));
  expect(leader.started.filter((name) => started.includes(name)).length).toBeLessThanOrEqual(CONCURRENCY);
});
