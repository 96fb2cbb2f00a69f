# Prometheus alert rules for Helios. They expect the scrape job "helios"; see docs/monitoring.md.
groups:
  - name: helios
    rules:
      - alert: HeliosProcessDown
        expr: up{job="helios"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "Prometheus cannot scrape this router or node."

      - alert: HeliosShardWithoutPrimary
        expr: (max by (job, shard) (helios_lease_valid) or 0 * max by (job, shard) (helios_shard_slots)) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Shard {{ $labels.shard }} has no primary"
          description: "The shard cannot serve writes. Run helios status."

      - alert: HeliosReplicationLag
        expr: helios_standby_lag_seconds > 30
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Standby {{ $labels.standby }} is more than 30 s behind"
          description: "Check the disk and the network of the standby."

      - alert: HeliosStandbyDisconnected
        expr: helios_standby_connected == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Standby {{ $labels.standby }} is disconnected"
          description: "The primary retains its log for the standby, up to a limit. Start the standby, or remove it with helios remove."

      - alert: HeliosCommitsWithoutStandby
        expr: helios_degraded == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Shard {{ $labels.shard }} commits without a standby"
          description: "New commits exist only on the primary, and the shard cannot fail over automatically."

      - alert: HeliosObserverDown
        expr: max by (job, node) (helios_observer_up) == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "No router reaches observer {{ $labels.node }}"
          description: "Failover needs a majority of the observers."

      - alert: HeliosLinkDown
        expr: max by (job, process, peer, via) (helios_link_down) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The link from {{ $labels.process }} to {{ $labels.peer }} is down"
          description: "Detour: {{ or $labels.via \"none\" }}. Check the network between the two; helios status lists all such links."

      - alert: HeliosPrimaryWithoutObservers
        expr: helios_failsafe == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Primary {{ $labels.node }} has lost the observers"
          description: "It serves only while all its standbys confirm it. If the observers are up, run helios failover."

      - alert: HeliosServerErrors
        expr: increase(helios_sql_errors_total{sqlstate=~"XX...|58...|53100|40003"}[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "Clients of {{ $labels.instance }} receive error {{ $labels.sqlstate }}"
          description: "An internal or I/O error, a full disk (53100), or a commit with an unknown outcome (40003)."

      - alert: HeliosConnectionsNearLimit
        expr: helios_sql_connections / helios_sql_max_connections > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses more than 90% of max_connections"
          description: "At the limit, new clients are refused with 53300."

      - alert: HeliosSlowStatements
        expr: histogram_quantile(0.99, sum by (job, le) (rate(helios_sql_statement_duration_seconds_bucket{kind!~"copy|other"}[5m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "More than 1% of statements take over a second"
          description: "Look at pg_stat_statements and pg_stat_activity."

      - alert: HeliosCrossShardCommitsFail
        expr: |
          sum by (job) (rate(helios_router_distributed_commit_duration_seconds_count{result="error"}[5m]))
            / sum by (job) (rate(helios_router_distributed_commit_duration_seconds_count[5m])) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "More than 5% of cross-shard commits fail"
          description: "The errors by SQLSTATE give the reason."

      - alert: HeliosRecallBelowTarget
        expr: max by (job, table_oid) (helios_vector_recall_shortfall) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Vector searches of the table with OID {{ $labels.table_oid }} miss their recall target"
          description: "Look at helios.vector_recall."

      - alert: HeliosVectorBacklog
        expr: helios_vector_backlog_rows > 100000
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The vector indexes of {{ $labels.node }} do not keep up with their writes"
          description: "Writes are slowed down until they do. Look at backlog_rows in helios.vector_indexes."

      - alert: HeliosFollowerFailing
        expr: helios_subscription_up == 0 or helios_follower_up == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A follower on {{ $labels.instance }} cannot continue"
          description: "helios.subscriptions, or the command's /health, has the cause and the remedy."

      - alert: HeliosRepairPending
        expr: max by (job) (helios_repair_pending_shards) > 0
        labels: {severity: critical}
        annotations:
          summary: "A shard has lost commits, and is not reconciled yet"
          description: "Look at helios.repairs."

      - alert: HeliosRepairConflicts
        expr: max by (job) (helios_repair_conflicts) > 0
        labels: {severity: warning}
        annotations:
          summary: "A repair has left conflicts"
          description: "Decide those in helios.repair_conflicts, then run helios repair."

      - alert: HeliosPreparedTransactionOld
        expr: max by (job, shard) (helios_oldest_prepared_seconds) > 600
        labels: {severity: warning}
        annotations:
          summary: "A prepared transaction stops garbage collection on shard {{ $labels.shard }}"
          description: "Find it in pg_prepared_xacts, and end it with COMMIT PREPARED or ROLLBACK PREPARED."

      - alert: HeliosSnapshotOld
        expr: max by (job, shard, holder) (helios_oldest_snapshot_seconds{holder!~"slot .*"}) > 1800
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A snapshot of {{ $labels.holder }} stops garbage collection on shard {{ $labels.shard }}"
          description: "Old row versions pile up. See helios.oldest_snapshots, and end the transaction."

      - alert: HeliosPinLost
        expr: max by (job, pin) (helios_pin_lost) == 1
        labels: {severity: critical}
        annotations:
          summary: "The slot or pin {{ $labels.pin }} can no longer be read"
          description: "Its consumer must begin again. Look at helios.replication_slots."

      - alert: HeliosPinOld
        expr: max by (job, pin) (helios_pin_age_seconds / (helios_pin_max_age_seconds > 0)) > 0.5
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The slot or pin {{ $labels.pin }} has reached half of its maximum age"
          description: "Start its consumer, or drop it: it keeps old row versions on every shard."

      # Prometheus renames the metrics' own label "job" to "exported_job".
      - alert: HeliosReshardStalled
        expr: |
          max by (job, reshard) (label_replace(
            helios_reshard_running == 1
            and changes(helios_reshard_bytes_copied[15m]) == 0
            and changes(helios_reshard_moves_left[15m]) == 0
            unless max_over_time(helios_reshard_paused[15m]) == 1,
            "reshard", "$1", "exported_job", "(.*)"))
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Reshard job {{ $labels.reshard }} makes no progress"
          description: "Run helios reshard status."

      - alert: HeliosNodeDamaged
        expr: helios_damaged == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.node }} has a damaged file"
          description: "It copies the shard again if another node is healthy. Check its disk, and see Damaged files in the manual."

      - alert: HeliosFileCheckOverdue
        expr: helios_file_check_age_seconds > helios_file_check_interval_seconds
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} has not checked all its files in time"
          description: "Damage may go unnoticed. helios.background_work shows how long the file check waits."

      - alert: HeliosCertificateExpires
        expr: helios_certificate_expiry_timestamp_seconds - time() < 30 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires within 30 days"
          description: "Replace the file, and reload the process."
