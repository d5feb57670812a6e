/** Checks a "safe to stop" answer against the connections that really exist (rule C17). */
import { votersOf } from '../../../src/raft/configuration.js';
import { majority } from '../../../src/raft/quorum.js';
import type { MemberId } from '../../../src/raft/types.js';
import type { Peer } from '../peer.js';
import type { World } from '../world.js';
import { check } from './violation.js';

/**
 * `answer` has allowed `peer` to stop. In each shard whose other running voters are a majority, a majority must be pairwise
 * connected. A fault can outdate any answer, so only schedules without random faults use this.
 */
export function checkConnectedMajority(world: World, peer: Peer, answer: string): void {
  for (const shard of world.truths.keys()) {
    const configuration = peer.members(shard)?.configuration;
    const voters = configuration ? votersOf(configuration) : [];
    const remaining = voters.filter((id) => id !== peer.id && world.peer(id).isAlive);
    const needed = majority(voters.length);
    check(
      !voters.includes(peer.id) || remaining.length < needed || hasClique(world, remaining, needed),
      'connected majority',
      () =>
        `${answer} lets ${peer.id} stop, but the voters [${remaining}] of shard ${shard} are not connected`,
    );
  }
}

/** Whether `size` of `ids` are pairwise connected. */
function hasClique(world: World, ids: readonly MemberId[], size: number): boolean {
  const laterNeighbours = (id: MemberId, at: number) =>
    ids.slice(at + 1).filter((other) => world.network.isUp(id, other));
  return size === 0 || ids.some((id, at) => hasClique(world, laterNeighbours(id, at), size - 1));
}
