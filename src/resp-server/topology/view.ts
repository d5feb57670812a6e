/** The peers as masters and replicas, for `SENTINEL`, `CLUSTER`, `ROLE` and `INFO`. */

import { createHash } from 'node:crypto';
import { isIP } from 'node:net';
import { rethrowBug } from '../../base/bugs.ts';
import { within } from '../../base/wait.ts';
import { requestOf } from '../../commands/client-api.ts';
import { type Address, isAnyAddress, parseAddress, splitAddress } from '../../net/address.ts';
import { majority } from '../../raft/quorum.ts';
import { RESP } from '../../requests/reply-format.ts';
import { onePerName } from '../../status/peers.ts';
import type { PeerStatus, StoreStatus } from '../../status/status.ts';
import type { Client, ServerContext } from '../client.ts';
import type { Node, Topology, Votes } from '../nodes.ts';

/** How long a reply waits for the leaders. Clients ask another peer if this one names no master. */
export const CONFIRM_MS = 1_000;

/**
 * Returns the topology for a status. The master of a shard is its leader. Without the option `cluster`, the leader of
 * shard 0 is the master of all shards. If a leader has no RESP port, the first member with one forwards for it.
 */
export function topologyOf(server: ServerContext, status: StoreStatus, client?: Client): Topology {
  const known = onePerName(status.peers);
  const own = known.find(({ name }) => name === status.name);
  const ownPeer = own ?? { name: status.name, address: '', isMember: true, hasVote: true, isConnected: true };
  const self = { ...nodeOf(ownPeer, server, status), ...ownAddress(server, ownPeer, client) };
  const others = known.filter((peer) => peer !== own);
  const peers = [self, ...others.map((peer) => nodeOf(peer, server, status))];
  peers.sort((a, b) => (a.name < b.name ? -1 : 1));
  const nodes = peers.filter(({ port }) => port !== 0);
  const members = nodes.filter(({ isMember, isConnected }) => isMember && isConnected);
  const { distribution } = server;
  const masters = status.shards.map((own) => {
    const { leader } = (server.discovery?.isCluster ? own : status.shards[0]) ?? own;
    if (![ownPeer, ...others].some(({ name, isConnected }) => name === leader && isConnected))
      return undefined;
    return (
      nodes.find(({ name, isConnected }) => name === leader && isConnected) ??
      distribution.forwarderOf(members, own.shard, status) ??
      nodes.find((node) => node === self)
    );
  });
  for (const [shard, master] of masters.entries()) master?.shards.push(shard);
  assignReplicas(peers, server, status);
  const votesOf = (shard: number) => distribution.votesOf(status, shard);
  return { self, peers, nodes, masters, ...votesOf(0), status, votesOf };
}

/** Counts the members with a vote. */
export function votesOfMembers({ peers }: StoreStatus): Votes {
  const voters = peers.filter(({ hasVote }) => hasVote);
  const reached = voters.filter(({ isConnected }) => isConnected).length;
  const quorum = majority(voters.length);
  const lackText = `this peer reaches ${reached} of the ${quorum} members that it needs; ask another peer`;
  return { reached, quorum, lackText };
}

/** Returns the shards that reads of all keys use for a cluster client. After `READONLY`, a replica uses those of its master. */
export function readableShards({ self }: Topology, client: Client): readonly number[] {
  return ((client.cluster.readsAnyShard && self.master) || self).shards;
}

/** Whether this peer reaches too few voters of a shard, so that waiting for an election is useless. */
export function lacksMajority(topology: Topology, shard: number): boolean {
  const { reached, quorum } = topology.votesOf(shard);
  return reached < quorum;
}

/** In Redis, a replica has one master. Members come first, because replicas do not know each other. */
function assignReplicas(peers: readonly Node[], { distribution }: ServerContext, status: StoreStatus): void {
  const masters = peers.filter(({ shards }) => shards.length > 0);
  const replicas = peers.filter(({ shards }) => shards.length === 0);
  let members = 0;
  for (const replica of replicas) {
    const choice = distribution.mastersFor(replica, masters, status);
    replica.master = choice[replica.isMember ? members++ % choice.length : 0];
  }
}

