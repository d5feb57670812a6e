/** Checks a "safe to stop" answer against the connections and logs that really exist (rules C17 and C20). */
import { votersOf } from '../../../src/raft/configuration.ts';
import { majority } from '../../../src/raft/quorum.ts';
import type { MemberId } from '../../../src/raft/types.ts';
import type { Peer } from '../peer.ts';
import type { World } from '../world.ts';
import { check } from './violation.ts';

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

/** The bound that rule C20 documents: 3 s for a member to store an entry, and 2 s for which a report stays valid. */
export const STORED_WITHIN_MS = 5_000;

/** `safeToStop()` has allowed `peer` to stop. A majority without it must have stored all but the newest committed entries. */
export function checkStoringMajority(world: World, peer: Peer): void {
  for (const [shard, { logs }] of world.truths.entries()) {
    const configuration = peer.members(shard)?.configuration;
    const voters = configuration ? votersOf(configuration) : [];
    const due = logs.committedBy(world.scheduler.now - STORED_WITHIN_MS);
    if (due === undefined || voters.length === 1 || !voters.includes(peer.id)) continue;
    const storing = voters.filter((id) => id !== peer.id && world.peer(id).holds(shard, due.index, due.term));
    check(
      storing.length >= majority(voters.length),
      'storing majority',
      () => `${peer.id} may stop, but only [${storing}] have stored entry ${due.index} of shard ${shard}`,
    );
  }
}

/** Whether `size` of `ids` are pairwise connected. */
function hasClique(world: World, ids: readonly MemberId[], size: number): boolean {
  const laterNeighbours = (id: MemberId, at: number) =>
    ids.slice(at + 1).filter((other) => world.network.isUp(id, other));
  return size === 0 || ids.some((id, at) => hasClique(world, laterNeighbours(id, at), size - 1));
}
