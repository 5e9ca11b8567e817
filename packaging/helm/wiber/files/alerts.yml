# Alert rules for Wiber. Each cluster must be one Prometheus job. See contrib/README.md.
groups:
  # The server decides what needs attention, so these alerts always agree with `wiber doctor`.
  - name: wiber-findings
    rules:
      - alert: WiberScrapeFailed
        expr: up{job="wiber"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}."
          description: "The node is down, or its HTTP port is unreachable. Run `wiber cluster status`."

      - alert: WiberCritical
        expr: max by (job, kind) (wiber_finding_severity) == 3
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Wiber has a critical finding of the kind {{ $labels.kind }}."
          description: "Run `wiber doctor` for the cause and the remedy."

      - alert: WiberWarning
        expr: max by (job, kind) (wiber_finding_severity{kind!~"no_workers|moves_blocked|mqtt_queue_large"}) == 2
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Wiber has a warning of the kind {{ $labels.kind }}."
          description: "Run `wiber doctor` for the cause and the remedy."

      - alert: WiberQueueWithoutWorkers
        expr: max by (job, account, topic) (wiber_finding{kind="no_workers"}) == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Jobs wait in the queue {{ $labels.topic }}, and no worker is left."
          description: "Start a worker, or pause the queue. `wiber queue workers` lists the last ones."

      - alert: WiberJobMovesBlocked
        expr: max by (job, account, topic) (wiber_finding{kind="moves_blocked"}) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Jobs cannot move from the queue {{ $labels.topic }} to another queue."
          description: "No job is lost. `wiber queue info` shows the reason, such as a full dead-letter queue."

      - alert: WiberMQTTQueueLarge
        expr: max by (job, account, client_id) (wiber_finding{kind="mqtt_queue_large"}) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The queue of the MQTT session {{ $labels.client_id }} takes much of the space that is left."
          description: "When it is full, its publishers are refused. Connect its client, or run `wiber mqtt rm`."

      - alert: WiberNotice
        expr: max by (job, kind) (wiber_finding_severity) == 1
        for: 30m
        labels: { severity: info }
        annotations:
          summary: "Wiber has a notice of the kind {{ $labels.kind }}."
          description: "Run `wiber doctor` for the cause and the remedy."

  # These need a history, which only Prometheus has.
  - name: wiber-trends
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

      - alert: WiberJobsWaitLong
        expr: >-
          histogram_quantile(0.9, sum by (job, account, queue, le) (rate(wiber_queue_wait_seconds_bucket[10m]))) > 300
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Jobs wait long in the queue {{ $labels.queue }}."
          description: "Over a tenth wait more than 5 minutes. Add workers, or see `wiber queue info` for a limit."

      - alert: WiberJobsFailing
        expr: >-
          sum by (job, account, queue) (rate(wiber_queue_failed_attempts_total[10m]))
          > sum by (job, account, queue) (label_replace(
          rate(wiber_consumer_messages_total{outcome="acknowledged"}[10m]), "queue", "$1", "topic", "(.*)"))
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Most attempts fail in the queue {{ $labels.queue }}."
          description: "Check the logs of the workers. `wiber queue info` counts the retrying and the dead jobs."

      # An MQTT session normally queues messages for an absent device.
      - alert: WiberConsumerLagging
        expr: max by (job, account, topic, consumer) (wiber_consumer_lag_seconds{topic!~"[$]MQTT_.*"}) > 3600
        for: 15m
        labels: { severity: info }
        annotations:
          summary: "The consumer {{ $labels.consumer }} of {{ $labels.topic }} is over an hour behind."
          description: "`wiber consumer info` shows why its oldest message is not finished."

      - alert: WiberDiskFillingUp
        expr: predict_linear(wiber_disk_free_bytes[1h], 4 * 3600) < wiber_disk_reserve_bytes
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within 4 hours."
          description: "Add disk space, or set retention limits on the largest topics."

      - alert: WiberArchiveBacklogGrowing
        expr: wiber_archive_backlog_bytes > 2^30 and deriv(wiber_archive_backlog_bytes[10m]) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} receives messages faster than it archives them."
          description: "The disks will fill up. Check the speed of the archive, or run `wiber cluster balance`."
