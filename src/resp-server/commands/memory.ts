/** `MEMORY` and the section `Memory` of `INFO`. The store runs `MEMORY USAGE`. The others describe this process. */
import { totalmem } from 'node:os';
import { residentBytes } from '../../base/shortage.ts';
import { type KeyspaceCounters, native } from '../../native/addon.ts';
import * as encode from '../../resp/codec/encode.ts';
import type { StoreStatus } from '../../status/status.ts';
import type { Client, ServerContext } from '../client.ts';
import type { CommandTable } from '../command.ts';
import { activityId, type Field, sum } from '../statistics.ts';
import { withDefaults } from './info-defaults.ts';

const UNITS = 'BKMGT';
/** `MEMORY DOCTOR` warns above this fraction of the limit. */
export const ALMOST_FULL = 0.9;

/** `used` is the size of the data with its tables. `resident` includes the application. */
function measure(server: ServerContext) {
  const shards = server.keyspaces.map((id) => native.statistics(id));
  const { maxMemory, maxMemoryPolicy } = shards[0] ?? native.statistics(activityId(server));
  const counters = server.keyspaces.map((id) => native.keyspaceCounters(id));
  const used = sum(shards.map(({ memoryBytes }) => memoryBytes));
  return {
    keys: sum(shards.map(({ keys }) => keys)),
    used,
    peak: Math.max(used, sum(counters.map(({ peakBytes }) => peakBytes))),
    scripts: Math.max(...counters.map(({ scripts }) => scripts)),
    counters,
    dataset: sum(shards.flatMap(({ memoryByType }) => Object.values(memoryByType))),
    resident: residentBytes() ?? used,
    maxMemory,
    maxMemoryPolicy,
  };
}

export function human(bytes: number): string {
  if (bytes < 1024) return `${bytes}B`;
  const power = Math.min(Math.floor(Math.log2(bytes) / 10), UNITS.length - 1);
  return `${(bytes / 1024 ** power).toFixed(2)}${UNITS[power]}`;
}

/** Returns the two fields of `INFO` for a size. */
export const size = (name: string, bytes: number) => ({ [name]: bytes, [`${name}_human`]: human(bytes) });

/** Returns the section `Memory`. */
export function memoryFields(server: ServerContext, status: StoreStatus): Field[] {
  const { used, peak, scripts, counters, dataset, resident, maxMemory, maxMemoryPolicy } = measure(server);
  const [pending, freed] = native.lazyFreeCounts();
  const total = (name: keyof KeyspaceCounters) => sum(counters.map((shard) => shard[name]));
  const buffers = Array.from(
    server.clients.values(),
    ({ connection, transaction }) => connection.inputBytes + connection.outputBytes + transaction.bytes,
  );
  return Object.entries({
    ...size('used_memory', used),
    ...size('used_memory_rss', resident),
    ...size('used_memory_peak', peak),
    used_memory_peak_perc: `${((100 * used) / peak).toFixed(2)}%`,
    used_memory_overhead: used - dataset,
    used_memory_dataset: dataset,
    used_memory_dataset_perc: `${((100 * dataset) / used).toFixed(2)}%`,
    ...size('total_system_memory', totalmem()),
    number_of_cached_scripts: scripts,
    number_of_libraries: counters[0]?.libraries ?? 0,
    number_of_functions: counters[0]?.functions ?? 0,
    ...size('used_memory_lua', total('luaBytes')),
    used_memory_vm_eval: total('luaBytes'),
    ...size('used_memory_vm_total', total('luaBytes')),
    used_memory_scripts_eval: total('scriptBytes'),
    used_memory_functions: total('libraryBytes'),
    ...size('used_memory_scripts', total('scriptBytes') + total('libraryBytes')),
    ...size('maxmemory', maxMemory),
    maxmemory_policy: maxMemoryPolicy,
    mem_fragmentation_ratio: (resident / used).toFixed(2),
    mem_fragmentation_bytes: resident - used,
    // As in a Redis without statistics of the allocator.
    allocator_allocated: used,
    allocator_active: resident,
    allocator_resident: resident,
    allocator_frag_ratio: (resident / used).toFixed(2),
    allocator_frag_bytes: resident - used,
    mem_clients_normal: sum(buffers),
    mem_allocator: 'mimalloc',
    lazyfree_pending_objects: pending,
    lazyfreed_objects: freed,
    ...server.distribution.memoryScope(server, status).info,
  });
}

