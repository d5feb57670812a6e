/** Converts the reports of the shard worker to the public status. */

import type { MoveStatus } from '../../engine/cluster-status.js';
import type { ShardStatus, StoreStatus } from '../../engine/engine.js';
import { HoldfastError } from '../../errors.js';
import type { PeerStatus } from '../../events.js';
import type { MemberId } from '../../raft/types.js';
import type { HostStatus, PeerInfo } from '../protocol.js';

/**
 * The names of all fields of a public type. The reports of the worker have further fields, which the compiler would let
 * pass. So only the listed ones are copied, and the compiler checks that each list matches its type.
 */
type Fields<T> = Readonly<Record<keyof T, true>>;

const SHARD_FIELDS: Fields<ShardStatus> = {
  shard: true,
  role: true,
  leader: true,
  term: true,
  commit: true,
  applied: true,
  lastIndex: true,
  leased: true,
  hasReadLease: true,
  ready: true,
  silentMs: true,
  logBytes: true,
  snapshotIndex: true,
  isCompacting: true,
  snapshots: true,
  followers: true,
  synced: true,
  usedBytes: true,
  version: true,
  isHeld: true,
  copies: true,
  connectedCopies: true,
  archivedIndex: true,
};

const PEER_FIELDS: Fields<PeerStatus> = {
  name: true,
  address: true,
  isMember: true,
  hasVote: true,
  zone: true,
  isLeaving: true,
  up: true,
  error: true,
  resp: true,
  waitsFor: true,
};

const MOVE_FIELDS: Fields<MoveStatus> = {
  shard: true,
  from: true,
  to: true,
  isRunning: true,
  sentBytes: true,
  totalBytes: true,
  lag: true,
  failure: true,
};

function pick<T extends object>(fields: Fields<T>, value: T): T {
  return Object.fromEntries(Object.entries(value).filter(([name]) => name in fields)) as T;
}

/** Returns the name of the process `id`, or undefined if it is neither a member nor connected. */
export function nameAmong(peers: readonly PeerInfo[], id: MemberId): string | undefined {
  // 0 stands for no process, and is also the id of each member without a vote.
  return id === 0 ? undefined : peers.find((peer) => peer.id === id)?.name;
}

/** Returns the status of the peer `name`. */
export function storeStatusOf(
  name: string,
  shards: readonly HostStatus[],
  peers: readonly PeerInfo[],
): StoreStatus {
  const { version, moves, copiesWanted, backups } = shards[0] ?? {};
  if (version === undefined) throw new HoldfastError('NOT_READY', 'shard 0 is not open');
  return {
    name,
    shards: shards.map((shard) => shardStatusOf(shard, peers)),
    peers: peers.map(peerStatusOf),
    version,
    ...(backups && { backup: backups }),
    ...(moves && { copies: copiesWanted, moves: moves.map((move) => pick(MOVE_FIELDS, move)) }),
  };
}

function shardStatusOf(status: HostStatus, peers: readonly PeerInfo[]): ShardStatus {
  // The report of a leader can list a process that has gone since, or that only the leader is connected to.
  const byName = (indexes: HostStatus['matches'] = []) =>
    Object.fromEntries(
      indexes.flatMap(([id, index]) => {
        const name = nameAmong(peers, id);
        return name === undefined ? [] : [[name, index] as const];
      }),
    );
  return pick<ShardStatus>(SHARD_FIELDS, {
    ...status,
    leader: nameAmong(peers, status.leader),
    followers: byName(status.matches),
    synced: byName(status.synced),
    version: status.version.current,
    ...(status.backup && { archivedIndex: status.backup.archived.index }),
  });
}

/** Returns the public fields of a process. */
export function peerStatusOf(peer: PeerInfo): PeerStatus {
  return pick<PeerStatus>(PEER_FIELDS, peer);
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
