/** The sections of `INFO` with statistics, and `CONFIG RESETSTAT`. */

import { eventLoopUsage } from '../base/timers.ts';
import { type CommandStatistics, type KeyspaceCounters, native, Topic } from '../native/addon.ts';
import { inspectWhenUnlocked } from '../native/inspection.ts';
import { OK } from '../resp/codec/encode.ts';
import type { ServerContext } from './client.ts';

/** A line of `INFO`. */
export type Field = readonly [string, string | number];

type Amount = keyof KeyspaceCounters | 'expiredKeys' | 'evictedKeys' | 'snapshotBytes';

const PERCENTILES = [50, 99, 99.9];

export const sum = (numbers: readonly number[]): number => numbers.reduce((total, n) => total + n, 0);

/** Returns the id of the keyspace that has the statistics of the store's clients. */
export function activityId({ keyspaces }: Pick<ServerContext, 'keyspaces'>): number {
  return keyspaces[0] ?? 0;
}

/** Reads the statistics of all shards. The returned function adds up one of their amounts. */
export function shardTotals({ keyspaces }: ServerContext): (name: Amount) => number {
  const shards = keyspaces.map((id) => ({ ...native.statistics(id), ...native.keyspaceCounters(id) }));
  return (name) => sum(shards.map((shard) => shard[name]));
}

/** Returns the section `Stats`. */
export function totalFields(server: ServerContext): Field[] {
  const { total, perSecond, errorReplies, reads, writes } = native.activity(activityId(server));
  const shards = shardTotals(server);
  const { exceededMs, totalExceededMs, trackedItems } = native.keyspaceCounters(activityId(server));
  const loop = eventLoopUsage();
  const commands = commandStatistics(server);
  const names = (topic: Topic) => native.subscribedNames(activityId(server), topic);
  return Object.entries({
    total_connections_received: server.counters.get('connectionsReceived'),
    total_commands_processed: total.commands,
    instantaneous_ops_per_sec: perSecond.commands,
    total_net_input_bytes: total.inputBytes,
    total_net_output_bytes: total.outputBytes,
    instantaneous_input_kbps: (perSecond.inputBytes / 1024).toFixed(2),
    instantaneous_output_kbps: (perSecond.outputBytes / 1024).toFixed(2),
    rejected_connections: server.counters.get('connectionsRejected'),
    total_net_repl_output_bytes: server.counters.get('replicationBytes'),
    sync_full: server.counters.get('fullSyncs'),
    sync_partial_ok: server.counters.get('partialSyncs'),
    sync_partial_err: server.counters.get('refusedPartialSyncs'),
    expired_keys: shards('expiredKeys'),
    expired_time_cap_reached_count: shards('unfinishedSweeps'),
    expire_cycle_cpu_milliseconds: shards('sweepMs'),
    evicted_keys: shards('evictedKeys'),
    total_eviction_exceeded_time: totalExceededMs,
    current_eviction_exceeded_time: exceededMs,
    pubsub_channels: names(Topic.channel),
    pubsub_patterns: names(Topic.pattern),
    pubsubshard_channels: names(Topic.shardChannel),
    tracking_total_keys: names(Topic.key),
    tracking_total_items: trackedItems,
    tracking_total_prefixes: names(Topic.prefix),
    keyspace_hits: shards('hits'),
    keyspace_misses: shards('misses'),
    total_error_replies: errorReplies,
    acl_access_denied_auth: server.counters.get('deniedLogins'),
    acl_access_denied_cmd: server.counters.get('deniedCommands'),
    acl_access_denied_key: server.counters.get('deniedKeys'),
    acl_access_denied_channel: server.counters.get('deniedChannels'),
    dump_payload_sanitizations: commands.find(({ name }) => name === 'restore')?.calls ?? 0,
    total_reads_processed: reads,
    total_writes_processed: writes,
    client_query_buffer_limit_disconnections: server.counters.get('inputDisconnections'),
    client_output_buffer_limit_disconnections: server.counters.get('outputDisconnections'),
    eventloop_cycles: loop.turns,
    eventloop_duration_sum: Math.round(loop.busyMs * 1000),
    eventloop_duration_cmd_sum: Math.round(sum(commands.map(({ micros }) => micros))),
  });
}

/** Returns the statistics of the commands in the order of their names. */
export function commandStatistics(server: ServerContext): CommandStatistics[] {
  return native.commandStatistics(activityId(server)).sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** Returns the section `Commandstats`. */
export function commandFields(server: ServerContext): Field[] {
  return commandStatistics(server).map(({ name, calls, micros, rejected, failed }) => {
    const time = `usec=${Math.round(micros)},usec_per_call=${(micros / (calls || 1)).toFixed(2)}`;
    return [`cmdstat_${name}`, `calls=${calls},${time},rejected_calls=${rejected},failed_calls=${failed}`];
  });
}

/** Returns the section `Errorstats`. */
export function errorFields(server: ServerContext): Field[] {
  return native
    .activity(activityId(server))
    .errors.map(([code, count]) => [`errorstat_${code}`, `count=${count}`]);
}

function percentile({ calls, histogram }: CommandStatistics, percent: number): number {
  let seen = 0;
  for (const [micros, count] of histogram) {
    seen += count;
    if (seen * 100 >= calls * percent) return micros;
  }
  return 0;
}

/** Returns the section `Latencystats`. */
export function latencyFields(server: ServerContext): Field[] {
  const called = commandStatistics(server).filter(({ calls }) => calls > 0);
  return called.map((command) => [
    `latency_percentiles_usec_${command.name}`,
    PERCENTILES.map((percent) => `p${percent}=${percentile(command, percent).toFixed(3)}`).join(),
  ]);
}

/** Runs `CONFIG RESETSTAT`. */
export async function resetStatistics({ keyspaces, counters }: ServerContext): Promise<string> {
  counters.set('connectionsReceived', 0);
  counters.set('connectionsRejected', 0);
  counters.set('inputDisconnections', 0);
  counters.set('outputDisconnections', 0);
  for (const name of ['fullSyncs', 'partialSyncs', 'refusedPartialSyncs', 'replicationBytes'] as const)
    counters.set(name, 0);
  await Promise.all(keyspaces.map((id) => inspectWhenUnlocked(() => native.resetActivity(id, 'counts'))));
  return OK;
}
