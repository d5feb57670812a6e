/** The leader holds back replies to a non-host until its pending events are sent (rule H9). */
import { expect, it, onTestFinished } from 'vitest';
import { NO_ITEMS } from '../../../src/cluster/partial/events/event-stream.ts';
import { Outlets } from '../../../src/cluster/partial/events/outlets.ts';
import { native } from '../../../src/native/addon.ts';
import { wakeUpSocket } from '../../../src/native/wake-up-socket.ts';

const NON_HOST = 2;

it('releases replies to a non-host without subscriptions after its first frame is refused', () => {
  const replica = native.machineCreate();
  const forwarding = wakeUpSocket.register((socket) => native.forwardingOpen(replica, 1, 2, socket), {
    ready: () => {},
    failed: () => {},
  });
  onTestFinished(() => {
    wakeUpSocket.close(forwarding);
    native.machineClose(replica);
  });
  let sends = 0;
  const network = { hasCapacity: () => true, isUp: () => true, send: () => ++sends > 1 };
  const outlets = new Outlets({ shard: 1, network }, forwarding);
  outlets.requested(NON_HOST, { stream: 1, sequence: 0, items: NO_ITEMS }, true);
  const lateAfterRounds = [1, 2, 3].map(() => {
    outlets.send(false, true);
    return outlets.isLate(NON_HOST);
  });
  expect(lateAfterRounds).toEqual([true, true, false]);
});
