# promtool test rules alerts.test.yml
rule_files:
  - alerts.yml
evaluation_interval: 15s
tests:
  - name: a healthy cluster is quiet
    interval: 15s
    input_series:
      - {series: 'up{job="ticketrail",instance="a"}', values: "1x80"}
      - {series: 'ticketrail_raft_is_leader{job="ticketrail",instance="a"}', values: "1x80"}
      - {series: 'ticketrail_raft_is_leader{job="ticketrail",instance="b"}', values: "0x80"}
      - {series: 'ticketrail_serving{job="ticketrail",instance="a"}', values: "1x80"}
      - {series: 'ticketrail_queue_ready{job="ticketrail",instance="a",namespace="default",queue="orders"}', values: "5x80"}
      - {series: 'ticketrail_queue_in_flight{job="ticketrail",instance="a",namespace="default",queue="orders"}', values: "5x80"}
      - {series: 'ticketrail_queue_dead_lettered_in_total{job="ticketrail",instance="a",namespace="default",queue="orders"}', values: "0x80"}
      - {series: 'ticketrail_queue_parked{job="ticketrail",instance="a",namespace="default",queue="orders"}', values: "0x80"}
      - {series: 'ticketrail_queue_dead_lettered_out_total{job="ticketrail",instance="a",namespace="default",queue="orders"}', values: "7x80"}
      - {series: 'ticketrail_queue_dropped_total{job="ticketrail",instance="a",namespace="default",queue="orders"}', values: "7x80"}
      - {series: 'ticketrail_queue_expired_total{job="ticketrail",instance="a",namespace="default",queue="orders"}', values: "7x80"}
      - {series: 'ticketrail_queue_waiting_dead_letters{job="ticketrail",instance="a",namespace="default",queue="orders"}', values: "0x80"}
      - {series: 'ticketrail_full_queue_refusals_total{job="ticketrail",instance="a",namespace="default",queue="orders"}', values: "7x80"}
      - {series: 'ticketrail_dead_letter_jobs{job="ticketrail",instance="a",state="running"}', values: "2x80"}
      - {series: 'ticketrail_dead_letter_jobs{job="ticketrail",instance="a",state="waiting"}', values: "0x80"}
      - {series: 'ticketrail_queue_oldest_ready_age_seconds{job="ticketrail",instance="a",namespace="default",queue="orders"}', values: "3x80"}
      - {series: 'ticketrail_raft_peer_answer_age_seconds{job="ticketrail",instance="a",peer="2"}', values: "0.05x80"}
      - {series: 'ticketrail_last_backup_timestamp_seconds{job="ticketrail",instance="a"}', values: "0x80"}
      - {series: 'ticketrail_queue_oldest_lease_age_seconds{job="ticketrail",instance="a",namespace="default",queue="orders"}', values: "9x80"}
      - {series: 'ticketrail_queue_paused{job="ticketrail",instance="a",namespace="default",queue="orders"}', values: "0x80"}
      - {series: 'ticketrail_unroutable_total{job="ticketrail",instance="a"}', values: "7x80"}
      - {series: 'ticketrail_disk_free_bytes{job="ticketrail",instance="a"}', values: "60x80"}
      - {series: 'ticketrail_disk_size_bytes{job="ticketrail",instance="a"}', values: "100x80"}
      - {series: 'ticketrail_refusals_total{job="ticketrail",instance="a",reason="QUEUE_NOT_FOUND"}', values: "0+1000x80"}
      - {series: 'ticketrail_digests_agreed_total{job="ticketrail",instance="a"}', values: "0+1x80"}
      - {series: 'ticketrail_digests_undecided_total{job="ticketrail",instance="a"}', values: "0x80"}
      - {series: 'ticketrail_digests_differ_total{job="ticketrail",instance="a"}', values: "0x80"}
      - {series: 'ticketrail_state_replaced{job="ticketrail",instance="a",why="wrong"}', values: "0x80"}
      - {series: 'process_start_time_seconds{job="ticketrail",instance="a"}', values: "0x80"}
      - {series: 'ticketrail_publishes_blocked{job="ticketrail",instance="a",bound="disk"}', values: "0x80"}
      - {series: 'ticketrail_bound_used{job="ticketrail",instance="a",bound="disk"}', values: "40x80"}
      - {series: 'ticketrail_bound_max{job="ticketrail",instance="a",bound="disk"}', values: "95x80"}
      - {series: 'ticketrail_log_folder_bytes{job="ticketrail",instance="a",use="live_bodies"}', values: "100x80"}
      - {series: 'ticketrail_log_folder_bytes{job="ticketrail",instance="a",use="dead_bodies"}', values: "900x80"}
      - {series: 'ticketrail_bodies_bytes_max{job="ticketrail",instance="a"}', values: "1200x80"}
    alert_rule_test:
      - {eval_time: 20m, alertname: TicketrailNodeDown}
      - {eval_time: 20m, alertname: TicketrailNoLeader}
      - {eval_time: 20m, alertname: TicketrailNotServing}
      - {eval_time: 20m, alertname: TicketrailDeadLetters}
      - {eval_time: 20m, alertname: TicketrailParked}
      - {eval_time: 20m, alertname: TicketrailGivenUp}
      - {eval_time: 20m, alertname: TicketrailDropped}
      - {eval_time: 20m, alertname: TicketrailExpired}
      - {eval_time: 20m, alertname: TicketrailDeadLettersWait}
      - {eval_time: 20m, alertname: TicketrailQueueFull}
      - {eval_time: 20m, alertname: TicketrailJobWaits}
      - {eval_time: 20m, alertname: TicketrailOldMessages}
      - {eval_time: 20m, alertname: TicketrailDiskLow}
      - {eval_time: 20m, alertname: TicketrailRefusing}
      - {eval_time: 20m, alertname: TicketrailDiverged}
      - {eval_time: 20m, alertname: TicketrailDigestsUndecided}
      - {eval_time: 20m, alertname: TicketrailStateReplaced}
      - {eval_time: 20m, alertname: TicketrailPublishesBlocked}
      - {eval_time: 20m, alertname: TicketrailBoundNear}
      - {eval_time: 20m, alertname: TicketrailDiskFillsSoon}
      - {eval_time: 20m, alertname: TicketrailBodiesNotCompacted}
      - {eval_time: 20m, alertname: TicketrailPeerSilent}
      - {eval_time: 20m, alertname: TicketrailBackupOld}
      - {eval_time: 20m, alertname: TicketrailWorkerHolds}
      - {eval_time: 20m, alertname: TicketrailQueuePaused}
      - {eval_time: 20m, alertname: TicketrailUnroutable}

  - name: a node that differs stops, and takes its state from another
    interval: 15s
    input_series:
      - {series: 'ticketrail_digests_differ_total{job="ticketrail",instance="a"}', values: "0x8 1x40"}
      - {series: 'ticketrail_digests_undecided_total{job="ticketrail",instance="a"}', values: "0x8 1x40"}
      - {series: 'ticketrail_digests_agreed_total{job="ticketrail",instance="a"}', values: "0+1x48"}
      - {series: 'ticketrail_state_replaced{job="ticketrail",instance="c",why="wrong"}', values: "0x12 1x400"}
      - {series: 'process_start_time_seconds{job="ticketrail",instance="c"}', values: "0x12 180x400"}
    alert_rule_test:
      - {eval_time: 1m, alertname: TicketrailDiverged}
      - eval_time: 4m
        alertname: TicketrailDiverged
        exp_alerts:
          - exp_labels: {severity: critical, job: ticketrail, instance: a}
            exp_annotations:
              summary: "a, as the leader, found a node whose state differs from a majority's: that node stops itself"
      # A majority is found at the next entries that are compared.
      - {eval_time: 4m, alertname: TicketrailDigestsUndecided}
      - eval_time: 5m
        alertname: TicketrailStateReplaced
        exp_alerts:
          - exp_labels: {severity: critical, job: ticketrail, instance: c, why: wrong}
            exp_annotations:
              summary: "c copied its state from another node when it started: its own was wrong"
      - {eval_time: 70m, alertname: TicketrailStateReplaced}

  - name: three nodes that all differ
    interval: 15s
    input_series:
      - {series: 'ticketrail_digests_undecided_total{job="ticketrail",instance="a"}', values: "0x8 1x80"}
      - {series: 'ticketrail_digests_agreed_total{job="ticketrail",instance="a"}', values: "0+1x8 8x80"}
    alert_rule_test:
      - eval_time: 10m
        alertname: TicketrailDigestsUndecided
        exp_alerts:
          - exp_labels: {severity: critical, job: ticketrail}
            exp_annotations:
              summary: "The states of nodes differ, and no majority agrees, so no node stops itself. Start every node that is down"

  - name: a disk that fills, bodies that stay, snapshots that fail
    interval: 1m
    input_series:
      - {series: 'ticketrail_bound_used{job="ticketrail",instance="a",bound="disk"}', values: "10+0.25x180"}
      - {series: 'ticketrail_bound_max{job="ticketrail",instance="a",bound="disk"}', values: "95x180"}
      - {series: 'ticketrail_publishes_blocked{job="ticketrail",instance="b",bound="disk"}', values: "1x180"}
      - {series: 'ticketrail_bound_used{job="ticketrail",instance="b",bound="consumers"}', values: "90x180"}
      - {series: 'ticketrail_bound_max{job="ticketrail",instance="b",bound="consumers"}', values: "100x180"}
      - {series: 'ticketrail_log_folder_bytes{job="ticketrail",instance="a",use="live_bodies"}', values: "1024x180"}
      - {series: 'ticketrail_log_folder_bytes{job="ticketrail",instance="a",use="dead_bodies"}', values: "3072x180"}
      - {series: 'ticketrail_log_folder_bytes{job="ticketrail",instance="a",use="log"}', values: "9000x180"}
      - {series: 'ticketrail_bodies_bytes_max{job="ticketrail",instance="a"}', values: "3000x180"}
      - {series: 'ticketrail_snapshot_failures_total{job="ticketrail",instance="c"}', values: "0+1x180"}
    alert_rule_test:
      # 60 and 4 hours of 0.25 a minute are more than 95; 30 would not be.
      - {eval_time: 80m, alertname: TicketrailDiskFillsSoon}
      - eval_time: 170m
        alertname: TicketrailDiskFillsSoon
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, instance: a, bound: disk}
            exp_annotations:
              summary: "a will refuse publishes within 4 hours, if its disk keeps filling as in the last hour"
      - eval_time: 15m
        alertname: TicketrailPublishesBlocked
        exp_alerts:
          - exp_labels: {severity: critical, job: ticketrail, instance: b, bound: disk}
            exp_annotations: {summary: "b refuses all publishes: a node is short of disk"}
      - eval_time: 15m
        alertname: TicketrailBoundNear
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, instance: b, bound: consumers}
            exp_annotations: {summary: "b uses 90% of its limit on consumers"}
      - eval_time: 60m
        alertname: TicketrailBodiesNotCompacted
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, instance: a}
            exp_annotations: {summary: "a keeps 4kiB of bodies, more than its limit: compaction does not keep up"}
      - eval_time: 30m
        alertname: TicketrailSnapshotsFail
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, instance: c}
            exp_annotations:
              summary: "c lags, and 15 snapshots failed to reach it: its log says why"

  - name: dead letters are reported once, whatever the number of nodes
    interval: 15s
    input_series:
      - {series: 'ticketrail_queue_ready{job="ticketrail",instance="a",namespace="default",queue="orders.dead"}', values: "0x8 2x40"}
      - {series: 'ticketrail_queue_ready{job="ticketrail",instance="b",namespace="default",queue="orders.dead"}', values: "0x8 2x40"}
      - {series: 'ticketrail_queue_in_flight{job="ticketrail",instance="a",namespace="default",queue="orders.dead"}', values: "0x48"}
      - {series: 'ticketrail_queue_in_flight{job="ticketrail",instance="b",namespace="default",queue="orders.dead"}', values: "0x48"}
      - {series: 'ticketrail_queue_dead_lettered_in_total{job="ticketrail",instance="a",namespace="default",queue="orders.dead"}', values: "0x8 2x40"}
      - {series: 'ticketrail_queue_oldest_ready_age_seconds{job="ticketrail",instance="a",namespace="default",queue="orders.dead"}', values: "0x8 9000x40"}
    alert_rule_test:
      - {eval_time: 2m, alertname: TicketrailDeadLetters}
      - eval_time: 5m
        alertname: TicketrailDeadLetters
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, namespace: default, queue: orders.dead}
            exp_annotations:
              summary: >-
                2 dead letters in queue orders.dead of default: `ticketrail dead list` shows why they failed, `ticketrail dead redrive` retries them
      # Dead letters are expected to be old.
      - {eval_time: 11m, alertname: TicketrailOldMessages}

  - name: a delay by expiry is no failure, and does not hide that the workers of its target are gone
    interval: 1m
    input_series:
      - {series: 'ticketrail_queue_dead_lettered_out_total{job="ticketrail",instance="a",namespace="default",queue="delay"}', values: "1+5x30"}
      - {series: 'ticketrail_queue_delivered_total{job="ticketrail",instance="a",namespace="default",queue="delay"}', values: "0x30"}
      - {series: 'ticketrail_queue_consumers{job="ticketrail",instance="a",namespace="default",queue="delay"}', values: "0x30"}
      - {series: 'ticketrail_queue_oldest_ready_age_seconds{job="ticketrail",instance="a",namespace="default",queue="delay"}', values: "3000x30"}
      - {series: 'ticketrail_queue_dead_lettered_in_total{job="ticketrail",instance="a",namespace="default",queue="jobs"}', values: "1+5x30"}
      - {series: 'ticketrail_queue_ready{job="ticketrail",instance="a",namespace="default",queue="jobs"}', values: "3x30"}
      - {series: 'ticketrail_queue_in_flight{job="ticketrail",instance="a",namespace="default",queue="jobs"}', values: "0x30"}
      - {series: 'ticketrail_queue_consumers{job="ticketrail",instance="a",namespace="default",queue="jobs"}', values: "1x10 0x20"}
      - {series: 'ticketrail_queue_published_total{job="ticketrail",instance="a",namespace="default",queue="jobs"}', values: "9x30"}
      - {series: 'ticketrail_queue_acknowledged_total{job="ticketrail",instance="a",namespace="default",queue="jobs"}', values: "9x30"}
      - {series: 'ticketrail_queue_delivered_total{job="ticketrail",instance="a",namespace="default",queue="jobs"}', values: "9x30"}
    alert_rule_test:
      - {eval_time: 10m, alertname: TicketrailGivenUp}
      - {eval_time: 10m, alertname: TicketrailDeadLetters}
      - {eval_time: 10m, alertname: TicketrailOldMessages}
      - {eval_time: 20m, alertname: TicketrailDeadLetters}
      - eval_time: 20m
        alertname: TicketrailWorkersLost
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, namespace: default, queue: jobs}
            exp_annotations:
              summary: "3 messages wait in jobs, and its workers are gone: `ticketrail queue show` names the last one, and says when it left"

  - name: permanent failures are reported for a quarter of an hour
    interval: 1m
    input_series:
      - {series: 'ticketrail_queue_dead_lettered_out_total{job="ticketrail",instance="a",namespace="default",queue="orders"}', values: "0x5 4x40"}
      - {series: 'ticketrail_queue_dead_lettered_out_total{job="ticketrail",instance="b",namespace="default",queue="orders"}', values: "0x5 4x40"}
      - {series: 'ticketrail_queue_dropped_total{job="ticketrail",instance="a",namespace="default",queue="mails"}', values: "0x5 2x40"}
      - {series: 'ticketrail_queue_dropped_total{job="ticketrail",instance="b",namespace="default",queue="mails"}', values: "0x5 2x40"}
      - {series: 'ticketrail_queue_expired_total{job="ticketrail",instance="a",namespace="default",queue="offers"}', values: "0x5 3x40"}
      - {series: 'ticketrail_queue_expired_total{job="ticketrail",instance="b",namespace="default",queue="offers"}', values: "0x5 3x40"}
    alert_rule_test:
      - eval_time: 10m
        alertname: TicketrailGivenUp
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, namespace: default, queue: orders}
            exp_annotations:
              summary: >-
                orders had 4 messages fail permanently in 15 minutes: its workers fail, reject them or are too slow; `ticketrail dead list` on its dead-letter
                queue shows why
      - eval_time: 10m
        alertname: TicketrailDropped
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, namespace: default, queue: mails}
            exp_annotations:
              summary: >-
                2 messages of mails were dropped in 15 minutes: rejected, or over its limit. To keep such messages, name a dead-letter queue
      - eval_time: 10m
        alertname: TicketrailExpired
        exp_alerts:
          - exp_labels: {severity: info, job: ticketrail, namespace: default, queue: offers}
            exp_annotations:
              summary: >-
                3 messages of offers expired in 15 minutes and were dropped: if they matter, name a dead-letter queue, or add workers
      - {eval_time: 30m, alertname: TicketrailGivenUp}
      - {eval_time: 30m, alertname: TicketrailDropped}
      - {eval_time: 30m, alertname: TicketrailExpired}

  - name: no capacity, in a queue, for dead letters and for a job
    interval: 1m
    input_series:
      # Each node counts what it refused itself.
      - {series: 'ticketrail_full_queue_refusals_total{job="ticketrail",instance="a",namespace="default",queue="jobs"}', values: "0+60x40"}
      - {series: 'ticketrail_full_queue_refusals_total{job="ticketrail",instance="b",namespace="default",queue="jobs"}', values: "0+60x40"}
      # Full for a moment.
      - {series: 'ticketrail_full_queue_refusals_total{job="ticketrail",instance="a",namespace="default",queue="mails"}', values: "0x5 9x35"}
      - {series: 'ticketrail_queue_parked{job="ticketrail",instance="a",namespace="default",queue="jobs"}', values: "5x40"}
      - {series: 'ticketrail_queue_waiting_dead_letters{job="ticketrail",instance="a",namespace="default",queue="jobs"}', values: "5x40"}
      - {series: 'ticketrail_dead_letter_jobs{job="ticketrail",instance="a",state="waiting"}', values: "0x5 2x35"}
      - {series: 'ticketrail_dead_letter_jobs{job="ticketrail",instance="b",state="waiting"}', values: "0x5 2x35"}
    alert_rule_test:
      - eval_time: 15m
        alertname: TicketrailQueueFull
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, namespace: default, queue: jobs}
            exp_annotations:
              summary: >-
                jobs is full and refuses messages: add workers, or raise its limit; `ticketrail lease list` shows who has leased messages, and
                `ticketrail lease end` takes them back
      - eval_time: 15m
        alertname: TicketrailDeadLettersWait
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, namespace: default, queue: jobs}
            exp_annotations:
              summary: >-
                5 dead letters of jobs wait for their target, which is missing, leads nowhere or is full: repair the target, or send them elsewhere with
                `ticketrail dead redrive`
      # They are parked for another reason than that nobody named a queue for them.
      - {eval_time: 15m, alertname: TicketrailParked}
      - {eval_time: 15m, alertname: TicketrailJobWaits}
      - eval_time: 25m
        alertname: TicketrailJobWaits
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail}
            exp_annotations:
              summary: >-
                2 dead-letter operations have waited 15 minutes for a full queue: `ticketrail dead jobs` names it; drain that queue, or cancel the operations

  - name: a schedule cannot publish until its queue is created again
    interval: 1m
    input_series:
      - {series: 'ticketrail_schedule_failing{job="ticketrail",instance="a",namespace="default",schedule="nightly",reason="target_missing"}', values: "1x20 stale"}
      - {series: 'ticketrail_schedule_failing{job="ticketrail",instance="b",namespace="default",schedule="nightly",reason="target_missing"}', values: "1x20 stale"}
    alert_rule_test:
      - {eval_time: 4m, alertname: TicketrailScheduleFails}
      - eval_time: 10m
        alertname: TicketrailScheduleFails
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, namespace: default, schedule: nightly, reason: target_missing}
            exp_annotations:
              summary: >-
                Schedule nightly could not publish (target_missing), and skipped the occurrence: repair its target or worker, then
                publish the message with `ticketrail schedule run`
      - {eval_time: 22m, alertname: TicketrailScheduleFails}

  - name: no leader, and a node that is cut off
    interval: 15s
    input_series:
      - {series: 'ticketrail_raft_is_leader{job="ticketrail",instance="a"}', values: "1x4 0x20"}
      - {series: 'ticketrail_raft_is_leader{job="ticketrail",instance="b"}', values: "0x24"}
      - {series: 'ticketrail_serving{job="ticketrail",instance="a"}', values: "1x4 0x20"}
    alert_rule_test:
      - {eval_time: 1m, alertname: TicketrailNoLeader}
      - eval_time: 3m
        alertname: TicketrailNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: ticketrail}
            exp_annotations:
              summary: "No node leads: nothing is confirmed or delivered. `ticketrail cluster status` says why"
      - eval_time: 3m
        alertname: TicketrailNotServing
        exp_alerts:
          - exp_labels: {severity: critical, job: ticketrail, instance: a}
            exp_annotations:
              summary: "a answers no calls: it is cut off from its leader, or the cluster has none"

  - name: a backlog that nobody works on, and a paused one
    interval: 1m
    input_series:
      - {series: 'ticketrail_queue_oldest_ready_age_seconds{job="ticketrail",instance="a",namespace="default",queue="orders"}', values: "0+60x40"}
      - {series: 'ticketrail_queue_oldest_ready_age_seconds{job="ticketrail",instance="a",namespace="default",queue="held"}', values: "0+60x40"}
      - {series: 'ticketrail_queue_paused{job="ticketrail",instance="a",namespace="default",queue="held"}', values: "1x40"}
    alert_rule_test:
      - {eval_time: 14m, alertname: TicketrailOldMessages}
      - eval_time: 30m
        alertname: TicketrailOldMessages
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, namespace: default, queue: orders}
            exp_annotations:
              summary: >-
                The first message in orders has waited for 30m 0s: too few workers, or stuck ones, which `ticketrail lease list` shows

  - name: a queue loses its workers, on whichever node and of whichever kind they were
    interval: 1m
    input_series:
      # Its subscription on node a ends after 5 minutes, and its caller of Receive on node b after 15.
      - {series: 'ticketrail_queue_ready{job="ticketrail",instance="a",namespace="default",queue="orders"}', values: "7x40"}
      - {series: 'ticketrail_queue_ready{job="ticketrail",instance="b",namespace="default",queue="orders"}', values: "7x40"}
      - {series: 'ticketrail_queue_workers{job="ticketrail",instance="a",namespace="default",queue="orders",kind="stream"}', values: "1x4 0x35"}
      - {series: 'ticketrail_queue_workers{job="ticketrail",instance="b",namespace="default",queue="orders",kind="receive"}', values: "1x14 0x25"}
      - {series: 'ticketrail_queue_worker_seen_timestamp_seconds{job="ticketrail",instance="b",namespace="default",queue="orders"}', values: "0+60x14 840x25"}
      # All nodes were restarted since its last worker left.
      - {series: 'ticketrail_queue_ready{job="ticketrail",instance="a",namespace="default",queue="mails"}', values: "0x14 3x25"}
      - {series: 'ticketrail_queue_delivered_total{job="ticketrail",instance="a",namespace="default",queue="mails"}', values: "90x40"}
      # It never had a worker.
      - {series: 'ticketrail_queue_ready{job="ticketrail",instance="a",namespace="default",queue="nightly"}', values: "500x40"}
      - {series: 'ticketrail_queue_delivered_total{job="ticketrail",instance="a",namespace="default",queue="nightly"}', values: "0x40"}
      # Their workers are on a node that does not count them.
      - {series: 'ticketrail_queue_ready{job="ticketrail",instance="a",namespace="default",queue="polled"}', values: "5x40"}
      - {series: 'ticketrail_queue_delivered_total{job="ticketrail",instance="a",namespace="default",queue="polled"}', values: "1+10x40"}
      - {series: 'ticketrail_queue_ready{job="ticketrail",instance="a",namespace="default",queue="streamed"}', values: "5x40"}
      - {series: 'ticketrail_queue_delivered_total{job="ticketrail",instance="a",namespace="default",queue="streamed"}', values: "9x40"}
      - {series: 'ticketrail_queue_consumers{job="ticketrail",instance="a",namespace="default",queue="streamed"}', values: "1x40"}
      # Other alerts report these.
      - {series: 'ticketrail_queue_ready{job="ticketrail",instance="a",namespace="default",queue="held"}', values: "5x40"}
      - {series: 'ticketrail_queue_delivered_total{job="ticketrail",instance="a",namespace="default",queue="held"}', values: "9x40"}
      - {series: 'ticketrail_queue_paused{job="ticketrail",instance="a",namespace="default",queue="held"}', values: "1x40"}
      - {series: 'ticketrail_queue_ready{job="ticketrail",instance="a",namespace="default",queue="dead"}', values: "5x40"}
      - {series: 'ticketrail_queue_delivered_total{job="ticketrail",instance="a",namespace="default",queue="dead"}', values: "9x40"}
      - {series: 'ticketrail_queue_dead_lettered_in_total{job="ticketrail",instance="a",namespace="default",queue="dead"}', values: "5x40"}
    alert_rule_test:
      - {eval_time: 19m, alertname: TicketrailWorkersLost}
      - eval_time: 21m
        alertname: TicketrailWorkersLost
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, namespace: default, queue: orders}
            exp_annotations:
              summary: >-
                7 messages wait in orders, and its workers are gone: `ticketrail queue show` names the last one, and says when it left
          - exp_labels: {severity: warning, job: ticketrail, namespace: default, queue: mails}
            exp_annotations:
              summary: >-
                3 messages wait in mails, and its workers are gone: `ticketrail queue show` names the last one, and says when it left

  - name: messages that keep failing are reported, and retries that soon succeed are not
    interval: 1m
    input_series:
      - {series: 'ticketrail_queue_failing{job="ticketrail",instance="a",namespace="default",queue="orders"}', values: "2x30 0x10"}
      - {series: 'ticketrail_queue_failing{job="ticketrail",instance="b",namespace="default",queue="orders"}', values: "2x30 0x10"}
      - {series: 'ticketrail_queue_failing{job="ticketrail",instance="a",namespace="default",queue="mails"}', values: "4x10 0 4x10 0x20"}
    alert_rule_test:
      - {eval_time: 14m, alertname: TicketrailMessagesFail}
      - eval_time: 20m
        alertname: TicketrailMessagesFail
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, namespace: default, queue: orders}
            exp_annotations:
              summary: >-
                2 messages of orders keep failing: `ticketrail queue show` names the first one, and says why it failed
      - {eval_time: 32m, alertname: TicketrailMessagesFail}

  - name: disk, lag, clocks, parked messages
    interval: 1m
    input_series:
      - {series: 'ticketrail_disk_free_bytes{job="ticketrail",instance="a"}', values: "10x20"}
      - {series: 'ticketrail_disk_size_bytes{job="ticketrail",instance="a"}', values: "100x20"}
      - {series: 'ticketrail_raft_peer_lag_entries{job="ticketrail",instance="a",peer="3"}', values: "50000x20"}
      - {series: 'ticketrail_clock_alarm{job="ticketrail",instance="a"}', values: "1x20"}
      - {series: 'ticketrail_clock_ahead_seconds{job="ticketrail",instance="a"}', values: "-7x20"}
      - {series: 'ticketrail_queue_parked{job="ticketrail",instance="a",namespace="default",queue="orders"}', values: "3x20"}
      - {series: 'up{job="ticketrail",instance="b"}', values: "0x20"}
      - {series: 'ticketrail_log_sync_seconds_bucket{job="ticketrail",instance="a",le="0.1"}', values: "0x20"}
      - {series: 'ticketrail_log_sync_seconds_bucket{job="ticketrail",instance="a",le="0.25"}', values: "0+60x20"}
      - {series: 'ticketrail_log_sync_seconds_bucket{job="ticketrail",instance="a",le="+Inf"}', values: "0+60x20"}
    alert_rule_test:
      - eval_time: 15m
        alertname: TicketrailDiskLow
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, instance: a}
            exp_annotations: {summary: "a has 10% of its disk left"}
      - {eval_time: 15m, alertname: TicketrailDiskFull}
      - eval_time: 15m
        alertname: TicketrailReplicaLag
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, instance: a, peer: "3"}
            exp_annotations: {summary: "Node 3 is 50000 entries behind the leader"}
      - eval_time: 15m
        alertname: TicketrailClockAlarm
        exp_alerts:
          - exp_labels: {severity: critical, job: ticketrail, instance: a}
            exp_annotations:
              summary: "No majority of the nodes' clocks agrees within 5 s: the cluster's time of day is corrected only slowly. Repair NTP"
      - eval_time: 15m
        alertname: TicketrailClockOff
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, instance: a}
            exp_annotations: {summary: "The clock of a is 7 s off the others'. Repair its NTP"}
      - eval_time: 15m
        alertname: TicketrailParked
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, namespace: default, queue: orders}
            exp_annotations:
              summary: >-
                3 messages of orders are parked, since it has no dead-letter queue: `ticketrail dead list` shows why, `ticketrail dead redrive`
                retries them, `ticketrail dead delete` removes them
      - eval_time: 15m
        alertname: TicketrailNodeDown
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, instance: b}
            exp_annotations: {summary: "b does not answer. If another node fails, the cluster may lose its majority"}
      - eval_time: 15m
        alertname: TicketrailSlowSyncs
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, instance: a}
            exp_annotations: {summary: "1 in 100 syncs of a takes over 248.5ms: its disk is slow"}

  - name: all nodes go down
    interval: 15s
    input_series:
      - {series: 'up{job="ticketrail",instance="a"}', values: "1x8 0x40"}
      - {series: 'up{job="ticketrail",instance="b"}', values: "1x16 0x32"}
      - {series: 'up{job="other",instance="c"}', values: "1x48"}
    alert_rule_test:
      - {eval_time: 4m, alertname: TicketrailClusterDown}
      - eval_time: 5m
        alertname: TicketrailClusterDown
        exp_alerts: &cluster_down
          - exp_labels: {severity: critical, job: ticketrail}
            exp_annotations: {summary: "No node answers Prometheus: the cluster is down, or Prometheus cannot reach it. Start the nodes"}

  - name: Prometheus starts while all nodes are down, and so has no targets
    alert_rule_test:
      - {eval_time: 1m, alertname: TicketrailClusterDown, exp_alerts: *cluster_down}

  - name: the first losses of a queue are reported, old ones are not
    interval: 1m
    input_series:
      - {series: 'ticketrail_ready{job="ticketrail",instance="a"}', values: "1x40"}
      # Lost before Prometheus came. Node a is restarted and replays them, node b is new and catches up.
      - {series: 'ticketrail_queue_dropped_total{job="ticketrail",instance="a",namespace="default",queue="old"}', values: "7x5 3 7x33"}
      - {series: 'ticketrail_ready{job="ticketrail",instance="b"}', values: "_x5 0 1x34"}
      - {series: 'ticketrail_queue_dropped_total{job="ticketrail",instance="b",namespace="default",queue="old"}', values: "_x5 0 7x34"}
      - {series: 'ticketrail_queue_dropped_total{job="ticketrail",instance="a",namespace="default",queue="new"}', values: "_x5 2x35"}
      - {series: 'ticketrail_queue_recent_losses{job="ticketrail",instance="a",namespace="default",queue="new",how="dropped"}', values: "_x5 2x15 stale"}
    alert_rule_test:
      - eval_time: 10m
        alertname: TicketrailDropped
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, namespace: default, queue: new}
            exp_annotations:
              summary: >-
                2 messages of new were dropped in 15 minutes: rejected, or over its limit. To keep such messages, name a dead-letter queue
      - {eval_time: 25m, alertname: TicketrailDropped}

  - name: what a young process counted before its first sample is reported, what an old one did is not
    interval: 1m
    input_series:
      - {series: 'process_start_time_seconds{job="ticketrail",instance="young"}', values: "0x80"}
      - {series: 'process_start_time_seconds{job="ticketrail",instance="old"}', values: "-9000x80"}
      - {series: 'ticketrail_digests_differ_total{job="ticketrail",instance="young"}', values: "1x80"}
      - {series: 'ticketrail_digests_differ_total{job="ticketrail",instance="old"}', values: "1x80"}
      - {series: 'ticketrail_disk_recoveries_total{job="ticketrail",instance="young"}', values: "1x80"}
      - {series: 'ticketrail_disk_recoveries_total{job="ticketrail",instance="old"}', values: "1x80"}
    alert_rule_test:
      - eval_time: 5m
        alertname: TicketrailDiverged
        exp_alerts:
          - exp_labels: {severity: critical, job: ticketrail, instance: young}
            exp_annotations:
              summary: "young, as the leader, found a node whose state differs from a majority's: that node stops itself"
      - {eval_time: 20m, alertname: TicketrailDiverged}
      - eval_time: 50m
        alertname: TicketrailDiskWasFull
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, instance: young}
            exp_annotations:
              summary: "The disk of young was full in the last hour, and the cluster refused publishes: find what filled it"
      - {eval_time: 70m, alertname: TicketrailDiskWasFull}

  - name: a group that stands still is behind, one that replays is not
    interval: 1m
    input_series:
      - {series: 'ticketrail_group_lag_seconds{job="ticketrail",instance="a",namespace="default",queue="events",group="billing"}', values: "0+60x60"}
      - {series: 'ticketrail_group_lag_seconds{job="ticketrail",instance="a",namespace="default",queue="events",group="replays"}', values: "0x10 86400-600x49"}
    alert_rule_test:
      - {eval_time: 25m, alertname: TicketrailGroupBehind}
      - eval_time: 40m
        alertname: TicketrailGroupBehind
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, namespace: default, queue: events, group: billing}
            exp_annotations:
              summary: >-
                Group billing of events is 40m 0s behind, and does not catch up: `ticketrail group show` says whether it has workers, is paused,
                or fails at one message

  - name: a Kafka group that is behind is called one
    interval: 1m
    input_series:
      - {series: 'ticketrail_group_lag_seconds{job="ticketrail",instance="a",namespace="default",queue="events",group="search"}', values: "0+60x60"}
      - {series: 'ticketrail_group_kafka_members{job="ticketrail",instance="a",namespace="default",queue="events",group="search"}', values: "1x20 0x40"}
      - {series: 'ticketrail_group_acknowledged_total{job="ticketrail",instance="a",namespace="default",queue="events",group="search"}', values: "0x60"}
    alert_rule_test:
      - eval_time: 40m
        alertname: TicketrailGroupBehind
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, namespace: default, queue: events, group: search}
            exp_annotations:
              summary: >-
                Group search of events is 40m 0s behind, and does not catch up: it is a Kafka group, and `ticketrail group show` lists its members
                and the lag of each partition

  - name: one look at a topic raises no alert, but a service that has stopped does, with or without members
    interval: 1m
    input_series:
      - {series: 'ticketrail_group_kafka_members{job="ticketrail",instance="a",namespace="default",queue="events",group="once"}', values: "1x2 0x58"}
      - {series: 'ticketrail_group_acknowledged_total{job="ticketrail",instance="a",namespace="default",queue="events",group="once"}', values: "0 5 9x58"}
      - {series: 'ticketrail_group_lag_seconds{job="ticketrail",instance="a",namespace="default",queue="events",group="once"}', values: "0+60x60"}
      - {series: 'ticketrail_group_retention_used_ratio{job="ticketrail",instance="a",namespace="default",queue="events",group="once"}', values: "1x60"}
      - {series: 'ticketrail_group_cut_total{job="ticketrail",instance="a",namespace="default",queue="events",group="once"}', values: "0x30 1+1x29"}
      - {series: 'ticketrail_group_kafka_members{job="ticketrail",instance="a",namespace="default",queue="events",group="assigns"}', values: "0x60"}
      - {series: 'ticketrail_group_acknowledged_total{job="ticketrail",instance="a",namespace="default",queue="events",group="assigns"}', values: "0+5x20 100x40"}
      - {series: 'ticketrail_group_cut_total{job="ticketrail",instance="a",namespace="default",queue="events",group="assigns"}', values: "0x40 7x20"}
    alert_rule_test:
      - {eval_time: 45m, alertname: TicketrailGroupBehind}
      - {eval_time: 45m, alertname: TicketrailGroupNearCut}
      - eval_time: 45m
        alertname: TicketrailGroupCut
        exp_alerts:
          - exp_labels: {severity: critical, job: ticketrail, namespace: default, queue: events, group: assigns}
            exp_annotations:
              summary: >-
                events trimmed 7 messages in 15 minutes that its group assigns had not finished. They are gone: add workers, extend the stream's
                retention, or delete the group if nobody needs it

  - name: a short job that comes back is not abandoned
    interval: 1m
    input_series:
      - {series: 'ticketrail_group_kafka_members{job="ticketrail",instance="a",namespace="default",queue="events",group="nightly"}', values: "1x2 0x20 1x2 0x20"}
      - {series: 'ticketrail_group_acknowledged_total{job="ticketrail",instance="a",namespace="default",queue="events",group="nightly"}', values: "0x50"}
    promql_expr_test:
      - {eval_time: 20m, expr: count(ticketrail:kafka_group_abandoned), exp_samples: [{labels: "{}", value: 1}]}
      - {eval_time: 45m, expr: count(ticketrail:kafka_group_abandoned), exp_samples: []}

  - name: a stream that will fill the disk is named, one that reaches a limit before is not
    interval: 1m
    input_series:
      - {series: 'ticketrail_bound_max{job="ticketrail",instance="a",bound="disk"}', values: "10000x60"}
      - {series: 'ticketrail_bound_used{job="ticketrail",instance="a",bound="disk"}', values: "1000x60"}
      - {series: 'ticketrail_stream_bytes{job="ticketrail",instance="a",namespace="default",queue="all"}', values: "0+10x60"}
      - {series: 'ticketrail_stream_bytes{job="ticketrail",instance="a",namespace="default",queue="slow"}', values: "0+1x60"}
      - {series: 'ticketrail_stream_bytes{job="ticketrail",instance="a",namespace="default",queue="hour"}', values: "0+10x60"}
      - {series: 'ticketrail_stream_retention_seconds{job="ticketrail",instance="a",namespace="default",queue="hour"}', values: "3600x60"}
      - {series: 'ticketrail_stream_bytes{job="ticketrail",instance="a",namespace="default",queue="small"}', values: "0+10x60"}
      - {series: 'ticketrail_stream_retention_bytes{job="ticketrail",instance="a",namespace="default",queue="small"}', values: "5000x60"}
      - {series: 'ticketrail_stream_bytes{job="ticketrail",instance="a",namespace="default",queue="large"}', values: "0+10x60"}
      - {series: 'ticketrail_stream_retention_bytes{job="ticketrail",instance="a",namespace="default",queue="large"}', values: "50000x60"}
      - {series: 'ticketrail_stream_retention_seconds{job="ticketrail",instance="a",namespace="default",queue="large"}', values: "86400x60"}
    alert_rule_test:
      - eval_time: 50m
        alertname: TicketrailStreamFillsDisk
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, namespace: default, queue: all}
            exp_annotations:
              summary: >-
                Stream all of default will fill a disk within 3 days, and then no queue accepts messages: give it `--keep-bytes`, or enlarge the disks
          - exp_labels: {severity: warning, job: ticketrail, namespace: default, queue: large}
            exp_annotations:
              summary: >-
                Stream large of default will fill a disk within 3 days, and then no queue accepts messages: give it `--keep-bytes`, or enlarge the disks

  - name: a forgotten transaction is named until it ends, and those that are committed every five minutes are not
    interval: 1m
    input_series:
      - {series: 'ticketrail_stream_held_back_seconds{job="ticketrail",instance="a",namespace="default",queue="forgotten"}', values: "0+60x15 0x5"}
      - {series: 'ticketrail_stream_held_back_seconds{job="ticketrail",instance="a",namespace="default",queue="checkpoints"}', values: "0+60x4 0+60x4 0+60x4 0+60x4"}
    alert_rule_test:
      - {eval_time: 10m, alertname: TicketrailReadersHeldBack}
      - eval_time: 14m
        alertname: TicketrailReadersHeldBack
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, namespace: default, queue: forgotten}
            exp_annotations:
              summary: >-
                An open transaction has held back the readers of forgotten of default for 14m 0s:
                `ticketrail transaction list` shows whose it is. Start that producer again, or use `ticketrail transaction abort`
      - {eval_time: 17m, alertname: TicketrailReadersHeldBack}

  - name: a compaction that stays overdue is named, and one that is done soon after it became due is not
    interval: 1m
    input_series:
      - {series: 'ticketrail_stream_compaction_overdue_seconds{job="ticketrail",instance="a",namespace="default",queue="stalled"}', values: "0+60x40 0x5"}
      - {series: 'ticketrail_stream_compaction_overdue_seconds{job="ticketrail",instance="a",namespace="default",queue="quiet"}', values: "0x32 86400+60x3 0x9"}
    alert_rule_test:
      - {eval_time: 25m, alertname: TicketrailCompactionOverdue}
      - eval_time: 35m
        alertname: TicketrailCompactionOverdue
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, namespace: default, queue: stalled}
            exp_annotations:
              summary: >-
                The compaction of stalled of default is 35m 0s overdue, so replaced messages still take space: check the leader's log, disk and CPU
      - {eval_time: 42m, alertname: TicketrailCompactionOverdue}

  - name: a blocked ordering key is named with its queue or group, and its message is not taken for one without a dead-letter queue
    interval: 1m
    input_series:
      - {series: 'ticketrail_queue_held_keys{job="ticketrail",instance="a",namespace="default",queue="jobs"}', values: "2x5 0x5"}
      - {series: 'ticketrail_queue_parked{job="ticketrail",instance="a",namespace="default",queue="jobs"}', values: "2x5 0x5"}
      - {series: 'ticketrail_group_held_keys{job="ticketrail",instance="a",namespace="default",queue="events",group="billing"}', values: "1x5 0x5"}
    alert_rule_test:
      - eval_time: 4m
        alertname: TicketrailKeyHeld
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, namespace: default, queue: jobs}
            exp_annotations:
              summary: >-
                2 ordering keys of jobs are blocked by a message that failed permanently:
                `ticketrail queue keys --held` names them, `ticketrail dead redrive` retries the messages
          - exp_labels: {severity: warning, job: ticketrail, namespace: default, queue: events, group: billing}
            exp_annotations:
              summary: >-
                1 ordering keys of events in group billing are blocked by a message that failed permanently:
                `ticketrail queue keys --held` names them, `ticketrail dead redrive` retries the messages
      - {eval_time: 4m, alertname: TicketrailParked}
      - {eval_time: 8m, alertname: TicketrailKeyHeld}

  - name: deduplication ids are reported from half of the limit of a namespace, or of the cluster
    interval: 1m
    input_series:
      - {series: 'ticketrail_deduplication_ids_max{job="ticketrail",instance="a",scope="cluster"}', values: "4000000x20"}
      - {series: 'ticketrail_deduplication_ids_max{job="ticketrail",instance="a",scope="namespace"}', values: "2000000x20"}
      - {series: 'ticketrail_namespace_deduplication_ids{job="ticketrail",instance="a",namespace="shop"}', values: "999999x4 1000000x4 900000x4 0x4"}
      - {series: 'ticketrail_namespace_deduplication_ids{job="ticketrail",instance="a",namespace="raised"}', values: "1500000x20"}
      - {series: 'ticketrail_namespace_quota_max{job="ticketrail",instance="a",namespace="raised",quota="max_deduplication_ids"}', values: "4000000x20"}
      - {series: 'ticketrail_deduplication_ids{job="ticketrail",instance="a"}', values: "1999999x4 1000000x4 2400000x4 0x4"}
    alert_rule_test:
      - {eval_time: 4m, alertname: TicketrailDeduplicationIds}
      - eval_time: 9m
        alertname: TicketrailDeduplicationIds
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, namespace: shop}
            exp_annotations:
              summary: >-
                Namespace shop remembers 50% of the deduplication ids allowed; at the limit, messages with a new id are refused.
                Shorten the window of the queues that have the most
      - eval_time: 14m
        alertname: TicketrailDeduplicationIds
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail}
            exp_annotations:
              summary: >-
                The cluster remembers 60% of the deduplication ids allowed; at the limit, messages with a new id are refused.
                Shorten the window of the queues that have the most
      - {eval_time: 19m, alertname: TicketrailDeduplicationIds}

  - name: the expiry of a certificate or a CA is a warning, then critical, until it is renewed
    interval: 5m
    input_series:
      # A CA of 10 years with 30 days and 10 minutes left.
      - {series: 'ticketrail_certificate_expires_timestamp_seconds{job="ticketrail",instance="a",use="ca"}', values: "2592600x24"}
      - {series: 'ticketrail_certificate_lifetime_seconds{job="ticketrail",instance="a",use="ca"}', values: "315360000x24"}
      # Certificates of 2 years: one with 7 days and 70 minutes left, and one that expires after 10 minutes and is renewed after 30.
      - {series: 'ticketrail_certificate_expires_timestamp_seconds{job="ticketrail",instance="b",use="nodes"}', values: "609000x24"}
      - {series: 'ticketrail_certificate_lifetime_seconds{job="ticketrail",instance="b",use="nodes"}', values: "63072000x24"}
      - {series: 'ticketrail_certificate_expires_timestamp_seconds{job="ticketrail",instance="c",use="clients"}', values: "600x5 63072000x18"}
      - {series: 'ticketrail_certificate_lifetime_seconds{job="ticketrail",instance="c",use="clients"}', values: "63072000x24"}
    alert_rule_test:
      - eval_time: 5m
        alertname: TicketrailCertificateExpires
        exp_alerts:
          - exp_labels: {severity: critical, job: ticketrail, instance: c, use: clients}
            exp_annotations:
              summary: >-
                The certificate for clients of c expires in 5m 0s: renew it now.
                Clients refuse an expired certificate at once. Nodes still accept each other for 30 days
      - eval_time: 20m
        alertname: TicketrailCertificateExpires
        exp_alerts:
          - exp_labels: {severity: critical, job: ticketrail, instance: c, use: clients}
            exp_annotations:
              summary: >-
                The certificate for clients of c has expired: renew it now.
                Clients refuse an expired certificate at once. Nodes still accept each other for 30 days
      - {eval_time: 55m, alertname: TicketrailCertificateExpiresSoon}
      - {eval_time: 55m, alertname: TicketrailCertificateExpires}
      - eval_time: 65m
        alertname: TicketrailCertificateExpiresSoon
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, instance: b, use: nodes}
            exp_annotations:
              summary: >-
                The certificate for nodes of b expires in 7d 0h 5m 0s: renew it, or find out why its renewal fails.
                `ticketrail cluster tls` shows all dates
      - eval_time: 80m
        alertname: TicketrailCertificateExpiresSoon
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, instance: a, use: ca}
            exp_annotations:
              summary: >-
                The CA of a expires in 29d 22h 50m 0s: renew it, or find out why its renewal fails.
                `ticketrail cluster tls` shows all dates
      - eval_time: 80m
        alertname: TicketrailCertificateExpires
        exp_alerts:
          - exp_labels: {severity: critical, job: ticketrail, instance: b, use: nodes}
            exp_annotations:
              summary: >-
                The certificate for nodes of b expires in 6d 23h 50m 0s: renew it now.
                Clients refuse an expired certificate at once. Nodes still accept each other for 30 days

  - name: a certificate with a short life is quiet until its renewal is overdue
    interval: 5m
    input_series:
      # Of 90 days, with 29 and with 22 left.
      - {series: 'ticketrail_certificate_expires_timestamp_seconds{job="ticketrail",instance="a",use="clients"}', values: "2505600x24"}
      - {series: 'ticketrail_certificate_lifetime_seconds{job="ticketrail",instance="a",use="clients"}', values: "7776000x24"}
      - {series: 'ticketrail_certificate_expires_timestamp_seconds{job="ticketrail",instance="b",use="clients"}', values: "1900800x24"}
      - {series: 'ticketrail_certificate_lifetime_seconds{job="ticketrail",instance="b",use="clients"}', values: "7776000x24"}
      # Of 24 hours, with 8 and with 2 left.
      - {series: 'ticketrail_certificate_expires_timestamp_seconds{job="ticketrail",instance="c",use="clients"}', values: "28800x24"}
      - {series: 'ticketrail_certificate_lifetime_seconds{job="ticketrail",instance="c",use="clients"}', values: "86400x24"}
      - {series: 'ticketrail_certificate_expires_timestamp_seconds{job="ticketrail",instance="d",use="clients"}', values: "7200x24"}
      - {series: 'ticketrail_certificate_lifetime_seconds{job="ticketrail",instance="d",use="clients"}', values: "86400x24"}
      # Of a year, renewed 10 minutes after it had 30 days left.
      - {series: 'ticketrail_certificate_expires_timestamp_seconds{job="ticketrail",instance="e",use="clients"}', values: "2592000x2 31536000x21"}
      - {series: 'ticketrail_certificate_lifetime_seconds{job="ticketrail",instance="e",use="clients"}', values: "31536000x24"}
    alert_rule_test:
      - {eval_time: 10m, alertname: TicketrailCertificateExpiresSoon}
      - eval_time: 90m
        alertname: TicketrailCertificateExpiresSoon
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, instance: b, use: clients}
            exp_annotations:
              summary: >-
                The certificate for clients of b expires in 21d 22h 30m 0s: renew it, or find out why its renewal fails.
                `ticketrail cluster tls` shows all dates
      - eval_time: 90m
        alertname: TicketrailCertificateExpires
        exp_alerts:
          - exp_labels: {severity: critical, job: ticketrail, instance: d, use: clients}
            exp_annotations:
              summary: >-
                The certificate for clients of d expires in 30m 0s: renew it now.
                Clients refuse an expired certificate at once. Nodes still accept each other for 30 days

  - name: new files that are not used, plaintext nodes and failing handshakes are reported when they last
    interval: 1m
    input_series:
      - {series: 'ticketrail_certificate_reload_failing{job="ticketrail",instance="a"}', values: "1x2 0x2 1x9 0x60"}
      - {series: 'ticketrail_plain_connections{job="ticketrail",instance="a",of="nodes"}', values: "2x65 0x10"}
      - {series: 'ticketrail_plain_connections{job="ticketrail",instance="a",of="clients"}', values: "9x75"}
      - {series: 'ticketrail_tls_handshake_failures_total{job="ticketrail",instance="a",of="nodes"}', values: "0+12x30 360x45"}
      - {series: 'ticketrail_tls_handshake_failures_total{job="ticketrail",instance="b",of="nodes"}', values: "0x5 3x70"}
      - {series: 'ticketrail_tls_handshake_failures_total{job="ticketrail",instance="b",of="clients"}', values: "0+12x75"}
    alert_rule_test:
      - {eval_time: 9m, alertname: TicketrailCertificateNotUsed}
      - eval_time: 12m
        alertname: TicketrailCertificateNotUsed
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, instance: a}
            exp_annotations:
              summary: >-
                a cannot use its new certificates, and keeps the old ones: `ticketrail cluster tls` says why.
                Repair the files before the node restarts
      - {eval_time: 17m, alertname: TicketrailCertificateNotUsed}
      - {eval_time: 55m, alertname: TicketrailNodesTalkPlain}
      - eval_time: 62m
        alertname: TicketrailNodesTalkPlain
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, instance: a, of: nodes}
            exp_annotations:
              summary: >-
                a has a certificate, but reaches 2 of the other nodes without TLS: `ticketrail cluster tls` says why
      - {eval_time: 70m, alertname: TicketrailNodesTalkPlain}
      - {eval_time: 10m, alertname: TicketrailNodeHandshakesFail}
      - eval_time: 25m
        alertname: TicketrailNodeHandshakesFail
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, instance: a, of: nodes}
            exp_annotations:
              summary: >-
                TLS handshakes between a and other nodes keep failing: a node has a wrong certificate, or an unknown host connects to the peer port.
                The node's log says why
      - {eval_time: 40m, alertname: TicketrailNodeHandshakesFail}

  - name: anonymous access is reported once, until authentication is required
    interval: 1m
    input_series:
      - {series: 'ticketrail_open{job="ticketrail",instance="a"}', values: "1x65 0x10"}
      - {series: 'ticketrail_open{job="ticketrail",instance="b"}', values: "1x65 0x10"}
    alert_rule_test:
      - {eval_time: 55m, alertname: TicketrailOpen}
      - eval_time: 62m
        alertname: TicketrailOpen
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail}
            exp_annotations:
              summary: >-
                Anyone who reaches the cluster of job ticketrail has permissions without authentication: `ticketrail user show anonymous` says which
      - {eval_time: 70m, alertname: TicketrailOpen}

  - name: a voter that the cluster continued without is reported once, until it is back
    interval: 1m
    input_series:
      - {series: 'ticketrail_raft_went_on_without{job="ticketrail",instance="a",peer="3"}', values: "1x5 stale"}
      - {series: 'ticketrail_raft_went_on_without{job="ticketrail",instance="b",peer="3"}', values: "1x5 stale"}
    alert_rule_test:
      - eval_time: 1m
        alertname: TicketrailWentOnWithoutVoter
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, peer: "3"}
            exp_annotations:
              summary: >-
                The cluster continued without node 3 after a reboot. Nothing is lost unless a disk was rolled back to an
                older state: start that node, which checks it, or remove it
      - {eval_time: 7m, alertname: TicketrailWentOnWithoutVoter}

  - name: a namespace fills its quota, until that is raised
    interval: 1m
    input_series:
      - {series: 'ticketrail_namespace_quota_used{job="ticketrail",instance="a",namespace="shop",quota="max_bytes"}', values: "89x4 99x25"}
      - {series: 'ticketrail_namespace_quota_max{job="ticketrail",instance="a",namespace="shop",quota="max_bytes"}', values: "100x15 200x14"}
      - {series: 'ticketrail_quota_refusals_total{job="ticketrail",instance="a",namespace="shop"}', values: "_x5 1+60x10 601x14"}
    alert_rule_test:
      - {eval_time: 4m, alertname: TicketrailQuotaNear}
      - eval_time: 7m
        alertname: TicketrailQuotaNear
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, namespace: shop, quota: max_bytes}
            exp_annotations:
              summary: >-
                Namespace shop uses 99% of its quota max_bytes:
                `ticketrail namespace quota` shows and raises it
      - eval_time: 13m
        alertname: TicketrailQuotaFull
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, namespace: shop}
            exp_annotations:
              summary: >-
                Namespace shop is at its byte quota and refuses messages, so workers that publish before they acknowledge are
                stalled: raise it with `ticketrail namespace quota`, or let them do both in one transaction
      - {eval_time: 25m, alertname: TicketrailQuotaNear}
      - {eval_time: 25m, alertname: TicketrailQuotaFull}

  - name: AMQP clients publish to a missing queue through two nodes
    interval: 1m
    input_series:
      - {series: 'ticketrail_missing_queue_drops_total{job="ticketrail",instance="a"}', values: "0x20 2x30"}
      - {series: 'ticketrail_missing_queue_drops_total{job="ticketrail",instance="b"}', values: "0x20 1x30"}
    alert_rule_test:
      - {eval_time: 19m, alertname: TicketrailUnroutable}
      - eval_time: 25m
        alertname: TicketrailUnroutable
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail}
            exp_annotations:
              summary: >-
                3 messages reached no queue in 15 minutes and were dropped: `ticketrail exchange list` shows through which
                exchange, `ticketrail route explain` where a routing key leads, and `mandatory` makes the broker refuse them.
                The nodes' logs name a missing queue that AMQP clients publish to
      - {eval_time: 45m, alertname: TicketrailUnroutable}

  - name: uploads to the archive fail, and its restore point gets old
    interval: 1m
    input_series:
      - {series: 'ticketrail_archive_failing{job="ticketrail",instance="a",work="upload"}', values: "0x4 1x30"}
      - {series: 'ticketrail_archive_restore_point_timestamp_seconds{job="ticketrail",instance="a"}', values: "0x35"}
      - {series: 'ticketrail_archive_restore_point_interval_seconds{job="ticketrail",instance="a"}', values: "300x35"}
    alert_rule_test:
      - {eval_time: 9m, alertname: TicketrailArchiveFailing}
      - eval_time: 11m
        alertname: TicketrailArchiveFailing
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, instance: a, work: upload}
            exp_annotations:
              summary: "a keeps failing at the archive's upload: see `ticketrail archive status`"
      - {eval_time: 19m, alertname: TicketrailRestorePointOld}
      - eval_time: 22m
        alertname: TicketrailRestorePointOld
        exp_alerts:
          - exp_labels: {severity: critical, job: ticketrail}
            exp_annotations:
              summary: "The newest restore point is 22m 0s old: see `ticketrail archive status`"

  - name: the node that served the last backup is gone
    interval: 1m
    input_series:
      - {series: 'ticketrail_last_backup_timestamp_seconds{job="ticketrail",instance="a"}', values: "-129000x2 stale"}
    alert_rule_test:
      - {eval_time: 9m, alertname: TicketrailBackupOld}
      - eval_time: 20m
        alertname: TicketrailBackupOld
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail}
            exp_annotations:
              summary: "The last backup was taken 1d 12h 10m 0s ago: is your backup job still running?"

  - name: each shard needs a leader of its own, and its node ids are its own
    interval: 15s
    input_series:
      - {series: 'ticketrail_shard_info{job="ticketrail",instance="a",shard="main"}', values: "1x40"}
      - {series: 'ticketrail_raft_is_leader{job="ticketrail",instance="a"}', values: "1x40"}
      - {series: 'ticketrail_raft_peer_answer_age_seconds{job="ticketrail",instance="a",peer="2"}', values: "60x40"}
      - {series: 'ticketrail_digests_agreed_total{job="ticketrail",instance="a"}', values: "0+1x40"}
      # It loses its majority, and then its last node.
      - {series: 'up{job="ticketrail",instance="b"}', values: "1x16 0x23"}
      - {series: 'ticketrail_shard_info{job="ticketrail",instance="b",shard="events"}', values: "1x16 stale"}
      - {series: 'ticketrail_raft_is_leader{job="ticketrail",instance="b"}', values: "1x8 0x7 stale"}
      - {series: 'ticketrail_digests_undecided_total{job="ticketrail",instance="b"}', values: "0+1x16 stale"}
    alert_rule_test:
      - {eval_time: 2m, alertname: TicketrailNoLeader}
      - eval_time: 4m
        alertname: TicketrailNoLeader
        exp_alerts: &no_leader_of_shard
          - exp_labels: {severity: critical, job: ticketrail, shard: events}
            exp_annotations: {summary: "No node leads shard events: nothing is confirmed or delivered. `ticketrail cluster status` says why"}
      - {eval_time: 10m, alertname: TicketrailNoLeader, exp_alerts: *no_leader_of_shard}
      - eval_time: 4m
        alertname: TicketrailPeerSilent
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, shard: main, peer: "2"}
            exp_annotations: {summary: "Node 2 of shard main has not answered its leader for 1m 0s"}
      - eval_time: 4m
        alertname: TicketrailDigestsUndecided
        exp_alerts:
          - exp_labels: {severity: critical, job: ticketrail, shard: events}
            exp_annotations:
              summary: "The states of nodes of shard events differ, and no majority agrees, so no node stops itself. Start every node that is down"

  - name: the backup of one shard does not hide that another has none, and a removed shard needs none
    interval: 1m
    input_series:
      - {series: 'ticketrail_shard_info{job="ticketrail",instance="a",shard="main"}', values: "1x20"}
      - {series: 'ticketrail_last_backup_timestamp_seconds{job="ticketrail",instance="a"}', values: "0x20"}
      - {series: 'ticketrail_shard_info{job="ticketrail",instance="b",shard="events"}', values: "1x20"}
      - {series: 'ticketrail_shard_info{job="ticketrail",instance="c",shard="events"}', values: "1x2 stale"}
      - {series: 'ticketrail_last_backup_timestamp_seconds{job="ticketrail",instance="c"}', values: "-129000x2 stale"}
      - {series: 'ticketrail_shard_info{job="ticketrail",instance="d",shard="removed"}', values: "1x2 stale"}
      - {series: 'ticketrail_last_backup_timestamp_seconds{job="ticketrail",instance="d"}', values: "-129000x2 stale"}
    alert_rule_test:
      - eval_time: 20m
        alertname: TicketrailBackupOld
        exp_alerts:
          - exp_labels: {severity: warning, job: ticketrail, shard: events}
            exp_annotations:
              summary: "The last backup of shard events was taken 1d 12h 10m 0s ago: is your backup job still running?"
