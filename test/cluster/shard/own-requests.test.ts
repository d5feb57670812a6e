/** Sessions expire while a process's first write is in flight (rule X4). The test plays the leader. */
import { expect, test, vi } from 'vitest';
import { Attempt } from '../../../src/commands/executor.ts';
import { native } from '../../../src/native/addon.ts';
import { decodeText } from '../../../src/requests/reply-format.ts';
import { decodeBatch, encodeBatch, encodeControl, encodePayload } from '../../support/payloads.ts';
import { TestPeer, timeAt } from '../test-peer.ts';

/** The peers cannot distinguish expired sessions with ids that differ by this number. */
const BUCKETS = 1_024;
const EXPIRY_MS = 11 * 60_000;

/** A follower with one pending `INCR`. `sent` returns what it has sent to the leader. */
async function followerWithWrite() {
  const peer = await TestPeer.follower();
  const { id } = peer.machine;
  await peer.submit(['INCR', 'n']);
  const sent = () => peer.proposals();
  const { session } = decodeBatch(sent()[0]?.[1] as Buffer);
  let [skipped, groupMs] = [0, peer.clock.wallMs];
  const payloadOf = (runs: readonly Uint8Array[] = [], laterMs = 0): Buffer => {
    groupMs += laterMs;
    return encodePayload(1, timeAt(groupMs), [0, 0], runs);
  };
  const apply = (runs?: Uint8Array[], laterMs?: number) =>
    peer.message(peer.appendOf(payloadOf(runs, laterMs)));
  /** Applies an entry without the log, as if a snapshot contained it. */
  const skip = (runs?: Uint8Array[], laterMs?: number) =>
    native.machineApply(id, ++skipped, payloadOf(runs, laterMs), 0, 60_000);
  const counter = () => native.attach([id], 'local', false).get('n');
  return { peer, session, sent, skip, apply, counter };
}

/** The runs with which another process uses its session. */
const otherProcess = (session: number): Uint8Array[] => [
  encodeControl('HOLDFAST.SESSION', 'OPEN', session, 0),
  encodeBatch({ session, firstSeq: 1, lowestUnacked: 1, count: 0 }, []),
];

test('a duplicate that arrives after the session has expired has no effect', async () => {
  const { peer, sent, apply, counter } = await followerWithWrite();
  peer.worker.up(2);
  peer.run();
  apply(sent()[0]);
  apply(sent()[1], EXPIRY_MS);
  expect([counter(), sent().length, peer.abandoned()]).toEqual(['1', 2, []]);
});

test('a request refused as too old is resent, and then takes effect', async () => {
  const { peer, session, sent, apply, counter } = await followerWithWrite();
  apply(otherProcess(session + BUCKETS));
  apply(sent()[0], EXPIRY_MS);
  expect([counter(), sent().length]).toEqual([null, 2]);
  apply(sent()[1]);
  expect([counter(), peer.client().pending, peer.abandoned()]).toEqual(['1', 0, []]);
});

test("a write is not retried if a snapshot hides both its effect and its session's expiry", async () => {
  const { peer, sent, skip, counter } = await followerWithWrite();
  skip(sent()[0]);
  skip([], EXPIRY_MS);
  peer.installSnapshot(2);
  expect(peer.abandoned()).toMatchObject([{ code: 'SESSION_EXPIRED', mayTakeEffect: true }]);
  expect([counter(), sent().length]).toEqual(['1', 1]);
});

test('a lost write is retried after a snapshot in which only other sessions expired', async () => {
  const { peer, session, sent, skip, apply, counter } = await followerWithWrite();
  skip(otherProcess(session + 1));
  skip([], EXPIRY_MS);
  peer.installSnapshot(2);
  apply(sent()[1]);
  expect([counter(), peer.abandoned()]).toEqual(['1', []]);
});

/** Sends a pop behind a pending write, so that it waits in the mailbox, and cancels it there. */
async function cancelledPop(peer: TestPeer): Promise<() => unknown> {
  const attempt = new Attempt();
  let result: unknown;
  peer
    .client()
    .request(['LPOP', 'list'], decodeText, attempt)
    .then(
      (reply) => {
        result = reply;
      },
      ({ code }) => {
        result = code;
      },
    );
  attempt.withdraw();
  await peer.turn();
  return () => result;
}

test('a sendable request is not withdrawn just because it is still in the mailbox', async () => {
  const { peer, sent, apply } = await followerWithWrite();
  const result = await cancelledPop(peer);
  apply(sent().flat());
  await peer.turn();
  expect(result()).toBeNull();
});

test('the caller of a withdrawn request does not receive the reply to its replacement', async () => {
  const { peer, sent, apply } = await followerWithWrite();
  peer.network.isConnected = false;
  peer.driver.flush();
  // The news of the withdrawal uses the port, and the mailbox can overtake it.
  using news = vi.spyOn(peer.client(), 'receive').mockReturnValue(true);
  const result = await cancelledPop(peer);
  peer.network.isConnected = true;
  peer.tick(1);
  apply(sent().flat());
  await peer.turn();
  expect([news.mock.calls.length, peer.driver.hasPending, result()]).toEqual([1, false, undefined]);
});
