# Alert rules for Prometheus. Use one job for each cluster, with a name that begins with "holdfast".
# monitoring.md explains what to do about each alert.
groups:
  - name: holdfast
    rules:
      - alert: HoldfastDown
        expr: up{job=~"holdfast.*"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Prometheus cannot read the metrics of {{ $labels.instance }}.
          runbook: docs/operations/monitoring.md#holdfastdown

      - alert: HoldfastNoQuorum
        expr: holdfast_quorum == 0 unless holdfast_faulted == 1
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: Peer {{ $labels.peer }} is not connected to a working majority, so its calls fail.
          runbook: docs/operations/monitoring.md#holdfastnoquorum

      - alert: HoldfastShardUnavailable
        # Only with the option copies. All peers stay ready, so no other alert is critical.
        expr: min by (job, shard) (holdfast_shard_available and on (job, peer) holdfast_quorum == 1) == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: Shard {{ $labels.shard }} has no majority, so the calls for its keys fail.
          runbook: docs/operations/monitoring.md#holdfastshardunavailable

      - alert: HoldfastFaulted
        expr: holdfast_faulted == 1
        labels: { severity: critical }
        annotations:
          summary: Peer {{ $labels.peer }} is faulted and refuses all calls.
          runbook: docs/operations/monitoring.md#holdfastfaulted

      - alert: HoldfastDiskFull
        expr: holdfast_disk_full == 1
        labels: { severity: critical }
        annotations:
          summary: Peer {{ $labels.peer }} lacks disk space or file descriptors for its log.
          runbook: docs/operations/monitoring.md#holdfastdiskfull

      - alert: HoldfastMemberDown
        # An isolated peer reports all others as down, so only peers with a quorum count.
        expr: min by (job, remote) (holdfast_peer_up{role!="replica"} and on (job, peer) holdfast_quorum == 1) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Member {{ $labels.remote }} is not connected to all other peers.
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
          summary: No move of a shard has finished for 30 minutes, and {{ $value }} are left.
          runbook: docs/operations/monitoring.md#holdfastmovesstuck

      - alert: HoldfastFrequentElections
        expr: max by (job, shard) (increase(holdfast_shard_elections_total[15m])) > 5
        labels: { severity: warning }
        annotations:
          summary: Shard {{ $labels.shard }} has had more than 5 elections in 15 minutes.
          runbook: docs/operations/monitoring.md#holdfastfrequentelections

      - alert: HoldfastReplicationLag
        expr: holdfast_staleness_seconds > 5 and holdfast_quorum == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: Peer {{ $labels.peer }} has data that can be {{ $value | humanizeDuration }} old.
          runbook: docs/operations/monitoring.md#holdfastreplicationlag

      - alert: HoldfastSlowCommits
        expr: histogram_quantile(0.99, rate(holdfast_commit_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Peer {{ $labels.peer }} needs more than {{ $value | humanizeDuration }} for 1 % of its commits.
          runbook: docs/operations/monitoring.md#holdfastslowcommits

      - alert: HoldfastSlowDisk
        expr: histogram_quantile(0.99, rate(holdfast_fsync_duration_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Peer {{ $labels.peer }} needs more than {{ $value | humanizeDuration }} for 1 % of its syncs.
          runbook: docs/operations/monitoring.md#holdfastslowdisk

      - alert: HoldfastMemoryHigh
        # With spread data, the limit applies to each shard.
        expr: >-
          (holdfast_largest_shard_bytes / ignoring (policy) holdfast_shard_limit_bytes{policy="noeviction"}
          or holdfast_memory_bytes / ignoring (policy) (holdfast_memory_limit_bytes{policy="noeviction"} > 0)) > 0.9
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Peer {{ $labels.peer }} uses {{ $value | humanizePercentage }} of its memory limit, and evicts no keys.
          runbook: docs/operations/monitoring.md#holdfastmemoryhigh

      - alert: HoldfastSnapshotFailed
        expr: increase(holdfast_events_total{event="snapshotFailed"}[15m]) > 0
        labels: { severity: warning }
        annotations:
          summary: Peer {{ $labels.peer }} could not write a snapshot, so its log grows.
          runbook: docs/operations/monitoring.md#holdfastsnapshotfailed

      - alert: HoldfastBackupOverdue
        expr: holdfast_backup_age_seconds > 3 * holdfast_backup_interval_seconds
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Peer {{ $labels.peer }} reports that the archive lacks the writes of {{ $value | humanizeDuration }}.
          runbook: docs/operations/monitoring.md#holdfastbackupoverdue

      - alert: HoldfastBackupFailing
        expr: holdfast_backup_failing == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Peer {{ $labels.peer }} cannot use the archive.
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
          summary: A higher cluster version has been available for 3 days.
          runbook: docs/operations/monitoring.md#holdfastupgradeunfinished
