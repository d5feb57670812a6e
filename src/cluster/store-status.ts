/** Fills in the public status of a store with a log. The shard worker knows processes by ids, and the status by names. */

import type { MemberId } from '../raft/types.js';
import type { PeerStatus, StoreStatus } from '../status/status.js';
import type { OpenedStatus, PeerInfo } from './protocol.js';

/** The options of this process that the status shows. */
export interface OwnOptions {
  readonly name: string;
  readonly copies: number | undefined;
  readonly isDiscovered: boolean | undefined;
}

/** Returns the status of this process. `opened` is missing early in `open()`, and if the shard worker does not reply. */
export function storeStatusOf(
  { name, copies, isDiscovered }: OwnOptions,
  peers: readonly PeerInfo[],
  opened?: OpenedStatus,
): StoreStatus {
  const { id, shards = [], version, backup, moves = [], storedTable, optionDifferences } = opened ?? {};
  const namesakes = peers.filter((peer) => peer.up && peer.name === name);
  return {
    name,
    address: (namesakes.find((peer) => peer.id === id) ?? namesakes[0])?.address ?? '',
    ...(peers.some((peer) => peer.id === id && peer.isStandby) && { isStandby: true }),
    shards,
    peers: withoutWaiting(peers).map(peerStatusOf),
    version: version ?? { current: 0, available: 0, blockedBy: [] },
    ...(backup && { backup }),
    ...(copies !== undefined && { spread: { copies, moves, storedTable } }),
    ...(optionDifferences?.length && { optionDifferences }),
    ...(isDiscovered && { isDiscovered }),
  };
}

/** Returns the processes that the status shows as peers (rule W8). */
export function withoutWaiting(peers: readonly PeerInfo[]): PeerInfo[] {
  return peers.filter(({ isStandby }) => !isStandby);
}

/** Returns the public fields of a process. */
export function peerStatusOf({
  id: _,
  isEmpty: __,
  isReachedByOthers: ___,
  ...status
}: PeerInfo): PeerStatus {
  return status;
}

/** Returns the name of the process `id`, or undefined if it is neither a member nor connected. */
export function nameAmong(peers: readonly PeerInfo[], id: MemberId): string | undefined {
  // 0 stands for no process, and is also the id of each member without a vote.
  return id === 0 ? undefined : peers.find((peer) => peer.id === id)?.name;
}
