/** How long a fault waits for its rescue (rule S11). `sharing/damaged-log.test.ts` runs real ones. */
import { expect, test } from 'vitest';
import { rescue } from '../../../src/cluster/damage/rescue.ts';
import type { RescueProgress } from '../../../src/cluster/protocol.ts';
import { TestClock } from '../test-clock.ts';

const FAULT = { code: 'CORRUPT', message: 'a file is damaged' };

/** Each poll takes ten seconds. */
function waitFor(progressAt: (polls: number) => RescueProgress, isInPlace = true) {
  const clock = new TestClock(0);
  const poll = async () => {
    clock.pass(10_000);
    return progressAt(clock.now() / 10_000);
  };
  return rescue(FAULT, { dir: 'data', clock, poll, isOverwritten: () => false, isInPlace: () => isInPlace });
}

test('a slow rescue may finish', async () => {
  const { message } = await waitFor((bytes) =>
    bytes < 10 ? { bytes } : { bytes, outcome: { failure: undefined } },
  );
  expect(message).toMatch(/^a file is damaged\. .* was saved .*`holdfast recover data`/);
});

test('a stalled rescue is given up', async () => {
  const { message } = await waitFor(() => ({ bytes: 1 }));
  expect(message).toContain('could not be saved (nothing was written for 30 s), and no file was deleted');
});

test('nothing is saved once the directory has gone', async () => {
  expect(await waitFor(() => expect.unreachable(), false)).toBe(FAULT);
});
