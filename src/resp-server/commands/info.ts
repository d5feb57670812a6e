/** `INFO` and `ROLE`. They use the words of Redis, because clients and monitoring tools parse them. */

import { createHash } from 'node:crypto';
import { hostname, machine, release, type } from 'node:os';
import { printable } from '../../base/printable.ts';
import { keyId } from '../../commands/arguments.ts';
import { inspectBlocking } from '../../commands/blocking/blocking-request.ts';
import { wallMsOf } from '../../native/keyspace-clock.ts';
import { mainThreadSeconds } from '../../platform/system.ts';
import { array, bulk, integer } from '../../resp/codec/encode.ts';
import type { StoreStatus } from '../../status/status.ts';
import type { Client, ServerContext } from '../client.ts';
import { maxClientsOf } from '../client-settings.ts';
import { nameOf } from '../command.ts';
import type { Node } from '../nodes.ts';
import { storeCommandOf } from '../reference/requests.ts';
import { redisReplicas, replicaFields } from '../replication/info.ts';
import { commandFields, errorFields, type Field, latencyFields, totalFields } from '../statistics.ts';
import { topologyOf } from '../topology/view.ts';
import { withDefaults } from './info-defaults.ts';
import { memoryFields } from './memory.ts';
import { persistenceFields } from './persistence.ts';
import { upstreamOf, withUpstream } from './replicaof.ts';

/**
 * The announced version of Redis, by which clients choose their commands. It is the newest one that has no commands beyond
 * those of holdfast and the exceptions in `docs/reference/commands.md`.
 */
export const REDIS_VERSION = '8.8.0';
/** The runs of the cron thread in a second. */
const CRON_HZ = 10;

/** Returns the fields, or `undefined` to omit the section. `wanted`: the arguments of `INFO` in lower case. */
type Section = (
  server: ServerContext,
  status: StoreStatus,
  client: Client,
  wanted: readonly string[],
) => readonly Field[] | Promise<readonly Field[] | undefined>;

/**
 * The role of this peer in the terms of Redis: see {@link topologyOf}. Unlike in Redis, replicas accept writes. A peer
 * without a RESP port appears with port 0.
 */
export interface RedisRole {
  readonly master: boolean;
  /** Host of the master. Empty if there is none. */
  readonly leaderHost: string;
  readonly leaderPort: number;
  /** The applied index. */
  readonly offset: number;
  readonly replicas: readonly Node[];
}

/**
 * Whether this process belongs to the peer that leads shard 0. A standby's own copy is a follower, but the standby answers
 * for its directory (rule W8). A store without peers also stays the master during a promotion, when it has no leader.
 */
function isLeadingPeer({ name, address, isStandby, shards: [shard], peers }: StoreStatus): boolean {
  const hasNoPeers = address === '' && peers.every((peer) => peer.name === name);
  return hasNoPeers || shard?.role === 'leader' || (isStandby === true && shard?.leader === name);
}

/** Returns the role of the peer with this status. */
export function roleOf(server: ServerContext, status: StoreStatus): RedisRole {
  const { self, peers } = topologyOf(server, status);
  const [shard] = status.shards;
  const leader = self.master ?? peers.find(({ name }) => name === shard?.leader);
  const isReplica = ({ shards, master }: Node): boolean =>
    shards.length === 0 && master === (self.shards.length > 0 ? self : undefined);
  return {
    master: isLeadingPeer(status) || self.shards.length > 0,
    leaderHost: leader?.host ?? '',
    leaderPort: leader?.port ?? 0,
    offset: self.offset,
    replicas: peers.filter((node) => node !== self && node.isConnected && isReplica(node)),
  };
}

/** Returns the reply to `ROLE`. */
export function roleReply(server: ServerContext, status: StoreStatus): string {
  const { master, leaderHost, leaderPort, offset, replicas } = roleOf(server, status);
  if (!master) {
    const state = leaderHost === '' ? 'connect' : 'connected';
    return array([
      ...[bulk('slave'), bulk(leaderHost), integer(leaderPort)],
      ...[bulk(state), integer(offset)],
    ]);
  }
  const entries = [...replicas, ...redisReplicas(server)].map(({ host, port, offset }) =>
    array([bulk(host), bulk(String(port)), bulk(String(offset))]),
  );
  return array([bulk('master'), integer(offset), array(entries)]);
}

