/** Converts metrics to the text format of Prometheus. */

import type { Histogram } from '../../base/histogram.ts';
import type { ClusterMetrics, KeyspaceMetrics, ShardMetrics } from '../../status/metrics.ts';
import { onePerName } from '../../status/peers.ts';
import { PROBLEM_NAMES } from '../../status/problems.ts';
import { allProcesses, type ClientMetrics, type StoreMetrics } from './metrics.ts';

type Labels = Readonly<Record<string, string | number>>;
type Value = number | boolean | Histogram;
/** Adds a series, unless its value is missing. Counters have names that end with `_total`. */
type Add = (name: string, help: string, value: Value | undefined, labels?: Labels) => void;

const seconds = (ms: number | undefined): number | undefined => (ms === undefined ? undefined : ms / 1000);

/**
 * Formats metrics from one store, or from several with distinct names, in the Prometheus text format. Serve the result
 * with content type `text/plain; version=0.0.4`. Every series has a `peer` label with the store's name. If processes
 * share a directory, the output covers all of them and adds a `process` label.
 *
 * @throws TypeError if `metrics` is not the result of `await store.metrics()`, or if two stores have the same name.
 */
export function formatPrometheus(metrics: StoreMetrics | readonly StoreMetrics[]): string {
  const stores = [metrics].flat();
  if (!stores.every((store) => Array.isArray(store?.commands)))
    throw new TypeError('metrics must be the result of `await store.metrics()`');
  if (new Set(stores.map(({ name }) => name)).size < stores.length)
    throw new TypeError('two stores have the same name; set the `name` option of each');
  const families = new Map<string, string[]>();
  const processes = stores.flatMap((store) =>
    allProcesses(store).map((one) => [one, store.otherProcesses && { process: one.process }] as const),
  );
  for (const [store, ofProcess] of processes) {
    addStore(store, (suffix, help, value, labels) => {
      if (value === undefined) return;
      const name = `holdfast_${suffix}`;
      const lines = families.getOrInsertComputed(name, () => [
        `# HELP ${name} ${help}\n# TYPE ${name} ${typeOf(name, value)}\n`,
      ]);
      lines.push(seriesOf(name, value, labelText({ peer: store.name, ...ofProcess, ...labels })));
    });
  }
  return [...families.values()].flat().join('');
}

function typeOf(name: string, value: Value): string {
  if (typeof value === 'object') return 'histogram';
  return name.endsWith('_total') ? 'counter' : 'gauge';
}

