/** How a leader turns session batches from other processes into log entries. */
import { describe, expect, it } from 'vitest';
import { loggedRequestsOf, RequestWriter } from '../../../src/cluster/entry-payload.ts';
import { FrameKind } from '../../../src/net/codec/frame.ts';
import { encodeBatch, encodeProposal } from '../../support/payloads.ts';
import { TestPeer } from '../test-peer.ts';

/** The sizes of runs that fill the 32 MiB in the queue of a leader. */
const FULL_QUEUE: number[] = Array(128).fill(256 * 1024);

function runOf(bytes: number): Buffer {
  const writer = new RequestWriter();
  writer.write(['ECHO', Buffer.alloc(bytes)]);
  return encodeBatch({ session: 7, firstSeq: 1, lowestUnacked: 1, count: 1 }, [writer.take()]);
}

/** A leader with four entries in progress, so that further runs wait. */
async function busyLeader() {
  const peer = await TestPeer.leader();
  /** Returns whether the leader accepts runs with arguments of these sizes. */
  const propose = (from: number, ...sizes: number[]): boolean => {
    peer.network.writes.length = 0;
    peer.receive(from, encodeProposal(0, sizes.map(runOf)));
    return peer.sent(FrameKind.proposeReply).length === 0;
  };
  /** Commits the log, and returns the sizes of the arguments in each entry that follows. */
  const nextEntries = (): number[][] => {
    const first = peer.log.lastIndex + 1;
    peer.message(peer.acknowledgement());
    return Array.from({ length: peer.log.lastIndex - first + 1 }, (_, at) =>
      loggedRequestsOf(peer.log.entry(first + at).data).map(
        ({ resp }) => resp.lastIndexOf(0) - resp.indexOf(0) + 1,
      ),
    );
  };
  for (let entry = 0; entry < 4; entry++) propose(2, 1);
  return { peer, propose, nextEntries };
}

describe('proposals', () => {
  it('are appended immediately while few entries are in flight, and queue otherwise', async () => {
    const { peer, propose, nextEntries } = await busyLeader();
    propose(2, 10, 20);
    propose(3, 30);
    expect(peer.log.lastIndex - peer.log.applied).toBe(4);
    expect(nextEntries()).toEqual([[10, 30, 20]]);
    expect(nextEntries()).toEqual([]);
  });

  it('share size-limited entries, unless a single batch is larger', async () => {
    const { propose, nextEntries } = await busyLeader();
    propose(2, 1_000_000, 200_000, 100_000);
    expect(nextEntries()).toEqual([[1_000_000], [200_000], [100_000]]);
  });

  it('from several processes take turns', async () => {
    const { propose, nextEntries } = await busyLeader();
    propose(2, 200_000, 200_001, 200_002);
    propose(3, 1, 2);
    expect(nextEntries()).toEqual([[200_000, 1], [200_001, 2], [200_002]]);
  });

  it('are refused above the limit', async () => {
    const { peer, propose } = await busyLeader();
    expect([propose(2, ...FULL_QUEUE), propose(2, 1)]).toEqual([true, false]);
    peer.network.writes.length = 0;
    peer.log.native.leaderChanged(peer.clock.now());
    peer.tick(0);
    expect(peer.network.writes).toMatchObject([{ to: 2, frames: [{ kind: FrameKind.proposeReply }] }]);
    expect(propose(2, 1)).toBe(true);
  });
});

it('a full queue refuses only senders that already have batches in it', async () => {
  const { propose } = await busyLeader();
  propose(2, ...FULL_QUEUE);
  expect([2, 3, 3].map((from) => propose(from, 1))).toEqual([false, true, false]);
});
