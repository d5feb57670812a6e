/** A leaseholder waits for its own entries instead of asking the leader (rule F8). The test plays the leader. */
import { expect, test, vi } from 'vitest';
import { HoldfastError } from '../../../src/base/errors.ts';
import { encodePayload } from '../../support/payloads.ts';
import { ENVELOPE, TestPeer, timeAt } from '../test-peer.ts';

const LEASE_MS = 90;
const PAYLOAD = encodePayload(1, timeAt(), [0, 0], []);

/** A leaseholder with one applied entry, and one whose commit it does not know. `grantIndex` is the leader's commit index. */
async function leaseholder(grantIndex = 1) {
  const peer = await TestPeer.follower();
  peer.message(peer.appendOf(PAYLOAD));
  vi.spyOn(peer.machine, 'takeDemand').mockReturnValue(true);
  peer.heartbeat();
  const repliedAt = peer.clock.now();
  peer.message({ type: 'leaseGrant', ...ENVELOPE, repliedAt, durationMs: LEASE_MS, index: grantIndex });
  peer.message({ ...peer.appendOf(PAYLOAD), commit: 1 });
  const passed: string[] = [];
  const read = (name: string, asksLeader = false) => {
    void peer
      .client()
      .barrier(asksLeader)
      .then(() => passed.push(name));
    return peer.turn();
  };
  const commit = (...payloads: Uint8Array[]) => {
    peer.message(peer.appendOf(...payloads));
    return peer.turn();
  };
  const asked = () => peer.messages().filter(({ type }) => type === 'readIndex').length;
  return { peer, passed, read, commit, asked };
}

test('a read waits until the received entries are applied, and tells the leader that it is waiting', async () => {
  const { peer, passed, read, commit, asked } = await leaseholder();
  await read('first');
  expect([passed, peer.proposals()]).toEqual([[], [[]]]);
  await commit();
  expect([passed, asked()]).toEqual([['first'], 0]);
});

test('a read also waits for entries committed without this leaseholder', async () => {
  const { passed, read, commit } = await leaseholder(3);
  await read('first');
  await commit();
  expect(passed).toEqual([]);
  await commit(PAYLOAD);
  expect(passed).toEqual(['first']);
});

test.each([
  ['has ended', (peer: TestPeer) => peer.clock.pass(LEASE_MS)],
  ['was returned', (peer: TestPeer) => peer.message({ type: 'leaseRecall', ...ENVELOPE })],
])('a read asks the leader if the lease %s', async (_, end) => {
  const { peer, passed, read, commit, asked } = await leaseholder();
  end(peer);
  await read('first');
  await commit();
  expect([passed, asked()]).toEqual([[], 1]);
});

test('a read asks the leader if the entries do not commit, and a later read does not overtake it', async () => {
  const { peer, passed, read, commit, asked } = await leaseholder();
  await read('first');
  peer.tick(6);
  await read('second');
  peer.tick(6);
  expect([passed, asked()]).toEqual([[], 1]);
  await commit();
  expect(passed).toEqual(['first', 'second']);
});

test('neither a read lease nor a later read substitutes for proof that the leader is alive', async () => {
  const { passed, read, commit, asked } = await leaseholder();
  await read('proof', true);
  await read('second');
  await commit();
  expect([passed, asked()]).toEqual([['second'], 1]);
});

test('a closing store waits for an in-flight read', async () => {
  const { peer, read } = await leaseholder();
  await read('first');
  peer.client().close(new HoldfastError('CLOSED', 'closed'));
  await peer.turn();
  expect(peer.driver.hasPending).toBe(true);
});

test('a fault rejects a read that is waiting for the leader', async () => {
  const { peer } = await leaseholder();
  const proof = peer.client().barrier(true);
  peer.client().refuse(new HoldfastError('CLOSED', 'closed'));
  await expect(proof).rejects.toMatchObject({ code: 'CLOSED' });
});

test('a read after lease expiry asks the leader immediately, even if another read is waiting', async () => {
  const { peer, read, asked } = await leaseholder();
  peer.clock.pass(LEASE_MS - 1);
  await read('first');
  expect(asked()).toBe(0);
  peer.clock.pass(1);
  await read('second');
  expect(asked()).toBe(1);
});
