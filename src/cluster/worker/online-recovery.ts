/**
 * `store.members.recover()`: after the majority is lost, makes a running peer the sole voter of a new cluster (section
 * 2.17). This is the online counterpart of `recover.ts`, which works on a stopped peer's directory.
 */

import { HoldfastError } from '../../base/errors.ts';
import type { LeaderlessRequest, MemberReply } from '../../engine/member-requests.ts';
import { revisionOf, withOnlyVoter } from '../../raft/configuration.ts';
import { hasQuorum } from '../../raft/quorum.ts';
import type { MemberId } from '../../raft/types.ts';
import { stalenessOf } from '../freshness.ts';
import { newId, recoveredBootstrap } from '../members/bootstrap.ts';
import { READING_ARCHIVE } from '../members/member-changes.ts';
import type { DriverStatus } from '../protocol.ts';
import type { Run } from './run.ts';

/**
 * Whether all shards have a quorum. Being connected to a quorum of the voters is enough, because a shard that is merely
 * catching up needs no recovery.
 */
function hasMajorities(shards: readonly DriverStatus[], isUp: (id: MemberId) => boolean): boolean {
  const works = (shard: DriverStatus) => (shard.isReady && shard.hasMajority) || hasQuorum(shard, isUp);
  return shards.length > 0 && shards.every(works);
}

/**
 * Throws `HAS_QUORUM` if the process `name` can reach a quorum in all shards.
 *
 * That process's log can be out of date. Suppose that leader b of {a, b, c} starts removing c, and dies when only c has
 * that entry. Then a still considers itself and c a majority. But c will not vote for a's shorter log, and cannot win
 * without b. Only c knows this, so the error suggests recovering a connected peer instead.
 */
export function refuseIfWorking(
  name: string,
  shards: readonly DriverStatus[],
  isUp: (id: MemberId) => boolean,
): void {
  if (!hasMajorities(shards, isUp)) return;
  const text = `${name} is connected to a majority of the voters, so the cluster needs no recovery`;
  const leaderless = shards.find(({ isReady, leader }) => isReady && leader === 0);
  const hint =
    leaderless &&
    `. If shard ${leaderless.shard} stays without a leader, recover a peer that is connected to this one: it may have a newer log`;
  throw new HoldfastError('HAS_QUORUM', `${text}. If a peer is missing, start it${hint ?? ''}`);
}

/**
 * Recovers from quorum loss by making this process the sole voter of a new cluster. Each shard then elects it.
 *
 * @throws HoldfastError `NOT_READY` if this process has no complete copy; `HAS_QUORUM` if the cluster still has a
 * majority; `IO` if the directory cannot be written. In these cases nothing is changed.
 */
export function recoverSurvivor(survivor: Run, request: LeaderlessRequest): MemberReply {
  if (request.action !== 'recover' || request.emptyShards?.length)
    throw new HoldfastError('NOT_ALLOWED', 'emptyShards needs the copies option');
  const { setup, self, identity, membership, network, shards, platform } = survivor;
  const { bootstrap } = membership;
  const previous = network.members;
  const statuses = shards.status();
  if (setup.settings.peerKind === 'replica')
    throw new HoldfastError(
      'NOT_ALLOWED',
      `${self.name} is a replica and cannot lead. Recover a member instead`,
    );
  refuseIfWorking(self.name, statuses, (id) => id === self.id || network.isUp(id));
  const isReady = statuses.length === setup.settings.shards && statuses.every(({ isReady }) => isReady);
  if (bootstrap === undefined || previous === undefined || !isReady) {
    const step =
      identity === undefined
        ? 'Recover a peer that is open'
        : `Stop it, and run \`holdfast recover ${setup.settings.dir}\``;
    throw new HoldfastError('NOT_READY', `${self.name} has not caught up since its start. ${step}`);
  }
  const ends = statuses.map(({ shard, lastIndex: index }) => {
    return { shard, last: { index, term: shards.driver(shard)?.raft.termAt(index) ?? 0 } };
  });
  if (!request.ignoreArchive && !shards.backups.allowsRecovery(ends)) return READING_ARCHIVE;
  const members = withOnlyVoter(previous.members, self);
  const recovered = recoveredBootstrap(bootstrap, members, newId(platform.clock));
  // Persist the new cluster id first. In the opposite order, a crash in between would restart this peer as the sole
  // voter of the old cluster, alongside that cluster's other members.
  identity?.rebootstrap(recovered, members);
  const configuration = { ...previous, members, revision: revisionOf(previous) + 1 };
  const stalenessMs = stalenessOf(Math.min(...setup.freshness), platform.clock.now());
  network.recovered(recovered, configuration);
  shards.recover(configuration);
  return { done: true, ...(stalenessMs !== undefined && { stalenessMs: Math.ceil(stalenessMs) }) };
}
