//! Every metric: its name, kind, labels and meaning. `docs/metrics.md` has the same table, which a
//! test compares. Names are in base units (seconds, bytes), counters end in `_total`.

/// What a metric's values mean.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Counter,
    Gauge,
    Histogram,
}

impl Kind {
    /// The name of this metric type in Prometheus' text format.
    pub(crate) const fn as_str(self) -> &'static str {
        match self {
            Self::Counter => "counter",
            Self::Gauge => "gauge",
            Self::Histogram => "histogram",
        }
    }
}

/// A metric.
#[derive(Debug)]
pub(crate) struct Metric {
    pub(crate) name: &'static str,
    pub(crate) kind: Kind,
    /// Names of its labels, in the order in which their values are given.
    pub(crate) labels: &'static [&'static str],
    pub(crate) help: &'static str,
}

macro_rules! metrics {
    ($($metric:ident = $kind:ident $name:literal [$($label:literal),*] $help:literal;)*) => {
        $(pub(crate) const $metric: Metric = Metric {
            name: $name,
            kind: Kind::$kind,
            labels: &[$($label),*],
            help: $help,
        };)*

        /// All metrics.
        #[cfg(test)]
        pub(crate) const ALL: &[Metric] = &[$($metric,)*];
    };
}

metrics! {
    // Queues. Every node reports the same values, apart from replication lag.
    QUEUE_READY = Gauge "ticketrail_queue_ready" ["namespace", "queue"]
        "Messages deliverable now, or once their ordering key is free.";
    QUEUE_IN_FLIGHT = Gauge "ticketrail_queue_in_flight" ["namespace", "queue"]
        "Leased messages.";
    QUEUE_DELAYED = Gauge "ticketrail_queue_delayed" ["namespace", "queue"]
        "Messages awaiting their delivery time or a retry.";
    QUEUE_PARKED = Gauge "ticketrail_queue_parked" ["namespace", "queue"]
        "Permanently failed messages kept in their queue.";
    QUEUE_WAITING_DEAD_LETTERS = Gauge "ticketrail_queue_waiting_dead_letters" ["namespace", "queue"]
        "Parked messages whose dead-letter target is missing, unroutable or full.";
    QUEUE_BYTES = Gauge "ticketrail_queue_bytes" ["namespace", "queue"]
        "Size of all messages.";
    QUEUE_OLDEST_READY_AGE = Gauge "ticketrail_queue_oldest_ready_age_seconds" ["namespace", "queue"]
        "Age of the first ready message, or 0.";
    QUEUE_CONSUMERS = Gauge "ticketrail_queue_consumers" ["namespace", "queue"]
        "Streaming consumers, including those disconnected for under 5 s.";
    QUEUE_FAILING = Gauge "ticketrail_queue_failing" ["namespace", "queue"]
        "Messages still being retried after two or more failures.";
    QUEUE_OLDEST_LEASE_AGE = Gauge "ticketrail_queue_oldest_lease_age_seconds" ["namespace", "queue"]
        "Age of the oldest lease at the queue's front, or 0.";
    QUEUE_PAUSED = Gauge "ticketrail_queue_paused" ["namespace", "queue"]
        "1 while paused.";
    QUEUE_PUBLISHED = Counter "ticketrail_queue_published_total" ["namespace", "queue"]
        "Messages published.";
    QUEUE_PUBLISHED_BYTES = Counter "ticketrail_queue_published_bytes_total" ["namespace", "queue"]
        "Bytes published.";
    QUEUE_DELIVERED = Counter "ticketrail_queue_delivered_total" ["namespace", "queue"]
        "Deliveries, including redeliveries.";
    QUEUE_REDELIVERED = Counter "ticketrail_queue_redelivered_total" ["namespace", "queue"]
        "Redeliveries.";
    QUEUE_ACKNOWLEDGED = Counter "ticketrail_queue_acknowledged_total" ["namespace", "queue"]
        "Messages acknowledged.";
    QUEUE_LEASES_EXPIRED = Counter "ticketrail_queue_leases_expired_total" ["namespace", "queue"]
        "Leases that expired, or ended with their session.";
    QUEUE_DEAD_LETTERED_IN = Counter "ticketrail_queue_dead_lettered_in_total" ["namespace", "queue"]
        "Dead letters received.";
    QUEUE_REDRIVEN_IN = Counter "ticketrail_queue_redriven_in_total" ["namespace", "queue"]
        "Dead letters redriven to this queue.";
    QUEUE_DEAD_LETTERED_OUT = Counter "ticketrail_queue_dead_lettered_out_total" ["namespace", "queue"]
        "Messages moved to the dead-letter target.";
    QUEUE_EXPIRED = Counter "ticketrail_queue_expired_total" ["namespace", "queue"]
        "Messages that expired without a dead-letter target.";
    QUEUE_DROPPED = Counter "ticketrail_queue_dropped_total" ["namespace", "queue"]
        "Messages dropped on overflow, or rejected without a dead-letter target.";
    QUEUE_PURGED = Counter "ticketrail_queue_purged_total" ["namespace", "queue"]
        "Messages purged.";
    QUEUE_MOVED = Counter "ticketrail_queue_moved_total" ["namespace", "queue"]
        "Messages redriven from this queue, deleted or cancelled.";
    QUEUE_KEYS = Gauge "ticketrail_queue_keys" ["namespace", "queue"]
        "Ordering keys with messages; at most 1,000,000.";
    QUEUE_WAITING_FOR_KEY = Gauge "ticketrail_queue_waiting_for_key" ["namespace", "queue"]
        "Ready messages behind another with the same ordering key.";
    QUEUE_HELD_KEYS = Gauge "ticketrail_queue_held_keys" ["namespace", "queue"]
        "Ordering keys blocked by a parked message.";
    QUEUE_DEDUPLICATION_IDS = Gauge "ticketrail_queue_deduplication_ids" ["namespace", "queue"]
        "Deduplication ids remembered.";
    QUEUE_DEDUPLICATED = Counter "ticketrail_queue_deduplicated_total" ["namespace", "queue"]
        "Duplicates discarded.";
    QUEUE_KEPT_RESULTS = Gauge "ticketrail_queue_kept_results" ["namespace", "queue"]
        "Messages that have left, and whose status `keep_results` keeps.";
    QUEUE_RESULT_BYTES = Gauge "ticketrail_queue_result_bytes" ["namespace", "queue"]
        "Size of the kept results and tracebacks.";
    QUEUE_RECENT_LOSSES = Gauge "ticketrail_queue_recent_losses" ["namespace", "queue", "how"]
        "Messages `dead_lettered`, `dropped` or `expired` in the last 15 minutes, if any.";
    RECENT_UNROUTABLE = Gauge "ticketrail_recent_unroutable" []
        "Messages that reached no queue in the last 15 minutes.";
    QUEUES = Gauge "ticketrail_queues" []
        "Work queues and streams.";
    QUEUES_SHOWN = Gauge "ticketrail_queues_shown" []
        "Queues with their own series.";
    MESSAGES = Gauge "ticketrail_messages" ["state"]
        "Messages in all work queues.";
    DEAD_LETTER_JOBS = Gauge "ticketrail_dead_letter_jobs" ["state"]
        "Dead-letter operations that are running, waiting or paused.";
    EXCHANGES = Gauge "ticketrail_exchanges" []
        "Exchanges, excluding default exchanges.";
    BINDINGS = Gauge "ticketrail_bindings" []
        "Bindings of all exchanges.";
    UNROUTABLE = Counter "ticketrail_unroutable_total" []
        "Accepted messages that reached no queue, including producers' placeholders for refused messages.";
    EXCHANGE_UNROUTABLE = Counter "ticketrail_exchange_unroutable_total" ["namespace", "exchange"]
        "Unroutable messages dropped, for up to 1,000 exchanges.";
    PRODUCERS = Gauge "ticketrail_producers" []
        "Idempotent producers remembered.";
    TRANSACTIONAL_IDS = Gauge "ticketrail_transactional_ids" []
        "Transactional ids of Kafka's producers remembered.";
    OPEN_TRANSACTIONS = Gauge "ticketrail_open_transactions" []
        "Their transactions that are open or being aborted.";
    CAP_USED = Gauge "ticketrail_cap_used" ["cap"]
        "Use of a cap that all namespaces share; its reserve may take it above the limit.";
    CAP_MAX = Gauge "ticketrail_cap_max" ["cap"]
        "The limit of that cap.";
    CAP_HELD = Gauge "ticketrail_cap_held" ["cap", "namespace", "stream"]
        "The use by the 5 namespaces that hold the most, or for positions by the 5 streams.";
    QUOTA_USED = Gauge "ticketrail_namespace_quota_used" ["namespace", "quota"]
        "Usage of `max_bytes`, `max_queues`, `max_routes` or `max_deduplication_ids`, for the 1,000 fullest quotas.";
    QUOTA_MAX = Gauge "ticketrail_namespace_quota_max" ["namespace", "quota"]
        "The quota, if set.";
    DEDUPLICATION_IDS = Gauge "ticketrail_deduplication_ids" []
        "Deduplication ids that the cluster remembers.";
    NAMESPACE_DEDUPLICATION_IDS = Gauge "ticketrail_namespace_deduplication_ids" ["namespace"]
        "Deduplication ids remembered, for the top 100 namespaces.";
    DEDUPLICATION_IDS_MAX = Gauge "ticketrail_deduplication_ids_max" ["scope"]
        "Limit on deduplication ids of the `cluster`, and of a `namespace` without such a quota.";
    ATTACHED_SESSIONS = Gauge "ticketrail_attached_sessions" []
        "Consumer sessions of the whole cluster.";

    // Schedules, and single messages.
    SCHEDULES = Gauge "ticketrail_schedules" ["state"]
        "Schedules that are `active`, `paused` or `failing`.";
    SCHEDULE_FAILING = Gauge "ticketrail_schedule_failing" ["namespace", "schedule", "reason"]
        "1 for up to 100 schedules whose last attempt to publish failed.";
    SCHEDULES_OVERDUE = Gauge "ticketrail_schedules_overdue_seconds" []
        "Age of the oldest occurrence that is neither published nor skipped, or 0.";
    OCCURRENCE_DELAY = Histogram "ticketrail_occurrence_delay_seconds" []
        "On the leader: how late occurrences were published. Its count is their number.";
    OCCURRENCES_SKIPPED = Counter "ticketrail_occurrences_skipped_total" ["reason"]
        "On the leader: occurrences skipped.";
    MESSAGES_CANCELLED = Counter "ticketrail_messages_cancelled_total" []
        "Messages cancelled through this node.";

    // Streams and their groups; `queue` is the stream.
    STREAM_MESSAGES = Gauge "ticketrail_stream_messages" ["namespace", "queue"]
        "Messages retained, without those held back.";
    STREAM_DELAYED = Gauge "ticketrail_stream_delayed" ["namespace", "queue"]
        "Delayed messages, which have no offset yet.";
    STREAM_BYTES = Gauge "ticketrail_stream_bytes" ["namespace", "queue"]
        "Size of retained and delayed messages.";
    STREAM_OLDEST_AGE = Gauge "ticketrail_stream_oldest_age_seconds" ["namespace", "queue"]
        "Age of the oldest message, or 0.";
    STREAM_RETENTION_BYTES = Gauge "ticketrail_stream_retention_bytes" ["namespace", "queue"]
        "The smallest of `max_bytes`, `max_partition_bytes` times the partitions, and `max_messages` times the mean size, if set.";
    STREAM_RETENTION_SECONDS = Gauge "ticketrail_stream_retention_seconds" ["namespace", "queue"]
        "The stream's `max_age`, if set.";
    STREAM_GROUPS = Gauge "ticketrail_stream_groups" ["namespace", "queue"]
        "Consumer groups of the stream.";
    STREAM_PUBLISHED = Counter "ticketrail_stream_published_total" ["namespace", "queue"]
        "Messages published.";
    STREAM_PUBLISHED_BYTES = Counter "ticketrail_stream_published_bytes_total" ["namespace", "queue"]
        "Bytes published.";
    STREAM_MOVED_IN = Counter "ticketrail_stream_moved_in_total" ["namespace", "queue"]
        "Messages dead-lettered or moved into the stream.";
    STREAM_CUT = Counter "ticketrail_stream_cut_total" ["namespace", "queue"]
        "Messages deleted by retention, read or not.";
    STREAM_PURGED = Counter "ticketrail_stream_purged_total" ["namespace", "queue"]
        "Messages purged, or trimmed by Redis's clients.";
    STREAM_DEDUPLICATION_IDS = Gauge "ticketrail_stream_deduplication_ids" ["namespace", "queue"]
        "Deduplication ids remembered.";
    STREAM_DEDUPLICATED = Counter "ticketrail_stream_deduplicated_total" ["namespace", "queue"]
        "Duplicates discarded.";
    STREAM_HELD_BACK = Gauge "ticketrail_stream_held_back_messages" ["namespace", "queue"]
        "Messages that readers cannot get until a transaction ends. They are in no lag.";
    STREAM_HELD_BACK_SECONDS = Gauge "ticketrail_stream_held_back_seconds" ["namespace", "queue"]
        "Age of the oldest of them, or 0.";
    STREAM_ABORTED = Counter "ticketrail_stream_aborted_total" ["namespace", "queue"]
        "Records removed because their transaction was aborted.";
    STREAM_COMPACTED = Counter "ticketrail_stream_compacted_total" ["namespace", "queue"]
        "Messages removed by compaction.";
    STREAM_COMPACTION_OVERDUE = Gauge "ticketrail_stream_compaction_overdue_seconds" ["namespace", "queue"]
        "How long messages have waited for a compaction that is due, or 0.";
    GROUP_LAG = Gauge "ticketrail_group_lag_messages" ["namespace", "queue", "group"]
        "Unfinished messages: ready, leased or awaiting a retry.";
    GROUP_LAG_SECONDS = Gauge "ticketrail_group_lag_seconds" ["namespace", "queue", "group"]
        "Age of the oldest unfinished message, or 0.";
    GROUP_RETENTION_USED = Gauge "ticketrail_group_retention_used_ratio" ["namespace", "queue", "group"]
        "Share of retention used by the oldest unfinished message, which is deleted at 1.";
    GROUP_IN_FLIGHT = Gauge "ticketrail_group_in_flight" ["namespace", "queue", "group"]
        "Leased messages.";
    GROUP_DELAYED = Gauge "ticketrail_group_delayed" ["namespace", "queue", "group"]
        "Messages awaiting a retry.";
    GROUP_PARKED = Gauge "ticketrail_group_parked" ["namespace", "queue", "group"]
        "Permanently failed messages, kept until retention deletes them.";
    GROUP_FAILING = Gauge "ticketrail_group_failing" ["namespace", "queue", "group"]
        "Messages still being retried after two or more failures.";
    GROUP_KEYS = Gauge "ticketrail_group_keys" ["namespace", "queue", "group"]
        "Ordering keys with unfinished messages that the group has reached.";
    GROUP_WAITING_FOR_KEY = Gauge "ticketrail_group_waiting_for_key" ["namespace", "queue", "group"]
        "Messages that the group has reached, behind another with the same ordering key.";
    GROUP_HELD_KEYS = Gauge "ticketrail_group_held_keys" ["namespace", "queue", "group"]
        "Ordering keys blocked by a parked message.";
    GROUP_PAUSED = Gauge "ticketrail_group_paused" ["namespace", "queue", "group"]
        "1 while paused.";
    GROUP_WORKERS = Gauge "ticketrail_group_workers" ["namespace", "queue", "group"]
        "The group's workers on this node.";
    GROUP_KAFKA_MEMBERS = Gauge "ticketrail_group_kafka_members" ["namespace", "queue", "group"]
        "Members of a Kafka group that subscribe to the stream, on all nodes. Only Kafka groups have it.";
    GROUP_DELIVERED = Counter "ticketrail_group_delivered_total" ["namespace", "queue", "group"]
        "Deliveries, including redeliveries.";
    GROUP_REDELIVERED = Counter "ticketrail_group_redelivered_total" ["namespace", "queue", "group"]
        "Redeliveries, excluding replays.";
    GROUP_ACKNOWLEDGED = Counter "ticketrail_group_acknowledged_total" ["namespace", "queue", "group"]
        "Messages acknowledged.";
    GROUP_DEAD_LETTERED_OUT = Counter "ticketrail_group_dead_lettered_out_total" ["namespace", "queue", "group"]
        "Messages copied to the dead-letter target.";
    GROUP_DROPPED = Counter "ticketrail_group_dropped_total" ["namespace", "queue", "group"]
        "Messages rejected without a dead-letter target.";
    GROUP_EXPIRED = Counter "ticketrail_group_expired_total" ["namespace", "queue", "group"]
        "Messages skipped because they had expired, or `XDEL` had deleted them.";
    GROUP_CUT = Counter "ticketrail_group_cut_total" ["namespace", "queue", "group"]
        "Unfinished messages deleted by retention or a purge.";
    GROUP_COMPACTED = Counter "ticketrail_group_compacted_total" ["namespace", "queue", "group"]
        "Messages removed by compaction before the group reached them; 0 for Kafka groups.";
    GROUP_REPLAYED = Counter "ticketrail_group_replayed_total" ["namespace", "queue", "group"]
        "Messages replayed by a seek.";
    GROUP_SKIPPED = Counter "ticketrail_group_skipped_total" ["namespace", "queue", "group"]
        "Unfinished messages skipped by a seek, or by Redis's `XGROUP DELCONSUMER`.";
    GROUP_RECENT_LOSSES = Gauge "ticketrail_group_recent_losses" ["namespace", "queue", "group", "how"]
        "Messages `dead_lettered`, `dropped` or `expired` in the last 15 minutes, if any.";
    GROUPS = Gauge "ticketrail_groups" []
        "Consumer groups in the cluster.";
    GROUPS_SHOWN = Gauge "ticketrail_groups_shown" []
        "Groups with their own series.";

    // What clients get from this node.
    CONFIRM_SECONDS = Histogram "ticketrail_confirm_seconds" []
        "Latency of publishes, including transactional ones, from arrival to confirm.";
    SETTLE_SECONDS = Histogram "ticketrail_settle_seconds" []
        "Latency of settlements.";
    COMMAND_SECONDS = Histogram "ticketrail_command_seconds" []
        "Latency of all other commands.";
    CALLS = Counter "ticketrail_calls_total" ["method", "code"]
        "Completed calls. Methods of other protocols than gRPC begin with the protocol, as in `amqp/queue.declare`, `sqs/SendMessage` or `sns/Publish`.";
    CALLS_IN_FLIGHT = Gauge "ticketrail_calls_in_flight" ["method"]
        "Open calls.";
    REFUSALS = Counter "ticketrail_refusals_total" ["reason"]
        "Refused calls and messages.";
    TRANSACTIONS = Counter "ticketrail_transactions_total" ["result"]
        "Transactions `committed`, `duplicate`, `refused` or `failed`, excluding malformed requests and Kafka's transactions.";
    CLIENT_MESSAGES = Counter "ticketrail_client_messages_total" ["protocol", "result"]
        "Messages of this node's clients that were `stored`, `refused` or `delivered`.";
    FULL_QUEUE_REFUSALS = Counter "ticketrail_full_queue_refusals_total" ["namespace", "queue"]
        "Messages refused because their queue was full.";
    QUOTA_REFUSALS = Counter "ticketrail_quota_refusals_total" ["namespace"]
        "Messages refused by a namespace's byte quota.";
    MISSING_QUEUE_DROPS = Counter "ticketrail_missing_queue_drops_total" []
        "AMQP messages that this node confirmed but dropped, because the queue that they named does not exist.";
    CONNECTIONS = Gauge "ticketrail_connections" ["listener"]
        "Open connections.";
    CLIENT_CONNECTIONS = Gauge "ticketrail_client_connections" ["protocol"]
        "Open connections of clients.";
    CONNECTIONS_ACCEPTED = Counter "ticketrail_connections_accepted_total" ["listener"]
        "Accepted connections.";
    CONNECTIONS_REFUSED = Counter "ticketrail_connections_refused_total" ["listener"]
        "Connections refused at the limit.";
    SESSIONS = Gauge "ticketrail_sessions" []
        "Consumer sessions that this node serves.";
    QUEUE_WORKERS = Gauge "ticketrail_queue_workers" ["namespace", "queue", "kind"]
        "Subscriptions (`stream`), and callers of Receive that wait, hold a message or called within 30 s (`receive`).";
    QUEUE_WORKER_SEEN = Gauge "ticketrail_queue_worker_seen_timestamp_seconds" ["namespace", "queue"]
        "When this node last saw a worker, if it remembers one.";
    LONG_POLLS = Gauge "ticketrail_long_polls" []
        "Receive calls waiting for messages.";
    WAITING_COMMANDS = Gauge "ticketrail_waiting_commands" []
        "Commands awaiting their outcome.";
    WAITING_BYTES = Gauge "ticketrail_waiting_bytes" []
        "Size of commands awaiting their outcome.";

    // This node's admission limits. Each limit has its own unit: bytes, entries, streams or calls.
    BOUND_USED = Gauge "ticketrail_bound_used" ["bound"]
        "Usage of each limit; for `disk`, bytes used on the whole file system.";
    BOUND_MAX = Gauge "ticketrail_bound_max" ["bound"]
        "Usage at which each limit is reached.";
    BOUND_REFUSALS = Counter "ticketrail_bound_refusals_total" ["bound"]
        "Requests and connections refused by each limit.";
    SHORT = Gauge "ticketrail_short" ["bound"]
        "1 while this node is short of memory or disk, or behind with applying.";
    PUBLISHES_BLOCKED = Gauge "ticketrail_publishes_blocked" ["bound"]
        "1 while publishes are refused because this node, or one it replicates to, is at this limit.";

    // Single sign-on.
    OIDC_PROVIDER_UP = Gauge "ticketrail_oidc_provider_up" ["provider"]
        "1 if this node's last fetch of the provider's keys succeeded. It exists only with single sign-on.";

    // The archive.
    INDEX_PAGES = Gauge "ticketrail_index_pages" []
        "Pages of streams' indexes, which an archive has moved from the memory to the disk.";
    INDEX_PAGE_READS = Counter "ticketrail_index_page_reads_total" []
        "Pages that this node has read from its disk. Each read holds up its other work.";
    ARCHIVE_FAILING = Gauge "ticketrail_archive_failing" ["work"]
        "1 while this node's last attempt at this work on the archive has failed; for `verify`, has found damage. These metrics exist only with an archive.";
    ARCHIVE_POINT = Gauge "ticketrail_archive_restore_point_timestamp_seconds" []
        "The time of the newest restore point; before the first one, when the archive was enabled. Absent while it is being disabled.";
    ARCHIVE_POINT_INTERVAL = Gauge "ticketrail_archive_restore_point_interval_seconds" []
        "The time from that to the next one.";
    ARCHIVE_BYTES = Gauge "ticketrail_archive_bytes" ["kind"]
        "Bytes in the bucket: `packs`, `restore_points`, and `retired` packs that wait for their deletion.";
    ARCHIVE_WAITING = Gauge "ticketrail_archive_waiting_bytes" []
        "Bytes of messages that are in no pack yet.";
    ARCHIVE_REQUESTS = Counter "ticketrail_archive_requests_total" []
        "This node's requests to the bucket.";
    ARCHIVE_TRANSFERRED = Counter "ticketrail_archive_transferred_bytes_total" ["direction"]
        "Bytes that this node has sent to the bucket (`up`), and read from it (`down`).";

    // Raft.
    LAST_BACKUP = Gauge "ticketrail_last_backup_timestamp_seconds" []
        "When this node last sent a complete backup, if ever.";
    SERVING = Gauge "ticketrail_serving" []
        "1 while this node reaches a leader with a majority, and is not stuck.";
    READY = Gauge "ticketrail_ready" []
        "1 while this node is healthy: serving, at most 3 s behind, and not stopping.";
    UNWELL = Gauge "ticketrail_unwell" ["why"]
        "1 while this node is unhealthy; otherwise absent.";
    WENT_ON_WITHOUT = Gauge "ticketrail_raft_went_on_without" ["peer"]
        "1 for an absent voter that the cluster stopped waiting for after a reboot.";
    IS_LEADER = Gauge "ticketrail_raft_is_leader" []
        "1 on the leader, while a majority answers it.";
    LEADER_ID = Gauge "ticketrail_raft_leader_id" []
        "The known leader, or 0.";
    TERM = Gauge "ticketrail_raft_term" []
        "The Raft term.";
    LEADER_CHANGES = Counter "ticketrail_raft_leader_changes_total" []
        "Changes of leader or term.";
    LAST_LOG_INDEX = Gauge "ticketrail_raft_last_log_index" []
        "Last entry in the log.";
    DURABLE_INDEX = Gauge "ticketrail_raft_durable_index" []
        "Last entry on disk.";
    COMMIT_INDEX = Gauge "ticketrail_raft_commit_index" []
        "Last entry known to be committed.";
    APPLIED_INDEX = Gauge "ticketrail_raft_applied_index" []
        "Last entry applied.";
    SNAPSHOT_INDEX = Gauge "ticketrail_raft_snapshot_index" []
        "Last entry in the newest snapshot.";
    PURGED_INDEX = Gauge "ticketrail_raft_purged_index" []
        "Last entry that Raft no longer needs.";
    LEADER_CONTACT_AGE = Gauge "ticketrail_raft_leader_contact_age_seconds" []
        "On a follower: time since it last heard the leader.";
    QUORUM_ACK_AGE = Gauge "ticketrail_raft_quorum_ack_age_seconds" []
        "On the leader: time since a majority last answered.";
    MEMBERS = Gauge "ticketrail_raft_members" ["voter"]
        "Cluster members.";
    PEER_LAG = Gauge "ticketrail_raft_peer_lag_entries" ["peer"]
        "On the leader: entries not yet on a peer's disk.";
    PEER_OVERDUE = Gauge "ticketrail_raft_peer_overdue_entries" ["peer"]
        "On the leader: entries unacknowledged for over 3 s.";
    PEER_ANSWER_AGE = Gauge "ticketrail_raft_peer_answer_age_seconds" ["peer"]
        "On the leader: time since a peer's last answer, or the election.";
    PEER_SILENCE = Gauge "ticketrail_peer_silence_seconds" ["peer"]
        "Time since a peer was heard; followers report only the leader.";
    ENTRY_COMMANDS = Histogram "ticketrail_entry_commands" []
        "Commands per proposed entry; 0 is a clock tick.";
    ENTRY_BYTES = Histogram "ticketrail_entry_bytes" []
        "Bytes per proposed entry.";
    DIGESTS_AGREED = Counter "ticketrail_digests_agreed_total" []
        "State comparisons in which a majority agreed.";
    DIGESTS_UNDECIDED = Counter "ticketrail_digests_undecided_total" []
        "State comparisons that differed before a majority was known.";
    DIGESTS_DIFFER = Counter "ticketrail_digests_differ_total" []
        "Diverged nodes that this leader told to stop.";
    STATE_REPLACED = Gauge "ticketrail_state_replaced" ["why"]
        "1 if this node replaced its `wrong` or `lost` state with a peer's at startup.";
    CLOCK_ALARM = Gauge "ticketrail_clock_alarm" []
        "On the leader: 1 while no majority of clocks agrees within 5 s.";
    CLOCK_AHEAD = Gauge "ticketrail_clock_ahead_seconds" []
        "This node's clock minus the nodes' median.";

    // The disk.
    LOG_SYNC_SECONDS = Histogram "ticketrail_log_sync_seconds" []
        "Duration of log syncs.";
    LOG_WRITTEN_BYTES = Counter "ticketrail_log_written_bytes_total" []
        "Bytes written to the log, headers and padding included.";
    LOG_READ_BYTES = Counter "ticketrail_log_read_bytes_total" []
        "Message bytes read from disk.";
    LOG_SEGMENTS_BEGUN = Counter "ticketrail_log_segments_begun_total" []
        "Log segments started.";
    LOG_SEGMENTS = Gauge "ticketrail_log_segments" []
        "Log segments.";
    LOG_SEGMENT_BYTES = Gauge "ticketrail_log_segment_bytes" []
        "Bytes of the segment files.";
    LOG_ENTRY_BYTES = Gauge "ticketrail_log_entry_bytes" []
        "Bytes of the entries in the segments.";
    LOG_SPARE_SEGMENTS = Gauge "ticketrail_log_spare_segments" []
        "Segment files kept for reuse.";
    LOG_QUEUED_BYTES = Gauge "ticketrail_log_queued_bytes" []
        "Bytes awaiting a sync.";
    LOG_CACHED_BYTES = Gauge "ticketrail_log_cached_bytes" []
        "Bytes of entries in memory.";
    CHECKPOINT_SECONDS = Histogram "ticketrail_checkpoint_seconds" []
        "Duration of checkpoint writes.";
    CHECKPOINT_INDEX = Gauge "ticketrail_checkpoint_index" []
        "Last entry checkpointed since startup, or 0.";
    CHECKPOINT_AGE = Gauge "ticketrail_checkpoint_age_seconds" []
        "Time since the newest checkpoint; an idle node writes none.";
    SNAPSHOT_SECONDS = Histogram "ticketrail_snapshot_seconds" []
        "Duration of snapshot writes.";
    SNAPSHOTS_SENT = Counter "ticketrail_snapshots_sent_total" []
        "Snapshot transfers to peers started.";
    SNAPSHOT_SENT_BYTES = Counter "ticketrail_snapshot_sent_bytes_total" []
        "Snapshot bytes sent.";
    SNAPSHOTS_INSTALLED = Counter "ticketrail_snapshots_installed_total" []
        "Snapshots installed from peers.";
    SNAPSHOT_RECEIVED_BYTES = Counter "ticketrail_snapshot_received_bytes_total" []
        "Snapshot bytes received.";
    SNAPSHOT_PIECES_RETRIED = Counter "ticketrail_snapshot_pieces_retried_total" []
        "Snapshot pieces requested again.";
    SNAPSHOT_FAILURES = Counter "ticketrail_snapshot_failures_total" []
        "Snapshots that could not be fetched or installed.";
    LOG_FOLDER_BYTES = Gauge "ticketrail_log_folder_bytes" ["use"]
        "Size of the log directory: `log`, `live_bodies`, `dead_bodies` (deleted, not yet compacted) and `spare`.";
    BODIES_BYTES_MAX = Gauge "ticketrail_bodies_bytes_max" []
        "Size of live and dead bodies at which compaction starts.";
    COMPACTIONS = Counter "ticketrail_compactions_total" ["result"]
        "Compactions completed or abandoned; abandoning one loses nothing.";
    COMPACTION_MOVED_BYTES = Counter "ticketrail_compaction_moved_bytes_total" []
        "Bytes rewritten by compaction.";
    COMPACTION_FREED_BYTES = Counter "ticketrail_compaction_freed_bytes_total" []
        "Bytes freed by compaction.";
    DISK_USED = Gauge "ticketrail_disk_used_bytes" ["folder"]
        "Size of each data subdirectory.";
    DISK_NEWEST_AGE = Gauge "ticketrail_disk_newest_file_age_seconds" ["folder"]
        "Time since the last write in each data subdirectory.";
    DISK_FREE = Gauge "ticketrail_disk_free_bytes" []
        "Space available on the data directory's file system.";
    DISK_SIZE = Gauge "ticketrail_disk_size_bytes" []
        "Size of the file system of the data directory.";
    DISK_SHARED = Gauge "ticketrail_disk_shared_bytes" []
        "Preallocated log space shared with a disk snapshot or copy; as much must be free.";
    DISK_RECOVERIES = Counter "ticketrail_disk_recoveries_total" []
        "Times that publishing resumed after a full disk.";
    LINES_LOST = Counter "ticketrail_log_lines_lost_total" []
        "Log lines that could not be written.";

    // Users.
    OPEN = Gauge "ticketrail_open" []
        "1 while anonymous clients have a permission and this node listens beyond loopback.";

    // TLS; only on a node with certificates.
    CERTIFICATE_EXPIRES = Gauge "ticketrail_certificate_expires_timestamp_seconds" ["use"]
        "When the certificate for `clients`, `nodes` or the `ca` expires.";
    CERTIFICATE_LIFETIME = Gauge "ticketrail_certificate_lifetime_seconds" ["use"]
        "Length of the certificate's validity period.";
    CERTIFICATE_RELOAD_FAILING = Gauge "ticketrail_certificate_reload_failing" []
        "1 while changed certificate files are unusable and the old certificates stay in use.";
    TLS_REQUIRED = Gauge "ticketrail_tls_required" ["of"]
        "1 while the node requires TLS of `clients`, or of `nodes`.";
    PLAIN_CONNECTIONS = Gauge "ticketrail_plain_connections" ["of"]
        "Plaintext `clients` that requiring TLS would refuse, and `nodes` reached in plaintext after trying TLS.";
    TLS_HANDSHAKE_FAILURES = Counter "ticketrail_tls_handshake_failures_total" ["of"]
        "Failed handshakes with `clients` or `nodes`.";

    // The process, with the names that all exporters use.
    BUILD_INFO = Gauge "ticketrail_build_info" ["version", "cluster", "node"]
        "Always 1.";
    SHARD_INFO = Gauge "ticketrail_shard_info" ["shard"]
        "Always 1. Absent unless the cluster has several shards.";
    PROCESS_CPU = Counter "process_cpu_seconds_total" []
        "User and system CPU time.";
    PROCESS_MEMORY = Gauge "process_resident_memory_bytes" []
        "Resident memory.";
    PROCESS_START = Gauge "process_start_time_seconds" []
        "When the process started.";
    PROCESS_FDS = Gauge "process_open_fds" []
        "Open files and sockets.";
    PROCESS_FDS_MAX = Gauge "process_max_fds" []
        "Limit of open files and sockets.";
    SCRAPE_SECONDS = Gauge "ticketrail_scrape_seconds" []
        "Duration of this scrape.";
    SCRAPE_HELD_SECONDS = Gauge "ticketrail_scrape_held_seconds" []
        "Longest time that this scrape locked the state.";
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;
    use std::fs;

    const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/metrics.md");
    const BEGIN: &str = "<!-- metrics: begin -->\n";
    const END: &str = "<!-- metrics: end -->";

    fn table() -> String {
        let mut table = String::from("| metric and labels | meaning |\n| --- | --- |\n");
        for metric in ALL {
            let labels = match metric.labels {
                [] => String::new(),
                labels => format!("{{{}}}", labels.join(",")),
            };
            // The suffix `_total` already distinguishes counters from gauges.
            let kind = match metric.kind {
                Kind::Histogram => " (histogram)",
                Kind::Counter | Kind::Gauge => "",
            };
            table += &format!("| `{}{labels}`{kind} | {} |\n", metric.name, metric.help);
        }
        table
    }

    /// `TICKETRAIL_WRITE_DOCS=1 cargo test -p ticketrail-server names` writes the table anew.
    #[test]
    fn the_page_for_operators_tells_of_every_metric() {
        let page = fs::read_to_string(PAGE).unwrap();
        let (before, rest) = page.split_once(BEGIN).unwrap();
        let (found, after) = rest.split_once(END).unwrap();
        if std::env::var_os("TICKETRAIL_WRITE_DOCS").is_some() {
            let new = format!("{before}{BEGIN}{}{END}{after}", table());
            fs::write(PAGE, new).unwrap();
            return;
        }
        assert_eq!(found, table(), "see the comment of this test");
    }

    #[test]
    fn names_follow_the_rules_of_prometheus() {
        let names: BTreeSet<_> = ALL.iter().map(|metric| metric.name).collect();
        assert_eq!(names.len(), ALL.len(), "each name once");
        for Metric {
            name, kind, help, ..
        } in ALL
        {
            let plain = |byte: u8| byte.is_ascii_lowercase() || byte == b'_';
            assert!(name.bytes().all(plain), "{name}");
            assert_eq!(*kind == Kind::Counter, name.ends_with("_total"), "{name}");
            assert!(
                help.ends_with('.') && !help.contains(['|', '\n', '\\']),
                "{name}"
            );
        }
    }
}
