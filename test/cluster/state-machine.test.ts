/** How the worker of a shard learns that the apply thread has finished an entry. */
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import {
  decodeOutcomes,
  encodeControl,
  encodePayload,
  encodeRun,
  RequestWriter,
} from '../../src/cluster/entry-payload.js';
import { Replica } from '../../src/cluster/shard/state-machine.js';
import { type Argument, native } from '../../src/native/addon.js';
import { wakeUpSocket } from '../../src/native/wake-up-socket.js';

const SESSION = 7;
const TIME = { groupMs: 1, wallMs: 1, trustedMs: 1, addedMs: 0, outagePending: false };
const LONG_SCRIPT = ['EVAL', 'for i = 1, 3000000 do end return redis.call("INCR", "n")', 0];

afterEach(() => void vi.restoreAllMocks());

/** Applies an entry on a replica that does not wait for its apply thread. Returns the replies. */
async function applyPending(requests: readonly (readonly Argument[])[]): Promise<string[]> {
  const machine = new Replica(native.replicaCreate(), 0);
  onTestFinished(() => native.replicaClose(machine.id));
  const writer = new RequestWriter();
  for (const argv of requests) writer.write(argv);
  const header = { session: SESSION, firstSeq: 1, lowestUnacked: 1, count: requests.length };
  const runs = [encodeControl('HOLDFAST.SESSION', 'OPEN', SESSION, 0), encodeRun(header, [writer.take()])];
  const data = encodePayload(native.clusterVersions.newest, TIME, [1, 2], runs);
  const finished = new Promise<void>((resolve) => {
    machine.onFinished = resolve;
  });
  const result = machine.apply({ index: 1, term: 1, kind: 'normal', data }, SESSION);
  // On a busy machine, this thread can be paused until the other one has finished.
  if (result === 'pending') await finished;
  const outcomes = (result === 'pending' ? machine.collect() : result) ?? Buffer.alloc(0);
  expect(machine.applied).toBe(1);
  return decodeOutcomes(outcomes).map(({ replyAt, replyEnd }) =>
    outcomes.toString('latin1', replyAt, replyEnd),
  );
}

test('the end of a long entry arrives without polling, with the replies of both threads', async () => {
  const poll = vi.spyOn(native, 'replicaIsExecuting');
  const replies = await applyPending([['INCR', 'n'], LONG_SCRIPT, ['INCR', 'n']]);
  expect(replies).toEqual([':1\r\n', ':2\r\n', ':3\r\n']);
  expect(poll).not.toHaveBeenCalled();
});

test('a thread that cannot open its wake-up socket still finishes the entry', async () => {
  vi.spyOn(wakeUpSocket, 'register').mockImplementation(() => {
    throw new Error('too many open files');
  });
  expect(await applyPending([LONG_SCRIPT])).toEqual([':1\r\n']);
});
