import { createHook } from 'node:async_hooks';
import { expect, test, vi } from 'vitest';
import { atNextTick, everyTick, runTicksEarly } from '../../src/base/ticks.ts';
import { performance } from '../../src/base/timers.ts';

const countRefs = () => process.getActiveResourcesInfo().filter((type) => type === 'Timeout').length;
const nextTick = (everyMs: number) => new Promise<void>((resolve) => atNextTick(everyMs, resolve));

test('work that is due at the same tick has one timer, and can cancel later work', async () => {
  await nextTick(200);
  let timers = 0;
  const hook = createHook({ init: (_, type) => (timers += Number(type === 'Timeout')) }).enable();
  const order: string[] = [];
  for (const name of ['a', 'b', 'c']) atNextTick(200, () => order.push(name));
  hook.disable();
  atNextTick(200, () => cancel());
  const cancel = atNextTick(200, () => order.push('cancelled'));
  await nextTick(200);
  expect(order).toEqual(['a', 'b', 'c']);
  // A stall can move some of the work to the following tick.
  expect(timers).toBeLessThan(3);
});

test('periodic work runs at most once for each tick, until it cancels itself', async () => {
  const startedAtMs = performance.now();
  const work = vi.fn(() => work.mock.calls.length === 5 && cancel());
  const cancel: () => void = everyTick(30, work);
  await vi.waitFor(() => expect(work).toHaveBeenCalledTimes(5), { interval: 1, timeout: 10_000 });
  expect(performance.now() - startedAtMs).toBeGreaterThan(4 * 30);
  await nextTick(100);
  expect(work).toHaveBeenCalledTimes(5);
});

test('a tick that has run early does not run again', () => {
  using _ = vi.spyOn(performance, 'now').mockReturnValue(Math.ceil(performance.now() / 100) * 100);
  const work = vi.fn();
  const cancel = everyTick(100, work);
  runTicksEarly(99);
  expect(work).not.toHaveBeenCalled();
  runTicksEarly(100);
  runTicksEarly(199);
  expect(work).toHaveBeenCalledOnce();
  runTicksEarly(200);
  expect(work).toHaveBeenCalledTimes(2);
  cancel();
});

test('a tick keeps the process alive only while some of its work asks for that', () => {
  const before = countRefs();
  const cancelWeak = atNextTick(1e7, () => {}, false);
  expect(countRefs()).toBe(before);
  const cancelStrong = atNextTick(1e7, () => {});
  expect(countRefs()).toBe(before + 1);
  cancelStrong();
  expect(countRefs()).toBe(before);
  cancelWeak();
});
