/** How a shard's worker learns that the apply thread has finished an entry. */
import { afterEach, expect, test, vi } from 'vitest';
import { processPlatform } from '../../../src/cluster/shard/platform.ts';
import { type Argument, native } from '../../../src/native/addon.ts';
import { wakeUpSocket } from '../../../src/native/wake-up-socket.ts';
import { TestPeer } from '../test-peer.ts';

const LONG_SCRIPT = ['EVAL', 'for i = 1, 10000000 do end return redis.call("INCR", "n")', 0];

afterEach(() => void vi.restoreAllMocks());

/** Applies one entry with a log that is not stepped, and so uses the apply thread. Returns the replies. */
async function applyPending(requests: readonly (readonly Argument[])[]): Promise<unknown[]> {
  const { logs, machine } = processPlatform;
  const peer = await TestPeer.leader({ voters: 1, platform: { logs, machine } });
  const register = vi.spyOn(wakeUpSocket, 'register');
  await peer.submit(...requests);
  await peer.driver.holdApply();
  await peer.turn();
  expect(register).toHaveBeenCalled();
  expect(peer.driver.applied).toBe(2);
  return peer.replies;
}

test('a slow entry signals completion without polling, with the replies from both threads', async () => {
  const poll = vi.spyOn(native, 'machineIsExecuting');
  const replies = await applyPending([['INCR', 'n'], LONG_SCRIPT, ['INCR', 'n']]);
  expect(replies).toEqual([1, 2, 3]);
  expect(poll).not.toHaveBeenCalled();
});

test('a thread that cannot open its wake-up socket still finishes the entry', async () => {
  vi.spyOn(wakeUpSocket, 'register').mockImplementation(() => {
    throw Object.assign(new Error('too many open files'), { code: 'IO' });
  });
  expect(await applyPending([LONG_SCRIPT])).toEqual([1]);
});
