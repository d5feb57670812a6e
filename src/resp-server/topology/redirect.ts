/**
 * `MOVED` for the option `resp.cluster`. A request that passes is forwarded if necessary, so an outdated topology does no
 * harm. During an election, requests wait for the new leader.
 */

import { native } from '../../native/addon.ts';
import { formatNodeAddress } from '../../net/address.ts';
import { shardOfSlot } from '../../requests/route.ts';
import * as encode from '../../resp/codec/encode.ts';
import type { Client, ServerContext } from '../client.ts';
import type { Gate } from '../gate.ts';
import type { Node } from '../nodes.ts';
import type { Description } from '../reference/catalog.ts';
import { descriptionOf, keysOf } from '../reference/requests.ts';
import { lacksMajority, whyNoMaster } from './view.ts';

/** Each peer receives the messages of all shards. So a subscription need not move with the leader. */
const SERVED_EVERYWHERE = ['ssubscribe', 'sunsubscribe'];

/**
 * After `READONLY`, the reads of a client receive `MOVED` at most once in this time. It needs one `MOVED` to reload its slots.
 * Until that is done, ioredis repeats the read on the same replica, and fails after 16 redirections. So this peer serves the
 * reads meanwhile. That also holds after `READWRITE`, which ioredis sends as soon as the replica leads any other shard.
 */
const READ_REDIRECTION_MS = 1_000;

/** Returns the node that `client` has to use for a shard, `'down'`, or `undefined` if this peer serves the request. */
export function redirectionOf(
  shard: number,
  onlyReads: boolean,
  client: Client,
  server: ServerContext,
): Node | 'down' | undefined {
  const topology = client.cluster.isEnabled ? server.recentTopology?.() : undefined;
  if (topology === undefined) return undefined;
  const { masters, status, self } = topology;
  const master = masters[shard];
  if (master === undefined) return lacksMajority(topology, shard) ? 'down' : undefined;
  if (master === self) return undefined;
  const { readsAnyShard, hasUsedReplica, readMovedAtMs } = client.cluster;
  if (!onlyReads || !hasUsedReplica) return master;
  const isMisplaced = !readsAnyShard || !server.distribution.isReplicaOf(shard, status);
  return isMisplaced && server.nowMs() - readMovedAtMs >= READ_REDIRECTION_MS ? master : undefined;
}

const onlyReads = ({ name, flags }: Description): boolean => flags.includes('readonly') || name === 'watch';

/** Returns the error reply for a request that this peer does not serve. `isMovedRead`: whether it sends a read elsewhere. */
export function redirectionOfRequest(
  argv: readonly Buffer[],
  name: string,
  client: Client,
  server: ServerContext,
) {
  const command = descriptionOf(argv, name);
  const topology = server.recentTopology?.();
  if (command === undefined || topology === undefined || SERVED_EVERYWHERE.includes(command.name))
    return undefined;
  const slots = keysOf(argv, command).map((key) => native.slotOf(key));
  const [shard, ...others] = new Set(slots.map((slot) => shardOfSlot(slot, topology.masters.length)));
  // For keys of several shards, the request path returns `CROSSSLOT`.
  if (shard === undefined || others.length > 0) return undefined;
  const isRead = onlyReads(command);
  const node = redirectionOf(shard, isRead, client, server);
  if (node === undefined) return undefined;
  if (node === 'down') return { reply: encode.error(`CLUSTERDOWN ${whyNoMaster(topology, shard)}`) };
  return { reply: encode.error(`MOVED ${slots[0]} ${formatNodeAddress(node)}`), isMovedRead: isRead };
}

export const REDIRECT_GATE: Gate = {
  isInPipelines: true,
  isOpen: (client) => !client.cluster.isEnabled,
  refusalOf({ name, argv }, client, server) {
    const redirection = redirectionOfRequest(argv, name, client, server);
    if (redirection?.isMovedRead && client.cluster.hasUsedReplica)
      client.cluster.readMovedAtMs = server.nowMs();
    return redirection?.reply;
  },
};