const sha1 = (...parts: unknown[]): string => createHash('sha1').update(parts.join()).digest('hex');

/** Returns an id that changes with each start of a store. */
function runId({ keyspaces, startedAtMs }: ServerContext): string {
  return sha1(hostname(), process.pid, keyspaces, startedAtMs);
}

/** Returns an id of the first shard's term, which is the same on all peers, and in all processes of a directory. */
function replicationId(server: ServerContext, status: StoreStatus): string {
  const [shard] = status.shards;
  const address = status.peers.find(({ name }) => name === shard?.leader)?.address;
  const place = address || server.settings.get('dir');
  return place ? sha1(place, shard?.term) : runId(server);
}

function serverFields(server: ServerContext, { name }: StoreStatus, client: Client): Field[] {
  const uptimeSeconds = Math.floor((server.nowMs() - server.startedAtMs) / 1000);
  return Object.entries({
    redis_version: REDIS_VERSION,
    redis_mode: client.cluster.isEnabled ? 'cluster' : 'standalone',
    server_name: 'holdfast',
    holdfast_peer: name,
    node_version: process.versions.node,
    os: `${type()} ${release()} ${machine()}`,
    arch_bits: 64,
    monotonic_clock: 'POSIX clock_gettime',
    multiplexing_api: 'libuv',
    atomicvar_api: 'rust-std',
    process_id: process.pid,
    run_id: runId(server),
    tcp_port: server.port,
    server_time_usec: Math.floor(wallMsOf(server.keyspaces) * 1000),
    uptime_in_seconds: uptimeSeconds,
    uptime_in_days: Math.floor(uptimeSeconds / 86_400),
    hz: CRON_HZ,
    configured_hz: CRON_HZ,
    lru_clock: Math.floor(wallMsOf(server.keyspaces) / 1000) % 2 ** 24,
    executable: process.execPath,
    config_file: '',
    ...listenerFields(server),
  });
}

/** As in Redis, each kind of listener has a fixed number. */
function listenerFields({ settings, port, discovery }: ServerContext): Record<string, string> {
  const host = settings.get('bind');
  const path = settings.get('unixsocket');
  const [field, name] = discovery?.isTls ? ['listener2', 'tls'] : ['listener0', 'tcp'];
  return {
    ...(host && { [field]: `name=${name},bind=${host},port=${port}` }),
    ...(path && { listener1: `name=unix,bind=${path}` }),
  };
}

/** Returns the CPU time of the application's thread. As in Redis, only Linux has these fields. */
function mainThreadCpu(): Field[] {
  const seconds = mainThreadSeconds();
  if (seconds === undefined) return [];
  return [
    ['used_cpu_sys_main_thread', seconds.system.toFixed(6)],
    ['used_cpu_user_main_thread', seconds.user.toFixed(6)],
  ];
}

function cpu(): Field[] {
  const { system, user } = process.cpuUsage();
  return [
    ['used_cpu_sys', (system / 1e6).toFixed(6)],
    ['used_cpu_user', (user / 1e6).toFixed(6)],
    ...mainThreadCpu(),
  ];
}

function replication(server: ServerContext, status: StoreStatus): Field[] {
  const { master, leaderHost, leaderPort, offset, replicas } = roleOf(server, status);
  if (!master) {
    return [
      ['role', 'slave'],
      ['master_host', leaderHost],
      ['master_port', leaderPort],
      ['master_link_status', leaderHost === '' ? 'down' : 'up'],
      ['master_last_io_seconds_ago', Math.floor((status.shards[0]?.silentMs ?? 0) / 1000)],
      ['master_sync_in_progress', 0],
      ['slave_repl_offset', offset],
      ['slave_read_only', 0],
      ...replicaFields(server, []),
      ['master_replid', replicationId(server, status)],
      ['master_repl_offset', offset],
    ];
  }
  return [
    ['role', 'master'],
    ...replicaFields(server, replicas),
    ['master_replid', replicationId(server, status)],
    ['master_repl_offset', offset],
  ];
}

