/**
 * `store.members.recover()`: makes a running peer the only voter of a new cluster, after a majority is lost (section 2.17).
 * It does in memory what `recover.ts` does with the directory of a stopped peer.
 */

import type { LeaderlessRequest, MemberReply } from '../../engine/member-requests.js';
import { HoldfastError } from '../../errors.js';
import type { Identity } from '../../log/identity.js';
import { native } from '../../native/addon.js';
import { type Member, revisionOf, withOnlyVoter } from '../../raft/configuration.js';
import { hasQuorum } from '../../raft/quorum.js';
import type { MemberId } from '../../raft/types.js';
import { stalenessOf } from '../freshness.js';
import { recoveredFounding } from '../members/founding.js';
import { READING_ARCHIVE } from '../members/member-changes.js';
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
  /** Replaces the random id of the new cluster, so that the simulator can repeat a schedule. */
  readonly newClusterId?: () => string;
}

/**
 * Whether all shards have a majority. A shard that has not caught up yet needs no recovery either, so the present
 * connections to its voters also count.
 */
function hasMajorities(shards: readonly HostStatus[], isUp: (id: MemberId) => boolean): boolean {
  const works = (shard: HostStatus) => (shard.ready && shard.hasMajority) || hasQuorum(shard, isUp);
  return shards.length > 0 && shards.every(works);
}

/**
 * Throws `HAS_QUORUM` if the process `name` reaches a quorum in all shards.
 *
 * Its log can be outdated. Suppose that the leader b of {a, b, c} begins to remove c, and is lost when only c has that entry.
 * Then a still takes itself and c for a majority. But c votes for no shorter log, and needs b to win itself. Only c knows
 * that, so the error points to the connected peers.
 */
export function refuseIfWorking(
  name: string,
  shards: readonly HostStatus[],
  isUp: (id: MemberId) => boolean,
): void {
  if (!hasMajorities(shards, isUp)) return;
  const text = `${name} is connected to a majority of the voters, so the cluster needs no recovery`;
  const leaderless = shards.find(({ ready, leader }) => ready && leader === 0);
  const hint =
    leaderless &&
    `. If shard ${leaderless.shard} stays without a leader, recover a peer that is connected to this one: it may have a newer log`;
  throw new HoldfastError('HAS_QUORUM', `${text}. If a peer is missing, start it${hint ?? ''}`);
}

/**
 * Starts the recovery of the whole cluster. The shards then elect this process.
 *
 * @throws HoldfastError `NOT_READY` if this process has no complete copy; `HAS_QUORUM` if the cluster still has a majority; `IO` if the
 * directory cannot be written. Nothing has changed then.
 */
export function recoverSurvivor(survivor: Survivor, request: LeaderlessRequest): MemberReply {
  if (request.action !== 'recover' || request.emptyShards?.length)
    throw new HoldfastError('NOT_ALLOWED', 'emptyShards needs the option copies');
  const { setup, self, identity, membership, network, worker } = survivor;
  const { founding } = membership;
  const previous = network.members;
  const shards = worker.status();
  if (setup.settings.role === 'replica')
    throw new HoldfastError(
      'NOT_ALLOWED',
      `${self.name} is a replica and cannot lead. Recover a member instead`,
    );
  refuseIfWorking(self.name, shards, (id) => id === self.id || network.isUp(id));
  const isReady = shards.length === setup.settings.shards && shards.every(({ ready }) => ready);
  if (founding === undefined || previous === undefined || !isReady) {
    const step =
      identity === undefined
        ? 'Recover a peer that is open'
        : `Stop it, and run \`holdfast recover ${setup.settings.dir}\``;
    throw new HoldfastError('NOT_READY', `${self.name} has not caught up since its start. ${step}`);
  }
  const ends = shards.map(({ shard, lastIndex: index }) => {
    return { shard, last: { index, term: worker.host(shard)?.raft.termAt(index) ?? 0 } };
  });
  if (!request.ignoreArchive && !worker.backups.allowsRecovery(ends)) return READING_ARCHIVE;
  const members = withOnlyVoter(previous.members, self);
  const recovered = recoveredFounding(founding, members, survivor.newClusterId?.());
  // The new cluster id is stored first. After a crash in the other order, this peer would restart as the only
  // voter of the previous cluster, beside its other members.
  identity?.refound(recovered, members);
  const configuration = { ...previous, members, revision: revisionOf(previous) + 1 };
  const stalenessMs = stalenessOf(Math.min(...setup.freshness), native.boottimeMs());
  network.recovered(recovered, configuration);
  worker.recover(configuration);
  return { done: true, ...(stalenessMs !== undefined && { stalenessMs: Math.ceil(stalenessMs) }) };
}
