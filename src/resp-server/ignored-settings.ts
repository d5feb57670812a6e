/**
 * Settings of Redis that tune parts which holdfast does not have, such as forks, the rewriting of the AOF and
 * defragmentation. Deployment scripts set them and stop at an error, so `CONFIG` accepts and returns them.
 *
 * A setting does not belong here if a program could rely on its effect, as with `appendonly` or `maxmemory-clients`.
 * Those accept only the value that is true: see `settingsOf`.
 */

const ENTRIES = `activedefrag=no active-defrag-cycle-max=25 active-defrag-cycle-min=1
  active-defrag-ignore-bytes=104857600 active-defrag-max-scan-fields=1000 active-defrag-threshold-lower=10
  active-defrag-threshold-upper=100 active-expire-effort=1 activerehashing=yes hz=10 dynamic-hz=yes
  jemalloc-bg-thread=no maxmemory-eviction-tenacity=10 tracking-table-max-keys=1000000

  lazyfree-lazy-eviction=no lazyfree-lazy-expire=no lazyfree-lazy-server-del=no lazyfree-lazy-user-del=no
  lazyfree-lazy-user-flush=no replica-lazy-flush=no slave-lazy-flush=no

  aof-load-truncated=yes aof-rewrite-incremental-fsync=yes aof-timestamp-enabled=no aof-use-rdb-preamble=yes
  auto-aof-rewrite-min-size=67108864 auto-aof-rewrite-percentage=100 no-appendfsync-on-rewrite=no
  rdb-del-sync-files=no rdb-save-incremental-fsync=yes rdbcompression=yes stop-writes-on-bgsave-error=no

  repl-backlog-ttl=3600 repl-disable-tcp-nodelay=no repl-diskless-load=disabled repl-diskless-sync=no
  repl-diskless-sync-delay=5 repl-diskless-sync-max-replicas=0 repl-ping-replica-period=10 repl-ping-slave-period=10
  repl-timeout=60 min-replicas-max-lag=10 min-slaves-max-lag=10 replica-ignore-maxmemory=yes slave-ignore-maxmemory=yes

  cluster-allow-replica-migration=yes cluster-migration-barrier=1 cluster-node-timeout=15000
  cluster-replica-validity-factor=10 cluster-slave-validity-factor=10 cluster-link-sendbuf-limit=0

  loglevel=notice crash-log-enabled=no crash-memcheck-enabled=no latency-tracking=yes shutdown-timeout=10`;

/** The values before the first `CONFIG SET`, by name. */
export const IGNORED_DEFAULTS: ReadonlyMap<string, string> = new Map(
  ENTRIES.split(/\s+/).map((entry) => entry.split('=') as [string, string]),
);
