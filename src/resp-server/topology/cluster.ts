/** `CLUSTER`, `READONLY`, `READWRITE` and `ASKING`. */

import { native } from '../../native/addon.ts';
import { formatNodeAddress } from '../../net/address.ts';
import { firstSlotOf, SLOTS } from '../../requests/route.ts';
import { array, bulk, error, integer, OK, record, verbatim } from '../../resp/codec/encode.ts';
import type { Client, ServerContext } from '../client.ts';
import {
  type ConnectionCommand,
  excerpt,
  type Family,
  family,
  integerOf,
  NOT_INTEGER,
  type Run,
} from '../command.ts';
import type { Node, SlotRange, Topology } from '../nodes.ts';
import { sum } from '../statistics.ts';
import { keysInSlot } from './per-node.ts';
import { confirmedTopology, presentTopology, whyNoMaster } from './view.ts';

type Describe = (topology: Topology, client: Client, server: ServerContext) => string;

export function rangesOf({ masters }: Pick<Topology, 'masters'>, only?: Node): SlotRange[] {
  const ranges: SlotRange[] = [];
  for (const [shard, master] of masters.entries()) {
    if (master === undefined || master !== (only ?? master)) continue;
    const previous = ranges.at(-1);
    const last = firstSlotOf(shard + 1, masters.length) - 1;
    if (previous !== undefined && masters[shard - 1] === master) previous.last = last;
    else ranges.push({ first: firstSlotOf(shard, masters.length), last, master });
  }
  return ranges;
}

export const replicasOf = ({ nodes }: Topology, master: Node): Node[] =>
  nodes.filter((node) => node.master === master);
const mastersOf = ({ nodes }: Topology): Node[] => nodes.filter(({ shards }) => shards.length > 0);

/** Returns a number that grows with each election. */
const epochOf = ({ status }: Topology): number => sum(status.shards.map(({ term }) => term));

/** Returns an item of `CLUSTER SLOTS`. `metadata` is encoded. */
export function rangeReply(
  { first, last, master }: SlotRange,
  replicas: readonly Node[],
  metadata: string,
): string {
  const nodes = [master, ...replicas.filter(({ isConnected }) => isConnected)];
  const places = nodes.map(({ host, port, id }) => array([bulk(host), integer(port), bulk(id), metadata]));
  return array([integer(first), integer(last), ...places]);
}

/** The metadata `holdfast` lets `resp/client/redis-slots.ts` recognize that each node serves all keys. */
export function slotsReply(topology: Topology, { protocol }: Client, { discovery }: ServerContext): string {
  const metadata = record({ holdfast: bulk(discovery?.isCluster ? 'redirecting' : 'forwarding') }, protocol);
  return array(
    rangesOf(topology).map((range) => rangeReply(range, replicasOf(topology, range.master), metadata)),
  );
}

const shards: Describe = (topology, { protocol }, { discovery }) => {
  const nodeReply = ({ id, host, port, master, offset, isConnected }: Node): string => {
    const fields = {
      id: bulk(id),
      [discovery?.isTls ? 'tls-port' : 'port']: integer(port),
      ip: bulk(host),
      endpoint: bulk(host),
      role: bulk(master === undefined ? 'master' : 'replica'),
      'replication-offset': integer(offset),
      health: bulk(isConnected ? 'online' : 'fail'),
    };
    return record(fields, protocol);
  };
  const replies = mastersOf(topology).map((master) => {
    const bounds = rangesOf(topology, master).flatMap(({ first, last }) => [first, last]);
    const nodes = [master, ...replicasOf(topology, master)];
    return record({ slots: array(bounds.map(integer)), nodes: array(nodes.map(nodeReply)) }, protocol);
  });
  return array(replies);
};

function nodeLine(topology: Topology, node: Node): string {
  const { id, host, port, peerPort, master, isConnected } = node;
  const role = node.shards.length > 0 ? 'master' : 'slave';
  const flags = `${node === topology.self ? 'myself,' : ''}${role}${isConnected ? '' : ',fail'}`;
  return [
    ...[
      id,
      `${formatNodeAddress({ host, port })}@${peerPort}`,
      flags,
      master?.id ?? '-',
      0,
      0,
      epochOf(topology),
    ],
    isConnected ? 'connected' : 'disconnected',
    ...rangesOf(topology, node).map(({ first, last }) => `${first}-${last}`),
  ].join(' ');
}

const nodes: Describe = (topology, { protocol }) =>
  verbatim(topology.nodes.map((node) => `${nodeLine(topology, node)}\n`).join(''), protocol);

