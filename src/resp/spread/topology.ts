/** The topology of a cluster in which shards fail separately, and move. */
import type { LeaderReads } from '../../commands/spread-reads.js';
import { bulk } from '../../resp-codec/encode.js';
import type { StoreStatus } from '../../status/status.js';
import type { ServerContext } from '../client.js';
import type { ListedRange, Topology } from '../nodes.js';
import { rangesOf, replicasOf } from '../topology/cluster.js';
import { confirmedInTime, lacksMajority } from '../topology/view.js';
import { TopologyWatcher } from '../topology/watcher.js';

/**
 * Waits for the elections of all shards, but only shard 0 has to confirm that this peer is in the majority. A slow leader
 * of another shard stays its master. Otherwise commands for all masters would omit its keys.
 */
export async function confirmsLeaders(reads: LeaderReads, status: StoreStatus): Promise<boolean> {
  const confirm = async (shard: number): Promise<boolean> =>
    !lacksMajority(status, shard) && (await confirmedInTime(reads.request(shard, ['PING']))) !== undefined;
  const [first = false] = await Promise.all(status.shards.map(({ shard }) => confirm(shard)));
  return first;
}

/**
 * One shard can fail while the others work. Clients do not start with a gap in the slots, so this
 * peer names itself as the master of a shard without a leader. It refuses the requests, including those for all keys, and
 * redirects them after a recovery. Another peer could still reach the leader, and would omit the shard without an error.
 */
export function withSubstitutes(topology: Topology): Topology {
  const { self } = topology;
  if (topology.masters[0] === undefined || !topology.nodes.includes(self)) return topology;
  const masters = topology.masters.map((master, shard) => {
    if (master === undefined) Object.assign(self, { master: undefined }).shards.push(shard);
    return master ?? self;
  });
  for (const node of topology.nodes) {
    if (!node.master?.shards.every((shard) => topology.hasCopy(node, shard))) node.master = undefined;
  }
  return { ...topology, masters };
}

/**
 * The replicas of a range are the copies that are no master of other slots. node-redis and redis-py keep the role with which
 * a node appears first. Their `FLUSHALL` and scans would skip a master that is also a replica. The metadata `holdfast-copies`
 * names all copies.
 */
export function slotRanges(topology: Topology, { discovery }: ServerContext): ListedRange[] {
  const copiesOf = (shard: number): string | undefined =>
    discovery?.isCluster ? topology.status.shards[shard]?.voters?.toSorted().join() : undefined;
  return rangesOf(topology, undefined, (shard) => copiesOf(shard) === copiesOf(shard - 1)).map((range) => {
    const copies = copiesOf(range.shard);
    if (copies === undefined) return { ...range, replicas: replicasOf(topology, range.master) };
    const replicas = topology.nodes.filter(
      (node) => node.shards.length === 0 && topology.hasCopy(node, range.shard),
    );
    return { ...range, replicas, ...(copies && { fields: { 'holdfast-copies': bulk(copies) } }) };
  });
}

/**
 * Lets redirections wait while the status is read again after a change. During a move, the old leader could otherwise redirect
 * a client to the new one, and the new one back, until the call fails.
 */
export class SpreadWatcher extends TopologyWatcher {
  #pendingRefreshes = 0;

  override refresh(): Promise<void> {
    this.#pendingRefreshes++;
    this.topology &&= { ...this.topology, isOutdated: true };
    return super.refresh();
  }

  protected override update(topology: Topology | undefined, server: ServerContext): void {
    const isOutdated = --this.#pendingRefreshes > 0;
    super.update(topology && { ...topology, isOutdated }, server);
    if (this.topology?.isOutdated) return;
    for (const { cluster, connection } of server.clients.values()) if (cluster.isEnabled) connection.resume();
  }
}
