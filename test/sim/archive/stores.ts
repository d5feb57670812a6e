/** Tells the writers of an archive apart. A cluster id cannot do that, because a copy of a directory has it too (rule B4). */
import type { Peer } from '../peer.ts';

/** The processes that continue one history together. Each copy of a directory is a store of its own. */
export type Store = string;

/** Returns the cluster of a running process. */
export const clusterOf = ({ process }: Peer): string | undefined =>
  process?.run?.network.bootstrap?.clusterId;

/** Returns the store to which `peer` belongs as a process of this cluster. */
export function storeOf(peer: Peer, clusterId = clusterOf(peer)): Store | undefined {
  return clusterId === undefined || peer.memberId === peer.id ? clusterId : `${clusterId}/${peer.id}`;
}
