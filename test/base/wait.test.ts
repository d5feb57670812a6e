/** Each way to wait must leave no timer and no listener behind, however the wait ends. */
import { EventEmitter, getEventListeners } from 'node:events';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, test } from 'vitest';
import { deferred, firstEvent, Waiters, within } from '../../src/base/wait.ts';

const timers = () => process.getActiveResourcesInfo().filter((name) => name === 'Timeout').length;

describe('within', () => {
  test.each(['resolved', 'rejected', 'aborted'])(
    'clears its timer and its listener when it is %s',
    async (end) => {
      const before = timers();
      const work = deferred<string>();
      const controller = new AbortController();
      const wait = within(work.promise, 60_000, { signal: controller.signal }).catch(
        (error) => `threw ${error}`,
      );
      expect(timers()).toBe(before + 1);
      if (end === 'resolved') work.resolve(end);
      else if (end === 'rejected') work.reject(end);
      else controller.abort(end);
      expect(await wait).toBe(end === 'resolved' ? end : `threw ${end}`);
      expect(timers()).toBe(before);
      await nextTurn();
      expect(getEventListeners(controller.signal, 'abort')).toEqual([]);
    },
  );

  test('settles as onLate does at the time limit, and then no longer listens to the signal', async () => {
    const { signal } = new AbortController();
    const { promise } = deferred();
    expect(await within(promise, 1, { signal })).toBeUndefined();
    expect(await within(promise, 1, { signal, onLate: () => 'late' })).toBe('late');
    await expect(within(promise, 1, { signal, onLate: () => JSON.parse('') })).rejects.toThrow(SyntaxError);
    await nextTurn();
    expect(getEventListeners(signal, 'abort')).toEqual([]);
  });
});

test('firstEvent removes the listeners of all its events', async () => {
  const emitter = new EventEmitter();
  const wait = firstEvent(emitter, 'drain', 'close');
  emitter.emit('close');
  await wait;
  expect(emitter.eventNames()).toEqual([]);
});

test('Waiters wakes each caller when its own condition is true', async () => {
  const waiters = new Waiters();
  const ended: number[] = [];
  let count = 0;
  for (const goal of [2, 1, 0]) void waiters.until(() => count >= goal).then(() => ended.push(goal));
  for (const expected of [[0], [0, 1], [0, 1, 2]]) {
    await nextTurn();
    expect(ended).toEqual(expected);
    count++;
    waiters.wake();
  }
});
