/** Native threads advance a sole voter's logs while its shard worker sleeps (rules G11 and G12). */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { RawClient } from '../../resp-server/raw-client.ts';
import { has } from '../../support/capabilities.ts';
import { temporaryDirectory } from '../../support/cluster.ts';
import { repetitions } from '../../support/effort.ts';
import type { PeerProcess } from '../../support/processes.ts';
import { kill, startProgram } from '../../support/program.ts';
import { CountingWorkers, FEW_TIMERS } from './wake-ups.ts';
import { firstShard, SOON, Workers } from './workers.ts';

vi.setConfig({ testTimeout: 90_000 });

/** The loop sends the script to the apply thread. */
const SLOW_SCRIPT = `
  redis.call('INCR', KEYS[1])
  for i = 1, tonumber(ARGV[1]) do end
  return redis.call('INCR', KEYS[2])`;
const HUNG_MS = 600_000;

const runScript = (worker: PeerProcess, loops: number) =>
  worker.ask<number>('call', 'EVAL', SLOW_SCRIPT, 2, '{s}begun', '{s}finished', loops);

/** Expects that the ordinary requests of `worker` wake no shard worker, in any process. */
async function expectAsleep(workers: CountingWorkers, worker: PeerProcess): Promise<void> {
  let n = 0;
  await workers.untilAsleep(async () => {
    await worker.ask('call', 'SET', `key:${++n}`, 'v', 'EX', 100);
    await worker.ask('call', 'GET', `key:${n}`);
  });
  await workers.untilAsleep(() => runScript(worker, 50_000));
}

describe('no shard worker wakes for', () => {
  test.each([{ fsync: 'always' }, { fsync: 'everysec', shards: 4 }] as const)(
    'the writes and long scripts of one process: %j',
    async (options) => {
      await using workers = new CountingWorkers({ ...options, ...FEW_TIMERS });
      await expectAsleep(workers, await workers.start());
    },
  );

  test.runIf(has('Linux'))('those of a voter and its standbys', async () => {
    await using workers = new CountingWorkers({ shards: 2, ...FEW_TIMERS });
    const all = [await workers.start(), ...(await workers.startTogether(2))];
    for (const worker of all) await expectAsleep(workers, worker);
  });

  test('writes that are archived, evict keys, come from a Redis client, or reach a waiting caller', async () => {
    using archive = temporaryDirectory();
    await using workers = new CountingWorkers({
      ...FEW_TIMERS,
      backup: { archive: archive.path },
      failFast: true,
      maxMemory: '2mb',
      maxMemoryPolicy: 'allkeys-lru',
      notifyKeyspaceEvents: 'KEA',
      resp: { port: 0 },
    });
    const worker = await workers.start();
    using client = await RawClient.connect({ host: '127.0.0.1', port: await worker.ask<number>('respPort') });
    await workers.untilAsleep(() => client.ask(['SET', 'k', 'v']));

    await worker.ask('openFeed', 'changes', 'changes', 'jobs');
    await worker.ask('openFeed', 'events', 'subscribe', '__keyevent@0__:rpush');
    await workers.untilAsleep(async () => {
      await worker.ask('begin', 'job', 'blpop', 'jobs');
      await worker.ask('call', 'RPUSH', 'jobs', 'one');
      await worker.ask('outcome', 'job');
      for (const feed of ['changes', 'events']) await worker.ask('nextOfFeed', feed);
    });

    let keys = 0;
    const fill = () => worker.ask('setLong', `long:${keys++}`, 50_000);
    while (keys < 50) await fill();
    await workers.untilAsleep(fill);
    expect(await worker.ask('call', 'DBSIZE')).toBeLessThan(50);
  });
});

