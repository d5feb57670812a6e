/** The parts of the cluster questions that could make a system look better than it is. */
import { once } from 'node:events';
import { tmpdir } from 'node:os';
import { Worker } from 'node:worker_threads';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import type { Application, Instance } from '../../../bench/applications/application.ts';
import { APPLICATIONS } from '../../../bench/applications/index.ts';
import { atFullSpeed, clockMs, EARLY_MS, runLoad } from '../../../bench/applications/load.ts';
import { type Journal, judge, longestPause, writeRates } from '../../../bench/questions/cluster/verdict.ts';
import { type Phase, slowestMs, slowestRate } from '../../../bench/questions/cluster/workload.ts';
import { OwnKeys } from '../../../bench/questions/resharding/data.ts';
import type { Client, DataTypes } from '../../../bench/systems/clients/client.ts';
import { openPeer } from '../../../bench/systems/clients/holdfast.ts';
import { CONTENDERS, USUAL } from '../../../bench/systems/index.ts';
import { Site } from '../../../bench/systems/site.ts';
import { watchWakeUps } from '../../../bench/systems/usage.ts';
import { SeededRandom } from '../../support/random.ts';

const write = (key: string, sentMs: number, acknowledgedMs?: number): Journal => [
  { kind: 'sent', key, atMs: sentMs },
  ...(acknowledgedMs === undefined ? [] : [{ kind: 'acknowledged', key, atMs: acknowledgedMs } as const]),
];

const lifeOf = (beginMs: number, acknowledgedMs: readonly number[], endMs: number): Journal => [
  { kind: 'begin', atMs: beginMs },
  ...acknowledgedMs.flatMap((atMs) => write(`${atMs}`, beginMs, atMs)),
  { kind: 'end', atMs: endMs },
];

describe('the verdict on a fault', () => {
  test('counts lost, duplicated and failed writes', () => {
    const journal = [write('kept', 0, 1), write('lost', 2, 3), write('twice', 4, 5), write('open', 6)].flat();
    const counts = new Map(Object.entries({ kept: 1, lost: 0, twice: 2, open: 0 }));
    expect(judge([journal], counts)).toMatchObject({ acknowledged: 3, lost: 1, duplicated: 1, failed: 1 });
  });

  test('counts a read as stale only if it started after the acknowledgement', () => {
    const reader: Journal = [
      { kind: 'absent', key: 'key', atMs: 9 },
      { kind: 'absent', key: 'key', atMs: 11 },
      { kind: 'found', key: 'key', atMs: 12 },
      { kind: 'absent', key: 'never written', atMs: 13 },
    ];
    expect(judge([write('key', 0, 10), reader], new Map([['key', 1]]))).toMatchObject({ reads: 4, stale: 1 });
  });

  test('finds the pause of the worst process, and ignores one before the fault', () => {
    const journals = [lifeOf(0, [500, 510, 520, 600], 600), lifeOf(0, [500, 510, 700], 700)];
    expect(longestPause(journals, 515)).toEqual({ fromMs: 510, ms: 190 });
  });

  test('counts the pause of a process that never writes again', () => {
    expect(longestPause([lifeOf(0, [10, 20], 900)], 25).ms).toBe(880);
  });

  test('has the rate 0 in the timeline during a pause', () => {
    const points = writeRates([lifeOf(0, [50, 150, 160, 350, 450], 500)], 200, 100);
    expect(points).toEqual([
      [-0.05, 20],
      [0.05, 0],
      [0.15, 10],
    ]);
  });
});

test('the applications run on Redis with each persistence that they use for holdfast', () => {
  const persistences = (brand: string) =>
    new Set(
      USUAL.filter((name) => name.startsWith(brand)).map((name) => CONTENDERS[name].describe(3).persistence),
    );
  expect(persistences('redis')).toEqual(persistences('holdfast'));
});

test('only the baseline of write-encrypted has peers without a secret', async () => {
  await using site = await Site.open(tmpdir(), { machines: 1 });
  const unencrypted: string[] = [];
  for (const [name, contender] of Object.entries(CONTENDERS).filter(([, one]) => one.isEmbedded)) {
    const connection = (await contender.start(site)).connection('a');
    if (connection.kind === 'holdfast' && connection.options.peers && !connection.options.secret)
      unencrypted.push(name);
  }
  expect(unencrypted).toEqual(['holdfastWithoutSecret']);
});

test.runIf(process.platform === 'linux')(
  'wake-ups include those of threads other than the main one',
  async () => {
    const naps = 200;
    const code = `
    for (let nap = 0; nap < ${naps}; nap++) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
    require('node:worker_threads').parentPort.on('message', () => {}).postMessage('done');`;
    const wakeUps = watchWakeUps([process.pid]);
    const worker = new Worker(code, { eval: true });
    onTestFinished(async () => void (await worker.terminate()));
    await once(worker, 'message');
    expect(wakeUps()).toBeGreaterThan(naps / 2);
  },
);

