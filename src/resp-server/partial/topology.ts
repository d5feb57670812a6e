/** The topology of a cluster in which shards fail separately, and move. */
import type { LeaderReads } from '../../commands/partial-reads.ts';
import { majority } from '../../raft/quorum.ts';
import { shardOfSlot } from '../../requests/route.ts';
import { array, bulk, record } from '../../resp/codec/encode.ts';
import type { StoreStatus } from '../../status/status.ts';
import type { Client, ServerContext } from '../client.ts';
import type { Distribution } from '../distribution.ts';
import type { Node, Topology, Votes } from '../nodes.ts';
import { rangeReply, rangesOf, replicasOf } from '../topology/cluster.ts';
import { confirmedInTime, lacksMajority, votesOfMembers } from '../topology/view.ts';
import { TopologyWatcher } from '../topology/watcher.ts';

/**
 * Waits for the elections of all shards, but only shard 0 has to confirm that this peer is in the majority. A slow leader
 * of another shard stays its master. Otherwise commands for all masters would omit its keys.
 */
export async function confirmsLeaders(reads: LeaderReads, before: Topology): Promise<boolean> {
  const confirm = async (shard: number): Promise<boolean> =>
    !lacksMajority(before, shard) && (await confirmedInTime(reads.request(shard, ['PING']))) !== undefined;
  const [first = false] = await Promise.all(before.status.shards.map(({ shard }) => confirm(shard)));
  return first;
}

/** Counts the voters of a shard, if they are known. */
export function votesOf(status: StoreStatus, shard: number): Votes {
  const copies = status.shards[shard]?.voters;
  if (copies === undefined) return votesOfMembers(status);
  const reached = status.peers.filter(
    ({ name, hasVote, isConnected }) => hasVote && isConnected && copies.includes(name),
  ).length;
  // During a move, `copies` has the old and the new voters. A quorum can then be as small as a majority of either.
  const { length } = copies;
  const quorum = majority(shard === 0 ? length : Math.min(length, status.placement?.copies ?? length));
  const lackText = `shard ${shard} needs ${quorum} of its members ${copies.join(', ')}, and this peer reaches ${reached}`;
  return { reached, quorum, lackText };
}

const hasCopy = ({ name }: Node, shard: number, { shards }: StoreStatus): boolean =>
  shards[shard]?.voters?.includes(name) ?? true;

/**
 * One shard can fail while the others work. Clients do not start with a gap in the slots, so this
 * peer names itself as the master of a shard without a leader. It refuses the requests, including those for all keys, and
 * redirects them after a recovery. Another peer could still reach the leader, and would omit the shard without an error.
 */
export function withSubstitutes(topology: Topology, { distribution }: ServerContext): Topology {
  const { self } = topology;
  if (topology.masters[0] === undefined || !topology.nodes.includes(self)) return topology;
  const masters = topology.masters.map((master, shard) => {
    if (master === undefined) Object.assign(self, { master: undefined }).shards.push(shard);
    return master ?? self;
  });
  for (const node of topology.nodes)
    if (node.master) [node.master] = distribution.mastersFor(node, [node.master], topology.status);
  return { ...topology, masters };
}

/**
 * The replicas of a range are the copies that are no master of other slots. node-redis and redis-py keep the role with which
 * a node appears first. Their `FLUSHALL` and scans would skip a master that is also a replica. The metadata `holdfast-copies`
 * names all copies.
 */
function slotsWithCopies(topology: Topology, { protocol }: Client): string {
  const { masters, nodes, status } = topology;
  const lists = status.shards.map(({ voters }) => voters?.toSorted().join());
  const ranges = [...new Set(lists)].flatMap((copies) =>
    rangesOf({ masters: masters.map((master, shard) => (lists[shard] === copies ? master : undefined)) }),
  );
  const replies = ranges
    .sort((a, b) => a.first - b.first)
    .map((range) => {
      const shard = shardOfSlot(range.first, masters.length);
      const copies = lists[shard];
      const replicas =
        copies === undefined
          ? replicasOf(topology, range.master)
          : nodes.filter((node) => node.shards.length === 0 && hasCopy(node, shard, status));
      const fields = { holdfast: bulk('redirecting'), ...(copies && { 'holdfast-copies': bulk(copies) }) };
      return rangeReply(range, replicas, record(fields, protocol));
    });
  return array(replies);
}

/** The steps for the option `resp.cluster`. Without it, each node serves all shards, and counts as a copy of each. */
export const CLUSTER_STEPS: Pick<Distribution, 'slotsReply' | 'forwarderOf' | 'mastersFor'> = {
  slotsReply: slotsWithCopies,
  forwarderOf: (members, shard, status) => members.find((node) => hasCopy(node, shard, status)) ?? members[0],
  // A replica needs a copy of each shard of its master.
  mastersFor: (node, masters, status) =>
    masters.filter(({ shards }) => shards.every((shard) => hasCopy(node, shard, status))),
};

/** Whether {@link PartialModeWatcher} reads the status again. */
export const isOutdated = (topology: PartialModeWatcher['topology']): boolean =>
  topology?.isOutdated === true;

/**
 * Lets redirections wait while the status is read again after a change. During a move, the old leader could otherwise redirect
 * a client to the new one, and the new one back, until the call fails.
 */
export class PartialModeWatcher extends TopologyWatcher {
  declare topology: (Topology & { readonly isOutdated?: boolean }) | undefined;
  #pendingRefreshes = 0;

  override refresh(): Promise<void> {
    this.#pendingRefreshes++;
    this.topology &&= { ...this.topology, isOutdated: true };
    return super.refresh();
  }

  protected override update(topology: Topology | undefined, server: ServerContext): void {
    this.#pendingRefreshes--;
    super.update(topology && Object.assign(topology, { isOutdated: this.#pendingRefreshes > 0 }), server);
    if (this.topology?.isOutdated) return;
    for (const { cluster, connection } of server.clients.values()) if (cluster.isEnabled) connection.resume();
  }
}