/** The fields of `MEMORY STATS`, each with the field of `INFO` that has its value. */
const STATS_FROM_INFO: Readonly<Record<string, string>> = {
  'peak.allocated': 'used_memory_peak',
  'total.allocated': 'used_memory',
  'startup.allocated': 'used_memory_startup',
  'replication.backlog': 'mem_replication_backlog',
  'clients.slaves': 'mem_clients_slaves',
  'clients.normal': 'mem_clients_normal',
  'cluster.links': 'mem_cluster_links',
  'aof.buffer': 'mem_aof_buffer',
  'lua.caches': 'used_memory_scripts_eval',
  'functions.caches': 'used_memory_functions',
  'overhead.total': 'used_memory_overhead',
  'dataset.bytes': 'used_memory_dataset',
  'dataset.percentage': 'used_memory_dataset_perc',
  'peak.percentage': 'used_memory_peak_perc',
  'allocator.allocated': 'allocator_allocated',
  'allocator.active': 'allocator_active',
  'allocator.resident': 'allocator_resident',
  'allocator-fragmentation.ratio': 'allocator_frag_ratio',
  'allocator-fragmentation.bytes': 'allocator_frag_bytes',
  'allocator-rss.ratio': 'allocator_rss_ratio',
  'allocator-rss.bytes': 'allocator_rss_bytes',
  'rss-overhead.ratio': 'rss_overhead_ratio',
  'rss-overhead.bytes': 'rss_overhead_bytes',
  fragmentation: 'mem_fragmentation_ratio',
  'fragmentation.bytes': 'mem_fragmentation_bytes',
};

/** Returns a field `db.N` for each database with keys. The tables are not measured for each database, so they are 0. */
function databaseStats({ keyspaces }: ServerContext, { protocol }: Client): [string, string][] {
  const tables = {
    'overhead.hashtable.main': encode.integer(0),
    'overhead.hashtable.expires': encode.integer(0),
  };
  const shards = keyspaces.map((id) => native.databaseSizes(id));
  return (shards[0] ?? []).flatMap((_, database): [string, string][] =>
    shards.some((sizes) => sizes[database]?.[0]) ? [[`db.${database}`, encode.record(tables, protocol)]] : [],
  );
}

async function stats(_: readonly Buffer[], client: Client, server: ServerContext): Promise<string> {
  const status = await server.status();
  const info = new Map(withDefaults('Memory', memoryFields(server, status)));
  const fromInfo = Object.entries(STATS_FROM_INFO).map(([name, field]) => {
    const value = Number.parseFloat(String(info.get(field)));
    return [
      name,
      /_(perc|ratio)$/.test(field) ? encode.double(value, client.protocol) : encode.integer(value),
    ];
  });
  const { keys, used } = measure(server);
  const fields = {
    ...Object.fromEntries([...fromInfo, ...databaseStats(server, client)]),
    'keys.count': encode.integer(keys),
    'keys.bytes-per-key': encode.integer(keys === 0 ? 0 : Math.floor(used / keys)),
    ...server.distribution.memoryScope(server, status).stats,
  };
  return encode.record(fields, client.protocol);
}

async function doctor(_: readonly Buffer[], { protocol }: Client, server: ServerContext): Promise<string> {
  const { doctor, nearLimit } = server.distribution.memoryScope(server, await server.status());
  const { keys, used, resident, maxMemory, maxMemoryPolicy } = measure(server);
  const lines = [
    `${keys} keys use ${human(used)}. The process uses ${human(resident)}, including the application.`,
    ...doctor,
  ];
  if (maxMemory === 0) lines.push('There is no limit. Set maxmemory to protect the application.');
  else if (used > maxMemory * ALMOST_FULL)
    lines.push(`The limit of ${human(maxMemory)} is near or reached. The policy is ${maxMemoryPolicy}.`);
  else if (nearLimit !== undefined) lines.push(`${nearLimit}. The policy is ${maxMemoryPolicy}.`);
  return encode.verbatim(`${lines.join('\n')}\n`, protocol);
}

/** The subcommands of `MEMORY`. */
export const MEMORY: CommandTable = {
  STATS: stats,
  DOCTOR: doctor,
  'MALLOC-STATS': (_, { protocol }) =>
    encode.verbatim('The allocator is mimalloc, built without statistics.\n', protocol),
  // The cron thread returns free memory to the system every second.
  PURGE: () => encode.OK,
};
