/** How the driver shares the worker with logs that never run out of work, as in a long replay (rule G4). */
import { expect, test } from 'vitest';
import { processClock } from '../../../src/cluster/clock.ts';
import { LogDriver } from '../../../src/cluster/worker/log-driver.ts';
import { native } from '../../../src/native/addon.ts';

test('busy logs yield, and only briefly delay the work that follows the requests', () => {
  let nowMs = 0;
  const turns: (() => void)[] = [];
  const advance = () => {
    nowMs += 1;
    return Number.NEGATIVE_INFINITY;
  };
  const logDriver = new LogDriver({
    logs: Object.defineProperty(native.logsOpen(), 'advance', { value: advance }),
    clock: { ...processClock, now: () => nowMs, defer: (work) => void turns.push(work) },
    network: { isUp: () => true, hasCapacity: () => true, sendFrames: () => true },
    alarm: { atMs: 0, set: () => {}, maintainAfterTraffic: () => {} },
    timeoutMs: 1_000,
    hasLanes: () => false,
    hasBorrower: () => false,
    driver: () => undefined,
    fail: (error) => expect.fail(String(error)),
  });
  const ranAtMs: number[] = [];
  logDriver.start();
  logDriver.afterRequests(() => ranAtMs.push(nowMs));
  turns.shift()?.();
  expect([nowMs, ranAtMs]).toEqual([10, []]);
  for (let turn = 1; turn < 10; turn++) turns.shift()?.();
  expect([nowMs, ranAtMs.length]).toEqual([100, 1]);
});