/** Counts the keys that clients wait for. Readers of a consumer group also stop waiting when their key is deleted. */
function blockingKeyFields(clients: readonly Client[]): Field[] {
  const all = new Set<string>();
  const ofGroups = new Set<string>();
  for (const { blocking, database } of clients) {
    for (const argv of blocking.requests) {
      const command = storeCommandOf(nameOf(argv[0]));
      for (const key of (command && inspectBlocking({ argv, command })?.keys) ?? []) {
        all.add(`${database} ${keyId(key)}`);
        if (command?.name === 'xreadgroup') ofGroups.add(`${database} ${keyId(key)}`);
      }
    }
  }
  return Object.entries({ total_blocking_keys: all.size, total_blocking_keys_on_nokey: ofGroups.size });
}

/** Buffers, timeouts and keys are those of this thread, so that `INFO` does not wait for the other one. */
function clientCounts(
  { counters, clients, clientSettings }: ServerContext,
  { name, peers }: StoreStatus,
): readonly Field[] {
  const own = [...clients.values()];
  const largest = (buffer: 'inputBytes' | 'outputBytes') =>
    Math.max(0, ...own.map(({ connection }) => connection[buffer]));
  return [
    ['connected_clients', counters.get('connectedClients')],
    ['maxclients', maxClientsOf(clientSettings.get())],
    ['cluster_connections', peers.filter((peer) => peer.isConnected && peer.name !== name).length],
    ['client_recent_max_input_buffer', largest('inputBytes')],
    ['client_recent_max_output_buffer', largest('outputBytes')],
    ['clients_in_timeout_table', own.filter(({ blocking }) => blocking.hasTimeout).length],
    ['blocked_clients', counters.get('blockedClients')],
    ['tracking_clients', counters.get('trackingClients')],
    ...blockingKeyFields(own),
  ];
}

const SECTIONS: ReadonlyMap<string, Section> = new Map<string, Section>([
  ['Server', serverFields],
  ['Clients', clientCounts],
  ['Memory', memoryFields],
  ['Persistence', persistenceFields],
  ['Stats', totalFields],
  [
    'Replication',
    async (server, status) => withUpstream(replication(server, status), await upstreamOf(server)),
  ],
  ['CPU', cpu],
  ['Modules', () => []],
  ['Commandstats', commandFields],
  ['Errorstats', errorFields],
  ['Latencystats', latencyFields],
  ['Cluster', (_, __, client) => [['cluster_enabled', Number(client.cluster.isEnabled)]]],
  ['Keyspace', (server, ...rest) => server.distribution.keyspaceFields(server, ...rest)],
]);

const NOT_DEFAULT = ['Commandstats', 'Latencystats'];

/** Returns the text of `INFO` with the `wanted` sections. Unknown sections are ignored, as in Redis. */
export async function infoText(
  server: ServerContext,
  client: Client,
  wanted: readonly string[],
): Promise<string> {
  const status = await server.status();
  const names = wanted.length === 0 ? ['default'] : wanted.map((name) => name.toLowerCase());
  const selects = (title: string) => (name: string) =>
    name === 'default'
      ? !NOT_DEFAULT.includes(title)
      : ['all', 'everything', title.toLowerCase()].includes(name);
  const chosen = [...SECTIONS].filter(([title]) => names.some(selects(title)));
  const texts = chosen.map(async ([title, section]) => {
    const fields = await section(server, status, client, names);
    if (fields === undefined) return [];
    const lines = withDefaults(title, fields).map(
      ([name, value]) => `${name}:${printable(String(value))}\r\n`,
    );
    return `# ${title}\r\n${lines.join('')}`;
  });
  return (await Promise.all(texts)).flat().join('\r\n');
}
