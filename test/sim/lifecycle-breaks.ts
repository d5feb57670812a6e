/** Deliberate defects in the steps of a peer's lifecycle. `sharing-breaks.ts` has those in what a promotion stores. */

import { Threads } from '../../src/cluster/app/threads.ts';
import { KEYS_DROPPED } from '../../src/cluster/protocol.ts';
import { DirectoryAccess } from '../../src/cluster/sharing/directory-access.ts';
import { Standby } from '../../src/cluster/sharing/standby.ts';
import { PeerWorker } from '../../src/cluster/worker/peer-worker.ts';
import { ShardSet } from '../../src/cluster/worker/shard-set.ts';
import { DiskThread } from '../../src/disk/disk-thread.ts';
import { type Defect, replace } from './defect.ts';
import { IDENTITY_SCENARIOS } from './lists/identity.ts';
import { SCENARIOS } from './scenarios.ts';

const SHARED = { flavour: 'sharedDirectory', swarm: { peers: 1 } } as const;

export const LIFECYCLE_DEFECTS = {
  'open-without-lock': {
    text: 'W1: a process becomes active although another one has the lock',
    symptom: /one writer/,
    install: () =>
      replace(DirectoryAccess.prototype, 'tryEnter', (original) => {
        return function (this: DirectoryAccess) {
          original.call(this);
          return true;
        };
      }),
    ...SHARED,
  },
  'open-before-vote': {
    text: 'C13: open() resolves as soon as the process has the data',
    symptom: /ready means voting/,
    install: () => replace(PeerWorker.prototype, 'waitUntilJoined', () => async () => {}),
    swarm: IDENTITY_SCENARIOS.killedInRollout,
  },
  'open-continues-without-keys': {
    text: 'S8: a peer that has dropped its stale keys carries on after the load has failed',
    symptom: /dropped keys/,
    install: () =>
      replace(ShardSet.prototype, 'fault', (original) => {
        return function (this: ShardSet, failure) {
          if (failure.code !== KEYS_DROPPED) original.call(this, failure);
        };
      }),
    scenario: SCENARIOS.unreadableSnapshot,
  },
  'declined-promotion-keeps-logs': {
    text: 'W3: a standby whose promotion has failed releases the lock, but not the logs',
    symptom: /one writer/,
    install: () => replace(DiskThread.prototype, 'closeLogs', () => async () => {}),
    ...SHARED,
  },
  'declined-promotion-is-final': {
    text: 'W3: a standby whose promotion has failed never tries again',
    symptom: /liveness: \d+ stays standby/,
    install: () =>
      replace(Standby.prototype, 'delayMs', (original) => {
        return function (this: Standby, peers) {
          return this.hasDeclined ? 1e9 : original.call(this, peers);
        };
      }),
    flavour: 'sharedDirectory',
    swarm: { peers: 1, faultEveryMs: 1e9, buggify: 0, sharing: { waiting: 1, isGentle: false } },
  },
  'hand-over-unlocks-early': {
    text: 'W7: the lock is released while the worker is still handing over',
    symptom: /one writer/,
    install: () =>
      replace(PeerWorker.prototype, 'handOver', (original) => {
        return async function (this: PeerWorker, next) {
          void original.call(this, next);
        };
      }),
    ...SHARED,
  },
  'close-unlocks-early': {
    text: 'W7: close() releases the lock before the worker has stopped',
    symptom: /one writer/,
    install: () => replace(Threads.prototype, 'stop', () => async () => {}),
    ...SHARED,
  },
  'close-keeps-read-lease': {
    text: 'F7: close() does not return the read leases',
    symptom: /returned read lease/,
    install: () => replace(ShardSet.prototype, 'endReadLeases', () => () => {}),
    flavour: 'opensAndCloses',
    swarm: { readers: { thinkMs: 30, writeShare: 0.02 } },
  },
} as const satisfies Readonly<Record<string, Defect>>;
