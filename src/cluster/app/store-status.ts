/** Converts the reports of the shard workers to the public status. */

import type { StoreStatus } from '../../engine/engine.js';
import { HoldfastError } from '../../errors.js';
import type { PeerStatus } from '../../events.js';
import type { MemberId } from '../../raft/types.js';
import type { HostStatus, PeerInfo } from '../protocol.js';

/** The processes that a thread knows. */
interface KnownPeers {
  readonly peers: readonly PeerInfo[];
  nameOf(id: MemberId): string | undefined;
}

/** Returns the status of the peer `name`. */
export function storeStatusOf(name: string, shards: readonly HostStatus[], known: KnownPeers): StoreStatus {
  const version = shards[0]?.version;
  if (version === undefined) throw new HoldfastError('NOT_READY', 'shard 0 is not open');
  const byName = (indexes: NonNullable<HostStatus['matches']>) =>
    Object.fromEntries(indexes.map(([id, index]) => [known.nameOf(id) ?? id, index]));
  return {
    name,
    shards: shards.map(({ matches = [], synced = [], ...shard }) => ({
      ...withoutInternals(shard),
      leader: known.nameOf(shard.leader),
      followers: byName(matches),
      synced: byName(synced),
      version: shard.version.current,
    })),
    peers: known.peers.map(peerStatusOf),
    version,
    ...(shards[0]?.moves && { copies: shards[0].copiesWanted, moves: shards[0].moves }),
  };
}

function withoutInternals(status: HostStatus) {
  const { id, barrierUntil, voters, current, standing, revision, hasMajority, durable, ...fields } = status;
  const {
    moves,
    storedTable,
    copiesWanted,
    copying,
    awaitsVoter,
    awaitsMove,
    logEnd,
    replaying,
    joint,
    ...ofShard
  } = fields;
  return ofShard;
}

/** Returns the public fields of a process. */
export function peerStatusOf({ id: _, isEmpty: __, isReplica: ___, ...peer }: PeerInfo): PeerStatus {
  return peer;
}

/**
 * Returns one entry for each name, for formats that identify a peer by its name. During a deployment a member can have two
 * processes. The one with the vote represents it, unless only the other one runs.
 */
export function onePerName(peers: readonly PeerStatus[]): PeerStatus[] {
  const byName = new Map<string, PeerStatus>();
  for (const peer of peers) {
    const first = byName.get(peer.name);
    if (first === undefined) byName.set(peer.name, peer);
    else if (!first.up) byName.set(peer.name, { ...peer, isMember: first.isMember });
  }
  return [...byName.values()];
}
