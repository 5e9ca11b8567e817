# Alert rules for Wiber. Each cluster must be one Prometheus job. See contrib/README.md.
groups:
  - name: wiber-availability
    rules:
      - alert: WiberScrapeFailed
        expr: up{job="wiber"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}."
          description: "The node is down, or its HTTP port is unreachable. Run `wiber cluster status`."

      - alert: WiberNodeDown
        expr: max by (job, node) (wiber_peer_up) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Node {{ $labels.node }} is down."
          description: "No other node hears its heartbeats. Start the node, or replace it."

      - alert: WiberPeerUnreachable
        expr: wiber_peer_up == 0 and on (job, node) max by (job, node) (wiber_peer_up) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot hear node {{ $labels.node }}."
          description: "Other nodes can hear it. Check the network between the two nodes."

      - alert: WiberTopicsLeaderless
        expr: max by (job) (wiber_topics_leaderless) > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "Topics without a leader: {{ $value }}."
          description: "These topics refuse publishes, on at least one node. Run `wiber cluster status`."

      - alert: WiberTopicsUnderReplicated
        expr: max by (job) (wiber_topics_under_replicated) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Under-replicated topics: {{ $value }}."
          description: "A replica is down or behind. Another failure may stop these topics."

      - alert: WiberReplicaLagging
        expr: max by (job, account, topic, node) (wiber_replica_lag_entries) > 1000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Node {{ $labels.node }} is {{ $value }} entries behind in topic {{ $labels.topic }}."
          description: "Check the disk and the network of the node."

  - name: wiber-clients
    rules:
      - alert: WiberPublishesSlow
        expr: histogram_quantile(0.99, rate(wiber_publish_latency_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Publishes on {{ $labels.instance }} are slow."
          description: "The 99th percentile is above 500 ms. Compare it with the commit and fsync latencies."

      - alert: WiberPublishOutcomesUnknown
        expr: rate(wiber_unknown_outcomes_total[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Publishes on {{ $labels.instance }} keep ending with an unknown outcome."
          description: "Leaders are changing often, or are not answering. Check the logs of the nodes."

      - alert: WiberSlowConsumers
        expr: increase(wiber_slow_consumers_total[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} disconnected a slow consumer."
          description: "The client did not read its messages in time. See `/connz?state=closed` on the node."

      - alert: WiberHubDisconnected
        expr: wiber_leaf_hubs_disconnected > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has no connection to one of its hubs."
          description: "The node keeps trying to connect. Its log gives the reason for each failure."

  - name: wiber-consumers
    rules:
      - alert: WiberConsumerBacklogGrowing
        expr: >-
          max by (job, account, topic, consumer) (wiber_consumer_pending) > 1000
          and max by (job, account, topic, consumer) (deriv(wiber_consumer_pending[10m])) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Consumer {{ $labels.consumer }} of topic {{ $labels.topic }} is falling behind."
          description: "Run `wiber consumer explain {{ $labels.topic }} {{ $labels.consumer }}{{ with $labels.account }} --account {{ . }}{{ end }}`."

      - alert: WiberDeliveriesExhausted
        expr: increase(wiber_consumer_exhausted_total[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "A consumer on {{ $labels.instance }} gave up on a message."
          description: "The message reached max_deliver. The MAX_DELIVERIES advisory names it."

  - name: wiber-budgets
    rules:
      - alert: WiberBudgetLow
        # IDs move to disk before dedup_memory is full, and WiberDiskFillingUp watches the file system.
        expr: wiber_budget_used{budget!~"dedup_memory|disk_space|disk_reserve"} > 0.9 * wiber_budget_limit
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses over 90% of {{ $labels.budget }}."
          description: "The node refuses work at the limit. Reduce the use, or raise the setting."

      - alert: WiberBudgetExhausted
        # WiberDiskFull covers the budgets of the disk.
        expr: wiber_budget_exhausted{budget!~"disk_.*"} == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has exhausted {{ $labels.budget }}."
          description: "The node refuses or delays work. `wiber cluster status` says what to do."

  - name: wiber-storage
    rules:
      - alert: WiberFsyncSlow
        expr: histogram_quantile(0.99, rate(wiber_fsync_latency_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} is slow."
          description: "The 99th percentile of write-ahead log syncs is above 100 ms."

      - alert: WiberDiskFull
        expr: wiber_disk_full == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The disk of {{ $labels.instance }} is full."
          description: "The node refuses publishes. Free disk space, or purge a topic."

      - alert: WiberDiskFillingUp
        expr: predict_linear(wiber_disk_free_bytes[1h], 4 * 3600) < wiber_disk_reserve_bytes
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within 4 hours."
          description: "Add disk space, or set retention limits on the largest topics."

      - alert: WiberCorruptionFound
        expr: increase(wiber_damage_found_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} found corrupt data on its disk."
          description: "The node repairs the data from other replicas. If this repeats, replace the disk."

      - alert: WiberReplicaImpaired
        expr: wiber_groups_impaired > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot repair a corrupt replica."
          description: "The replica is out of service. Check that the other replicas are up."

      - alert: WiberCommittedEntriesLost
        expr: wiber_replicas_diverged > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has committed entries that their leader has lost."
          description: "Save them with `wiber data export`. The node's /healthz names the topic."

      - alert: WiberArchiveFailing
        expr: wiber_archive_topics_failing > 0 or rate(wiber_archive_failures_total[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot write to the archive."
          description: "Tiered topics grow on disk until uploads resume. `wiber topic info` and the node's log give the reason."

      - alert: WiberArchiveBehind
        expr: wiber_archive_lag_seconds > 300
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is late with its uploads to the archive."
          description: "A restore from the archive would lack the newest messages. Run `wiber topic ls` to find the topic."

      - alert: WiberArchiveBacklogGrowing
        expr: wiber_archive_backlog_bytes > 2^30 and deriv(wiber_archive_backlog_bytes[10m]) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} receives messages faster than it archives them."
          description: "The disks will fill up. Check the speed of the archive, or run `wiber cluster balance`."

      - alert: WiberArchiveReadsFailing
        expr: rate(wiber_archive_read_failures_total[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot read from the archive."
          description: "Consumers of old messages wait, and other reads of them fail. Check that the node reaches the archive."

  - name: wiber-time
    rules:
      - alert: WiberClockOutlier
        expr: max by (job, node) (wiber_clock_state{state="outlier"}) == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The clock of node {{ $labels.node }} is wrong."
          description: "It disagrees with the majority. Run `wiber time`, and check NTP on the node."

      - alert: WiberTopicsAhead
        expr: max by (job) (wiber_clock_topics_ahead) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Topics with timestamps in the future: {{ $value }}."
          description: "A wrong clock assigned the timestamps. Run `wiber time`."

  - name: wiber-tls
    rules:
      - alert: WiberCertificateExpiring
        expr: >-
          min without (port, serial) (wiber_tls_certificate_expiry_timestamp_seconds) - time() < 30 * 86400 >= 3 * 86400
        labels: { severity: warning }
        annotations:
          summary: "Certificate {{ $labels.subject }} on {{ $labels.instance }} expires within 30 days."
          description: "Replace the file, and send SIGHUP to the node. Its log names the file."

      - alert: WiberCertificateCritical
        expr: min without (port, serial) (wiber_tls_certificate_expiry_timestamp_seconds) - time() < 3 * 86400
        labels: { severity: critical }
        annotations:
          summary: "Certificate {{ $labels.subject }} on {{ $labels.instance }} expires within 3 days, or has expired."
          description: "New connections fail after the expiry. Replace the file, and send SIGHUP to the node."