const info: Describe = (topology, { protocol }, { distribution }) => {
  const served = sum(rangesOf(topology).map(({ first, last }) => last - first + 1));
  const fields = {
    cluster_state: served >= distribution.slotsMin ? 'ok' : 'fail',
    cluster_slots_assigned: SLOTS,
    cluster_slots_ok: served,
    cluster_slots_pfail: 0,
    cluster_slots_fail: SLOTS - served,
    cluster_known_nodes: topology.nodes.length,
    cluster_size: mastersOf(topology).length,
    cluster_current_epoch: epochOf(topology),
    cluster_my_epoch: epochOf(topology),
    cluster_stats_messages_sent: 0,
    cluster_stats_messages_received: 0,
    total_cluster_links_buffer_limit_exceeded: 0,
  };
  const lines = Object.entries(fields).map(([name, value]) => `${name}:${value}\r\n`);
  return verbatim(lines.join(''), protocol);
};

/** Returns a subcommand for operators, which replies at once. */
function present(describe: Describe): Run {
  return async (_, client, server) => describe(await presentTopology(client, server), client, server);
}

/** Returns a subcommand for clients. It fails unless all slots have a master, so that they ask another node. */
function confirmed(describe: Describe): Run {
  return async (_, client, server) => {
    const isCluster = server.discovery?.isCluster === true;
    const known = await confirmedTopology(client, server, isCluster ? 'all shards' : 'first shard');
    const topology = server.distribution.forClients(known, server);
    if (!topology.masters.includes(undefined)) return describe(topology, client, server);
    // After `ERR`, tools treat this peer as a standalone server.
    return error(`${isCluster ? 'CLUSTERDOWN' : 'ERR'} ${whyNoMaster(topology)}`);
  };
}

async function replicas([, , id]: readonly Buffer[], client: Client, server: ServerContext): Promise<string> {
  const topology = await presentTopology(client, server);
  const master = topology.nodes.find((node) => node.id === excerpt(id));
  if (master === undefined) return error(`ERR Unknown node ${excerpt(id)}`);
  if (master.shards.length === 0) return error('ERR The specified node is not a master');
  return array(replicasOf(topology, master).map((node) => bulk(nodeLine(topology, node))));
}

async function countKeys([, , argument]: readonly Buffer[], client: Client, server: ServerContext) {
  const slot = integerOf(argument);
  if (slot === undefined) return error(NOT_INTEGER);
  if (slot < 0 || slot >= SLOTS) return error('ERR Invalid slot');
  let count = 0;
  for await (const _ of keysInSlot(Number(slot), client, server)) count++;
  return integer(count);
}

async function getKeys([, , ...args]: readonly Buffer[], client: Client, server: ServerContext) {
  const [slot, count] = args.map(integerOf);
  if (slot === undefined || count === undefined) return error(NOT_INTEGER);
  if (slot < 0 || slot >= SLOTS || count < 0) return error('ERR Invalid slot or number of keys');
  const keys: string[] = [];
  for await (const key of count > 0 ? keysInSlot(Number(slot), client, server) : []) {
    if (keys.push(bulk(key)) >= count) break;
  }
  return array(keys);
}

function readMode(readsAnyShard: boolean): Run {
  return (_, client) => {
    client.cluster.readsAnyShard = readsAnyShard;
    client.cluster.hasUsedReplica ||= readsAnyShard;
    return OK;
  };
}

const because = (reason: string, names: string) => names.split(' ').map((name) => [name, reason]);

const CLUSTER: Family = {
  ...family({
    COUNTKEYSINSLOT: countKeys,
    GETKEYSINSLOT: getKeys,
    INFO: present(info),
    KEYSLOT: ([, , key = '']) => integer(native.slotOf(key)),
    MYID: present(({ self }) => bulk(self.id)),
    NODES: present(nodes),
    REPLICAS: replicas,
    SHARDS: confirmed(shards),
    SLAVES: replicas,
    SLOTS: confirmed((topology, client, server) => server.distribution.slotsReply(topology, client, server)),
  }),
  unsupported: Object.fromEntries([
    ...because(
      'the slots of each shard are fixed at the first start of the cluster',
      'ADDSLOTS ADDSLOTSRANGE DELSLOTS DELSLOTSRANGE FLUSHSLOTS SETSLOT',
    ),
    ...because('change the peers with `holdfast members`', 'FORGET MEET REPLICATE RESET'),
    ...because('the peers keep their configuration in the log', 'BUMPEPOCH SAVECONFIG SET-CONFIG-EPOCH'),
    ...because('the peers elect the leaders; close a peer to move its shards to other leaders', 'FAILOVER'),
  ]),
};

/** The commands of this file. */
export const CLUSTER_COMMANDS: Readonly<Record<string, ConnectionCommand>> = {
  CLUSTER,
  READONLY: readMode(true),
  READWRITE: readMode(false),
  ASKING: () => OK,
};
