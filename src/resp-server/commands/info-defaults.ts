/** The fields of `INFO` about features that are off or missing. They have the values of a Redis without the feature. */
import type { Field } from '../statistics.ts';

/** By section, as `name=value`. A name alone has the value 0. */
const DEFAULTS: Readonly<Record<string, string>> = {
  Server: `redis_git_sha1=00000000 redis_git_dirty redis_build_id gcc_version=0.0.0 process_supervised=no
    io_threads_active`,
  Memory: `used_memory_startup used_memory_vm_functions allocator_rss_ratio=1.00 allocator_rss_bytes
    rss_overhead_ratio=1.00 rss_overhead_bytes mem_not_counted_for_evict mem_replication_backlog
    mem_total_replication_buffers mem_clients_slaves mem_cluster_links mem_aof_buffer active_defrag_running`,
  Persistence: `async_loading current_cow_peak current_cow_size_age current_fork_perc=0.00
    current_save_keys_processed current_save_keys_total rdb_last_cow_size rdb_last_load_keys_expired
    rdb_last_load_keys_loaded aof_rewrite_scheduled aof_last_cow_size module_fork_in_progress
    module_fork_last_cow_size`,
  Stats: `total_net_repl_input_bytes instantaneous_input_repl_kbps=0.00
    instantaneous_output_repl_kbps=0.00 expired_stale_perc=0.00
    evicted_clients latest_fork_usec total_forks migrate_cached_sockets slave_expires_tracked_keys
    active_defrag_hits active_defrag_misses active_defrag_key_hits active_defrag_key_misses
    total_active_defrag_time current_active_defrag_time unexpected_error_replies io_threaded_reads_processed
    io_threaded_writes_processed reply_buffer_shrinks reply_buffer_expands
    instantaneous_eventloop_cycles_per_sec instantaneous_eventloop_duration_usec`,
  Replication: `master_failover_state=no-failover master_replid2=${'0'.repeat(40)} second_repl_offset=-1`,
  CPU: 'used_cpu_sys_children=0.000000 used_cpu_user_children=0.000000',
};

/** Returns the fields of a section, followed by the defaults of the missing ones. */
export function withDefaults(title: string, fields: readonly Field[]): Field[] {
  const all = new Map(fields);
  for (const entry of DEFAULTS[title]?.split(/\s+/) ?? []) {
    const [name = '', value = 0] = entry.split('=');
    if (!all.has(name)) all.set(name, value);
  }
  return [...all];
}
