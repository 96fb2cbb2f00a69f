# Unit tests of alerts.yml: "make test-alerts". Each alert is silent at first and fires at the end.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'helios_oldest_prepared_seconds{job="helios", node="s1a", shard="1"}', values: '0+60x22'}
      - {series: 'helios_oldest_prepared_seconds{job="helios", node="s2a", shard="2"}', values: '0x22'}
    alert_rule_test:
      - {alertname: HeliosPreparedTransactionOld, eval_time: 2m}
      - alertname: HeliosPreparedTransactionOld
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "helios", shard: "1"}
            exp_annotations:
              summary: "A prepared transaction stops garbage collection on shard 1"
              description: "Find it in pg_prepared_xacts, and end it with COMMIT PREPARED or ROLLBACK PREPARED."

  - interval: 1m
    input_series:
      - {series: 'helios_oldest_snapshot_seconds{job="helios", node="s1a", shard="1", holder="session 7"}', values: '1200+60x22'}
      - {series: 'helios_oldest_snapshot_seconds{job="helios", node="s2a", shard="2"}', values: '0x22'}
    alert_rule_test:
      - {alertname: HeliosSnapshotOld, eval_time: 2m}
      - alertname: HeliosSnapshotOld
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "helios", shard: "1", holder: "session 7"}
            exp_annotations:
              summary: "A snapshot of session 7 stops garbage collection on shard 1"
              description: "Old row versions pile up. See helios.oldest_snapshots, and end the transaction."

  - interval: 1m
    input_series:
      - {series: 'up{job="helios", instance="db1"}', values: '1 1 0x20'}
      - {series: 'up{job="helios", instance="db2"}', values: '1x22'}
    alert_rule_test:
      - {alertname: HeliosProcessDown, eval_time: 2m}
      - alertname: HeliosProcessDown
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: "critical", job: "helios", instance: "db1"}
            exp_annotations:
              summary: "db1 does not answer"
              description: "Prometheus cannot scrape this router or node."

  - interval: 1m
    input_series:
      - {series: 'helios_shard_slots{job="helios", shard="1"}', values: '8x22'}
      - {series: 'helios_shard_slots{job="helios", shard="2"}', values: '8x22'}
      - {series: 'helios_lease_valid{job="helios", shard="1", node="s1a"}', values: '1 1 stale'}
      - {series: 'helios_lease_valid{job="helios", shard="2", node="s2a"}', values: '1x22'}
      - {series: 'helios_lease_valid{job="helios", shard="2", node="s2b"}', values: '0x22'}
    alert_rule_test:
      - {alertname: HeliosShardWithoutPrimary, eval_time: 2m}
      - alertname: HeliosShardWithoutPrimary
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: "critical", job: "helios", shard: "1"}
            exp_annotations:
              summary: "Shard 1 has no primary"
              description: "The shard cannot serve writes. Run helios status."

  - interval: 1m
    input_series:
      - {series: 'helios_standby_lag_seconds{standby="s1b"}', values: '0+20x22'}
      - {series: 'helios_standby_lag_seconds{standby="s2b"}', values: '0 90 90 0x19'}
    alert_rule_test:
      - {alertname: HeliosReplicationLag, eval_time: 2m}
      - alertname: HeliosReplicationLag
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: "warning", standby: "s1b"}
            exp_annotations:
              summary: "Standby s1b is more than 30 s behind"
              description: "Check the disk and the network of the standby."

  - interval: 1m
    input_series:
      - {series: 'helios_standby_connected{standby="s1b"}', values: '1 1 0x20'}
    alert_rule_test:
      - {alertname: HeliosStandbyDisconnected, eval_time: 2m}
      - alertname: HeliosStandbyDisconnected
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: "warning", standby: "s1b"}
            exp_annotations:
              summary: "Standby s1b is disconnected"
              description: "The primary retains its log for the standby, up to a limit. Start the standby, or remove it with helios remove."

  - interval: 1m
    input_series:
      - {series: 'helios_degraded{shard="1"}', values: '0 0 1x20'}
    alert_rule_test:
      - {alertname: HeliosCommitsWithoutStandby, eval_time: 2m}
      - alertname: HeliosCommitsWithoutStandby
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: "warning", shard: "1"}
            exp_annotations:
              summary: "Shard 1 commits without a standby"
              description: "New commits exist only on the primary, and the shard cannot fail over automatically."

  - interval: 1m
    input_series:
      - {series: 'helios_observer_up{node="o1", instance="r1"}', values: '1 1 0x20'}
      - {series: 'helios_observer_up{node="o2", instance="r1"}', values: '0x22'}
      - {series: 'helios_observer_up{node="o2", instance="r2"}', values: '1x22'}
    alert_rule_test:
      - {alertname: HeliosObserverDown, eval_time: 2m}
      - alertname: HeliosObserverDown
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: "warning", node: "o1"}
            exp_annotations:
              summary: "No router reaches observer o1"
              description: "Failover needs a majority of the observers."

  - interval: 1m
    input_series:
      - {series: 'helios_sql_errors_total{instance="r1", sqlstate="53100"}', values: '0x14 1x7'}
      - {series: 'helios_sql_errors_total{instance="r1", sqlstate="23505"}', values: '0+100x22'}
    alert_rule_test:
      - {alertname: HeliosServerErrors, eval_time: 2m}
      - alertname: HeliosServerErrors
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: "critical", instance: "r1", sqlstate: "53100"}
            exp_annotations:
              summary: "Clients of r1 receive error 53100"
              description: "An internal or I/O error, a full disk (53100), or a commit with an unknown outcome (40003)."

  - interval: 1m
    input_series:
      - {series: 'helios_sql_connections{instance="r1"}', values: '10 10 95x20'}
      - {series: 'helios_sql_max_connections{instance="r1"}', values: '100x22'}
    alert_rule_test:
      - {alertname: HeliosConnectionsNearLimit, eval_time: 2m}
      - alertname: HeliosConnectionsNearLimit
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: "warning", instance: "r1"}
            exp_annotations:
              summary: "r1 uses more than 90% of max_connections"
              description: "At the limit, new clients are refused with 53300."

  - interval: 1m
    input_series:
      - {series: 'helios_sql_statement_duration_seconds_bucket{job="helios", kind="select", le="1"}', values: '0+90x22'}
      - {series: 'helios_sql_statement_duration_seconds_bucket{job="helios", kind="select", le="2.5"}', values: '0+100x22'}
      - {series: 'helios_sql_statement_duration_seconds_bucket{job="helios", kind="select", le="+Inf"}', values: '0+100x22'}
    alert_rule_test:
      - {alertname: HeliosSlowStatements, eval_time: 2m}
      - alertname: HeliosSlowStatements
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "helios"}
            exp_annotations:
              summary: "More than 1% of statements take over a second"
              description: "Look at pg_stat_statements and pg_stat_activity."

  - interval: 1m
    input_series:
      - {series: 'helios_router_distributed_commit_duration_seconds_count{job="helios", result="ok"}', values: '0+90x22'}
      - {series: 'helios_router_distributed_commit_duration_seconds_count{job="helios", result="error"}', values: '0+10x22'}
    alert_rule_test:
      - {alertname: HeliosCrossShardCommitsFail, eval_time: 2m}
      - alertname: HeliosCrossShardCommitsFail
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "helios"}
            exp_annotations:
              summary: "More than 5% of cross-shard commits fail"
              description: "The errors by SQLSTATE give the reason."

  - interval: 1m
    input_series:
      - {series: 'helios_reshard_running{job="helios", exported_job="1"}', values: '0x22'}
      - {series: 'helios_reshard_bytes_copied{job="helios", exported_job="1"}', values: '5x22'}
      - {series: 'helios_reshard_moves_left{job="helios", exported_job="1"}', values: '0x22'}
      - {series: 'helios_reshard_running{job="helios", exported_job="2"}', values: '1x22'}
      - {series: 'helios_reshard_bytes_copied{job="helios", exported_job="2"}', values: '5x22'}
      - {series: 'helios_reshard_moves_left{job="helios", exported_job="2"}', values: '3x22'}
      - {series: 'helios_reshard_running{job="helios", exported_job="3"}', values: '1x22'}
      - {series: 'helios_reshard_bytes_copied{job="helios", exported_job="3"}', values: '0+5x22'}
      - {series: 'helios_reshard_moves_left{job="helios", exported_job="3"}', values: '3x22'}
      - {series: 'helios_reshard_running{job="helios", exported_job="4"}', values: '1x22'}
      - {series: 'helios_reshard_paused{job="helios", exported_job="4"}', values: '1x22'}
      - {series: 'helios_reshard_bytes_copied{job="helios", exported_job="4"}', values: '5x22'}
      - {series: 'helios_reshard_moves_left{job="helios", exported_job="4"}', values: '3x22'}
    alert_rule_test:
      - {alertname: HeliosReshardStalled, eval_time: 2m}
      - alertname: HeliosReshardStalled
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "helios", reshard: "2"}
            exp_annotations:
              summary: "Reshard job 2 makes no progress"
              description: "Run helios reshard status."

  - interval: 1m
    input_series:
      - {series: 'helios_vector_recall_shortfall{job="helios", table_oid="17001", target="0.95"}', values: '0.2x5 0x16'}
      - {series: 'helios_vector_recall_shortfall{job="helios", table_oid="17002", target="0.95"}', values: '0.02x22'}
    alert_rule_test:
      - {alertname: HeliosRecallBelowTarget, eval_time: 2m}
      - alertname: HeliosRecallBelowTarget
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "helios", table_oid: "17002"}
            exp_annotations:
              summary: "Vector searches of the table with OID 17002 miss their recall target"
              description: "Look at helios.vector_recall."

  - interval: 1m
    input_series:
      - {series: 'helios_subscription_up{job="helios", instance="router", subscription="retrying"}', values: '0x3 1x19'}
      - {series: 'helios_subscription_up{job="helios", instance="router", subscription="broken"}', values: '0x22'}
      - {series: 'helios_follower_up{job="helios", instance="backup"}', values: '0x22'}
      - {series: 'helios_pin_lost{job="helios", pin="kept"}', values: '0x22'}
      - {series: 'helios_pin_lost{job="helios", pin="gone"}', values: '0x4 1x18'}
      - {series: 'helios_pin_age_seconds{job="helios", pin="kept"}', values: '5x22'}
      - {series: 'helios_pin_age_seconds{job="helios", pin="idle"}', values: '21540+60x22'}
      - {series: 'helios_pin_max_age_seconds{job="helios", pin="kept"}', values: '43200x22'}
      - {series: 'helios_pin_max_age_seconds{job="helios", pin="idle"}', values: '43200x22'}
    alert_rule_test:
      - {alertname: HeliosFollowerFailing, eval_time: 3m}
      - {alertname: HeliosPinLost, eval_time: 3m}
      - {alertname: HeliosPinOld, eval_time: 10m}
      - alertname: HeliosFollowerFailing
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "helios", instance: "router", subscription: "broken"}
            exp_annotations:
              summary: "A follower on router cannot continue"
              description: "helios.subscriptions, or the command's /health, has the cause and the remedy."
          - exp_labels: {severity: "warning", job: "helios", instance: "backup"}
            exp_annotations:
              summary: "A follower on backup cannot continue"
              description: "helios.subscriptions, or the command's /health, has the cause and the remedy."
      - alertname: HeliosPinLost
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: "critical", job: "helios", pin: "gone"}
            exp_annotations:
              summary: "The slot or pin gone can no longer be read"
              description: "Its consumer must begin again. Look at helios.replication_slots."
      - alertname: HeliosPinOld
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "helios", pin: "idle"}
            exp_annotations:
              summary: "The slot or pin idle has reached half of its maximum age"
              description: "Start its consumer, or drop it: it keeps old row versions on every shard."

  - name: a repair that leaves conflicts
    interval: 1m
    input_series:
      - {series: 'helios_repair_pending_shards{job="helios", instance="router"}', values: '0 1 1 0 0'}
      - {series: 'helios_repair_conflicts{job="helios", instance="router"}', values: '0 0 0 2 2'}
    alert_rule_test:
      - {alertname: HeliosRepairPending, eval_time: 4m}
      - {alertname: HeliosRepairConflicts, eval_time: 2m}
      - alertname: HeliosRepairPending
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: "critical", job: "helios"}
            exp_annotations:
              summary: "A shard has lost commits, and is not reconciled yet"
              description: "Look at helios.repairs."
      - alertname: HeliosRepairConflicts
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "helios"}
            exp_annotations:
              summary: "A repair has left conflicts"
              description: "Decide those in helios.repair_conflicts, then run helios repair."

  - interval: 1m
    input_series:
      - {series: 'helios_link_down{job="helios", process="s1b", peer="s1a", address="10.0.0.1:5432", via="o1"}', values: '_ _ 1x20'}
      - {series: 'helios_link_down{job="helios", process="s1b", peer="s1a", address="10.0.0.1:5433", via="o1"}', values: '_ _ 1x20'}
    alert_rule_test:
      - {alertname: HeliosLinkDown, eval_time: 2m}
      - alertname: HeliosLinkDown
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "helios", process: "s1b", peer: "s1a", via: "o1"}
            exp_annotations:
              summary: "The link from s1b to s1a is down"
              description: "Detour: o1. Check the network between the two; helios status lists all such links."

  - interval: 1m
    input_series:
      - {series: 'helios_failsafe{node="s1a"}', values: '0 0 1x20'}
      - {series: 'helios_failsafe{node="s2a"}', values: '0x22'}
    alert_rule_test:
      - {alertname: HeliosPrimaryWithoutObservers, eval_time: 2m}
      - alertname: HeliosPrimaryWithoutObservers
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: "critical", node: "s1a"}
            exp_annotations:
              summary: "Primary s1a has lost the observers"
              description: "It serves only while all its standbys confirm it. If the observers are up, run helios failover."

  - interval: 1m
    input_series:
      - {series: 'helios_vector_backlog_rows{job="helios", node="s1a", shard="1"}', values: '150000x22'}
      - {series: 'helios_vector_backlog_rows{job="helios", node="s2a", shard="2"}', values: '150000x10 900x11'}
    alert_rule_test:
      - {alertname: HeliosVectorBacklog, eval_time: 10m}
      - alertname: HeliosVectorBacklog
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "helios", node: "s1a", shard: "1"}
            exp_annotations:
              summary: "The vector indexes of s1a do not keep up with their writes"
              description: "Writes are slowed down until they do. Look at backlog_rows in helios.vector_indexes."

  - interval: 1m
    input_series:
      - {series: 'helios_damaged{job="helios", node="s1a", shard="1"}', values: '0x5 1x16'}
    alert_rule_test:
      - {alertname: HeliosNodeDamaged, eval_time: 2m}
      - alertname: HeliosNodeDamaged
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: "critical", job: "helios", node: "s1a", shard: "1"}
            exp_annotations:
              summary: "s1a has a damaged file"
              description: "It copies the shard again if another node is healthy. Check its disk, and see Damaged files in the manual."

  - interval: 1m
    input_series:
      - {series: 'helios_file_check_age_seconds{job="helios", node="s1a", shard="1"}', values: '0+60x22'}
      - {series: 'helios_file_check_interval_seconds{job="helios", node="s1a", shard="1"}', values: '300x22'}
    alert_rule_test:
      - {alertname: HeliosFileCheckOverdue, eval_time: 2m}
      - alertname: HeliosFileCheckOverdue
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "helios", node: "s1a", shard: "1"}
            exp_annotations:
              summary: "s1a has not checked all its files in time"
              description: "Damage may go unnoticed. helios.background_work shows how long the file check waits."

  - interval: 1m
    input_series:
      - {series: 'helios_certificate_expiry_timestamp_seconds{job="helios", instance="db1", certificate="server"}', values: '2592300x22'}
      - {series: 'helios_certificate_expiry_timestamp_seconds{job="helios", instance="db1", certificate="authority"}', values: '9000000x22'}
    alert_rule_test:
      - {alertname: HeliosCertificateExpires, eval_time: 2m}
      - alertname: HeliosCertificateExpires
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: "warning", job: "helios", instance: "db1", certificate: "server"}
            exp_annotations:
              summary: "The server certificate of db1 expires within 30 days"
              description: "Replace the file, and reload the process."
