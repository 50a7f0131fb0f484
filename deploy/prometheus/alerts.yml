# Alerts for Ticketrail. docs/alerts.md says what to do about each. Adjust the thresholds to your cluster.
# Checked by: promtool check rules alerts.yml; promtool test rules alerts.test.yml
#
# `increase` does not see what was counted before the first sample. So a rule also uses the whole value of a counter while the process
# is younger than the rule's window.
#
# With several shards, `X * on (job, instance) group_left (shard) ticketrail_shard_info or on (job, instance) X` gives X the label `shard`.
groups:
  - name: ticketrail-cluster
    rules:
      - alert: TicketrailClusterDown
        # Also fires without any targets, since Prometheus gets its targets from the nodes.
        expr: absent(up{job="ticketrail"} == 1)
        for: 30s
        labels: {severity: critical, job: ticketrail}
        annotations:
          summary: "No node answers Prometheus: the cluster is down, or Prometheus cannot reach it. Start the nodes"

      - alert: TicketrailNodeDown
        expr: up{job="ticketrail"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer. If another node fails, the cluster may lose its majority"

      - alert: TicketrailNoLeader
        # The last line covers a shard whose nodes are all down.
        expr: >-
          sum by (job, shard) (
            ticketrail_raft_is_leader * on (job, instance) group_left (shard) ticketrail_shard_info or on (job, instance) ticketrail_raft_is_leader
            or 0 * (last_over_time(ticketrail_shard_info[1d]) and on (job, instance) up == 0)
          ) == 0
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "No node leads{{ with $labels.shard }} shard {{ . }}{{ end }}: nothing is confirmed or delivered. `ticketrail cluster status` says why"

      - alert: TicketrailNotServing
        expr: ticketrail_serving == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} answers no calls: it is cut off from its leader, or the cluster has none"

      - alert: TicketrailNotWell
        expr: ticketrail_ready == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is unhealthy: do not stop another node. `ticketrail cluster status` says why"

      - alert: TicketrailWentOnWithoutVoter
        expr: >-
          max by (job, shard, peer) (
            ticketrail_raft_went_on_without * on (job, instance) group_left (shard) ticketrail_shard_info
            or on (job, instance) ticketrail_raft_went_on_without
          ) > 0
        labels: {severity: warning}
        annotations:
          summary: >-
            The cluster continued without node {{ $labels.peer }}{{ with $labels.shard }} of shard {{ . }}{{ end }} after a reboot. Nothing is lost unless a disk was rolled back to an
            older state: start that node, which checks it, or remove it

      - alert: TicketrailLeaderChanges
        expr: >-
          increase(ticketrail_raft_leader_changes_total[15m]) > 5
          or (ticketrail_raft_leader_changes_total > 5 and on (job, instance) time() - process_start_time_seconds < 900)
        labels: {severity: warning}
        annotations:
          summary: "The leader changes often at {{ $labels.instance }}: check sync latency, CPU and the network"

      - alert: TicketrailReplicaLag
        expr: ticketrail_raft_peer_lag_entries > 10000
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.peer }} is {{ $value }} entries behind the leader"

      - alert: TicketrailReplicaOverdue
        # Fires even for a single entry.
        expr: >-
          max by (job, shard, peer) (
            ticketrail_raft_peer_overdue_entries * on (job, instance) group_left (shard) ticketrail_shard_info
            or on (job, instance) ticketrail_raft_peer_overdue_entries
          ) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.peer }}{{ with $labels.shard }} of shard {{ . }}{{ end }} does not catch up: its leader waits for {{ $value }} entries. Do not stop another node"

      - alert: TicketrailDiverged
        expr: >-
          increase(ticketrail_digests_differ_total[15m]) > 0
          or (ticketrail_digests_differ_total > 0 and on (job, instance) time() - process_start_time_seconds < 900)
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}, as the leader, found a node whose state differs from a majority's: that node stops itself"

      - record: ticketrail:recent_undecided_digests
        expr: >-
          increase(ticketrail_digests_undecided_total[15m]) > 0
          or (ticketrail_digests_undecided_total > 0 and on (job, instance) time() - process_start_time_seconds < 900)

      - alert: TicketrailDigestsUndecided
        expr: >-
          sum by (job, shard) (
            ticketrail:recent_undecided_digests * on (job, instance) group_left (shard) ticketrail_shard_info
            or on (job, instance) ticketrail:recent_undecided_digests
          )
          unless sum by (job, shard) (
            increase(ticketrail_digests_agreed_total[5m]) * on (job, instance) group_left (shard) ticketrail_shard_info
            or on (job, instance) increase(ticketrail_digests_agreed_total[5m])
          ) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The states of nodes{{ with $labels.shard }} of shard {{ . }}{{ end }} differ, and no majority agrees, so no node stops itself. Start every node that is down"

      - alert: TicketrailStateReplaced
        expr: >-
          max by (job, instance, why) (ticketrail_state_replaced) > 0
          and on (job, instance) time() - process_start_time_seconds < 3600
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} copied its state from another node when it started: its own was {{ $labels.why }}"

      - alert: TicketrailSnapshotsFail
        expr: >-
          increase(ticketrail_snapshot_failures_total[15m]) > 3
          or (ticketrail_snapshot_failures_total > 3 and on (job, instance) time() - process_start_time_seconds < 900)
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} lags, and {{ $value | humanize }} snapshots failed to reach it: its log says why"

      - alert: TicketrailPeerSilent
        # Only the leader hears all other nodes.
        expr: >-
          max by (job, shard, peer) (
            ticketrail_raft_peer_answer_age_seconds * on (job, instance) group_left (shard) ticketrail_shard_info
            or on (job, instance) ticketrail_raft_peer_answer_age_seconds
          ) > 30
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.peer }}{{ with $labels.shard }} of shard {{ . }}{{ end }} has not answered its leader for {{ $value | humanizeDuration }}"

      - alert: TicketrailBackupOld
        # Silent if there never was a backup. Only the node that served a backup reports it, and that node may be gone.
        expr: >-
          time() - (
            max by (job, shard) (
              max_over_time(ticketrail_shard_info[7d]) * on (job, instance) group_left
              max by (job, instance) (max_over_time(ticketrail_last_backup_timestamp_seconds[7d]))
            ) and on (job, shard) ticketrail_shard_info
            or on (job) max by (job) (max_over_time(ticketrail_last_backup_timestamp_seconds[7d]))
          ) > 36 * 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The last backup{{ with $labels.shard }} of shard {{ . }}{{ end }} was taken {{ $value | humanizeDuration }} ago: is your backup job still running?"

      - alert: TicketrailArchiveFailing
        expr: ticketrail_archive_failing == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps failing at the archive's {{ $labels.work }}: see `ticketrail archive status`"

      - alert: TicketrailRestorePointOld
        expr: >-
          time() - max by (job, shard) (
            ticketrail_archive_restore_point_timestamp_seconds * on (job, instance) group_left (shard) ticketrail_shard_info
            or on (job, instance) ticketrail_archive_restore_point_timestamp_seconds
          ) > on (job) group_left 3 * max by (job) (ticketrail_archive_restore_point_interval_seconds)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The newest restore point{{ with $labels.shard }} of shard {{ . }}{{ end }} is {{ $value | humanizeDuration }} old: see `ticketrail archive status`"

      - alert: TicketrailClockAlarm
        expr: ticketrail_clock_alarm == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No majority of the nodes' clocks agrees within 5 s: the cluster's time of day is corrected only slowly. Repair NTP"

      - alert: TicketrailClockOff
        expr: abs(ticketrail_clock_ahead_seconds) > 2
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} is {{ $value }} s off the others'. Repair its NTP"

  - name: ticketrail-queues
    rules:
      # AMQP's frameworks delay a message in a queue that nobody consumes: it expires, and is dead-lettered to a work queue. So dead letters
      # are ordinary work in a queue that has consumers, or that has both publishes and acks of its own.
      - record: ticketrail:queue_collects_dead_letters
        expr: >-
          max by (job, namespace, queue) (ticketrail_queue_dead_lettered_in_total) > 0
          unless max by (job, namespace, queue) (ticketrail_queue_consumers) > 0
          unless max by (job, namespace, queue) (ticketrail_queue_published_total * ticketrail_queue_acknowledged_total) > 0

      - record: ticketrail:queue_only_delays
        expr: >-
          max by (job, namespace, queue) (ticketrail_queue_dead_lettered_out_total) > 0
          and max by (job, namespace, queue) (ticketrail_queue_delivered_total + ticketrail_queue_consumers) == 0

      - alert: TicketrailDeadLetters
        expr: >-
          max by (job, namespace, queue) (ticketrail_queue_ready + ticketrail_queue_in_flight) > 0
          and ticketrail:queue_collects_dead_letters
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $value }} dead letters in queue {{ $labels.queue }} of {{ $labels.namespace }}: `ticketrail dead list` shows why they failed,
            `ticketrail dead redrive` retries them

      - alert: TicketrailDeadLettersWait
        expr: max by (job, namespace, queue) (ticketrail_queue_waiting_dead_letters) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $value }} dead letters of {{ $labels.queue }} wait for their target, which is missing, leads nowhere or is full: repair the target, or
            send them elsewhere with `ticketrail dead redrive`

      - alert: TicketrailParked
        expr: >-
          max by (job, namespace, queue) (ticketrail_queue_parked) > 0
          unless max by (job, namespace, queue) (ticketrail_queue_waiting_dead_letters) > 0
          unless max by (job, namespace, queue) (ticketrail_queue_parked - ticketrail_queue_held_keys) == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $value }} messages of {{ $labels.queue }} are parked, since it has no dead-letter queue: `ticketrail dead list` shows why,
            `ticketrail dead redrive` retries them, `ticketrail dead delete` removes them

      - alert: TicketrailKeyHeld
        # One metric is of work queues, and the other of groups.
        expr: max by (job, namespace, queue, group) (ticketrail_queue_held_keys or ticketrail_group_held_keys) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $value }} ordering keys of {{ $labels.queue }}{{ with $labels.group }} in group {{ . }}{{ end }} are blocked by a message that failed permanently:
            `ticketrail queue keys --held` names them, `ticketrail dead redrive` retries the messages

      - alert: TicketrailDeduplicationIds
        # Without the label `namespace` it is about the limit of the cluster.
        expr: >-
          max by (job, namespace) (
            ticketrail_namespace_deduplication_ids / on (job, instance, namespace) group_left () ticketrail_namespace_quota_max{quota="max_deduplication_ids"}
            or ticketrail_namespace_deduplication_ids / on (job, instance) group_left () ticketrail_deduplication_ids_max{scope="namespace"}
            or ticketrail_deduplication_ids / on (job, instance) ticketrail_deduplication_ids_max{scope="cluster"}
          ) >= 0.5
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ with $labels.namespace }}Namespace {{ . }}{{ else }}The cluster{{ end }} remembers {{ $value | humanizePercentage }} of the
            deduplication ids allowed; at the limit, messages with a new id are refused. Shorten the window of the queues that have the most

      # The nodes report the losses of the last 15 minutes, which needs no earlier sample. The rules also use the counter: for nodes of
      # release 0.2.0, and for parked messages that leave later. They skip a node that was unhealthy, since it may have counted old losses
      # again while it caught up.
      - alert: TicketrailGivenUp
        expr: >-
          max by (job, namespace, queue) (ticketrail_queue_recent_losses{how="dead_lettered"}) > 0
          or max by (job, namespace, queue) (
            delta(ticketrail_queue_dead_lettered_out_total[15m]) unless on (job, instance) min_over_time(ticketrail_ready[15m]) == 0
            unless on (job, namespace, queue) ticketrail:queue_only_delays
          ) > 0
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.queue }} had {{ $value | printf "%.0f" }} messages fail permanently in 15 minutes: its workers fail, reject them or are too slow;
            `ticketrail dead list` on its dead-letter queue shows why

      - alert: TicketrailDropped
        expr: >-
          max by (job, namespace, queue) (ticketrail_queue_recent_losses{how="dropped"}) > 0
          or max by (job, namespace, queue) (
            delta(ticketrail_queue_dropped_total[15m]) unless on (job, instance) min_over_time(ticketrail_ready[15m]) == 0
          ) > 0
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $value | printf "%.0f" }} messages of {{ $labels.queue }} were dropped in 15 minutes: rejected, or over its limit. To keep such
            messages, name a dead-letter queue

      - alert: TicketrailExpired
        expr: >-
          max by (job, namespace, queue) (ticketrail_queue_recent_losses{how="expired"}) > 0
          or max by (job, namespace, queue) (
            delta(ticketrail_queue_expired_total[15m]) unless on (job, instance) min_over_time(ticketrail_ready[15m]) == 0
          ) > 0
        labels: {severity: info}
        annotations:
          summary: >-
            {{ $value | printf "%.0f" }} messages of {{ $labels.queue }} expired in 15 minutes and were dropped: if they matter, name a dead-letter
            queue, or add workers

      - alert: TicketrailQueueFull
        expr: sum by (job, namespace, queue) (rate(ticketrail_full_queue_refusals_total[5m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.queue }} is full and refuses messages: add workers, or raise its limit; `ticketrail lease list` shows who has leased
            messages, and `ticketrail lease end` takes them back

      - alert: TicketrailQuotaFull
        expr: sum by (job, namespace) (rate(ticketrail_quota_refusals_total[5m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Namespace {{ $labels.namespace }} is at its byte quota and refuses messages, so workers that publish before they acknowledge are
            stalled: raise it with `ticketrail namespace quota`, or let them do both in one transaction

      - alert: TicketrailQuotaNear
        expr: max by (job, namespace, quota) (ticketrail_namespace_quota_used / ticketrail_namespace_quota_max) >= 0.9
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            Namespace {{ $labels.namespace }} uses {{ $value | humanizePercentage }} of its quota {{ $labels.quota }}:
            `ticketrail namespace quota` shows and raises it

      - alert: TicketrailJobWaits
        expr: max by (job) (ticketrail_dead_letter_jobs{state="waiting"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $value }} dead-letter operations have waited 15 minutes for a full queue: `ticketrail dead jobs` names it; drain that queue,
            or cancel the operations

      - alert: TicketrailScheduleFails
        expr: max by (job, namespace, schedule, reason) (ticketrail_schedule_failing) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Schedule {{ $labels.schedule }} could not publish ({{ $labels.reason }}), and skipped the occurrence: repair its target or worker, then
            publish the message with `ticketrail schedule run`

      - alert: TicketrailOldMessages
        expr: >-
          max by (job, namespace, queue) (ticketrail_queue_oldest_ready_age_seconds) > 900
          unless ticketrail:queue_only_delays
          unless ticketrail:queue_collects_dead_letters
          unless max by (job, namespace, queue) (ticketrail_queue_paused) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            The first message in {{ $labels.queue }} has waited for {{ $value | humanizeDuration }}: too few workers, or stuck ones, which
            `ticketrail lease list` shows

      # Each node counts its own workers, of both kinds. Sessions and deliveries also indicate workers, even on a node that Prometheus does not
      # reach or that runs release 0.2.0. A queue that never had a worker may be meant to fill, and is left to TicketrailOldMessages.
      - alert: TicketrailWorkersLost
        expr: >-
          max by (job, namespace, queue) (ticketrail_queue_ready) > 0
          and (
            max by (job, namespace, queue) (ticketrail_queue_worker_seen_timestamp_seconds)
            or max by (job, namespace, queue) (ticketrail_queue_delivered_total) > 0
          )
          unless sum by (job, namespace, queue) (ticketrail_queue_workers) > 0
          unless max by (job, namespace, queue) (ticketrail_queue_consumers) > 0
          unless max by (job, namespace, queue) (changes(ticketrail_queue_delivered_total[2m])) > 0
          unless ticketrail:queue_collects_dead_letters
          unless max by (job, namespace, queue) (ticketrail_queue_paused) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $value }} messages wait in {{ $labels.queue }}, and its workers are gone: `ticketrail queue show` names the last one, and says when
            it left

      - alert: TicketrailMessagesFail
        expr: max by (job, namespace, queue) (ticketrail_queue_failing) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $value }} messages of {{ $labels.queue }} keep failing: `ticketrail queue show` names the first one, and says why it failed

      - alert: TicketrailWorkerHolds
        expr: max by (job, namespace, queue) (ticketrail_queue_oldest_lease_age_seconds) > 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            A consumer has leased a message of {{ $labels.queue }} for {{ $value | humanizeDuration }} and does not settle it:
            `ticketrail lease list` shows who, and `ticketrail lease end` takes it back

      - alert: TicketrailQueuePaused
        expr: max by (job, namespace, queue) (ticketrail_queue_paused) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.queue }} has been paused for an hour and delivers nothing: `ticketrail queue resume` resumes it"

      - alert: TicketrailUnroutable
        expr: >-
          max by (job) (ticketrail_recent_unroutable) > 0
          or max by (job) (delta(ticketrail_unroutable_total[15m]) unless on (job, instance) min_over_time(ticketrail_ready[15m]) == 0) > 0
          or sum by (job) (increase(ticketrail_missing_queue_drops_total[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $value | printf "%.0f" }} messages reached no queue in 15 minutes and were dropped: `ticketrail exchange list` shows through which
            exchange, `ticketrail route explain` where a routing key leads, and `mandatory` makes the broker refuse them.
            The nodes' logs name a missing queue that AMQP clients publish to

      - alert: TicketrailRefusing
        expr: sum by (job, instance, reason) (rate(ticketrail_refusals_total{reason="OVERLOADED"}[5m])) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses {{ $value }} requests a second with {{ $labels.reason }}"

      - alert: TicketrailPublishesBlocked
        expr: ticketrail_publishes_blocked == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses all publishes: a node is short of {{ $labels.bound }}"

      - alert: TicketrailBoundNear
        expr: ticketrail_bound_used{bound!="disk"} / ticketrail_bound_max{bound!="disk"} > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its limit on {{ $labels.bound }}"

      - alert: TicketrailQueuesNotShown
        expr: ticketrail_queues > ticketrail_queues_shown or ticketrail_groups > ticketrail_groups_shown
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} aggregates some queues or groups as tr.other; raise metrics.queues_max to see each"

  - name: ticketrail-streams
    rules:
      # Kafka's users never delete a group: one look at a topic leaves one behind. So a Kafka group is watched only if it has had a member
      # or a commit in 15 minutes of the last 3 days, or has come back in them. A service that stops on a Friday is still reported on Monday.
      - record: ticketrail:kafka_group_in_use
        expr: >-
          max by (job, namespace, queue, group) (
            ticketrail_group_kafka_members{group!="tr.other"} + changes(ticketrail_group_acknowledged_total[2m])
          ) > bool 0

      - record: ticketrail:kafka_group_abandoned
        expr: >-
          sum_over_time(ticketrail:kafka_group_in_use[3d:1m]) < 15
          and changes(ticketrail:kafka_group_in_use[3d:1m]) <= 2
          and ticketrail:kafka_group_in_use

      - alert: TicketrailGroupBehind
        # A group that catches up, as in a replay, is not a problem.
        expr: >-
          max by (job, namespace, queue, group) (ticketrail_group_lag_seconds) > 900
          unless min by (job, namespace, queue, group) (deriv(ticketrail_group_lag_seconds[10m])) < 0
          unless ticketrail:kafka_group_abandoned
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: >-
            Group {{ $labels.group }} of {{ $labels.queue }} is {{ $value | humanizeDuration }} behind, and does not catch up:
            {{ if printf "ticketrail_group_kafka_members{job=%q,namespace=%q,queue=%q,group=%q}" $labels.job $labels.namespace $labels.queue $labels.group | query -}}
            it is a Kafka group, and `ticketrail group show` lists its members and the lag of each partition
            {{- else -}}
            `ticketrail group show` says whether it has workers, is paused, or fails at one message
            {{- end }}

      - alert: TicketrailGroupNearCut
        expr: max by (job, namespace, queue, group) (ticketrail_group_retention_used_ratio) > 0.75 unless ticketrail:kafka_group_abandoned
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Group {{ $labels.group }} is behind by {{ $value | humanizePercentage }} of what {{ $labels.queue }} may keep, and will soon lose
            messages: add workers, or extend the stream's retention

      - alert: TicketrailGroupCut
        expr: >-
          max by (job, namespace, queue, group) (
            delta(ticketrail_group_cut_total[15m]) unless on (job, instance) min_over_time(ticketrail_ready[15m]) == 0
          ) > 0
          unless ticketrail:kafka_group_abandoned
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.queue }} trimmed {{ $value | printf "%.0f" }} messages in 15 minutes that its group {{ $labels.group }} had not finished. They
            are gone: add workers, extend the stream's retention, or delete the group if nobody needs it

      - alert: TicketrailGroupGivenUp
        expr: >-
          max by (job, namespace, queue, group) (ticketrail_group_parked) > 0
          or max by (job, namespace, queue, group) (ticketrail_group_recent_losses{how!="expired"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            Group {{ $labels.group }} of {{ $labels.queue }} had {{ $value }} messages fail permanently: `ticketrail dead list` shows why. Redrive them
            before retention deletes them

      # The space of the fullest node that stores the stream.
      - record: ticketrail:stream_room_bytes
        expr: >-
          min by (job, namespace, queue) (
            0 * ticketrail_stream_bytes + on (job, instance) group_left () (ticketrail_bound_max{bound="disk"} - ticketrail_bound_used{bound="disk"})
          )

      - alert: TicketrailStreamFillsDisk
        # What the stream will still grow by, against the space of the fullest node. It grows for 3 days, or until it reaches a limit.
        expr: >-
          max by (job, namespace, queue) (deriv(ticketrail_stream_bytes[1h])) * 3 * 86400
            > ticketrail:stream_room_bytes
          unless max by (job, namespace, queue) (deriv(ticketrail_stream_bytes[1h]) * ticketrail_stream_retention_seconds)
            <= ticketrail:stream_room_bytes
          unless max by (job, namespace, queue) (ticketrail_stream_retention_bytes - ticketrail_stream_bytes)
            <= ticketrail:stream_room_bytes
          unless max by (job, namespace, queue) (deriv(ticketrail_stream_bytes[1h])) <= 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: >-
            Stream {{ $labels.queue }} of {{ $labels.namespace }} will fill a disk within 3 days, and then no queue accepts messages: give it
            `--keep-bytes`, or enlarge the disks

      - alert: TicketrailReadersHeldBack
        # Messages that are held back are in no group's lag, so no other alert sees them. Raise it above Flink's checkpoint interval.
        expr: max by (job, namespace, queue) (ticketrail_stream_held_back_seconds) > 600
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            An open transaction has held back the readers of {{ $labels.queue }} of {{ $labels.namespace }} for {{ $value | humanizeDuration }}:
            `ticketrail transaction list` shows whose it is. Start that producer again, or use `ticketrail transaction abort`

      - alert: TicketrailCompactionOverdue
        expr: max by (job, namespace, queue) (ticketrail_stream_compaction_overdue_seconds) > 900
        # On a quiet stream, a compaction counts as long overdue from the moment at which it becomes due.
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: >-
            The compaction of {{ $labels.queue }} of {{ $labels.namespace }} is {{ $value | humanizeDuration }} overdue, so replaced messages
            still take space: check the leader's log, disk and CPU

  - name: ticketrail-tls
    rules:
      # cert-manager and certbot renew a certificate when a third of its life is left: 30 of 90 days, or 8 of 24 hours. So the warning
      # also waits for the last quarter, and the critical alert for the last tenth.
      - alert: TicketrailCertificateExpiresSoon
        expr: >-
          ticketrail_certificate_expires_timestamp_seconds - time() < clamp_max(ticketrail_certificate_lifetime_seconds / 4, 30 * 86400)
          unless ticketrail_certificate_expires_timestamp_seconds - time() < clamp_max(ticketrail_certificate_lifetime_seconds / 10, 7 * 86400)
        # Time for a renewal that is set to 30 days before expiry.
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: >-
            The {{ if eq $labels.use "ca" }}CA{{ else }}certificate for {{ $labels.use }}{{ end }} of {{ $labels.instance }} expires in
            {{ $value | humanizeDuration }}: renew it, or find out why its renewal fails. `ticketrail cluster tls` shows all dates

      - alert: TicketrailCertificateExpires
        expr: ticketrail_certificate_expires_timestamp_seconds - time() < clamp_max(ticketrail_certificate_lifetime_seconds / 10, 7 * 86400)
        labels: {severity: critical}
        annotations:
          summary: >-
            The {{ if eq $labels.use "ca" }}CA{{ else }}certificate for {{ $labels.use }}{{ end }} of {{ $labels.instance }}
            {{ if gt $value 0.0 }}expires in {{ $value | humanizeDuration }}{{ else }}has expired{{ end }}: renew it now. Clients refuse an
            expired certificate at once. Nodes still accept each other for 30 days

      - alert: TicketrailCertificateNotUsed
        expr: ticketrail_certificate_reload_failing == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} cannot use its new certificates, and keeps the old ones: `ticketrail cluster tls` says why. Repair the files
            before the node restarts

      - alert: TicketrailNodesTalkPlain
        expr: ticketrail_plain_connections{of="nodes"} > 0
        # Time to give one node after the other its certificate.
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has a certificate, but reaches {{ $value }} of the other nodes without TLS: `ticketrail cluster tls` says why"

      - alert: TicketrailNodeHandshakesFail
        expr: rate(ticketrail_tls_handshake_failures_total{of="nodes"}[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: >-
            TLS handshakes between {{ $labels.instance }} and other nodes keep failing: a node has a wrong certificate, or an unknown host connects to the
            peer port. The node's log says why

  - name: ticketrail-users
    rules:
      - alert: TicketrailOpen
        expr: max by (job) (ticketrail_open) == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: >-
            Anyone who reaches the cluster of job {{ $labels.job }} has permissions without authentication: `ticketrail user show anonymous` says which

  - name: ticketrail-machine
    rules:
      - alert: TicketrailDiskLow
        expr: ticketrail_disk_free_bytes / ticketrail_disk_size_bytes < 0.15
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of its disk left"

      - alert: TicketrailDiskFull
        expr: ticketrail_disk_free_bytes / ticketrail_disk_size_bytes < 0.05
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of its disk left"

      - alert: TicketrailDiskWasFull
        # Fires however briefly the disk was full. The other alerts miss a disk that is full for a moment.
        expr: >-
          increase(ticketrail_disk_recoveries_total[1h]) > 0
          or (ticketrail_disk_recoveries_total > 0 and on (job, instance) time() - process_start_time_seconds < 3600)
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} was full in the last hour, and the cluster refused publishes: find what filled it"

      - alert: TicketrailDiskFillsSoon
        expr: >-
          predict_linear(ticketrail_bound_used{bound="disk"}[1h], 4 * 3600) > ticketrail_bound_max{bound="disk"}
          and deriv(ticketrail_bound_used{bound="disk"}[1h]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} will refuse publishes within 4 hours, if its disk keeps filling as in the last hour"

      - alert: TicketrailBodiesNotCompacted
        expr: >-
          sum by (job, instance) (ticketrail_log_folder_bytes{use=~"live_bodies|dead_bodies"})
          > 1.25 * sum by (job, instance) (ticketrail_bodies_bytes_max)
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps {{ $value | humanize1024 }}B of bodies, more than its limit: compaction does not keep up"

      - alert: TicketrailSlowSyncs
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(ticketrail_log_sync_seconds_bucket[5m]))) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "1 in 100 syncs of {{ $labels.instance }} takes over {{ $value | humanizeDuration }}: its disk is slow"

      - alert: TicketrailSlowConfirms
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(ticketrail_confirm_seconds_bucket[5m]))) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "1 in 100 confirms of {{ $labels.instance }} takes over {{ $value | humanizeDuration }}"

      - alert: TicketrailFilesRunOut
        expr: process_open_fds{job="ticketrail"} / process_max_fds{job="ticketrail"} > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of the files and sockets that it may open"
