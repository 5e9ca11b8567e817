# Run with: promtool test rules alerts_test.yml
rule_files: [../../packaging/helm/wiber/files/alerts.yml]
evaluation_interval: 1m

tests:
  - name: a failed scrape alerts after a minute
    interval: 1m
    input_series:
      - series: 'up{job="wiber",instance="a:8222"}'
        values: 1 0x9
      - series: 'up{job="wiber",instance="b:8222"}'
        values: 1x10
    alert_rule_test:
      - { eval_time: 1m, alertname: WiberScrapeFailed, exp_alerts: [] }
      - eval_time: 3m
        alertname: WiberScrapeFailed
        exp_alerts:
          - exp_labels: { severity: warning, job: wiber, instance: "a:8222" }
            exp_annotations:
              summary: "Prometheus cannot scrape a:8222."
              description: "The node is down, or its HTTP port is unreachable. Run `wiber cluster status`."

  - name: a node is down if no other node hears it
    interval: 1m
    input_series:
      - series: 'wiber_peer_up{job="wiber",instance="a:8222",node="n3"}'
        values: 1 0x9
      - series: 'wiber_peer_up{job="wiber",instance="b:8222",node="n3"}'
        values: 1 0x9
      - series: 'wiber_peer_up{job="wiber",instance="a:8222",node="n2"}'
        values: 0x10
      - series: 'wiber_peer_up{job="wiber",instance="c:8222",node="n2"}'
        values: 1x10
    alert_rule_test:
      - { eval_time: 1m, alertname: WiberNodeDown, exp_alerts: [] }
      - eval_time: 3m
        alertname: WiberNodeDown
        exp_alerts:
          - exp_labels: { severity: critical, job: wiber, node: n3 }
            exp_annotations:
              summary: "Node n3 is down."
              description: "No other node hears its heartbeats. Start the node, or replace it."

  - name: a peer is unreachable if only some nodes hear it
    interval: 1m
    input_series:
      - series: 'wiber_peer_up{job="wiber",instance="a:8222",node="n3"}'
        values: 0x10
      - series: 'wiber_peer_up{job="wiber",instance="b:8222",node="n3"}'
        values: 0x10
      - series: 'wiber_peer_up{job="wiber",instance="a:8222",node="n2"}'
        values: 0x10
      - series: 'wiber_peer_up{job="wiber",instance="c:8222",node="n2"}'
        values: 1x10
    alert_rule_test:
      - { eval_time: 4m, alertname: WiberPeerUnreachable, exp_alerts: [] }
      - eval_time: 6m
        alertname: WiberPeerUnreachable
        exp_alerts:
          - exp_labels: { severity: warning, job: wiber, instance: "a:8222", node: n2 }
            exp_annotations:
              summary: "a:8222 cannot hear node n2."
              description: "Other nodes can hear it. Check the network between the two nodes."

  - name: an election does not alert, but a lasting lack of a leader does
    interval: 1m
    input_series:
      - series: 'wiber_topics_leaderless{job="wiber",instance="a:8222"}'
        values: 0 1 0 2x5
      - series: 'wiber_topics_leaderless{job="wiber",instance="b:8222"}'
        values: 0x60
    alert_rule_test:
      - { eval_time: 1m, alertname: WiberTopicsLeaderless, exp_alerts: [] }
      - eval_time: 5m
        alertname: WiberTopicsLeaderless
        exp_alerts:
          - exp_labels: { severity: critical, job: wiber }
            exp_annotations:
              summary: "Topics without a leader: 2."
              description: "These topics refuse publishes, on at least one node. Run `wiber cluster status`."

  - name: under-replication alerts once for the cluster
    interval: 1m
    input_series:
      - series: 'wiber_topics_under_replicated{job="wiber",instance="a:8222"}'
        values: 3x10
      - series: 'wiber_topics_under_replicated{job="wiber",instance="b:8222"}'
        values: 3x10
    alert_rule_test:
      - { eval_time: 4m, alertname: WiberTopicsUnderReplicated, exp_alerts: [] }
      - eval_time: 6m
        alertname: WiberTopicsUnderReplicated
        exp_alerts:
          - exp_labels: { severity: warning, job: wiber }
            exp_annotations:
              summary: "Under-replicated topics: 3."
              description: "A replica is down or behind. Another failure may stop these topics."

  - name: replica lag stays pending across a leader change
    interval: 1m
    input_series:
      - series: 'wiber_replica_lag_entries{job="wiber",instance="a:8222",topic="orders",node="n3"}'
        values: 2000x2 stale
      - series: 'wiber_replica_lag_entries{job="wiber",instance="b:8222",topic="orders",node="n3"}'
        values: _x3 2500x7
      - series: 'wiber_replica_lag_entries{job="wiber",instance="a:8222",topic="jobs",node="n3"}'
        values: 4x10
    alert_rule_test:
      - { eval_time: 4m, alertname: WiberReplicaLagging, exp_alerts: [] }
      - eval_time: 6m
        alertname: WiberReplicaLagging
        exp_alerts:
          - exp_labels: { severity: warning, job: wiber, topic: orders, node: n3 }
            exp_annotations:
              summary: "Node n3 is 2500 entries behind in topic orders."
              description: "Check the disk and the network of the node."

  - name: only the node with slow publishes alerts
    interval: 1m
    input_series:
      - series: 'wiber_publish_latency_seconds_bucket{job="wiber",instance="a:8222",le="0.5"}'
        values: 0x60
      - series: 'wiber_publish_latency_seconds_bucket{job="wiber",instance="a:8222",le="1"}'
        values: 0+100x60
      - series: 'wiber_publish_latency_seconds_bucket{job="wiber",instance="a:8222",le="+Inf"}'
        values: 0+100x60
      - series: 'wiber_publish_latency_seconds_bucket{job="wiber",instance="b:8222",le="0.5"}'
        values: 0+100x60
      - series: 'wiber_publish_latency_seconds_bucket{job="wiber",instance="b:8222",le="1"}'
        values: 0+100x60
      - series: 'wiber_publish_latency_seconds_bucket{job="wiber",instance="b:8222",le="+Inf"}'
        values: 0+100x60
    alert_rule_test:
      - { eval_time: 5m, alertname: WiberPublishesSlow, exp_alerts: [] }
      - eval_time: 15m
        alertname: WiberPublishesSlow
        exp_alerts:
          - exp_labels: { severity: warning, job: wiber, instance: "a:8222" }
            exp_annotations:
              summary: "Publishes on a:8222 are slow."
              description: "The 99th percentile is above 500 ms. Compare it with the commit and fsync latencies."

  - name: one failover does not alert, but repeated unknown outcomes do
    interval: 1m
    input_series:
      - series: 'wiber_unknown_outcomes_total{job="wiber",instance="a:8222"}'
        values: 0+5x60
      - series: 'wiber_unknown_outcomes_total{job="wiber",instance="b:8222"}'
        values: 0x7 9x52
    alert_rule_test:
      - { eval_time: 9m, alertname: WiberPublishOutcomesUnknown, exp_alerts: [] }
      - eval_time: 12m
        alertname: WiberPublishOutcomesUnknown
        exp_alerts:
          - exp_labels: { severity: warning, job: wiber, instance: "a:8222" }
            exp_annotations:
              summary: "Publishes on a:8222 keep ending with an unknown outcome."
              description: "Leaders are changing often, or are not answering. Check the logs of the nodes."

  - name: a disconnected slow consumer alerts at once
    interval: 1m
    input_series:
      - series: 'wiber_slow_consumers_total{job="wiber",instance="a:8222"}'
        values: 0 0 0 1x5
      - series: 'wiber_slow_consumers_total{job="wiber",instance="b:8222"}'
        values: 4x10
    alert_rule_test:
      - { eval_time: 2m, alertname: WiberSlowConsumers, exp_alerts: [] }
      - eval_time: 3m
        alertname: WiberSlowConsumers
        exp_alerts:
          - exp_labels: { severity: warning, job: wiber, instance: "a:8222" }
            exp_annotations:
              summary: "a:8222 disconnected a slow consumer."
              description: "The client did not read its messages in time. See `/connz?state=closed` on the node."

  - name: a lost hub alerts after five minutes
    interval: 1m
    input_series:
      - series: 'wiber_leaf_hubs_disconnected{job="wiber",instance="a:8222"}'
        values: 0 1x10
      - series: 'wiber_leaf_hubs_disconnected{job="wiber",instance="b:8222"}'
        values: 0 1 1 0x8
    alert_rule_test:
      - { eval_time: 5m, alertname: WiberHubDisconnected, exp_alerts: [] }
      - eval_time: 7m
        alertname: WiberHubDisconnected
        exp_alerts:
          - exp_labels: { severity: warning, job: wiber, instance: "a:8222" }
            exp_annotations:
              summary: "a:8222 has no connection to one of its hubs."
              description: "The node keeps trying to connect. Its log gives the reason for each failure."

  - name: only the node with a slow disk alerts
    interval: 1m
    input_series:
      - series: 'wiber_fsync_latency_seconds_bucket{job="wiber",instance="a:8222",le="0.1"}'
        values: 0x60
      - series: 'wiber_fsync_latency_seconds_bucket{job="wiber",instance="a:8222",le="0.25"}'
        values: 0+100x60
      - series: 'wiber_fsync_latency_seconds_bucket{job="wiber",instance="a:8222",le="+Inf"}'
        values: 0+100x60
      - series: 'wiber_fsync_latency_seconds_bucket{job="wiber",instance="b:8222",le="0.1"}'
        values: 0+100x60
      - series: 'wiber_fsync_latency_seconds_bucket{job="wiber",instance="b:8222",le="0.25"}'
        values: 0+100x60
      - series: 'wiber_fsync_latency_seconds_bucket{job="wiber",instance="b:8222",le="+Inf"}'
        values: 0+100x60
    alert_rule_test:
      - { eval_time: 5m, alertname: WiberFsyncSlow, exp_alerts: [] }
      - eval_time: 15m
        alertname: WiberFsyncSlow
        exp_alerts:
          - exp_labels: { severity: warning, job: wiber, instance: "a:8222" }
            exp_annotations:
              summary: "The disk of a:8222 is slow."
              description: "The 99th percentile of write-ahead log syncs is above 100 ms."

  - name: a full disk alerts after a minute
    interval: 1m
    input_series:
      - series: 'wiber_disk_full{job="wiber",instance="a:8222"}'
        values: 0 1x5
      - series: 'wiber_disk_full{job="wiber",instance="b:8222"}'
        values: 0x60
    alert_rule_test:
      - { eval_time: 1m, alertname: WiberDiskFull, exp_alerts: [] }
      - eval_time: 3m
        alertname: WiberDiskFull
        exp_alerts:
          - exp_labels: { severity: critical, job: wiber, instance: "a:8222" }
            exp_annotations:
              summary: "The disk of a:8222 is full."
              description: "The node refuses publishes. Free disk space, or purge a topic."

  - name: a disk alerts if it will reach the reserve within four hours
    interval: 1m
    input_series:
      - series: 'wiber_disk_free_bytes{job="wiber",instance="a:8222"}'
        values: 20000-100x60
      - series: 'wiber_disk_free_bytes{job="wiber",instance="b:8222"}'
        values: 20000-1x60
      - series: 'wiber_disk_reserve_bytes{job="wiber",instance="a:8222"}'
        values: 1000x60
      - series: 'wiber_disk_reserve_bytes{job="wiber",instance="b:8222"}'
        values: 1000x60
    alert_rule_test:
      - { eval_time: 20m, alertname: WiberDiskFillingUp, exp_alerts: [] }
      - eval_time: 40m
        alertname: WiberDiskFillingUp
        exp_alerts:
          - exp_labels: { severity: warning, job: wiber, instance: "a:8222" }
            exp_annotations:
              summary: "The disk of a:8222 will be full within 4 hours."
              description: "Add disk space, or set retention limits on the largest topics."

  - name: new corruption alerts at once
    interval: 1m
    input_series:
      - series: 'wiber_damage_found_total{job="wiber",instance="a:8222"}'
        values: 0 0 0 1x5
      - series: 'wiber_damage_found_total{job="wiber",instance="b:8222"}'
        values: 2x10
    alert_rule_test:
      - { eval_time: 2m, alertname: WiberCorruptionFound, exp_alerts: [] }
      - eval_time: 3m
        alertname: WiberCorruptionFound
        exp_alerts:
          - exp_labels: { severity: warning, job: wiber, instance: "a:8222" }
            exp_annotations:
              summary: "a:8222 found corrupt data on its disk."
              description: "The node repairs the data from other replicas. If this repeats, replace the disk."

  - name: a quick repair does not alert, but a stuck one does
    interval: 1m
    input_series:
      - series: 'wiber_groups_impaired{job="wiber",instance="a:8222"}'
        values: 1x10
      - series: 'wiber_groups_impaired{job="wiber",instance="b:8222"}'
        values: 1 1 0x8
    alert_rule_test:
      - { eval_time: 4m, alertname: WiberReplicaImpaired, exp_alerts: [] }
      - eval_time: 6m
        alertname: WiberReplicaImpaired
        exp_alerts:
          - exp_labels: { severity: critical, job: wiber, instance: "a:8222" }
            exp_annotations:
              summary: "a:8222 cannot repair a corrupt replica."
              description: "The replica is out of service. Check that the other replicas are up."

  - name: an archive that keeps failing or is not configured alerts
    interval: 1m
    input_series:
      - series: 'wiber_archive_failures_total{job="wiber",instance="a:8222"}'
        values: 0+1x60
      - series: 'wiber_archive_topics_failing{job="wiber",instance="a:8222"}'
        values: 1x60
      - series: 'wiber_archive_failures_total{job="wiber",instance="b:8222"}'
        values: 0 1x59
      - series: 'wiber_archive_topics_failing{job="wiber",instance="b:8222"}'
        values: 0 1 0x58
      - series: 'wiber_archive_topics_failing{job="wiber",instance="c:8222"}'
        values: 1x60
    alert_rule_test:
      - { eval_time: 5m, alertname: WiberArchiveFailing, exp_alerts: [] }
      - eval_time: 20m
        alertname: WiberArchiveFailing
        exp_alerts:
          - exp_labels: { severity: warning, job: wiber, instance: "a:8222" }
            exp_annotations:
              summary: "a:8222 cannot write to the archive."
              description: "Tiered topics grow on disk until uploads resume. `wiber topic info` and the node's log give the reason."
          - exp_labels: { severity: warning, job: wiber, instance: "c:8222" }
            exp_annotations:
              summary: "c:8222 cannot write to the archive."
              description: "Tiered topics grow on disk until uploads resume. `wiber topic info` and the node's log give the reason."

  - name: an upload that stays overdue alerts
    interval: 1m
    input_series:
      - series: 'wiber_archive_lag_seconds{job="wiber",instance="a:8222"}'
        values: 0+60x30
      - series: 'wiber_archive_lag_seconds{job="wiber",instance="b:8222"}'
        values: 20x30
    alert_rule_test:
      - { eval_time: 10m, alertname: WiberArchiveBehind, exp_alerts: [] }
      - eval_time: 20m
        alertname: WiberArchiveBehind
        exp_alerts:
          - exp_labels: { severity: warning, job: wiber, instance: "a:8222" }
            exp_annotations:
              summary: "a:8222 is late with its uploads to the archive."
              description: "A restore from the archive would lack the newest messages. Run `wiber topic ls` to find the topic."

  - name: a large backlog alerts only while it grows
    interval: 1m
    input_series:
      - series: 'wiber_archive_backlog_bytes{job="wiber",instance="a:8222"}'
        values: 2e9+1e8x30
      - series: 'wiber_archive_backlog_bytes{job="wiber",instance="b:8222"}'
        values: 9e9-1e8x30
      - series: 'wiber_archive_backlog_bytes{job="wiber",instance="c:8222"}'
        values: 0+1e6x30
    alert_rule_test:
      - { eval_time: 10m, alertname: WiberArchiveBacklogGrowing, exp_alerts: [] }
      - eval_time: 20m
        alertname: WiberArchiveBacklogGrowing
        exp_alerts:
          - exp_labels: { severity: warning, job: wiber, instance: "a:8222" }
            exp_annotations:
              summary: "a:8222 receives messages faster than it archives them."
              description: "The disks will fill up. Check the speed of the archive, or run `wiber cluster balance`."

  - name: reads from the archive that keep failing alert
    interval: 1m
    input_series:
      - series: 'wiber_archive_read_failures_total{job="wiber",instance="a:8222"}'
        values: 0+1x30
      - series: 'wiber_archive_read_failures_total{job="wiber",instance="b:8222"}'
        values: 0 1x29
    alert_rule_test:
      - { eval_time: 5m, alertname: WiberArchiveReadsFailing, exp_alerts: [] }
      - eval_time: 20m
        alertname: WiberArchiveReadsFailing
        exp_alerts:
          - exp_labels: { severity: warning, job: wiber, instance: "a:8222" }
            exp_annotations:
              summary: "a:8222 cannot read from the archive."
              description: "Consumers of old messages wait, and other reads of them fail. Check that the node reaches the archive."

  - name: an outlier clock alerts once
    interval: 1m
    input_series:
      - series: 'wiber_clock_state{job="wiber",instance="a:8222",node="n3",state="outlier"}'
        values: 1x10
      - series: 'wiber_clock_state{job="wiber",instance="b:8222",node="n3",state="outlier"}'
        values: 1x10
      - series: 'wiber_clock_state{job="wiber",instance="a:8222",node="n2",state="ok"}'
        values: 1x10
      - series: 'wiber_clock_state{job="wiber",instance="a:8222",node="n2",state="outlier"}'
        values: 0x10
    alert_rule_test:
      - { eval_time: 1m, alertname: WiberClockOutlier, exp_alerts: [] }
      - eval_time: 3m
        alertname: WiberClockOutlier
        exp_alerts:
          - exp_labels: { severity: warning, job: wiber, node: n3 }
            exp_annotations:
              summary: "The clock of node n3 is wrong."
              description: "It disagrees with the majority. Run `wiber time`, and check NTP on the node."

  - name: timestamps in the future alert
    interval: 1m
    input_series:
      - series: 'wiber_clock_topics_ahead{job="wiber",instance="a:8222"}'
        values: 2x10
      - series: 'wiber_clock_topics_ahead{job="wiber",instance="b:8222"}'
        values: 0x60
    alert_rule_test:
      - { eval_time: 4m, alertname: WiberTopicsAhead, exp_alerts: [] }
      - eval_time: 6m
        alertname: WiberTopicsAhead
        exp_alerts:
          - exp_labels: { severity: warning, job: wiber }
            exp_annotations:
              summary: "Topics with timestamps in the future: 2."
              description: "A wrong clock assigned the timestamps. Run `wiber time`."

  - name: a diverged replica alerts at once
    interval: 1m
    input_series:
      - series: 'wiber_replicas_diverged{job="wiber",instance="a:8222"}'
        values: 0 1
    alert_rule_test:
      - eval_time: 1m
        alertname: WiberCommittedEntriesLost
        exp_alerts:
          - exp_labels: { severity: critical, job: wiber, instance: "a:8222" }
            exp_annotations:
              summary: "a:8222 has committed entries that their leader has lost."
              description: "Save them with `wiber data export`. The node's /healthz names the topic."

  - name: a growing backlog alerts, and a small or shrinking one does not
    interval: 1m
    input_series:
      - series: 'wiber_consumer_pending{job="wiber",instance="a:8222",topic="orders",consumer="slow"}'
        values: 2000+100x30
      - series: 'wiber_consumer_pending{job="wiber",instance="a:8222",topic="orders",consumer="recovering"}'
        values: 9000-100x30
      - series: 'wiber_consumer_pending{job="wiber",instance="a:8222",topic="orders",consumer="small"}'
        values: 0+1x30
    alert_rule_test:
      - { eval_time: 14m, alertname: WiberConsumerBacklogGrowing, exp_alerts: [] }
      - eval_time: 20m
        alertname: WiberConsumerBacklogGrowing
        exp_alerts:
          - exp_labels: { severity: warning, job: wiber, topic: orders, consumer: slow }
            exp_annotations:
              summary: "Consumer slow of topic orders is falling behind."
              description: "Run `wiber consumer explain orders slow`."

  - name: a message that reaches max_deliver alerts for ten minutes
    interval: 1m
    input_series:
      - series: 'wiber_consumer_exhausted_total{job="wiber",instance="a:8222"}'
        values: 0 0 1x20
    alert_rule_test:
      - eval_time: 3m
        alertname: WiberDeliveriesExhausted
        exp_alerts:
          - exp_labels: { severity: warning, job: wiber, instance: "a:8222" }
            exp_annotations:
              summary: "A consumer on a:8222 gave up on a message."
              description: "The message reached max_deliver. The MAX_DELIVERIES advisory names it."
      - { eval_time: 15m, alertname: WiberDeliveriesExhausted, exp_alerts: [] }

  - name: a budget near its limit alerts
    interval: 1m
    input_series:
      - series: 'wiber_budget_used{job="wiber",instance="a:8222",budget="consumer_memory"}'
        values: 80x4 95x10
      - series: 'wiber_budget_limit{job="wiber",instance="a:8222",budget="consumer_memory"}'
        values: 100x15
      - series: 'wiber_budget_used{job="wiber",instance="a:8222",budget="dedup_memory"}'
        values: 95x15
      - series: 'wiber_budget_limit{job="wiber",instance="a:8222",budget="dedup_memory"}'
        values: 100x15
    alert_rule_test:
      - { eval_time: 8m, alertname: WiberBudgetLow, exp_alerts: [] }
      - eval_time: 12m
        alertname: WiberBudgetLow
        exp_alerts:
          - exp_labels: { severity: warning, job: wiber, instance: "a:8222", budget: consumer_memory }
            exp_annotations:
              summary: "a:8222 uses over 90% of consumer_memory."
              description: "The node refuses work at the limit. Reduce the use, or raise the setting."

  - name: an exhausted budget alerts after a minute
    interval: 1m
    input_series:
      - series: 'wiber_budget_exhausted{job="wiber",instance="a:8222",budget="ttl_memory"}'
        values: 0 1x5
      - series: 'wiber_budget_exhausted{job="wiber",instance="a:8222",budget="disk_quota"}'
        values: 0 1x5
    alert_rule_test:
      - { eval_time: 1m, alertname: WiberBudgetExhausted, exp_alerts: [] }
      - eval_time: 3m
        alertname: WiberBudgetExhausted
        exp_alerts:
          - exp_labels: { severity: critical, job: wiber, instance: "a:8222", budget: ttl_memory }
            exp_annotations:
              summary: "a:8222 has exhausted ttl_memory."
              description: "The node refuses or delays work. `wiber cluster status` says what to do."

  - name: a certificate on two ports alerts once, until it is renewed
    interval: 1m
    input_series:
      # It has 31 days left, then 10 days, then 1 day, then none, and then a year.
      - series: 'wiber_tls_certificate_expiry_timestamp_seconds{job="wiber",instance="a:8222",port="clients",kind="own",subject="CN=n1",serial="01"}'
        values: 2678400 864000 86400 60 31536000
      - series: 'wiber_tls_certificate_expiry_timestamp_seconds{job="wiber",instance="a:8222",port="peers",kind="own",subject="CN=n1",serial="01"}'
        values: 2678400 864000 86400 60 31536000
    alert_rule_test:
      - { eval_time: 0m, alertname: WiberCertificateExpiring, exp_alerts: [] }
      - eval_time: 1m
        alertname: WiberCertificateExpiring
        exp_alerts:
          - exp_labels: { severity: warning, job: wiber, instance: "a:8222", kind: own, subject: CN=n1 }
            exp_annotations:
              summary: "Certificate CN=n1 on a:8222 expires within 30 days."
              description: "Replace the file, and send SIGHUP to the node. Its log names the file."
      - { eval_time: 1m, alertname: WiberCertificateCritical, exp_alerts: [] }
      - { eval_time: 2m, alertname: WiberCertificateExpiring, exp_alerts: [] }
      - eval_time: 3m
        alertname: WiberCertificateCritical
        exp_alerts:
          - exp_labels: { severity: critical, job: wiber, instance: "a:8222", kind: own, subject: CN=n1 }
            exp_annotations:
              summary: "Certificate CN=n1 on a:8222 expires within 3 days, or has expired."
              description: "New connections fail after the expiry. Replace the file, and send SIGHUP to the node."
      - { eval_time: 4m, alertname: WiberCertificateCritical, exp_alerts: [] }
