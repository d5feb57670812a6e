/** Fills in the public status of a store with a log. The shard worker knows processes by ids, and the status by names. */

import { HoldfastError } from '../errors.js';
import type { MemberId } from '../raft/types.js';
import type { MoveStatus } from '../status/spread.js';
import type { PeerStatus, ShardStatus, StoreStatus } from '../status/status.js';
import type { HostStatus, PeerInfo } from './protocol.js';

/** The options of this process that the status shows. */
export interface OwnOptions {
  readonly name: string;
  readonly copies: number | undefined;
  readonly isDiscovered: boolean | undefined;
}

/** Returns the status of this process. `shards` is empty early in `open()`. */
export function storeStatusOf(
  { name, copies, isDiscovered }: OwnOptions,
  shards: readonly HostStatus[],
  peers: readonly PeerInfo[],
): StoreStatus {
  const { id, version, backups, moves = [], storedTable } = shards[0] ?? {};
  const namesakes = peers.filter((peer) => peer.up && peer.name === name);
  return {
    name,
    address: (namesakes.find((peer) => peer.id === id) ?? namesakes[0])?.address ?? '',
    shards: shards.map((shard) => shardStatusOf(shard, peers)),
    peers: peers.map(peerStatusOf),
    version: version ?? { current: 0, available: 0, blockedBy: [] },
    ...(backups && { backup: backups }),
    ...(copies !== undefined && { spread: { copies, moves: moves.map(moveStatusOf), storedTable } }),
    ...(isDiscovered && { isDiscovered }),
  };
}

/** Returns a status that callers can rely on. Throws `NOT_READY` if it has no shards. */
export function withShards(status: StoreStatus): StoreStatus {
  if (status.shards.length === 0) throw new HoldfastError('NOT_READY', 'shard 0 is not open');
  return status;
}

function shardStatusOf(host: HostStatus, peers: readonly PeerInfo[]): ShardStatus {
  // The report of a leader can list a process that has gone since, or that only the leader is connected to.
  const byName = (indexes: HostStatus['matches'] = []) =>
    Object.fromEntries(
      indexes.flatMap(([id, index]) => {
        const name = nameAmong(peers, id);
        return name === undefined ? [] : [[name, index] as const];
      }),
    );
  const { isHeld, copies: voters, connectedCopies: connectedVoters, usedBytes } = host;
  return {
    shard: host.shard,
    role: host.role,
    leader: nameAmong(peers, host.leader),
    term: host.term,
    commit: host.commit,
    applied: host.applied,
    lastIndex: host.lastIndex,
    leased: host.leased,
    hasReadLease: host.hasReadLease,
    ready: host.ready,
    silentMs: host.silentMs,
    logBytes: host.logBytes,
    snapshotIndex: host.snapshotIndex,
    isCompacting: host.isCompacting ?? false,
    snapshots: host.snapshots,
    followers: byName(host.matches),
    synced: byName(host.synced),
    version: host.version.current,
    ...(host.backup && { archivedIndex: host.backup.archived.index }),
    ...(isHeld !== undefined && { isHeld, voters, connectedVoters, usedBytes }),
  };
}

function moveStatusOf({
  shard,
  from,
  to,
  isRunning,
  sentBytes,
  totalBytes,
  lag,
  failure,
}: MoveStatus): MoveStatus {
  return { shard, from, to, isRunning, sentBytes, totalBytes, lag, failure };
}

/** Returns the public fields of a process. */
export function peerStatusOf({ id: _, isEmpty: __, ...status }: PeerInfo): PeerStatus {
  return status;
}

/** Returns the name of the process `id`, or undefined if it is neither a member nor connected. */
export function nameAmong(peers: readonly PeerInfo[], id: MemberId): string | undefined {
  // 0 stands for no process, and is also the id of each member without a vote.
  return id === 0 ? undefined : peers.find((peer) => peer.id === id)?.name;
}
