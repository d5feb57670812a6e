/** Combines the statuses of all peers into that of the cluster, for `holdfast status` and the console. */
import type { Role } from '../raft/types.ts';
import { type PlacementStatus, withStoredTable } from './partial.ts';
import type { BackupStatus, PeerStatus, StoreStatus, VersionStatus } from './status.ts';

/** A process of the cluster. `isConnected` and `error` say whether the caller can reach it. */
export interface AskedPeer extends PeerStatus {
  /** What the process has reported about itself. Missing if it has not replied. */
  readonly status?: StoreStatus | undefined;
}

/** A shard according to all peers that have replied. If they differ, the highest term counts. */
export interface ClusterShard {
  readonly shard: number;
  readonly leader: string | undefined;
  readonly term: number;
  /** With partial replication: the names of the voters, also of those that have not replied. */
  readonly voters?: readonly string[] | undefined;
  /** The peers that have replied and hold the shard. `lag` is the number of committed entries that the peer has not applied. */
  readonly peers: readonly { name: string; role: Role; commit: number; applied: number; lag: number }[];
}

/** The state of a cluster. The optional parts are those of {@link bestInformed}. */
export interface ClusterStatus<Peer extends AskedPeer = AskedPeer> {
  readonly peers: readonly Peer[];
  readonly shards: readonly ClusterShard[];
  readonly version?: VersionStatus | undefined;
  readonly backup?: BackupStatus | undefined;
  readonly placement?: PlacementStatus | undefined;
}

/** A leader that was silent for this time counts as lost. An election takes less. */
const LEADER_SILENT_MS_MAX = 2_000;

/** Combines the replies of the peers. */
export function clusterStatusOf<Peer extends AskedPeer>(peers: readonly Peer[]): ClusterStatus<Peer> {
  const statuses = statusesOf({ peers });
  const numbers = new Set(statuses.flatMap((status) => status.shards.map(({ shard }) => shard)));
  const combined = [...numbers].map((shard) => shardOf(shard, statuses));
  const shards = withStoredTable(combined, statuses);
  const [best, ...others] = bestInformed({ peers, shards });
  const backup = best?.backup ?? others.find((status) => status.backup)?.backup;
  return { peers, shards, version: best?.version, backup, placement: best?.placement };
}

/** Returns the statuses of the peers that have replied. */
export function statusesOf({ peers }: Pick<ClusterStatus, 'peers'>): StoreStatus[] {
  return peers.flatMap(({ status }) => status ?? []);
}

/**
 * Returns the statuses of the peers that have opened their shards. The leader of shard 0 comes first, because it decides about
 * the members, the moves and the version. Those that have not caught up with shard 0 come last.
 */
export function bestInformed(cluster: Pick<ClusterStatus, 'peers' | 'shards'>): StoreStatus[] {
  const rank = ({ name, shards: [first] }: StoreStatus) =>
    first?.role === 'leader' && name === cluster.shards[0]?.leader ? 0 : first?.isReady ? 1 : 2;
  return statusesOf(cluster)
    .filter(({ shards }) => shards.length > 0)
    .sort((one, other) => rank(one) - rank(other));
}

/** Whether the process `from` is connected to the process `to`. Undefined if it has not replied, or does not know `to`. */
export function isConnectedTo({ status }: AskedPeer, to: PeerStatus): boolean | undefined {
  // An ended process can have the name and the address of the next one, which is listed after it.
  return status?.peers.findLast(({ name, address }) => name === to.name && address === to.address)
    ?.isConnected;
}

function shardOf(shard: number, statuses: readonly StoreStatus[]): ClusterShard {
  const views = statuses.flatMap(({ name, shards }) =>
    shards.filter((view) => view.shard === shard).map((view) => ({ ...view, name })),
  );
  const term = Math.max(...views.map((view) => view.term));
  const newest = views.filter((view) => view.term === term);
  const leader = newest.find(
    (view) => view.leader !== undefined && view.silentMs <= LEADER_SILENT_MS_MAX,
  )?.leader;
  const voters = (newest.find(({ role }) => role === 'leader') ?? views.find((view) => view.voters))?.voters;
  // The indexes of a peer that lacks the shard mean nothing. A voter that still catches up does lag.
  const hosts = views.filter((view) => view.isHosted !== false || view.voters?.includes(view.name));
  const furthest = Math.max(...hosts.map(({ commit }) => commit));
  const peers = hosts.map(({ name, role, commit, applied }) => {
    return { name, role, commit, applied, lag: furthest - applied };
  });
  return { shard, leader, term, voters, peers };
}
