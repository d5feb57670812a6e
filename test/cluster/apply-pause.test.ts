import { expect, it } from 'vitest';
import { processClock } from '../../src/cluster/clock.js';
import { ApplyPause } from '../../src/cluster/snapshot/apply-pause.js';

it('a snapshot waits for the parts of a long request, while they arrive', () => {
  let nowMs = 1_000;
  const machine = { receivedBytes: 0 };
  const host = { applying: false, holdApply: async () => {}, releaseApply: () => {} };
  const clock = { ...processClock, now: () => nowMs };
  const begin = () => new ApplyPause({ host, machine, clock }, (work) => work());
  expect(begin().reached()).toBe(true);
  const pause = begin();
  for (; machine.receivedBytes < 10; nowMs += 4_000) {
    machine.receivedBytes++;
    expect(pause.reached()).toBe(false);
  }
  nowMs += 2_000;
  expect(pause.reached()).toBe(true);
  machine.receivedBytes = 11;
  expect(pause.reached()).toBe(false);
  machine.receivedBytes = 0;
  expect(pause.reached()).toBe(true);
});
