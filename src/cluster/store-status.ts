/** Converts the reports of the shard workers to the public status. */
import { HoldfastError } from '../errors.js';
import type { PeerStatus } from '../events.js';
import type { MemberId } from '../raft/types.js';
import type { StoreStatus } from './engine.js';
import type { HostStatus, PeerInfo } from './protocol.js';

/** The processes that a thread knows. */
interface KnownPeers {
  readonly peers: readonly PeerInfo[];
  nameOf(id: MemberId): string | undefined;
}

/** Returns the status of the peer `name`. */
export function storeStatusOf(name: string, shards: readonly HostStatus[], known: KnownPeers): StoreStatus {
  const version = shards[0]?.version;
  if (version === undefined) throw new HoldfastError('NOT_READY', 'shard 0 is not open');
  return {
    name,
    shards: shards.map(({ id: _, barrierUntil: __, voters: ___, current: ____, matches = [], ...shard }) => ({
      ...shard,
      leader: known.nameOf(shard.leader),
      followers: Object.fromEntries(matches.map(([id, index]) => [known.nameOf(id) ?? id, index])),
      version: shard.version.current,
    })),
    peers: known.peers.map(peerStatusOf),
    version,
  };
}

/** Returns the public fields of a process. */
export function peerStatusOf({ id: _, ...peer }: PeerInfo): PeerStatus {
  return peer;
}
