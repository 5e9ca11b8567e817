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

  - name: each kind of finding alerts once for the cluster, at its worst severity, if it lasts
    interval: 1m
    input_series:
      - series: 'wiber_finding_severity{job="wiber",instance="a:8222",kind="standby_stopped"}'
        values: 0 3x40
      - series: 'wiber_finding_severity{job="wiber",instance="b:8222",kind="standby_stopped"}'
        values: 0 2x40
      - series: 'wiber_finding_severity{job="wiber",instance="a:8222",kind="topic_leaderless"}'
        values: 0 3 0x39
      - series: 'wiber_finding_severity{job="wiber",instance="b:8222",kind="messages_expired"}'
        values: 0 2x40
      - series: 'wiber_finding_severity{job="wiber",instance="b:8222",kind="certificate_expiring"}'
        values: 0 1x40
    alert_rule_test:
      - { eval_time: 1m, alertname: WiberCritical, exp_alerts: [] }
      - eval_time: 2m
        alertname: WiberCritical
        exp_alerts:
          - exp_labels: { severity: critical, job: wiber, kind: standby_stopped }
            exp_annotations:
              summary: "Wiber has a critical finding of the kind standby_stopped."
              description: "Run `wiber doctor` for the cause and the remedy."
      - { eval_time: 5m, alertname: WiberWarning, exp_alerts: [] }
      - eval_time: 6m
        alertname: WiberWarning
        exp_alerts:
          - exp_labels: { severity: warning, job: wiber, kind: messages_expired }
            exp_annotations:
              summary: "Wiber has a warning of the kind messages_expired."
              description: "Run `wiber doctor` for the cause and the remedy."
      - { eval_time: 30m, alertname: WiberNotice, exp_alerts: [] }
      - eval_time: 31m
        alertname: WiberNotice
        exp_alerts:
          - exp_labels: { severity: info, job: wiber, kind: certificate_expiring }
            exp_annotations:
              summary: "Wiber has a notice of the kind certificate_expiring."
              description: "Run `wiber doctor` for the cause and the remedy."

  - name: a queue without workers alerts once, and by its name
    interval: 1m
    input_series:
      - series: 'wiber_finding_severity{job="wiber",instance="a:8222",kind="no_workers"}'
        values: 2x10
      - series: 'wiber_finding{job="wiber",instance="a:8222",kind="no_workers",severity="warning",topic="mail"}'
        values: 1x10
    alert_rule_test:
      - { eval_time: 1m, alertname: WiberQueueWithoutWorkers, exp_alerts: [] }
      - eval_time: 2m
        alertname: WiberQueueWithoutWorkers
        exp_alerts:
          - exp_labels: { severity: warning, job: wiber, topic: mail }
            exp_annotations:
              summary: "Jobs wait in the queue mail, and no worker is left."
              description: "Start a worker, or pause the queue. `wiber queue workers` lists the last ones."
      - { eval_time: 10m, alertname: WiberWarning, exp_alerts: [] }

  - name: a queue with blocked moves alerts once, and by its name
    interval: 1m
    input_series:
      - series: 'wiber_finding_severity{job="wiber",instance="a:8222",kind="moves_blocked"}'
        values: 2x10
      - series: 'wiber_finding{job="wiber",instance="a:8222",kind="moves_blocked",severity="warning",topic="mail"}'
        values: 1x10
    alert_rule_test:
      - { eval_time: 4m, alertname: WiberJobMovesBlocked, exp_alerts: [] }
      - eval_time: 5m
        alertname: WiberJobMovesBlocked
        exp_alerts:
          - exp_labels: { severity: warning, job: wiber, topic: mail }
            exp_annotations:
              summary: "Jobs cannot move from the queue mail to another queue."
              description: "No job is lost. `wiber queue info` shows the reason, such as a full dead-letter queue."
      - { eval_time: 10m, alertname: WiberWarning, exp_alerts: [] }

  - name: a large MQTT queue alerts once, and by its client ID
    interval: 1m
    input_series:
      - series: 'wiber_finding_severity{job="wiber",instance="a:8222",kind="mqtt_queue_large"}'
        values: 2x10
      - series: 'wiber_finding{job="wiber",instance="a:8222",kind="mqtt_queue_large",client_id="archiver"}'
        values: 1x10
    alert_rule_test:
      - eval_time: 5m
        alertname: WiberMQTTQueueLarge
        exp_alerts:
          - exp_labels: { severity: warning, job: wiber, client_id: archiver }
            exp_annotations:
              summary: "The queue of the MQTT session archiver takes much of the space that is left."
              description: "When it is full, its publishers are refused. Connect its client, or run `wiber mqtt rm`."
      - { eval_time: 10m, alertname: WiberWarning, exp_alerts: [] }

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

  - name: a queue alerts if over a tenth of its jobs wait long
    interval: 1m
    input_series:
      - series: 'wiber_queue_wait_seconds_bucket{job="wiber",queue="mail",le="300"}'
        values: 0+80x30
      - series: 'wiber_queue_wait_seconds_bucket{job="wiber",queue="mail",le="900"}'
        values: 0+100x30
      - series: 'wiber_queue_wait_seconds_bucket{job="wiber",queue="mail",le="+Inf"}'
        values: 0+100x30
      - series: 'wiber_queue_wait_seconds_bucket{job="wiber",queue="bills",le="300"}'
        values: 0+95x30
      - series: 'wiber_queue_wait_seconds_bucket{job="wiber",queue="bills",le="900"}'
        values: 0+100x30
      - series: 'wiber_queue_wait_seconds_bucket{job="wiber",queue="bills",le="+Inf"}'
        values: 0+100x30
    alert_rule_test:
      - { eval_time: 10m, alertname: WiberJobsWaitLong, exp_alerts: [] }
      - eval_time: 20m
        alertname: WiberJobsWaitLong
        exp_alerts:
          - exp_labels: { severity: warning, job: wiber, queue: mail }
            exp_annotations:
              summary: "Jobs wait long in the queue mail."
              description: "Over a tenth wait more than 5 minutes. Add workers, or see `wiber queue info` for a limit."

  - name: a queue alerts if more attempts fail than succeed, in its own account
    interval: 1m
    input_series:
      - series: 'wiber_queue_failed_attempts_total{job="wiber",account="shop",queue="mail"}'
        values: 0+10x30
      - series: 'wiber_consumer_messages_total{job="wiber",account="shop",topic="mail",outcome="acknowledged"}'
        values: 0x30
      - series: 'wiber_queue_failed_attempts_total{job="wiber",queue="mail"}'
        values: 0+10x30
      - series: 'wiber_consumer_messages_total{job="wiber",topic="mail",outcome="acknowledged"}'
        values: 0+90x30
    alert_rule_test:
      - { eval_time: 10m, alertname: WiberJobsFailing, exp_alerts: [] }
      - eval_time: 20m
        alertname: WiberJobsFailing
        exp_alerts:
          - exp_labels: { severity: warning, job: wiber, account: shop, queue: mail }
            exp_annotations:
              summary: "Most attempts fail in the queue mail."
              description: "Check the logs of the workers. `wiber queue info` counts the retrying and the dead jobs."

  - name: a lag of over an hour alerts, except for an MQTT session
    interval: 1m
    input_series:
      - series: 'wiber_consumer_lag_seconds{job="wiber",topic="orders",consumer="audit"}'
        values: 4000+60x30
      - series: 'wiber_consumer_lag_seconds{job="wiber",topic="orders",consumer="mail"}'
        values: 5x30
      - series: 'wiber_consumer_lag_seconds{job="wiber",topic="$MQTT_msgs",consumer="sensor"}'
        values: 4000+60x30
    alert_rule_test:
      - { eval_time: 10m, alertname: WiberConsumerLagging, exp_alerts: [] }
      - eval_time: 20m
        alertname: WiberConsumerLagging
        exp_alerts:
          - exp_labels: { severity: info, job: wiber, topic: orders, consumer: audit }
            exp_annotations:
              summary: "The consumer audit of orders is over an hour behind."
              description: "`wiber consumer info` shows why its oldest message is not finished."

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
