/** `INFO` and `ROLE`. They use the words of Redis, because clients and monitoring tools parse them. */

import type { StoreStatus } from '../cluster/engine.js';
import { native } from '../native/addon.js';
import type { ServerContext } from './client.js';
import { array, bulk, integer } from './encode.js';

/** The implemented version of Redis. */
export const REDIS_VERSION = '7.2.0';

type Field = readonly [string, string | number];
type Section = (server: ServerContext, status: StoreStatus) => readonly Field[];

/** Splits the address of a peer. It is for other peers, not for Redis clients. */
function placeOf(address: string): { host: string; port: string } {
  const colon = address.lastIndexOf(':');
  return { host: address.slice(0, colon).replace(/^\[|\]$/g, ''), port: address.slice(colon + 1) };
}

/**
 * The role of this peer in the terms of Redis. The leader of the first shard is the master, the other peers are its replicas.
 * Unlike in Redis, they accept writes.
 */
export interface RedisRole {
  readonly master: boolean;
  /** Host of the leader. Empty if there is none. */
  readonly leaderHost: string;
  readonly leaderPort: string;
  /** The applied index. */
  readonly offset: number;
  readonly replicas: readonly { host: string; port: string; up: boolean }[];
}

/** Returns the role of the peer with this status. */
export function roleOf(status: StoreStatus): RedisRole {
  const [shard] = status.shards;
  const leader = status.peers.find(({ name }) => name === shard?.leader);
  const { host, port } = placeOf(leader?.address ?? ':0');
  const others = status.peers.filter(({ name }) => name !== status.name);
  return {
    master: shard?.role === 'leader',
    leaderHost: host,
    leaderPort: port,
    offset: shard?.applied ?? 0,
    replicas: others.map(({ address, up }) => ({ ...placeOf(address), up })),
  };
}

/** Returns the reply to `ROLE`. */
export function roleReply(status: StoreStatus): string {
  const { master, leaderHost, leaderPort, offset, replicas } = roleOf(status);
  if (!master) {
    const state = leaderHost === '' ? 'connect' : 'connected';
    return array([
      ...[bulk('slave'), bulk(leaderHost), integer(Number(leaderPort))],
      ...[bulk(state), integer(offset)],
    ]);
  }
  const connected = replicas.filter(({ up }) => up);
  const entries = connected.map(({ host, port }) => array([bulk(host), bulk(port), bulk(String(offset))]));
  return array([bulk('master'), integer(offset), array(entries)]);
}

function serverFields({ nowMs, startedAtMs, port }: ServerContext, { name }: StoreStatus): Field[] {
  const uptimeSeconds = Math.floor((nowMs() - startedAtMs) / 1000);
  return [
    ['redis_version', REDIS_VERSION],
    ['redis_mode', 'standalone'],
    ['server_name', 'holdfast'],
    ['holdfast_peer', name],
    ['os', `${process.platform} ${process.arch}`],
    ['arch_bits', 64],
    ['process_id', process.pid],
    ['tcp_port', port],
    ['uptime_in_seconds', uptimeSeconds],
    ['uptime_in_days', Math.floor(uptimeSeconds / 86_400)],
  ];
}

const sum = (numbers: readonly number[]): number => numbers.reduce((total, n) => total + n, 0);

function memory({ keyspaces, settings }: ServerContext): Field[] {
  const all = keyspaces.map((id) => native.statistics(id));
  return [
    ['used_memory', sum(all.map(({ memoryBytes }) => memoryBytes))],
    ['maxmemory', settings.get('maxmemory') ?? 0],
    ['maxmemory_policy', settings.get('maxmemory-policy') ?? 'noeviction'],
  ];
}

function persistence({ settings }: ServerContext, { shards }: StoreStatus): Field[] {
  return [
    ['loading', shards.every(({ ready }) => ready) ? 0 : 1],
    ['rdb_bgsave_in_progress', 0],
    ['aof_enabled', settings.get('appendonly') === 'yes' ? 1 : 0],
  ];
}

function stats({ counters, keyspaces }: ServerContext): Field[] {
  const all = keyspaces.map((id) => native.statistics(id));
  return [
    ['total_connections_received', counters.get('lastClientId')],
    ['total_commands_processed', counters.get('commandsProcessed')],
    ['expired_keys', sum(all.map(({ expiredKeys }) => expiredKeys))],
    ['evicted_keys', sum(all.map(({ evictedKeys }) => evictedKeys))],
  ];
}

function replication(_: ServerContext, status: StoreStatus): Field[] {
  const { master, leaderHost, leaderPort, offset, replicas } = roleOf(status);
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
      ['connected_slaves', 0],
      ['master_repl_offset', offset],
    ];
  }
  const connected = replicas.filter(({ up }) => up);
  const entries = connected.map(
    ({ host, port }, i): Field => [
      `slave${i}`,
      `ip=${host},port=${port},state=online,offset=${offset},lag=0`,
    ],
  );
  return [
    ['role', 'master'],
    ['connected_slaves', connected.length],
    ...entries,
    ['master_repl_offset', offset],
  ];
}

function keyspace({ keyspaces }: ServerContext): Field[] {
  const shards = keyspaces.map((id) => native.databaseSizes(id));
  return (shards[0] ?? []).flatMap((_, database): Field[] => {
    const [keys, expires] = [0, 1].map((at) => sum(shards.map((sizes) => sizes[database]?.[at] ?? 0)));
    return keys === 0 ? [] : [[`db${database}`, `keys=${keys},expires=${expires},avg_ttl=0`]];
  });
}

function clientCounts({ clients, counters }: ServerContext): readonly Field[] {
  const blocked = [...clients.values()].filter(({ unblock }) => unblock !== undefined);
  return [
    ['connected_clients', counters.get('connectedClients')],
    ['blocked_clients', blocked.length],
  ];
}

const SECTIONS: ReadonlyMap<string, Section> = new Map<string, Section>([
  ['Server', serverFields],
  ['Clients', clientCounts],
  ['Memory', memory],
  ['Persistence', persistence],
  ['Stats', stats],
  ['Replication', replication],
  ['Cluster', () => [['cluster_enabled', 0]]],
]);

const EVERYTHING = ['all', 'default', 'everything'];

/** Returns the text of `INFO` with the `wanted` sections, or all if there are none. Unknown sections are ignored, as in Redis. */
export async function infoText(server: ServerContext, wanted: readonly string[]): Promise<string> {
  // Before the next request of a pipeline changes the keys.
  const keys = keyspace(server);
  const status = await server.status();
  const names = wanted.map((name) => name.toLowerCase());
  const all = names.length === 0 || names.some((name) => EVERYTHING.includes(name));
  const chosen = [...SECTIONS, ['Keyspace', () => keys] as const].filter(
    ([title]) => all || names.includes(title.toLowerCase()),
  );
  const texts = chosen.map(([title, section]) => {
    const lines = section(server, status).map(([name, value]) => `${name}:${value}\r\n`);
    return `# ${title}\r\n${lines.join('')}`;
  });
  return texts.join('\r\n');
}
