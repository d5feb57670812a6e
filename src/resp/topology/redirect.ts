/**
 * `MOVED` for the option `resp.cluster`. A request that passes is forwarded if necessary, so an outdated topology does no
 * harm. During an election, requests wait for the new leader.
 */
import { shardOfSlot } from '../../engine/router.js';
import { native } from '../../native/addon.js';
import { formatNodeAddress } from '../../net/address.js';
import * as encode from '../../resp-codec/encode.js';
import type { Client, ServerContext } from '../client.js';
import { descriptionOf, keysOf } from '../command.js';
import type { Gate } from '../connection/gates.js';
import type { Description } from '../reference/catalog.js';
import { type Node, whyNoMaster } from './view.js';

/**
 * Each peer receives the messages of all shards. So a subscription need not move with the leader. `MIGRATE` handles
 * each of its keys on its own, so they need no common shard.
 */
const SERVED_EVERYWHERE = ['ssubscribe', 'sunsubscribe', 'migrate'];

/** Returns the node that `client` has to use for a shard, `'down'`, or `undefined` if this peer serves the request. */
export function redirectionOf(
  shard: number,
  client: Client,
  server: ServerContext,
): Node | 'down' | undefined {
  const topology = client.cluster.isEnabled ? server.recentTopology?.() : undefined;
  if (topology === undefined) return undefined;
  const master = topology.masters[shard];
  if (master === undefined) return topology.reached < topology.quorum ? 'down' : undefined;
  return master === topology.self ? undefined : master;
}

const onlyReads = ({ name, flags }: Description): boolean => flags.includes('readonly') || name === 'watch';

export const REDIRECT_GATE: Gate = {
  isInPipelines: true,
  isOpen: (client) => !client.cluster.isEnabled,
  refusalOf({ name, argv }, client, server) {
    const [command, topology] = [descriptionOf(argv, name), server.recentTopology?.()];
    if (command === undefined || topology === undefined || SERVED_EVERYWHERE.includes(command.name))
      return undefined;
    const slots = keysOf(argv, command).map((key) => native.slotOf(key));
    const [shard, ...others] = new Set(slots.map((slot) => shardOfSlot(slot, topology.masters.length)));
    // For keys of several shards, the executor returns `CROSSSLOT`.
    if (shard === undefined || others.length > 0) return undefined;
    const node = redirectionOf(shard, client, server);
    if (node === 'down') return encode.error(`CLUSTERDOWN ${whyNoMaster(topology)}`);
    if (node === undefined || (client.cluster.readsAnyShard && onlyReads(command))) return undefined;
    return encode.error(`MOVED ${slots[0]} ${formatNodeAddress(node)}`);
  },
};