function nodeOf(peer: PeerStatus, { discovery }: ServerContext, status: StoreStatus): Node {
  const { name, address, resp, isMember, isConnected } = peer;
  const { host, port: peerPort } = address === '' ? { host: '', port: 0 } : parseAddress(address);
  // A client uses TLS for all nodes or for none.
  const isUsable = resp !== undefined && resp.isTls === (discovery?.isTls ?? resp.isTls);
  const { applied = 0, commit = 0, leader, followers } = status.shards[0] ?? {};
  return {
    name,
    peerPort,
    isMember,
    isConnected,
    shards: [],
    ...(isUsable ? parseAddress(resp.address) : { host, port: 0 }),
    id: createHash('sha1').update(name).digest('hex'),
    offset: name === status.name ? applied : name === leader ? commit : (followers?.[name] ?? 0),
  };
}

/** Without an announced host, `client` is sent to the address that it has used. */
function ownAddress(
  { discovery, counters }: ServerContext,
  { resp }: PeerStatus,
  client: Client | undefined,
): Address | undefined {
  if (discovery === undefined || counters.get('port') === 0) return undefined;
  const used = client === undefined ? '' : splitAddress(client.info.localAddress).host;
  const announced = isAnyAddress(discovery.host) ? resp && parseAddress(resp.address).host : discovery.host;
  return {
    host: announced || (isIP(used) === 0 ? '127.0.0.1' : used),
    port: discovery.port ?? counters.get('port'),
  };
}

/** Returns the topology as this peer sees it now. Its masters may have ended a moment ago. */
export async function presentTopology(client: Client, server: ServerContext): Promise<Topology> {
  return topologyOf(server, await server.status(), client);
}

/**
 * Returns the topology after a read barrier, so that it names no dead or replaced leader. Waits for an election. If the
 * barrier fails, the topology has no masters.
 */
export async function confirmedTopology(
  client: Client,
  server: ServerContext,
  scope: 'first shard' | 'all shards',
): Promise<Topology> {
  const before = await presentTopology(client, server);
  const isConfirmed = await (scope === 'all shards'
    ? server.distribution.confirmsLeaders(before, server)
    : confirms(before, server, 'PING'));
  const status = await server.status();
  const shards = status.shards.map((shard) => (isConfirmed ? shard : { ...shard, leader: undefined }));
  return topologyOf(server, { ...status, shards }, client);
}

/** Whether the read `command` passes its barrier. A peer without a majority and without masters does not try. */
export function confirms(
  before: Topology,
  server: ServerContext,
  command: string,
): boolean | Promise<boolean> {
  const isHopeless = before.reached < before.quorum && before.masters.every((master) => !master);
  return !isHopeless && passesBarrier(server, command);
}

/** Resolves to the result of a read, or to `undefined` if it fails or takes longer than {@link CONFIRM_MS}. */
export function confirmedInTime<T>(read: Promise<T>): Promise<T | undefined> {
  return within(read, CONFIRM_MS).catch(rethrowBug);
}

/** Returns whether the read `command` succeeds within {@link CONFIRM_MS}. Returns no promise if it needs no barrier. */
export function passesBarrier(
  { requestPath }: ServerContext,
  command: string,
  { asksLeader = true } = {},
): boolean | Promise<boolean> {
  const isSuccess = (reply: unknown): boolean => !String(reply).startsWith('-');
  try {
    const reply = requestPath.execute(
      { ...requestOf([command]), barrier: asksLeader ? 'leader' : undefined },
      RESP[2],
    );
    if (!(reply instanceof Promise)) return isSuccess(reply);
    return confirmedInTime(reply).then((value) => value !== undefined && isSuccess(value));
  } catch (error) {
    rethrowBug(error);
    return false;
  }
}

/** Returns why this peer names no master, for the text of an error. `shard`: a shard without a master. */
export function whyNoMaster(topology: Topology, shard = 0): string {
  if (topology.nodes.length === 0) return 'no peer has a port for Redis clients; set resp.port';
  if (lacksMajority(topology, shard)) return topology.votesOf(shard).lackText;
  return 'a shard has no leader at the moment; try again';
}
