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
        "Messages that can be delivered now, or as soon as their key is free.";
    QUEUE_IN_FLIGHT = Gauge "ticketrail_queue_in_flight" ["namespace", "queue"]
        "Messages that are leased.";
    QUEUE_DELAYED = Gauge "ticketrail_queue_delayed" ["namespace", "queue"]
        "Messages that wait for their delivery time or for a retry.";
    QUEUE_PARKED = Gauge "ticketrail_queue_parked" ["namespace", "queue"]
        "Messages that were given up and stay in their queue, undelivered, until an operator or their dead-letter target takes them.";
    QUEUE_WAITING_DEAD_LETTERS = Gauge "ticketrail_queue_waiting_dead_letters" ["namespace", "queue"]
        "Parked messages that wait for their dead-letter target, which is missing, leads to no queue or is full.";
    QUEUE_BYTES = Gauge "ticketrail_queue_bytes" ["namespace", "queue"]
        "Bytes of the messages in any state.";
    QUEUE_OLDEST_READY_AGE = Gauge "ticketrail_queue_oldest_ready_age_seconds" ["namespace", "queue"]
        "Time since the first ready message was published; 0 if none is ready.";
    QUEUE_CONSUMERS = Gauge "ticketrail_queue_consumers" ["namespace", "queue"]
        "Consumer sessions, including those whose stream broke less than 5 s ago; programs that call Receive have none.";
    QUEUE_FAILING = Gauge "ticketrail_queue_failing" ["namespace", "queue"]
        "Messages that have failed at least twice in this queue, and are not given up.";
    QUEUE_OLDEST_LEASE_AGE = Gauge "ticketrail_queue_oldest_lease_age_seconds" ["namespace", "queue"]
        "Age of the oldest lease at the front of the queue; 0 if no message is leased.";
    QUEUE_PAUSED = Gauge "ticketrail_queue_paused" ["namespace", "queue"]
        "1 while the queue is paused and delivers nothing.";
    QUEUE_PUBLISHED = Counter "ticketrail_queue_published_total" ["namespace", "queue"]
        "Messages stored by publishes.";
    QUEUE_PUBLISHED_BYTES = Counter "ticketrail_queue_published_bytes_total" ["namespace", "queue"]
        "Bytes of the messages stored by publishes.";
    QUEUE_DELIVERED = Counter "ticketrail_queue_delivered_total" ["namespace", "queue"]
        "Deliveries, including repeated ones.";
    QUEUE_REDELIVERED = Counter "ticketrail_queue_redelivered_total" ["namespace", "queue"]
        "Deliveries of messages that had been delivered before.";
    QUEUE_ACKNOWLEDGED = Counter "ticketrail_queue_acknowledged_total" ["namespace", "queue"]
        "Messages acknowledged.";
    QUEUE_LEASES_EXPIRED = Counter "ticketrail_queue_leases_expired_total" ["namespace", "queue"]
        "Leases that expired, or ended with their session.";
    QUEUE_DEAD_LETTERED_IN = Counter "ticketrail_queue_dead_lettered_in_total" ["namespace", "queue"]
        "Dead letters that arrived in this queue; above 0 it is a dead-letter queue.";
    QUEUE_REDRIVEN_IN = Counter "ticketrail_queue_redriven_in_total" ["namespace", "queue"]
        "Dead letters that were redriven to this queue; the command line calls them `moved in`.";
    QUEUE_DEAD_LETTERED_OUT = Counter "ticketrail_queue_dead_lettered_out_total" ["namespace", "queue"]
        "Messages given up and moved to the dead-letter target.";
    QUEUE_EXPIRED = Counter "ticketrail_queue_expired_total" ["namespace", "queue"]
        "Messages that expired and were dropped, since no dead-letter target is set.";
    QUEUE_DROPPED = Counter "ticketrail_queue_dropped_total" ["namespace", "queue"]
        "Messages that were dropped: rejected without a dead-letter target, or over the limit of the queue.";
    QUEUE_PURGED = Counter "ticketrail_queue_purged_total" ["namespace", "queue"]
        "Messages removed by purges.";
    QUEUE_MOVED = Counter "ticketrail_queue_moved_total" ["namespace", "queue"]
        "Messages that an operator or a program redrove from this queue, deleted or cancelled.";
    QUEUE_KEYS = Gauge "ticketrail_queue_keys" ["namespace", "queue"]
        "Keys that have a message in the queue; at 1,000,000 a message with another key is refused.";
    QUEUE_WAITING_FOR_KEY = Gauge "ticketrail_queue_waiting_for_key" ["namespace", "queue"]
        "Ready messages that wait for an earlier message of their key; more workers do not help them.";
    QUEUE_HELD_KEYS = Gauge "ticketrail_queue_held_keys" ["namespace", "queue"]
        "Keys that a parked message holds, until somebody redrives, replaces, moves or deletes it.";
    QUEUE_DEDUPLICATION_IDS = Gauge "ticketrail_queue_deduplication_ids" ["namespace", "queue"]
        "Deduplication ids that the queue remembers.";
    QUEUE_DEDUPLICATED = Counter "ticketrail_queue_deduplicated_total" ["namespace", "queue"]
        "Messages that were not stored, because the queue remembered their deduplication id.";
    QUEUE_RECENT_LOSSES = Gauge "ticketrail_queue_recent_losses" ["namespace", "queue", "how"]
        "Messages that were `dead_lettered`, `dropped` or `expired` in the last 15 minutes; absent if there were none.";
    RECENT_UNROUTABLE = Gauge "ticketrail_recent_unroutable" []
        "Messages that reached no queue in the last 15 minutes.";
    QUEUES = Gauge "ticketrail_queues" []
        "Work queues and streams in the cluster.";
    QUEUES_SHOWN = Gauge "ticketrail_queues_shown" []
        "Queues with series of their own; all others are summed up as queue `tr.other`.";
    MESSAGES = Gauge "ticketrail_messages" ["state"]
        "Messages of all work queues in this state.";
    DEAD_LETTER_JOBS = Gauge "ticketrail_dead_letter_jobs" ["state"]
        "Jobs on dead letters that have not ended: running, waiting for a full queue, or paused.";
    EXCHANGES = Gauge "ticketrail_exchanges" []
        "Exchanges in the cluster, without the default exchange of each namespace.";
    BINDINGS = Gauge "ticketrail_bindings" []
        "Bindings of all exchanges.";
    UNROUTABLE = Counter "ticketrail_unroutable_total" []
        "Accepted messages that reached no queue, including the empty ones with which producers replace refused messages.";
    EXCHANGE_UNROUTABLE = Counter "ticketrail_exchange_unroutable_total" ["namespace", "exchange"]
        "Messages published to this exchange that reached no queue and were dropped; for up to 1,000 exchanges that have any.";
    PRODUCERS = Gauge "ticketrail_producers" []
        "Idempotent producers that the cluster remembers.";
    QUOTA_USED = Gauge "ticketrail_namespace_quota_used" ["namespace", "quota"]
        "How much a namespace uses of its `max_bytes`, `max_queues` or `max_routes`; for the 1,000 fullest limits.";
    QUOTA_MAX = Gauge "ticketrail_namespace_quota_max" ["namespace", "quota"]
        "That limit of its quota; absent if it is not set.";
    DEDUPLICATION_IDS = Gauge "ticketrail_deduplication_ids" []
        "Deduplication ids that the cluster remembers.";
    NAMESPACE_DEDUPLICATION_IDS = Gauge "ticketrail_namespace_deduplication_ids" ["namespace"]
        "Deduplication ids that the queues and streams of a namespace remember; for the 100 namespaces that have the most.";
    DEDUPLICATION_IDS_MAX = Gauge "ticketrail_deduplication_ids_max" ["scope"]
        "Deduplication ids that the `cluster`, or one `namespace`, may remember; a message with a further id is refused.";
    ATTACHED_SESSIONS = Gauge "ticketrail_attached_sessions" []
        "Consumer sessions of the whole cluster.";

    // Streams and their groups; `queue` is the stream.
    STREAM_MESSAGES = Gauge "ticketrail_stream_messages" ["namespace", "queue"]
        "Messages that the stream keeps.";
    STREAM_DELAYED = Gauge "ticketrail_stream_delayed" ["namespace", "queue"]
        "Messages that wait for their delivery time, and have no offset yet.";
    STREAM_BYTES = Gauge "ticketrail_stream_bytes" ["namespace", "queue"]
        "Bytes of the kept and the delayed messages, each counted once.";
    STREAM_OLDEST_AGE = Gauge "ticketrail_stream_oldest_age_seconds" ["namespace", "queue"]
        "Age of the oldest message that the stream keeps; 0 if it keeps none.";
    STREAM_RETENTION_BYTES = Gauge "ticketrail_stream_retention_bytes" ["namespace", "queue"]
        "Bytes at which the stream stops growing: `max_bytes`, or `max_messages` of its mean size if that is less; absent without these limits.";
    STREAM_RETENTION_SECONDS = Gauge "ticketrail_stream_retention_seconds" ["namespace", "queue"]
        "The `max_age` of the stream; absent without that limit.";
    STREAM_GROUPS = Gauge "ticketrail_stream_groups" ["namespace", "queue"]
        "Consumer groups of the stream.";
    STREAM_PUBLISHED = Counter "ticketrail_stream_published_total" ["namespace", "queue"]
        "Messages stored by publishes.";
    STREAM_PUBLISHED_BYTES = Counter "ticketrail_stream_published_bytes_total" ["namespace", "queue"]
        "Bytes of the messages stored by publishes.";
    STREAM_MOVED_IN = Counter "ticketrail_stream_moved_in_total" ["namespace", "queue"]
        "Messages that came from other queues: dead letters, and those that an operator moved.";
    STREAM_CUT = Counter "ticketrail_stream_cut_total" ["namespace", "queue"]
        "Messages removed by retention, whether they were read or not.";
    STREAM_PURGED = Counter "ticketrail_stream_purged_total" ["namespace", "queue"]
        "Messages removed by purges.";
    STREAM_DEDUPLICATION_IDS = Gauge "ticketrail_stream_deduplication_ids" ["namespace", "queue"]
        "Deduplication ids that the stream remembers.";
    STREAM_DEDUPLICATED = Counter "ticketrail_stream_deduplicated_total" ["namespace", "queue"]
        "Messages that were not stored, because the stream remembered their deduplication id.";
    GROUP_LAG = Gauge "ticketrail_group_lag_messages" ["namespace", "queue", "group"]
        "Messages that the group is not done with: ready, leased or waiting for a retry.";
    GROUP_LAG_SECONDS = Gauge "ticketrail_group_lag_seconds" ["namespace", "queue", "group"]
        "Time since the oldest of these messages came to the stream; 0 if there is none.";
    GROUP_RETENTION_USED = Gauge "ticketrail_group_retention_used_ratio" ["namespace", "queue", "group"]
        "Share of the stream's nearest limit that the oldest of these messages has used up; at 1 it is cut.";
    GROUP_IN_FLIGHT = Gauge "ticketrail_group_in_flight" ["namespace", "queue", "group"]
        "Messages that are leased.";
    GROUP_DELAYED = Gauge "ticketrail_group_delayed" ["namespace", "queue", "group"]
        "Messages that wait for a retry.";
    GROUP_PARKED = Gauge "ticketrail_group_parked" ["namespace", "queue", "group"]
        "Messages that were given up and stay in the group until retention cuts them.";
    GROUP_FAILING = Gauge "ticketrail_group_failing" ["namespace", "queue", "group"]
        "Messages that have failed at least twice in this group, and are not given up.";
    GROUP_KEYS = Gauge "ticketrail_group_keys" ["namespace", "queue", "group"]
        "Keys that have a message before the group's position that the group is not done with.";
    GROUP_WAITING_FOR_KEY = Gauge "ticketrail_group_waiting_for_key" ["namespace", "queue", "group"]
        "Messages before the group's position that wait for an earlier message of their key.";
    GROUP_HELD_KEYS = Gauge "ticketrail_group_held_keys" ["namespace", "queue", "group"]
        "Keys that a parked message holds.";
    GROUP_PAUSED = Gauge "ticketrail_group_paused" ["namespace", "queue", "group"]
        "1 while the group is paused and delivers nothing.";
    GROUP_WORKERS = Gauge "ticketrail_group_workers" ["namespace", "queue", "group"]
        "Workers of the group that this node serves, counted as for a queue.";
    GROUP_DELIVERED = Counter "ticketrail_group_delivered_total" ["namespace", "queue", "group"]
        "Deliveries, including repeated ones.";
    GROUP_REDELIVERED = Counter "ticketrail_group_redelivered_total" ["namespace", "queue", "group"]
        "Deliveries of messages that had been delivered before, other than by a replay.";
    GROUP_ACKNOWLEDGED = Counter "ticketrail_group_acknowledged_total" ["namespace", "queue", "group"]
        "Messages acknowledged.";
    GROUP_DEAD_LETTERED_OUT = Counter "ticketrail_group_dead_lettered_out_total" ["namespace", "queue", "group"]
        "Messages given up and copied to the dead-letter target.";
    GROUP_DROPPED = Counter "ticketrail_group_dropped_total" ["namespace", "queue", "group"]
        "Messages that were rejected without a dead-letter target.";
    GROUP_EXPIRED = Counter "ticketrail_group_expired_total" ["namespace", "queue", "group"]
        "Messages that the group passed over because their own time to live had ended.";
    GROUP_CUT = Counter "ticketrail_group_cut_total" ["namespace", "queue", "group"]
        "Messages that retention or a purge removed before the group was done with them.";
    GROUP_REPLAYED = Counter "ticketrail_group_replayed_total" ["namespace", "queue", "group"]
        "Messages that a seek gave to the group again.";
    GROUP_SKIPPED = Counter "ticketrail_group_skipped_total" ["namespace", "queue", "group"]
        "Messages that a seek took from the group before it was done with them.";
    GROUP_RECENT_LOSSES = Gauge "ticketrail_group_recent_losses" ["namespace", "queue", "group", "how"]
        "Messages that were `dead_lettered`, `dropped` or `expired` in the last 15 minutes; absent if there were none.";
    GROUPS = Gauge "ticketrail_groups" []
        "Consumer groups in the cluster.";
    GROUPS_SHOWN = Gauge "ticketrail_groups_shown" []
        "Groups with series of their own; all others are summed up as group `tr.other`.";

    // What clients get from this node.
    CONFIRM_SECONDS = Histogram "ticketrail_confirm_seconds" []
        "Time from the arrival of a publish frame, or of a transaction with messages, at this node to its confirm: on a majority's disks and applied.";
    SETTLE_SECONDS = Histogram "ticketrail_settle_seconds" []
        "Time from the arrival of a settlement at this node to its answer.";
    COMMAND_SECONDS = Histogram "ticketrail_command_seconds" []
        "Time from arrival to answer for all other commands: receives, attaches, declarations.";
    CALLS = Counter "ticketrail_calls_total" ["method", "code"]
        "Calls and streams that ended, by gRPC method and status.";
    CALLS_IN_FLIGHT = Gauge "ticketrail_calls_in_flight" ["method"]
        "Calls and streams that are open.";
    REFUSALS = Counter "ticketrail_refusals_total" ["reason"]
        "Calls, streams and single messages that were refused, by reason.";
    TRANSACTIONS = Counter "ticketrail_transactions_total" ["result"]
        "Transactions that this node answered as `committed`, `duplicate` or `refused`; `failed` counts other errors, except those in the request's fields.";
    FULL_QUEUE_REFUSALS = Counter "ticketrail_full_queue_refusals_total" ["namespace", "queue"]
        "Messages that this node refused because their queue was full.";
    QUOTA_REFUSALS = Counter "ticketrail_quota_refusals_total" ["namespace"]
        "Messages that this node refused because their namespace had reached its quota of bytes.";
    CONNECTIONS = Gauge "ticketrail_connections" ["listener"]
        "Connections that are open.";
    CONNECTIONS_ACCEPTED = Counter "ticketrail_connections_accepted_total" ["listener"]
        "Connections that were accepted.";
    CONNECTIONS_REFUSED = Counter "ticketrail_connections_refused_total" ["listener"]
        "Connections that were closed at once because there were too many.";
    SESSIONS = Gauge "ticketrail_sessions" []
        "Consumer sessions that this node serves.";
    QUEUE_WORKERS = Gauge "ticketrail_queue_workers" ["namespace", "queue", "kind"]
        "Workers that this node serves: open streams (`stream`), and programs that wait in Receive, hold a message or called in the last 30 s (`receive`).";
    QUEUE_WORKER_SEEN = Gauge "ticketrail_queue_worker_seen_timestamp_seconds" ["namespace", "queue"]
        "Time at which this node last had a worker of the queue, in seconds since 1970; the present while it has one, and absent if it remembers none.";
    LONG_POLLS = Gauge "ticketrail_long_polls" []
        "Receives that wait for a message at this node.";
    WAITING_COMMANDS = Gauge "ticketrail_waiting_commands" []
        "Commands that wait at this node for their outcome.";
    WAITING_BYTES = Gauge "ticketrail_waiting_bytes" []
        "Bytes of the commands that wait at this node for their outcome.";

    // This node's admission limits. Each limit has its own unit: bytes, entries, streams or calls.
    BOUND_USED = Gauge "ticketrail_bound_used" ["bound"]
        "Use of each bound of this node, in the unit of its setting; for `disk`, the used bytes of the whole file system.";
    BOUND_MAX = Gauge "ticketrail_bound_max" ["bound"]
        "Value of each bound; for `disk`, the used bytes at which publishes are refused.";
    BOUND_REFUSALS = Counter "ticketrail_bound_refusals_total" ["bound"]
        "Requests, streams and connections that a bound refused; `publish_bytes` is for publishes, `reserved_bytes` for all other requests.";
    SHORT = Gauge "ticketrail_short" ["bound"]
        "1 while this node is short of memory or disk, or behind with applying.";
    PUBLISHES_BLOCKED = Gauge "ticketrail_publishes_blocked" ["bound"]
        "1 while this node refuses all publishes because it, or a node that it replicates to, has reached this bound.";

    // Raft.
    LAST_BACKUP = Gauge "ticketrail_last_backup_timestamp_seconds" []
        "Time at which this node last sent a complete backup, in seconds since 1970; absent if it never did.";
    SERVING = Gauge "ticketrail_serving" []
        "1 while this node knows of a leader that a majority follows, reaches it, and is not stuck.";
    READY = Gauge "ticketrail_ready" []
        "1 while this node is well: it is serving, has what was committed 3 s ago, and is not stopping.";
    UNWELL = Gauge "ticketrail_unwell" ["why"]
        "1 while this node is not well, with the reason in a word; absent while it is well.";
    WENT_ON_WITHOUT = Gauge "ticketrail_raft_went_on_without" ["peer"]
        "1 for a voter that the cluster stopped waiting for after a restart of machines, until it is back or removed.";
    IS_LEADER = Gauge "ticketrail_raft_is_leader" []
        "1 on the leader, while a majority answers it.";
    LEADER_ID = Gauge "ticketrail_raft_leader_id" []
        "The leader as this node knows it; 0 for none.";
    TERM = Gauge "ticketrail_raft_term" []
        "The Raft term.";
    LEADER_CHANGES = Counter "ticketrail_raft_leader_changes_total" []
        "Changes of leader or term that this node has seen.";
    LAST_LOG_INDEX = Gauge "ticketrail_raft_last_log_index" []
        "The last entry of this node's log.";
    DURABLE_INDEX = Gauge "ticketrail_raft_durable_index" []
        "The last entry that is on this node's disk.";
    COMMIT_INDEX = Gauge "ticketrail_raft_commit_index" []
        "The last entry that this node knows to be committed.";
    APPLIED_INDEX = Gauge "ticketrail_raft_applied_index" []
        "The last entry that this node has applied.";
    SNAPSHOT_INDEX = Gauge "ticketrail_raft_snapshot_index" []
        "The last entry that the newest snapshot file covers.";
    PURGED_INDEX = Gauge "ticketrail_raft_purged_index" []
        "The last entry that Raft no longer needs.";
    LEADER_CONTACT_AGE = Gauge "ticketrail_raft_leader_contact_age_seconds" []
        "On a follower: time since it last heard the leader.";
    QUORUM_ACK_AGE = Gauge "ticketrail_raft_quorum_ack_age_seconds" []
        "On the leader: time since a majority last answered.";
    MEMBERS = Gauge "ticketrail_raft_members" ["voter"]
        "Members of the cluster, by whether they vote.";
    PEER_LAG = Gauge "ticketrail_raft_peer_lag_entries" ["peer"]
        "On the leader: entries that a peer does not have on its disk yet.";
    PEER_OVERDUE = Gauge "ticketrail_raft_peer_overdue_entries" ["peer"]
        "On the leader: entries older than 3 s that a peer has not acknowledged.";
    PEER_ANSWER_AGE = Gauge "ticketrail_raft_peer_answer_age_seconds" ["peer"]
        "On the leader: time since a peer last answered, or since the election if it has not answered yet.";
    PEER_SILENCE = Gauge "ticketrail_peer_silence_seconds" ["peer"]
        "Time since this node last heard a peer's process; the leader reports each peer, a follower the leader.";
    ENTRY_COMMANDS = Histogram "ticketrail_entry_commands" []
        "Commands of each entry that this node proposed as the leader; 0 is a tick of the clock.";
    ENTRY_BYTES = Histogram "ticketrail_entry_bytes" []
        "Bytes of each entry that this node proposed as the leader.";
    DIGESTS_AGREED = Counter "ticketrail_digests_agreed_total" []
        "As the leader: compared entries at which a majority had the same state.";
    DIGESTS_UNDECIDED = Counter "ticketrail_digests_undecided_total" []
        "As the leader: compared entries at which the states of nodes differed before a majority was known.";
    DIGESTS_DIFFER = Counter "ticketrail_digests_differ_total" []
        "As the leader: other nodes whose state differed from a majority's; the leader tells each to stop.";
    STATE_REPLACED = Gauge "ticketrail_state_replaced" ["why"]
        "1 if this node copied its state from another node at its start, because its own was `wrong` or `lost`.";
    CLOCK_ALARM = Gauge "ticketrail_clock_alarm" []
        "On the leader: 1 while no majority of the nodes' wall clocks agrees within 5 s.";
    CLOCK_AHEAD = Gauge "ticketrail_clock_ahead_seconds" []
        "Lead of this node's wall clock over the median of the nodes' clocks; below 0 it is behind.";

    // The disk.
    LOG_SYNC_SECONDS = Histogram "ticketrail_log_sync_seconds" []
        "Duration of each sync of the log.";
    LOG_WRITTEN_BYTES = Counter "ticketrail_log_written_bytes_total" []
        "Bytes written to the log, headers and padding included.";
    LOG_READ_BYTES = Counter "ticketrail_log_read_bytes_total" []
        "Bytes read from the disk for messages that were not in memory.";
    LOG_SEGMENTS_BEGUN = Counter "ticketrail_log_segments_begun_total" []
        "Segments of the log that were begun.";
    LOG_SEGMENTS = Gauge "ticketrail_log_segments" []
        "Segments of the log.";
    LOG_SEGMENT_BYTES = Gauge "ticketrail_log_segment_bytes" []
        "Bytes of the segment files.";
    LOG_ENTRY_BYTES = Gauge "ticketrail_log_entry_bytes" []
        "Bytes of the entries in the segments.";
    LOG_SPARE_SEGMENTS = Gauge "ticketrail_log_spare_segments" []
        "Unused segment files that are kept for later.";
    LOG_QUEUED_BYTES = Gauge "ticketrail_log_queued_bytes" []
        "Bytes of entries that wait for their sync.";
    LOG_CACHED_BYTES = Gauge "ticketrail_log_cached_bytes" []
        "Bytes of entries in memory.";
    CHECKPOINT_SECONDS = Histogram "ticketrail_checkpoint_seconds" []
        "Duration of writing each checkpoint.";
    CHECKPOINT_INDEX = Gauge "ticketrail_checkpoint_index" []
        "The last entry that the newest checkpoint of this process covers; 0 before the first.";
    CHECKPOINT_AGE = Gauge "ticketrail_checkpoint_age_seconds" []
        "Time since the newest checkpoint; an idle node writes none.";
    SNAPSHOT_SECONDS = Histogram "ticketrail_snapshot_seconds" []
        "Duration of writing each snapshot file.";
    SNAPSHOTS_SENT = Counter "ticketrail_snapshots_sent_total" []
        "Snapshots that other nodes began to read here.";
    SNAPSHOT_SENT_BYTES = Counter "ticketrail_snapshot_sent_bytes_total" []
        "Bytes of snapshots that other nodes read here.";
    SNAPSHOTS_INSTALLED = Counter "ticketrail_snapshots_installed_total" []
        "Snapshots of other nodes that were installed here.";
    SNAPSHOT_RECEIVED_BYTES = Counter "ticketrail_snapshot_received_bytes_total" []
        "Bytes of snapshots that came from other nodes.";
    SNAPSHOT_PIECES_RETRIED = Counter "ticketrail_snapshot_pieces_retried_total" []
        "Pieces of snapshots that did not arrive and were requested again; the rest of the snapshot was kept.";
    SNAPSHOT_FAILURES = Counter "ticketrail_snapshot_failures_total" []
        "Snapshots of other nodes that could not be fetched or installed; the leader offers the next.";
    LOG_FOLDER_BYTES = Gauge "ticketrail_log_folder_bytes" ["use"]
        "Bytes of the folder `log`, by use: `log` that Raft needs, `live_bodies`, `dead_bodies` not yet compacted, `spare` segments.";
    BODIES_BYTES_MAX = Gauge "ticketrail_bodies_bytes_max" []
        "Bytes that live and dead bodies together may take before compaction removes the dead ones.";
    COMPACTIONS = Counter "ticketrail_compactions_total" ["result"]
        "Compactions of bodies, done or given up; giving one up loses nothing.";
    COMPACTION_MOVED_BYTES = Counter "ticketrail_compaction_moved_bytes_total" []
        "Bytes of live bodies that compaction rewrote.";
    COMPACTION_FREED_BYTES = Counter "ticketrail_compaction_freed_bytes_total" []
        "Bytes of files that compaction freed.";
    DISK_USED = Gauge "ticketrail_disk_used_bytes" ["folder"]
        "Bytes that the files of each folder in the data folder take.";
    DISK_NEWEST_AGE = Gauge "ticketrail_disk_newest_file_age_seconds" ["folder"]
        "Time since the last write in the folder; for `snapshots`, the age of the newest file.";
    DISK_FREE = Gauge "ticketrail_disk_free_bytes" []
        "Bytes that are free for this process on the file system of the data folder.";
    DISK_SIZE = Gauge "ticketrail_disk_size_bytes" []
        "Size of the file system of the data folder.";
    DISK_SHARED = Gauge "ticketrail_disk_shared_bytes" []
        "Bytes that the log has preallocated and shares with a snapshot or a copy; it needs that much free space again.";
    DISK_RECOVERIES = Counter "ticketrail_disk_recoveries_total" []
        "Times that publishing resumed after a full disk.";
    LINES_LOST = Counter "ticketrail_log_lines_lost_total" []
        "Log lines that could not be written to the standard error.";

    // Users.
    OPEN = Gauge "ticketrail_open" []
        "1 while clients without a login have a right, and this node listens for clients on another address than loopback.";

    // TLS; only on a node with certificates.
    CERTIFICATE_EXPIRES = Gauge "ticketrail_certificate_expires_timestamp_seconds" ["use"]
        "Time at which the certificate for `clients`, that for `nodes` or that of the `ca` expires, in seconds since 1970.";
    CERTIFICATE_LIFETIME = Gauge "ticketrail_certificate_lifetime_seconds" ["use"]
        "Time from the begin of the certificate's validity to its end.";
    CERTIFICATE_RELOAD_FAILING = Gauge "ticketrail_certificate_reload_failing" []
        "1 while the node cannot use the certificates that are in its files now, and keeps the old ones.";
    TLS_REQUIRED = Gauge "ticketrail_tls_required" ["of"]
        "1 while the node requires TLS of `clients`, or of `nodes`.";
    PLAIN_CONNECTIONS = Gauge "ticketrail_plain_connections" ["of"]
        "Open connections of `clients` that a required TLS would refuse, and other `nodes` that this node reaches in plain although it tried TLS.";
    TLS_HANDSHAKE_FAILURES = Counter "ticketrail_tls_handshake_failures_total" ["of"]
        "TLS handshakes with `clients`, or with `nodes`, that failed.";

    // The process, with the names that all exporters use.
    BUILD_INFO = Gauge "ticketrail_build_info" ["version", "cluster", "node"]
        "Always 1; the labels name the version, the cluster and the node.";
    PROCESS_CPU = Counter "process_cpu_seconds_total" []
        "CPU time of the process, user and system.";
    PROCESS_MEMORY = Gauge "process_resident_memory_bytes" []
        "Resident memory.";
    PROCESS_START = Gauge "process_start_time_seconds" []
        "Start of the process, in seconds since 1970.";
    PROCESS_FDS = Gauge "process_open_fds" []
        "Open files and sockets.";
    PROCESS_FDS_MAX = Gauge "process_max_fds" []
        "Limit of open files and sockets.";
    SCRAPE_SECONDS = Gauge "ticketrail_scrape_seconds" []
        "Time that this scrape took to gather its numbers.";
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
        let mut table =
            String::from("| metric | kind | labels | meaning |\n| --- | --- | --- | --- |\n");
        for metric in ALL {
            let (name, kind) = (metric.name, metric.kind.as_str());
            let labels = metric.labels.join(", ");
            table += &format!("| `{name}` | {kind} | {labels} | {} |\n", metric.help);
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
