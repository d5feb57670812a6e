/** The leader holds back the replies for a guest while events for it are unsent (rule H9). */
import { expect, it, onTestFinished } from 'vitest';
import { NO_ITEMS } from '../../src/cluster/spread/events/event-stream.js';
import { Outlets } from '../../src/cluster/spread/events/outlets.js';
import { native } from '../../src/native/addon.js';
import { wakeUpSocket } from '../../src/native/wake-up-socket.js';

const GUEST = 2;

it('releases the replies for a guest without subscriptions after its first frame was refused', () => {
  const replica = native.replicaCreate();
  const forwarding = wakeUpSocket.register((socket) => native.forwardingOpen(replica, 1, 2, socket), {
    ready: () => {},
    failed: () => {},
  });
  onTestFinished(() => {
    wakeUpSocket.close(forwarding);
    native.replicaClose(replica);
  });
  let sends = 0;
  const network = { hasCapacity: () => true, isUp: () => true, send: () => ++sends > 1 };
  const outlets = new Outlets({ shard: 1, network }, forwarding);
  outlets.requested(GUEST, { stream: 1, sequence: 0, items: NO_ITEMS }, true);
  const lateAfterRounds = [1, 2, 3].map(() => {
    outlets.send(false, true);
    return outlets.isLate(GUEST);
  });
  expect(lateAfterRounds).toEqual([true, true, false]);
});
