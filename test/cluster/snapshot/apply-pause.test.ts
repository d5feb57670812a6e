import { expect, it } from 'vitest';
import { processClock } from '../../../src/cluster/clock.ts';
import { ApplyPause } from '../../../src/cluster/snapshot/apply-pause.ts';

/** Returns the second in which a snapshot begins, if the incomplete requests have the size `mebibytesAt` in each second. */
function beginning(mebibytesAt: (second: number) => number): number {
  let second = 0;
  const machine = { receivedBytes: 0 };
  const driver = { applying: false, holdApply: async () => {}, releaseApply: () => {} };
  const clock = { ...processClock, now: () => 1_000 * second };
  const pause = new ApplyPause({ driver, machine, clock }, (work) => work());
  for (; ; second++) {
    machine.receivedBytes = mebibytesAt(second) * 2 ** 20;
    if (pause.tryPause()) return second;
  }
}

it('a snapshot waits for a multi-part request as long as its parts keep arriving', () => {
  expect(beginning(() => 0.5)).toBe(0);
  expect(beginning((second) => (second < 23 ? 10 + second : 0))).toBe(23);
  expect(beginning((second) => 10 + second)).toBe(61);
});

it('a snapshot waits only briefly for parts from a dead process, even while others write', () => {
  expect(beginning(() => 40)).toBe(5);
  expect(beginning((second) => 40 + 10 * (second % 3))).toBe(6);
  expect(beginning((second) => 10 * Math.min(1 + second, 4))).toBe(10);
});