describe('during a loan', () => {
  test('a key expires without a further write, and without the shard worker', async () => {
    await using workers = new CountingWorkers({ ...FEW_TIMERS, notifyKeyspaceEvents: 'Ex' });
    const worker = await workers.start();
    await worker.ask('openFeed', 'expired', 'subscribe', '__keyevent@0__:expired');
    const isGone = async () => expect(await worker.ask('local', 'EXISTS', 'k')).toBe(0);
    // Maintenance can end the loan before the key is due.
    await vi.waitFor(async () => {
      await worker.ask('call', 'SET', 'k', 'v', 'PX', 25);
      const hasWoken = await workers.wakes(() => vi.waitFor(isGone, { ...SOON, interval: 2 }));
      expect(await worker.ask('nextOfFeed', 'expired')).toMatchObject({ message: 'k' });
      expect(hasWoken).toBe(false);
    }, SOON);
  });

  test('a snapshot contains exactly the long scripts up to its index', async () => {
    await using workers = new Workers({ fsync: 'everysec', snapshotLogBytes: 2_000 });
    let worker = await workers.start();
    for (let round = 0; round < repetitions(2, 20); round++) {
      const { applied } = await firstShard(worker);
      let count = 0;
      // The scripts are sent one at a time, so that a loan can begin between two of them.
      do for (let n = 0; n < 20; n++) count = await runScript(worker, 500_000);
      while ((await firstShard(worker)).snapshotIndex <= applied);
      await workers.end(worker, 'kill');
      worker = await workers.start();
      expect(await worker.ask('call', 'MGET', '{s}begun', '{s}finished')).toEqual([`${count}`, `${count}`]);
    }
  });

  test.runIf(has('Linux'))('writes to a hung disk time out at most one loan late', async () => {
    const timeoutMs = 100;
    await using workers = new Workers({ ...FEW_TIMERS, timeoutMs });
    const { worker, delaySyncs } = await workers.startWithFaultyDisk();
    delaySyncs(HUNG_MS);
    const durations: number[] = [];
    for (let n = 0; n < 5; n++) {
      // Lets the shard worker become idle. Its maintenance then runs only every 400 ms.
      await sleep(timeoutMs);
      const beganMs = performance.now();
      await expect(worker.ask('call', 'SET', 'k', n)).rejects.toMatchObject({ code: 'TIMEOUT' });
      durations.push(performance.now() - beganMs);
    }
    // A loan that lasted until that maintenance would make nearly all calls late. A stall hits few of them.
    expect(durations.filter((ms) => ms > 2 * timeoutMs).length).toBeLessThan(durations.length / 2);
  });

  test.runIf(has('Linux'))('reads go on in all processes after the disk thread has hung', async () => {
    await using workers = new CountingWorkers();
    const { worker: active, delaySyncs } = await workers.startWithFaultyDisk();
    const standby = await workers.start({ timeoutMs: 500 });
    await active.ask('call', 'SET', 'k', 'v');
    await workers.untilLanesOpen();
    delaySyncs(HUNG_MS);
    // This outlasts the lease and the commit page, unless the voter's shard worker renews them.
    await expect(standby.ask('call', 'SET', 'other', 'v')).rejects.toThrow();
    for (const worker of [active, standby])
      await expect.poll(() => worker.ask('call', 'GET', 'k'), SOON).toBe('v');
  });

  test.runIf(has('Linux')).each(['voter', 'standby'])(
    'close(), terminate() and process.exit() lose no write, and leave no thread or descriptor: %s',
    async (role) => {
      await using workers = new Workers();
      const active = role === 'standby' ? await workers.start() : undefined;
      const script = join(import.meta.dirname, 'end-under-load.mjs');
      using scratch = temporaryDirectory();
      const countPath = join(scratch.path, 'count');
      const { child, ended } = startProgram(process.execPath, [script, workers.dir, countPath]);
      onTestFinished(() => kill(child));
      expect(await ended).toEqual({ exitCode: 0, signal: null, stdout: '', stderr: '' });
      const reader = active ?? (await workers.start());
      const acknowledged = Number(readFileSync(countPath, 'utf8'));
      // The write in flight may have taken effect.
      expect([0, 1]).toContain(Number(await reader.ask('call', 'GET', 'n')) - acknowledged);
    },
  );
});
