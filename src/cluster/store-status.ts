/** Builds the public status of a store with a log, translating the shard worker's member ids into names. */

import type { MemberId } from '../raft/types.ts';
import type { PeerStatus, StoreStatus } from '../status/status.ts';
import type { OpenedStatus, PeerInfo } from './protocol.ts';

/** The options of this process that the status shows. */
export interface OwnOptions {
  readonly name: string;
  readonly copies: number | undefined;
  readonly isDiscovered: boolean | undefined;
}

/** Returns the status of this process. `opened` is absent early in `open()`, or if the shard worker is unresponsive. */
export function storeStatusOf(
  { name, copies, isDiscovered }: OwnOptions,
  peers: readonly PeerInfo[],
  opened?: OpenedStatus,
): StoreStatus {
  const { id, shards = [], version, backup, moves = [], storedTable, optionDifferences } = opened ?? {};
  const { settings, pendingOptions, unusedArchive } = opened ?? {};
  const namesakes = peers.filter((peer) => peer.isConnected && peer.name === name);
  return {
    name,
    address: (namesakes.find((peer) => peer.id === id) ?? namesakes[0])?.address ?? '',
    ...(peers.some((peer) => peer.id === id && peer.isStandby) && { isStandby: true }),
    shards,
    peers: withoutStandbys(peers).map(peerStatusOf),
    version: version ?? { current: 0, available: 0, blockedBy: [] },
    ...(backup && { backup }),
    ...(copies !== undefined && { placement: { copies, moves, storedTable } }),
    ...(optionDifferences?.length && { optionDifferences }),
    ...(settings && { settings }),
    ...(pendingOptions && { pendingOptions }),
    ...(unusedArchive && { unusedArchive }),
    ...(isDiscovered && { isDiscovered }),
  };
}

/**
 * Filters out standbys (processes waiting for a directory lock), so that processes which share a directory appear as a
 * single peer (rule W8).
 */
export function withoutStandbys(peers: readonly PeerInfo[]): PeerInfo[] {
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
  // Id 0 means "no process". A member for which no process votes also has id 0, and the lookup must not match it.
  return id === 0 ? undefined : peers.find((peer) => peer.id === id)?.name;
}