function labelText(labels: Labels): string {
  const escaped = (value: string) => value.replaceAll(/["\\]/g, '\\$&').replaceAll('\n', '\\n');
  return Object.entries(labels)
    .map(([name, value]) => `${name}="${escaped(String(value))}"`)
    .join();
}

function seriesOf(name: string, value: Value, labels: string): string {
  if (typeof value !== 'object') return `${name}{${labels}} ${Number(value)}\n`;
  return [
    ...value.buckets.map(
      ({ upToMs, count }) => `${name}_bucket{${labels},le="${seconds(upToMs)}"} ${count}\n`,
    ),
    `${name}_bucket{${labels},le="+Inf"} ${value.count}\n`,
    `${name}_sum{${labels}} ${seconds(value.sumMs)}\n`,
    `${name}_count{${labels}} ${value.count}\n`,
  ].join('');
}

function addStore(store: StoreMetrics, add: Add): void {
  const { kind, keyspace, clients, cluster } = store;
  const backup = cluster?.backup;
  add('info', 'The kind of store.', 1, { kind });
  add('uptime_seconds', 'Time since the store was opened.', seconds(store.uptimeMs));
  add('resident_memory_bytes', 'Resident memory of the process.', store.residentBytes);
  add('faulted', 'Whether the store has failed permanently.', store.fault !== undefined);
  for (const name of PROBLEM_NAMES) {
    const exists = store.problems.some((problem) => problem.name === name);
    add('problem', 'Whether this process sees the problem with this name.', exists, { name });
  }
  for (const [event, count] of Object.entries(store.events))
    add('events_total', 'Events emitted by the store.', count, { event });
  for (const { command, source, calls, failed, latency } of store.commands) {
    add('commands_total', 'Calls of a command.', calls, { command, source });
    add('command_failures_total', 'Failed calls of a command.', failed, { command, source });
    add('command_duration_seconds', 'Duration of a command.', latency, { command, source });
  }
  for (const { code, source, count } of store.errors)
    add('errors_total', 'Failed calls by error code.', count, { code, source });
  add('pending_calls', 'Method calls waiting for a reply.', store.pendingCalls);
  add('server_connections', 'Open connections to a peer or to Redis.', store.serverConnections);
  add('backup_interval_seconds', 'Interval between log uploads.', seconds(backup?.intervalMs));
  add(
    'backup_lag_seconds',
    'Backup lag: acknowledged writes older than this are in the archive.',
    seconds(backup && (backup.lagMs ?? store.uptimeMs)),
  );
  const isFailing = cluster?.unusedArchive !== undefined || (backup && backup.error !== undefined);
  add('backup_failing', 'Whether uploads to the archive are failing.', isFailing);
  for (const { expiresAtMs, option, path } of store.certificates)
    add('certificate_expiry_timestamp_seconds', 'Expiry time of a TLS certificate.', seconds(expiresAtMs), {
      option,
      path,
    });
  if (keyspace !== undefined) addKeyspace(keyspace, add);
  if (clients !== undefined) addClients(clients, add);
  if (cluster !== undefined) addCluster(cluster, store.name, add);
}

function addKeyspace(keyspace: KeyspaceMetrics, add: Add): void {
  const policy = keyspace.maxMemoryPolicy;
  add('keys', "Keys in this process's memory.", keyspace.keys);
  add('expiring_keys', 'Keys in this process with an expiry.', keyspace.expires);
  add('memory_bytes', 'Memory used by keys, values and their tables in this process.', keyspace.memoryBytes);
  add('memory_limit_bytes', 'The memory limit, or 0.', keyspace.maxMemory, { policy });
  const { usedBytes, budgetBytes } = keyspace.largestShard ?? {};
  add('largest_shard_bytes', 'With copies: memory used by the largest shard in this process.', usedBytes);
  add('shard_limit_bytes', "With copies: each shard's share of the memory limit.", budgetBytes, {
    policy,
  });
  add('expired_keys_total', 'Keys removed because they expired.', keyspace.expiredKeys);
  add('evicted_keys_total', 'Keys removed because of the memory limit.', keyspace.evictedKeys);
  add('keyspace_hits_total', 'Reads that found their key.', keyspace.hits);
  add('keyspace_misses_total', 'Reads that did not find their key.', keyspace.misses);
}

function addClients(clients: ClientMetrics, add: Add): void {
  add('connected_clients', 'Open connections of Redis clients and light clients.', clients.connected);
  add('blocked_clients', 'Clients waiting in a blocking command.', clients.blocked);
  add('accepted_connections_total', 'Accepted client connections.', clients.accepted);
  add('rejected_connections_total', 'Refused client connections.', clients.rejected);
  add('client_received_bytes_total', 'Bytes received from clients.', clients.receivedBytes);
  add('client_sent_bytes_total', 'Bytes sent to clients.', clients.sentBytes);
}

function addCluster(cluster: ClusterMetrics, self: string, add: Add): void {
  // Without shards, the version and the moves are unknown.
  const { version, placement } = cluster.shards.length > 0 ? cluster : {};
  add('quorum', 'Whether this peer is connected to a working majority.', cluster.hasQuorum);
  add(
    'disk_full',
    'Whether log writes are waiting for disk space, descriptors or kernel memory.',
    cluster.isDiskFull,
  );
  add('cluster_version', 'The cluster version in use.', version?.current);
  add('cluster_version_available', 'The newest version that a peer supports.', version?.available);
  add(
    'staleness_seconds',
    'The maximum staleness of the data in this process.',
    seconds(cluster.stalenessMs),
  );
  add('send_queue_bytes', 'Bytes waiting to be sent to other peers.', cluster.sendQueueBytes);
  add('commit_duration_seconds', 'Time until a majority has stored a log entry.', cluster.commit);
  add('fsync_duration_seconds', 'Time to sync the log.', cluster.fsync);
  add('failover_duration_seconds', 'How long a shard was unavailable.', cluster.failover);
  add('snapshot_save_duration_seconds', 'Time to write a snapshot.', cluster.snapshotSave);
  add('snapshot_load_duration_seconds', 'Time to load a snapshot.', cluster.snapshotLoad);
  add('members', 'Members of the cluster.', cluster.peers.filter(({ isMember }) => isMember).length);
  add('voters', 'Members that are currently voters.', cluster.peers.filter(({ hasVote }) => hasVote).length);
  for (const { name: remote, isConnected, isMember } of onePerName(cluster.peers)) {
    add('peer_up', 'Whether another peer is connected.', isConnected, {
      remote,
      role: isMember ? 'member' : 'replica',
    });
  }
  add('copies', 'The number of members that should host each shard.', cluster.placement?.copies);
  add('moves_left', 'Running and planned shard moves.', placement?.moves.length);
  for (const shard of cluster.shards) {
    const addOfShard: Add = (name, help, value, labels) =>
      add(name, help, value, { shard: shard.shard, ...labels });
    addShard(shard, addOfShard);
    // The log of a lacked shard is empty, so its indexes would look like a lag.
    if (shard.isHosted !== false || shard.voters?.includes(self)) addLog(shard, addOfShard);
    if (cluster.placement !== undefined) addPlacement(shard, cluster, addOfShard);
  }
}

function addPlacement(
  { shard, isHosted, connectedVoters, data }: ShardMetrics,
  cluster: ClusterMetrics,
  add: Add,
): void {
  // Without a quorum, the losses of the other shards are not recorded, so their state is unknown.
  const isKnown = shard === 0 || cluster.hasQuorum;
  const isAvailable = cluster.hasQuorum && !cluster.unavailableShards.includes(shard);
  add('shard_hosted', 'Whether this process hosts the shard.', isHosted);
  add(
    'shard_available',
    'Whether the members of the shard have a majority.',
    isKnown ? isAvailable : undefined,
  );
  add('shard_copies', 'Voters of the shard that are connected to this peer.', connectedVoters?.length);
  add('shard_keys', 'Keys in a shard that this process hosts.', data?.keys);
  add('shard_memory_bytes', 'Memory used by a shard that this process hosts.', data?.memoryBytes);
}

function addLog(shard: ShardMetrics, add: Add): void {
  const { lastIndex, commit, applied } = shard;
  add('shard_ready', 'Whether this peer has caught up since its start.', shard.isReady);
  add('shard_applied_index', 'Index of the last applied log entry.', applied);
  add('shard_uncommitted_entries', 'Log entries waiting for a majority.', lastIndex - commit);
  add('shard_unapplied_entries', 'Committed log entries waiting to be applied.', commit - applied);
  add('shard_log_bytes', 'Size of the log after the last snapshot.', shard.logBytes);
  add('shard_read_lease', 'Whether this follower holds a read lease.', shard.hasReadLease);
  add(
    'shard_commit_page',
    'Whether this process shares a commit page in its directory.',
    shard.hasCommitPage,
  );
}

function addShard(shard: ShardMetrics, add: Add): void {
  add('shard_leader', 'Whether this peer leads the shard.', shard.role === 'leader');
  add('shard_term', 'The current Raft term.', shard.term);
  add('shard_elections_total', 'Elections with a winner, including transfers.', shard.elections);
  add('shard_unplanned_failovers_total', 'Leader changes without a handover.', shard.unplannedFailovers);
  const { leaderLease, readLease, commitPage, barrier } = shard.reads;
  const byProof = { leader_lease: leaderLease, read_lease: readLease, commit_page: commitPage, barrier };
  for (const [by, reads] of Object.entries(byProof))
    add('shard_reads_total', 'Linearizable reads. Only barrier reads contact another peer.', reads, {
      by,
    });
  for (const [remote, entries] of Object.entries(shard.lag))
    add('shard_lag_entries', 'Log entries on this leader that a follower is missing.', entries, { remote });
}