describe('the load', () => {
  test('counts the waiting of requests that arrive during a stall', async () => {
    const stallMs = 200;
    let isFirst = true;
    const request = async () => {
      for (const endMs = clockMs() + (isFirst ? stallMs : 0); clockMs() < endMs;);
      isFirst = false;
    };
    const latenciesMs = await runLoad({ perSecond: 1_000, seconds: 0.05 }, request, new SeededRandom(1));
    expect(latenciesMs).toHaveLength(50);
    // All requests are planned within the first half of the stall.
    expect(Math.min(...latenciesMs)).toBeGreaterThan(stallMs / 2 - EARLY_MS);
  });

  test.each([
    { perSecond: 100_000, seconds: 0.000_2 },
    { inFlight: 8, requests: 20 },
  ])('starts each request in its own callback: %o', async (load) => {
    let inCallback = 0;
    const request = async () => {
      expect(++inCallback).toBe(1);
      process.nextTick(() => inCallback--);
    };
    expect(await runLoad(load, request, new SeededRandom(1))).toHaveLength(20);
  });

  test('has one request in each interval if it is paced', async () => {
    const arrivalsMs: number[] = [];
    const load = { perSecond: 1_000, seconds: 0.1, isPaced: true };
    await runLoad(load, async (atMs) => void arrivalsMs.push(atMs), new SeededRandom(1));
    const offsetsMs = arrivalsMs.sort((a, b) => a - b).map((atMs, at) => atMs - at);
    expect(offsetsMs).toHaveLength(100);
    expect(Math.max(...offsetsMs) - Math.min(...offsetsMs)).toBeLessThan(1 + EARLY_MS);
  });

  test('fails if a request fails', async () => {
    const load = runLoad(
      { perSecond: 1_000, seconds: 0.005 },
      () => Promise.reject(new Error('refused')),
      new SeededRandom(1),
    );
    await expect(load).rejects.toThrow('refused');
  });

  test('is reported for the slowest process', () => {
    const share = (perSecond: number, ...ms: number[]) => ({
      requests: ms.length,
      perSecond,
      latenciesMs: Float64Array.from(ms),
    });
    const phase: Phase = {
      shares: [share(900, 1, 1, 1, 1, 1), share(100, 4, 5, 6)],
      cpuMs: 0,
      mainCpuMs: 0,
      wakeUps: 0,
      writeCalls: 0,
      syncs: 0,
      entries: 0,
    };
    expect([slowestMs([phase], 0.5), slowestRate(phase)]).toEqual([5, 100]);
  });
});

describe('the check of an application', () => {
  const commandsOf = (client: Client) => client.dataTypes?.commands;
  /** Each is a write that the application has not made, as after a duplicated one. */
  const DAMAGES = {
    cart: (client: Client) => commandsOf(client)?.hincrby('{shop:0}:stock', '1', -1),
    leaderboard: (client: Client) => commandsOf(client)?.zincrby('leaderboard', 1, 'player:0'),
    mixedWrites: (client: Client) => commandsOf(client)?.hincrby('points:0', '0', 1),
    webRequests: (client: Client) => client.count('limit:0'),
    counterWrites: (client: Client) => client.count('page views'),
    push: (client: Client) => commandsOf(client)?.publish('messages', '{"number":1,"arrivalMs":0}'),
  };

  test.each(Object.keys(DAMAGES) as (keyof typeof DAMAGES)[])(
    '%s notices a duplicated write',
    async (name) => {
      const client = await openPeer({});
      onTestFinished(() => client.close());
      const application: Application = APPLICATIONS[name];
      await application.prepare?.(client);
      const { request, tally = {} } = (await application.start(client, { index: 0, count: 1 })) as Instance;
      const check = async () => application.check?.(client, tally);
      await atFullSpeed({ inFlight: 4, requests: 500 }, request);
      await vi.waitFor(check, 10_000);
      await DAMAGES[name](client);
      await vi.waitFor(() => expect(check()).rejects.toThrow('wrong result'), 10_000);
    },
  );
});

test('the keys of `resharding` notice a lost write and a lost key', async () => {
  const client = await openPeer({});
  onTestFinished(() => client.close());
  const { commands } = client.dataTypes as DataTypes;
  const keys = new OwnKeys({ index: 0, count: 1 }, 3);
  await keys.fill(commands);
  await keys.write(250, client.set);
  await keys.verify(commands);
  await keys.write(250, async () => {});
  await expect(keys.verify(commands)).rejects.toThrow('wrong result: {0.2}50 has the value {0.2}50=1;');
  await keys.write(250, client.set);
  await client.delete(keys.keyOf(7));
  await expect(keys.verify(commands)).rejects.toThrow('wrong result: {0.0}7 ');
});
