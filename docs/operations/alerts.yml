# Prometheus alerting rules. Use one job per cluster, with a name starting with "holdfast".
# monitoring.md has a runbook for each alert.
groups:
  - name: holdfast
    rules:
      - alert: HoldfastDown
        expr: up{job=~"holdfast.*"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Prometheus cannot scrape {{ $labels.instance }}.
          runbook: docs/operations/monitoring.md#holdfastdown

      - alert: HoldfastNoQuorum
        expr: holdfast_quorum == 0 unless holdfast_faulted == 1
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: Peer {{ $labels.peer }} cannot reach a majority, so its calls are failing.
          runbook: docs/operations/monitoring.md#holdfastnoquorum

      - alert: HoldfastShardUnavailable
        # Partial replication only. Peers stay ready, so no other critical alert fires.
        expr: min by (job, shard) (holdfast_shard_available and on (job, peer) holdfast_quorum == 1) == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: Shard {{ $labels.shard }} has no majority, so calls for its keys are failing.
          runbook: docs/operations/monitoring.md#holdfastshardunavailable

      - alert: HoldfastFaulted
        expr: holdfast_faulted == 1
        labels: { severity: critical }
        annotations:
          summary: Peer {{ $labels.peer }} has faulted and is rejecting all calls.
          runbook: docs/operations/monitoring.md#holdfastfaulted

      - alert: HoldfastDiskFull
        expr: holdfast_disk_full == 1
        labels: { severity: critical }
        annotations:
          summary: Peer {{ $labels.peer }} is out of disk space or file descriptors for its log.
          runbook: docs/operations/monitoring.md#holdfastdiskfull

      - alert: HoldfastDiskHung
        # Every peer reports the problem, whichever one has the disk.
        expr: max by (job) (holdfast_problem{name="DiskHung"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The disk of a peer is not responding.
          runbook: docs/operations/monitoring.md#holdfastdiskhung

      - alert: HoldfastMemberDown
        # An isolated peer reports all others as down, so only peers with a quorum count.
        expr: min by (job, remote) (holdfast_peer_up{role!="replica"} and on (job, peer) holdfast_quorum == 1) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Member {{ $labels.remote }} is unreachable from at least one peer.
          runbook: docs/operations/monitoring.md#holdfastmemberdown

      - alert: HoldfastTooFewCopies
        expr: max by (job, shard) (holdfast_shard_copies) < on (job) group_left max by (job) (holdfast_copies)
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Shard {{ $labels.shard }} has only {{ $value }} running copies.
          runbook: docs/operations/monitoring.md#holdfasttoofewcopies

      - alert: HoldfastMovesStuck
        expr: max by (job) (holdfast_moves_left > 0 and changes(holdfast_moves_left[30m]) == 0)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: No shard move has finished in 30 minutes ({{ $value }} remaining).
          runbook: docs/operations/monitoring.md#holdfastmovesstuck

      - alert: HoldfastFrequentElections
        expr: max by (job, shard) (increase(holdfast_shard_unplanned_failovers_total[15m])) > 5
        labels: { severity: warning }
        annotations:
          summary: Shard {{ $labels.shard }} has had more than 5 unplanned failovers in 15 minutes.
          runbook: docs/operations/monitoring.md#holdfastfrequentelections

      - alert: HoldfastReplicationLag
        expr: holdfast_staleness_seconds > 5 and holdfast_quorum == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: Peer {{ $labels.peer }} may be up to {{ $value | humanizeDuration }} behind.
          runbook: docs/operations/monitoring.md#holdfastreplicationlag

      - alert: HoldfastSlowCommits
        expr: histogram_quantile(0.99, rate(holdfast_commit_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Peer {{ $labels.peer }} has a p99 commit latency of {{ $value | humanizeDuration }}.
          runbook: docs/operations/monitoring.md#holdfastslowcommits

      - alert: HoldfastSlowDisk
        expr: histogram_quantile(0.99, rate(holdfast_fsync_duration_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Peer {{ $labels.peer }} has a p99 fsync latency of {{ $value | humanizeDuration }}.
          runbook: docs/operations/monitoring.md#holdfastslowdisk

      - alert: HoldfastMemoryHigh
        # With partial replication, the limit applies to each shard.
        expr: >-
          (holdfast_largest_shard_bytes / ignoring (policy) holdfast_shard_limit_bytes{policy="noeviction"}
          or holdfast_memory_bytes / ignoring (policy) (holdfast_memory_limit_bytes{policy="noeviction"} > 0)) > 0.9
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Peer {{ $labels.peer }} is at {{ $value | humanizePercentage }} of its memory limit, with eviction disabled.
          runbook: docs/operations/monitoring.md#holdfastmemoryhigh

      - alert: HoldfastSnapshotFailed
        expr: increase(holdfast_events_total{event="snapshotFailed"}[15m]) > 0
        labels: { severity: warning }
        annotations:
          summary: Peer {{ $labels.peer }} could not write a snapshot, so its log is growing.
          runbook: docs/operations/monitoring.md#holdfastsnapshotfailed

      - alert: HoldfastBackupOverdue
        expr: holdfast_backup_lag_seconds > 3 * holdfast_backup_interval_seconds
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Peer {{ $labels.peer }} reports a backup lag of {{ $value | humanizeDuration }}.
          runbook: docs/operations/monitoring.md#holdfastbackupoverdue

      - alert: HoldfastBackupFailing
        expr: holdfast_backup_failing == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Peer {{ $labels.peer }} is reporting backup errors.
          runbook: docs/operations/monitoring.md#holdfastbackupfailing

      - alert: HoldfastCertificateExpiring
        expr: holdfast_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: { severity: warning }
        annotations:
          summary: Peer {{ $labels.peer }} has a certificate that expires within 14 days ({{ $labels.path }}).
          runbook: docs/operations/monitoring.md#holdfastcertificateexpiring

      - alert: HoldfastUpgradeUnfinished
        expr: max by (job) (holdfast_cluster_version_available - holdfast_cluster_version) > 0
        for: 3d
        labels: { severity: info }
        annotations:
          summary: A newer cluster version has been available for 3 days.
          runbook: docs/operations/monitoring.md#holdfastupgradeunfinished
