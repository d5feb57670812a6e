/** BullMQ jobs that finish while the store commits nothing (rule X8). */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { OpenOptions } from 'holdfast';
import { test, vi } from 'vitest';
import { freePeers, temporaryDirectory } from '../support/cluster.ts';
import { variants } from '../support/effort.ts';
import { sendSignal } from '../support/processes.ts';
import { Script } from '../support/script.ts';

/** BullMQ needs up to a minute to retry a job whose lock has expired. */
const WAIT = { timeout: 120_000, interval: 100 };
const FLOWS = 6;
const CHILDREN = 3 * FLOWS;

type Peer = Script<{
  open(options: OpenOptions): void;
  work(concurrency: number): void;
  addFlow(): void;
  finishJobs(): void;
  started(): number;
  leads(): boolean;
  completed(): number;
  failures(): string[];
}>;
type Start = (options: OpenOptions) => Promise<Peer>;

interface Deployment {
  /** The processes that run jobs. The first one keeps running during the outage. */
  readonly workers: readonly [Peer, ...Peer[]];
  interrupt(): unknown;
  resume(): unknown;
}

async function pausedActive(start: Start, dir: string): Promise<Deployment> {
  const active = await start({ dir });
  return {
    workers: [...(await Promise.all([start({ dir }), start({ dir })])), active],
    interrupt: () => sendSignal(active.process, 'SIGSTOP'),
    resume: () => sendSignal(active.process, 'SIGCONT'),
  };
}

async function killedPeers(start: Start, dir: string, leaderSurvives: boolean): Promise<Deployment> {
  const names = ['a', 'b', 'c'];
  const peers = await freePeers(names);
  const startPeer = (name: string) => start({ name, peers, dir: join(dir, name) });
  const all = await Promise.all(names.map(startPeer));
  const survivor = await vi.waitUntil(async () => {
    const leads = await Promise.all(all.map((peer) => peer.call('leads')));
    return leads.includes(true) && all[leads.indexOf(leaderSurvives)];
  }, WAIT);
  return {
    workers: [survivor],
    interrupt: () => Promise.all(all.filter((peer) => peer !== survivor).map((peer) => peer.stop())),
    resume: () => Promise.all(names.filter((_, at) => all[at] !== survivor).map(startPeer)),
  };
}

const OUTAGES = {
  'the active process is paused': pausedActive,
  'both followers are down': (start: Start, dir: string) => killedPeers(start, dir, true),
  'the leader and a follower are down': (start: Start, dir: string) => killedPeers(start, dir, false),
};

const casesOf = (seconds: number, options: OpenOptions = {}) =>
  Object.entries(OUTAGES).map(([outage, deploy]) => ({ outage, deploy, seconds, options }));
const LONG_CASES = [70, 25, 13, 6].flatMap((seconds) => casesOf(seconds));

test.concurrent.for(variants(casesOf(3, { timeoutMs: 2_000 }).slice(0, 2), LONG_CASES))(
  'no job fails and every flow completes if $outage for $seconds s',
  { timeout: 300_000 },
  async ({ deploy, seconds, options }, { expect, onTestFinished }) => {
    const dir = temporaryDirectory();
    onTestFinished(dir.remove);
    const { workers, interrupt, resume } = await deploy(async (own) => {
      const peer: Peer = new Script(new URL('./outage-peer.mjs', import.meta.url));
      onTestFinished(() => peer.stop());
      await peer.call('open', { ...options, ...own });
      return peer;
    }, dir.path);
    const [survivor] = workers;
    // With a free slot, a worker is also blocked on the queue when the outage begins.
    for (const peer of workers) await peer.call('work', CHILDREN / workers.length + 1);
    for (let i = 0; i < FLOWS; i++) await survivor.call('addFlow');
    const started = () => Promise.all(workers.map((peer) => peer.call('started')));
    await expect.poll(async () => (await started()).reduce((a, b) => a + b), WAIT).toBe(CHILDREN);

    await interrupt();
    const calls = Promise.allSettled([
      survivor.call('addFlow'),
      ...workers.map((peer) => peer.call('finishJobs')),
    ]);
    await sleep(seconds * 1_000);
    await resume();

    expect.soft((await calls).filter(({ status }) => status === 'rejected')).toEqual([]);
    const isComplete = async () => (await survivor.call('completed')) === 4 * (FLOWS + 1);
    await vi.waitUntil(async () => (await isComplete()) || (await survivor.call('failures')).length, WAIT);
    expect(await survivor.call('failures')).toEqual([]);
  },
);
