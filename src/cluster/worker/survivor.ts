/**
 * `store.members.recover()`: makes a running peer the only voter of a new cluster, after a majority is lost (section 2.17).
 * It does in memory what `recover.ts` does with the directory of a stopped peer. Runs on the thread with the sockets.
 */

import type { MemberReply } from '../../engine/member-requests.js';
import { HoldfastError } from '../../errors.js';
import type { Identity } from '../../log/identity.js';
import { native } from '../../native/addon.js';
import { type Member, revisionOf } from '../../raft/configuration.js';
import { majority } from '../../raft/quorum.js';
import { recoveredFounding, withOnlyVoter } from '../members/founding.js';
import type { Membership } from '../members/membership.js';
import type { HostStatus, WorkerSetup } from '../protocol.js';
import type { ShardWorker } from './shard-worker.js';
import type { Sockets } from './sockets.js';

/** The parts of the surviving process. */
export interface Survivor {
  readonly setup: WorkerSetup;
  readonly self: Member;
  /** Undefined without a directory. */
  readonly identity: Identity | undefined;
  readonly membership: Membership;
  readonly network: Sockets;
  readonly worker: ShardWorker;
}

/**
 * Starts the recovery. The shards then elect this process.
 *
 * @throws HoldfastError `ERR` if this process has no complete copy, or if the cluster still has a majority; `IO` if the
 * directory cannot be written. Nothing has changed then.
 */
export function recoverSurvivor({
  setup,
  self,
  identity,
  membership,
  network,
  worker,
}: Survivor): MemberReply {
  const { founding } = membership;
  const previous = network.members;
  const shards = network.statuses();
  if (setup.settings.role !== 'member')
    throw new HoldfastError(
      'ERR',
      `${self.name} is a ${setup.settings.role} and cannot lead. Recover a member instead`,
    );
  if (founding === undefined || previous === undefined || shards.some(({ ready }) => !ready)) {
    const step =
      identity === undefined
        ? 'Recover a peer that is open'
        : `Stop it, and run \`holdfast recover ${setup.settings.dir}\``;
    throw new HoldfastError('ERR', `${self.name} has not caught up since its start. ${step}`);
  }
  if (shards.length < setup.settings.shards)
    throw new HoldfastError('ERR', `${self.name} is being recovered already`);
  // The status of another thread can be older than the last connection.
  const isConnected = ({ voters }: HostStatus) =>
    voters.filter((id) => id === self.id || network.isUp(id)).length >= majority(voters.length);
  if (shards.every((shard) => shard.hasMajority || isConnected(shard))) {
    const text = `${self.name} is connected to a majority of the voters, so the cluster needs no recovery`;
    throw new HoldfastError('ERR', `${text}. If a peer is missing, start it`);
  }
  const members = withOnlyVoter(previous.members, self);
  const recovered = recoveredFounding(founding, members);
  // The new cluster id is stored first. After a crash in the other order, this peer would restart as the only
  // voter of the previous cluster, beside its other members.
  identity?.refound(recovered, members);
  const configuration = { ...previous, members, revision: revisionOf(previous) + 1 };
  const freshMs = Math.min(...setup.freshness);
  network.recovered(recovered, configuration);
  worker.recover(configuration);
  return { done: true, ...(freshMs > 0 && { stalenessMs: Math.ceil(native.boottimeMs() - freshMs) }) };
}
