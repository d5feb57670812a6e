import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { openWithProgress } from '../../dist/cli/serve/life-cycle.js';
import { PeerEngine } from '../../dist/cluster/app/peer-engine.js';
import { catchUp } from '../../dist/cluster/worker/catch-up.js';
import { untilDone } from '../../dist/engine/members.js';
import { Health } from '../../dist/index.js';
import { ProgressWatch } from '../../dist/status/progress.js';
import { freePeers } from '../support/cluster.ts';

test('a peer that the leader outruns makes no progress, although it applies entries', () => {
  const watch = new ProgressWatch();
  const advances = (done: number, lag: number) =>
    watch.advancing([{ step: 'catchUp', done, total: done + lag }]).length;
  const lags = [10, 9, 20, 30, 40, 50, 45, 60, 55, 39];
  expect(lags.map((lag, at) => advances(100 * at, lag))).toEqual([1, 1, 0, 0, 0, 0, 0, 0, 0, 1]);
});

test.each([
  { gaining: 0, waitMs: 20_000 },
  { gaining: 1, waitMs: 5_000 },
])(
  'a start waits $waitMs ms for the backlog of shard 0 while shard $gaining gains',
  async ({ gaining, waitMs }) => {
    let nowMs = 0;
    const after = (ms: number, run: () => void) => {
      nowMs += ms;
      run();
      return () => {};
    };
    await catchUp({
      clock: { now: () => nowMs, after },
      openTimeoutMs: 60_000,
      backlogs: async () => (nowMs < 20_000 ? [{ shard: 0, applied: 0, commit: 1 }] : []),
      work: () => [{ step: 'catchUp', shard: gaining, done: nowMs, total: 20_000 }],
    });
    expect(nowMs).toBe(waitMs);
  },
);

test('adding a member times out only when its copy stops', async () => {
  let asked = 0;
  const ask = async () =>
    ({ done: false, reason: '', work: [{ step: 'copy', done: Math.min(++asked, 3), total: 9 }] }) as const;
  await expect(untilDone({ action: 'add', name: 'd' }, ask, 1)).rejects.toHaveProperty('code', 'TIMEOUT');
  expect(asked).toBe(4);
});

test('the readiness probe and the terminal show the step of a start that is held up', {
  timeout: 60_000,
}, async () => {
  const health = new Health();
  // No small store is slow enough to be sampled reliably. `test/sim/starts.test.ts` covers the sampling.
  vi.spyOn(PeerEngine.prototype, 'work', 'get').mockReturnValue({
    step: 'replay',
    peer: 'b',
    done: 1,
    total: 4,
  });
  const server = createServer(health.handler).listen(0);
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  const { isTTY } = process.stderr;
  onTestFinished(() => {
    vi.restoreAllMocks();
    process.stderr.isTTY = isTTY;
    server.close();
  });
  process.stderr.isTTY = true;
  const ending = new AbortController();
  const opening = openWithProgress({
    name: 'a',
    peers: await freePeers(['a', 'b']),
    health,
    signal: ending.signal,
  });
  await expect
    .poll(() => write.mock.calls.join(), { timeout: 30_000 })
    .toMatch(/replaying the log {2}█{6}░+ {2}25 %/);
  const reply = await fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}/readyz`);
  expect(await reply.text()).toBe('opening: another process is replaying the log (25 %)\n');
  ending.abort();
  await expect(opening).rejects.toThrow();
  expect(write).toHaveBeenLastCalledWith('\r\x1b[2K');
});
