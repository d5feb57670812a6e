/** `SENTINEL`. Each member with a RESP port acts as a sentinel, and reports shard 0's master. */
import type { ReplyEncoding } from '../../native/addon.ts';
import { formatAddress } from '../../net/address.ts';
import { array, bulk, error, map, nilArray, OK, status } from '../../resp/codec/encode.ts';
import type { Client, ServerContext } from '../client.ts';
import { type Family, family, type Run } from '../command.ts';
import type { Node, Topology } from '../nodes.ts';
import { CONFIRM_MS, confirmedTopology, presentTopology, whyNoMaster } from './view.ts';

type Fields = Readonly<Record<string, string | number>>;
type Answer = (client: Client, server: ServerContext) => Promise<string>;

const NO_SUCH_MASTER = error('ERR No such master with that name');
/** Stands for a master that this peer cannot confirm. */
const UNKNOWN = { host: '?', port: 0, id: '', isConnected: false };

/** Returns the option `resp.masterName`. */
export function masterNameOf({ discovery }: ServerContext): string {
  return discovery?.masterName ?? 'mymaster';
}

/** Returns all nodes other than `master`. */
export function replicasOf({ nodes }: Topology, master: Node | undefined): Node[] {
  return nodes.filter(({ id }) => id !== master?.id);
}

/** Returns the other sentinels. Replicas are none, because clients remember sentinels for ever. */
export function sentinelsOf({ nodes, self }: Topology): Node[] {
  return nodes.filter((node) => node !== self && node.isMember);
}

function fieldsReply(fields: Fields, protocol: ReplyEncoding): string {
  return map(
    Object.entries(fields).map(([name, value]) => [bulk(name), bulk(String(value))]),
    protocol,
  );
}

/** Returns the fields of all instances. Clients require those about pings, which do not exist here. */
function commonFields(name: string, { host, port, id, isConnected }: typeof UNKNOWN, role: string): Fields {
  const downFlags = role === 'master' ? 's_down,o_down' : 's_down';
  return {
    name,
    ip: host,
    port,
    runid: id,
    flags: isConnected ? role : `${downFlags},${role},disconnected`,
    'link-pending-commands': 0,
    'link-refcount': 1,
    'last-ping-sent': 0,
    'last-ok-ping-reply': 0,
    'last-ping-reply': 0,
    'down-after-milliseconds': CONFIRM_MS,
    ...(role !== 'sentinel' && { 'info-refresh': 0, 'role-reported': role, 'role-reported-time': 0 }),
  };
}

function masterReply(topology: Topology, { protocol }: Client, server: ServerContext): string {
  const [master] = topology.masters;
  const fields = {
    ...commonFields(masterNameOf(server), master ?? UNKNOWN, 'master'),
    'config-epoch': topology.status.shards[0]?.term ?? 0,
    'num-slaves': replicasOf(topology, master).length,
    'num-other-sentinels': sentinelsOf(topology).length,
    quorum: topology.quorum,
    'failover-timeout': CONFIRM_MS,
    'parallel-syncs': 1,
  };
  return fieldsReply(fields, protocol);
}

/** After an error, node-redis asks the next sentinel. After flags, it would ask this one again and again. */
const master: Answer = async (client, server) => {
  const topology = await confirmedTopology(client, server, 'first shard');
  return topology.masters[0] ? masterReply(topology, client, server) : noMaster(topology);
};

const noMaster = (topology: Topology): string => error(`MASTERDOWN ${whyNoMaster(topology)}`);

const masterAddress: Answer = async (client, server) => {
  const [node] = (await confirmedTopology(client, server, 'first shard')).masters;
  return node === undefined ? nilArray(client.protocol) : array([bulk(node.host), bulk(String(node.port))]);
};

/** Without a leader, replicas count as down, because they cannot serve reads. */
const replicas: Answer = async (client, server) => {
  const topology = await confirmedTopology(client, server, 'first shard');
  const [node] = topology.masters;
  const replies = replicasOf(topology, node).map((replica) => {
    const isConnected = replica.isConnected && node !== undefined;
    const fields = {
      ...commonFields(formatAddress(replica), { ...replica, isConnected }, 'slave'),
      'master-link-down-time': 0,
      'master-link-status': isConnected ? 'ok' : 'err',
      'master-host': (node ?? UNKNOWN).host,
      'master-port': (node ?? UNKNOWN).port,
      'slave-priority': replica.isMember ? 100 : 0,
      'slave-repl-offset': replica.offset,
      'replica-announced': 1,
    };
    return fieldsReply(fields, client.protocol);
  });
  return array(replies);
};

const sentinels: Answer = async (client, server) => {
  const votes = { 'last-hello-message': 0, 'voted-leader': '?', 'voted-leader-epoch': 0 };
  const others = sentinelsOf(await presentTopology(client, server));
  return array(
    others.map((node) =>
      fieldsReply({ ...commonFields(node.id, node, 'sentinel'), ...votes }, client.protocol),
    ),
  );
};

const checkQuorum: Answer = async (client, server) => {
  const { reached, quorum } = await presentTopology(client, server);
  if (reached < quorum)
    return error(`NOQUORUM ${reached} usable Sentinels. A failover needs ${quorum} members`);
  return status(`OK ${reached} usable Sentinels. Quorum and failover authorization can be reached`);
};

/** As in Sentinel, the reply only confirms the start. */
const failover: Answer = async (client, server) => {
  const topology = await confirmedTopology(client, server, 'first shard');
  const [node] = topology.masters;
  if (node === undefined) return noMaster(topology);
  const candidates = replicasOf(topology, node).filter(
    ({ isMember, isConnected }) => isMember && isConnected,
  );
  const [best] = candidates.sort((a, b) => b.offset - a.offset);
  if (best === undefined) return error('NOGOODSLAVE No suitable replica to promote');
  const reply = await server.store.transferTo(best.name);
  return reply.done ? OK : error(`INPROG ${reply.reason}; try again`);
};

/** Returns a subcommand that takes the name of the master. */
function named(run: Answer, otherwise = (_: ReplyEncoding) => NO_SUCH_MASTER): Run {
  return ([, , name], client, server) =>
    name?.equals(Buffer.from(masterNameOf(server))) ? run(client, server) : otherwise(client.protocol);
}

const CONFIGURING = ['CONFIG', 'FLUSHCONFIG', 'MONITOR', 'REMOVE', 'RESET', 'SET'];

/** The command with its subcommands. */
export const SENTINEL: Family = {
  ...family({
    CKQUORUM: named(checkQuorum),
    FAILOVER: named(failover),
    'GET-MASTER-ADDR-BY-NAME': named(masterAddress, nilArray),
    MASTER: named(master),
    MASTERS: async (_, client, server) =>
      array([masterReply(await confirmedTopology(client, server, 'first shard'), client, server)]),
    MYID: async (_, client, server) => bulk((await presentTopology(client, server)).self.id),
    REPLICAS: named(replicas),
    SENTINELS: named(sentinels),
    SLAVES: named(replicas),
  }),
  unsupported: Object.fromEntries(
    CONFIGURING.map((name) => [name, 'the peers watch each other; change them with `holdfast members`']),
  ),
};
