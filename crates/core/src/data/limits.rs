//! Every limit that the state machine enforces, in one place.

/// Longest name of a namespace, queue or producer, in bytes of UTF-8.
pub const NAME_BYTES_MAX: usize = 255;
/// Names with this prefix belong to the broker.
pub const RESERVED_PREFIX: &str = "tr.";
/// The namespace that is always there; an empty namespace in a request means this one.
pub const DEFAULT_NAMESPACE: &str = "default";
/// The reserve above a [`crate::Cap`] is the cap divided by this number.
pub const RESERVE_PART: u64 = 4;
/// How many of those that hold the most of a cap are listed.
pub const HOLDERS_TOLD_MAX: usize = 5;
/// Namespaces in a cluster.
pub const NAMESPACES_MAX: usize = 10_000;
/// Maximum number of queues in a cluster; lower in this crate's tests.
pub const QUEUES_MAX: usize = if cfg!(test) { 200 } else { 1_000_000 };
/// Maximum number of exchanges in a cluster, excluding the default exchanges; lower in this crate's tests.
pub const EXCHANGES_MAX: usize = if cfg!(test) { 50 } else { 100_000 };
/// Bindings in a cluster; lower in this crate's tests.
pub const BINDINGS_MAX: usize = if cfg!(test) { 300 } else { 1_000_000 };
/// Longest key of a label, in bytes.
pub const LABEL_KEY_BYTES_MAX: usize = 255;
/// Labels of one namespace, queue, exchange or binding.
pub const LABELS_MAX: usize = 1_024;
/// Maximum bytes of the keys and texts of one object's labels.
pub const LABELS_BYTES_MAX: usize = 32 << 10;
/// Maximum total bytes of all labels in a cluster; lower in this crate's tests.
pub const ALL_LABELS_BYTES_MAX: usize = if cfg!(test) { 100 << 10 } else { 256 << 20 };
/// Bytes that each label counts against the cluster's limit, besides its key and text.
pub const LABEL_OVERHEAD_BYTES: usize = 16;
/// Maximum number of exchanges that an `ExchangeInUse` rejection names.
pub const IN_USE_TOLD_MAX: usize = 10;
/// Header values that one binding names.
pub const BINDING_HEADERS_MAX: usize = 16;
/// Header values that one lenient binding names.
pub const LENIENT_BINDING_HEADERS_MAX: usize = 128;
/// Longest key or pattern of a binding, and longest routing key of a message, in bytes.
pub const ROUTING_KEY_BYTES_MAX: usize = 255;
/// Maximum hops (exchanges and queues) of the messages of one `Publish`, counting repeated visits and the work of filters. That many take some 100 ms.
pub const ROUTE_HOPS_MAX: usize = if cfg!(test) { 500 } else { 200_000 };
/// Bytes of a filter's text.
pub const FILTER_TEXT_BYTES_MAX: usize = 64 << 10;
/// Nodes of a filter's tree.
pub const FILTER_NODES_MAX: usize = 10_000;
/// Levels of a filter's tree. A node decodes no more than 100 nested messages.
pub const FILTER_DEPTH_MAX: usize = 64;
/// Different fields that one filter reads.
pub const FILTER_FIELDS_MAX: usize = 150;
/// Bytes of a field's name or path.
pub const FILTER_FIELD_BYTES_MAX: usize = 512;
/// Levels of arrays and objects in a body that a filter reads.
pub const JSON_DEPTH_MAX: usize = 128;
/// Maximum number of hops, and of queues, that an explained route lists.
pub const ROUTE_HOPS_TOLD_MAX: usize = 1_000;
/// Highest priority of a message.
pub const PRIORITY_MAX: u8 = 31;
/// The priority of an element that was pushed at the exit of its list.
pub const PRIORITY_PUT_BACK: u8 = PRIORITY_MAX + 1;
/// Default priority of a message.
pub const PRIORITY_DEFAULT: u8 = 4;
/// Consumers attached in a cluster.
pub const SESSIONS_MAX: usize = 100_000;
/// Named consumers in a cluster, from version 5 on; lower in this crate's tests.
pub const CONSUMER_NAMES_MAX: usize = if cfg!(test) { 16 } else { 100_000 };
/// Node ids that a cluster remembers, those of removed nodes included.
pub const NODES_MAX: usize = 10_000;
/// Maximum number of users in a cluster, excluding `anonymous`; lower in this crate's tests.
pub const USERS_MAX: usize = if cfg!(test) { 20 } else { 10_000 };
/// Longest name of a user, in bytes.
pub const USER_NAME_BYTES_MAX: usize = 128;
/// Longest description of a user, in bytes.
pub const DESCRIPTION_BYTES_MAX: usize = 1_024;
/// Permissions of one user.
pub const PERMISSIONS_MAX: usize = 100;
/// Longest pattern of a permission, in bytes: a name and a `*`.
pub const PATTERN_BYTES_MAX: usize = NAME_BYTES_MAX + 1;
/// Secrets of one user.
pub const SECRETS_MAX: usize = 32;
/// Longest verifier of a secret, in bytes.
pub const VERIFIER_BYTES_MAX: usize = 1_024;
/// Longest name of a client's certificate, in bytes.
pub const CERTIFICATE_NAME_BYTES_MAX: usize = 255;
/// Longest validity period of a secret that expires, 100 years in ms.
pub const SECRET_MS_MAX: u64 = 100 * DELAY_MS_MAX;
/// Maximum number of rows kept in the audit log, about 400 bytes each; lower in this crate's tests.
pub const AUDIT_ROWS_MAX: usize = if cfg!(test) { 30 } else { 100_000 };
/// How many bytes of an act's detail are kept.
pub const AUDIT_DETAIL_BYTES_MAX: usize = 512;
/// Maximum number of producers in a cluster, excluding long-idle named ones. At the limit, new producers are refused; none is evicted.
pub const PRODUCERS_MAX: usize = 100_000;
/// Maximum number of named producers in a cluster, including long-idle ones; about 400 bytes each.
pub const PRODUCER_NAMES_MAX: usize = if cfg!(test) { 20 } else { 1_000_000 };
/// A long-idle named producer keeps the digests of only this many of its first messages, and this many of its last.
pub const PRODUCER_LANDMARKS: usize = 4;
/// Messages of one `Publish`.
pub const PUBLISH_MESSAGES_MAX: usize = 1_000;
/// Settled ranges of one `Settle`.
pub const SETTLE_RANGES_MAX: usize = 10_000;
/// Maximum number of nack and reject results (fates) in the answer to one `Settle`. The rest are omitted.
pub const SETTLE_FATES_MAX: usize = 1_000;
/// Messages of one `Receive`.
pub const RECEIVE_MESSAGES_MAX: u32 = 1_000;
/// Maximum estimated bytes of one `Receive`, unless its first message alone is larger. Not every client accepts a response above
/// 4 MiB, so further messages would be leased but not delivered.
pub const RECEIVE_BYTES_MAX: u64 = 4 << 20;
/// Overhead that each message counts against the byte limit of a `Receive`.
pub const RECEIVE_MESSAGE_BYTES: u64 = 256;
/// Most unsettled deliveries that one consumer may hold.
pub const PREFETCH_MAX: u32 = 65_536;
/// Maximum number of offsets that one `Fetch` names.
pub const FETCH_OFFSETS_MAX: usize = 256;
/// How far a consumer's priority may be from 0, up or down.
pub const CONSUMER_PRIORITY_MAX: i32 = 1_000;
/// Longest lease, 12 h in ms.
pub const LEASE_MS_MAX: u64 = 12 * 3_600_000;
/// Default lease of a queue, 30 s in ms.
pub const LEASE_MS_DEFAULT: u64 = 30_000;
/// How many neighbouring offsets of a queue share one jitter, so that messages that fail together come back in few spans.
pub const JITTER_OFFSETS: u64 = 256;
/// Longest delay of a nack or a message, 1 year in ms.
pub const DELAY_MS_MAX: u64 = 366 * 86_400_000;
/// Longest time to live, 1 year in ms.
pub const TTL_MS_MAX: u64 = DELAY_MS_MAX;
/// Longest time to live of a single message from version 4 on, and longest time in the settings under `rabbitmq_rules`: 100 years in ms.
pub const LONG_TTL_MS_MAX: u64 = 100 * DELAY_MS_MAX;
/// Under `rabbitmq_rules`, how many parked messages a queue may have and still evict, however low its limit; lower in this crate's tests.
pub const PARKED_WHILE_EVICTING_MAX: u64 = if cfg!(test) { 20 } else { 100_000 };
/// The bound on the total size of those parked messages (64 MiB).
pub const PARKED_BYTES_WHILE_EVICTING_MAX: u64 = 64 * 1024 * 1024;
/// Maximum number of leased and delayed messages whose sizes one `UpdateQueue` adds up; lower in this crate's tests.
pub const WEIGHED_PER_COMMAND_MAX: u64 = if cfg!(test) { 100 } else { 100_000 };
/// Maximum number of messages that expire in one entry; the rest wait for the next entry. Lower in this crate's tests.
pub const EXPIRED_PER_ENTRY_MAX: usize = if cfg!(test) { 20 } else { 1_000 };
/// Maximum number of messages that queues over their limits give up in one entry; lower in this crate's tests.
pub const SHED_PER_ENTRY_MAX: usize = if cfg!(test) { 50 } else { 50_000 };
/// From version 3 on, overfull queues may evict this many messages per entry, plus one for each message copy that the entry publishes.
pub const SHED_BEYOND_PUBLISHED_MAX: usize = if cfg!(test) { 50 } else { 2_000 };
/// From version 3 on, how many messages beyond [`EXPIRED_PER_ENTRY_MAX`] may expire in an entry, in queues below their share.
pub const EXPIRED_BESIDES_MAX: usize = 4 * EXPIRED_PER_ENTRY_MAX;
/// Once an entry has used up its regular expiry budget, only queues with fewer expiries than this in the entry may expire more.
pub const EXPIRED_SHARE: usize = EXPIRED_PER_ENTRY_MAX / 10;
/// Messages that one queue hands to its consumers in one entry, at most, from version 3 on.
pub const HANDED_OUT_PER_ENTRY_MAX: u32 = 10_000;
/// Maximum number of bindings, in-flight messages, consumers or producers that one delete command removes, from version 3 on. It also limits
/// how many messages an ending session returns to its queue at a time.
pub const DELETED_PER_COMMAND_MAX: usize = 5_000;
/// Highest rate of a queue, a million messages a second.
pub const RATE_MAX: u64 = 1_000_000_000;
/// For how many ms a queue may save up unused deliveries, to grant them in a burst; one message at least.
pub const RATE_BURST_MS: u64 = 100;
/// Jobs that a cluster remembers; beyond it the oldest ones that have ended are forgotten.
pub const JOBS_MAX: usize = if cfg!(test) { 5 } else { 1_000 };
/// Maximum number of messages moved by one job step, one forwarding of dead letters to an exchange, or one `RemoveMessages`.
pub const MOVED_PER_COMMAND_MAX: usize = 1_000;
/// Longest filter of a job, in bytes.
pub const JOB_FILTER_BYTES_MAX: usize = 64 * 1_024;
/// Delayed messages that one command cancels, at most.
pub const CANCELLED_PER_COMMAND_MAX: usize = 1_000;
/// Maximum number of queues with delayed messages that are searched by a cancellation that names no queue.
pub const CANCEL_QUEUES_MAX: usize = 1_000;
/// Maximum number of messages in a cancellation that names no queue: searching all those queues for each takes some 100 ms.
pub const CANCELLED_ANYWHERE_MAX: usize = 20;
/// Leases that one command of an operator ends, at most.
pub const LEASES_ENDED_MAX: usize = 1_000;
/// Default number of deliveries before a message is given up, in a queue with a dead-letter target.
pub const MAX_DELIVERIES_DEFAULT: u32 = 10;
/// Unanswered deliveries after which a message is granted alone, in a queue without a limit of deliveries.
pub const SHARED_DELIVERIES_DEFAULT: u32 = 4;
/// A renewal gets a slack of the lease duration divided by this number, so that most settlements need not renew again.
pub const RENEWAL_PART: u64 = 16;
/// Maximum number of waiting consumers that are checked in the search for one with no unsettled messages.
pub const IDLE_SOUGHT_MAX: usize = 64;
/// Longest time for which a queue withholds messages from a consumer to reserve it for a message that must be delivered alone; in ms of
/// lease time.
pub const KEPT_FREE_MS_MAX: u64 = 5_000;
/// After the reservation of a consumer times out, how long the queue waits before it reserves one again; in ms of lease time.
pub const KEPT_FREE_PAUSE_MS: u64 = 60_000;
/// How long a session whose connection broke may come back, in ms of lease time.
pub const SESSION_GRACE_MS: u64 = 5_000;
/// How long a settled message answers `already_settled`, in ms of lease time.
pub const SETTLED_MEMORY_MS: u64 = 300_000;
/// The width of the buckets in which settled messages are remembered, in ms.
pub const SETTLED_BUCKET_MS: u64 = 10_000;
/// How long a receive attempt is remembered, in ms of lease time.
pub const ATTEMPT_MEMORY_MS: u64 = 300_000;
/// Receive attempts remembered per queue; beyond it the oldest are forgotten.
pub const ATTEMPTS_MAX: usize = 10_000;
/// How long a publish is known by the id of its request, in ms of wall time; the period restarts after an outage.
pub const REQUEST_MEMORY_MS: u64 = 300_000;
/// While request ids are remembered, the leader writes an entry at least this often, in ms.
pub const REQUEST_TICK_MS: u64 = 20_000;
/// A longer step of wall time between two entries counts as an outage, in ms.
pub const OUTAGE_MS: u64 = 30_000;
const _: () = assert!(REQUEST_TICK_MS < OUTAGE_MS && OUTAGE_MS < REQUEST_MEMORY_MS);
/// Maximum number of publish requests that a cluster remembers, about 110 bytes each. Enough for 13,000 requests a second.
pub const REQUESTS_MAX: usize = if cfg!(test) { 600 } else { 4_000_000 };
/// Remembered requests in one row of the state.
pub const REQUEST_CHUNK: u64 = 256;
/// Settlements of one `Transact`.
pub const TRANSACTION_SETTLEMENTS_MAX: usize = 1_000;
/// How long a transaction is known by the id of its request, in ms of lease time.
pub const TRANSACTION_MEMORY_MS: u64 = 300_000;
/// Maximum number of transactions that a cluster remembers, separately from publish requests; some 130 bytes each.
pub const TRANSACTIONS_MAX: usize = REQUESTS_MAX;
/// Longest key of a message, in bytes. The state machine sees only its hash.
pub const KEY_BYTES_MAX: usize = 128;
/// Maximum number of distinct keys in a work queue; messages with further keys are refused. Lower in this crate's tests.
pub const KEYS_MAX: u64 = if cfg!(test) { 100 } else { 1_000_000 };
/// Most messages of one key that a consumer may have at a time.
pub const KEY_PREFETCH_MAX: u32 = 1_000;
/// Maximum number of a queue's messages that are leased behind an earlier message of the same key. Bounded because one settlement may
/// revoke all of these leases. Lower in this crate's tests.
pub const LEASED_FOLLOWERS_MAX: u64 = if cfg!(test) { 700 } else { 10_000 };
/// Longest deduplication id, in bytes. The state machine sees only its hash.
pub const DEDUPLICATION_ID_BYTES_MAX: usize = 128;
/// Shortest time for which a queue remembers a deduplication id, in ms of lease time.
pub const DEDUPLICATION_WINDOW_MS_MIN: u64 = 20_000;
/// Longest deduplication window, 7 days in ms.
pub const DEDUPLICATION_WINDOW_MS_MAX: u64 = 7 * 86_400_000;
/// Default deduplication window, 5 min in ms.
pub const DEDUPLICATION_WINDOW_MS_DEFAULT: u64 = 300_000;
/// Maximum number of deduplication ids that a cluster remembers, about 70 bytes each. Enough for 13,000 a second with the default window.
/// Lower in this crate's tests.
pub const DEDUPLICATION_IDS_MAX: u64 = if cfg!(test) { 600 } else { 4_000_000 };
/// Deduplication ids that one namespace remembers, unless its quota says otherwise.
pub const NAMESPACE_DEDUPLICATION_IDS_MAX: u64 = DEDUPLICATION_IDS_MAX / 2;
/// Maximum number of expired deduplication ids that one entry forgets; lower in this crate's tests.
pub const FORGOTTEN_IDS_PER_ENTRY_MAX: usize = if cfg!(test) { 100 } else { 10_000 };
/// The deadline for forgetting deduplication ids is rounded up to a multiple of this many ms of lease time, so a quiet cluster ticks rarely.
pub const DEDUPLICATION_TICK_MS: u64 = 1_000;
/// Maximum number of deduplication ids in one row of the state.
pub const DEDUPLICATION_CHUNK: u64 = 128;
/// The name prefix of exclusive queues that have no other name.
pub const EXCLUSIVE_PREFIX: &str = "tr.exclusive.";
/// Shortest idle expiry of a queue, in ms of lease time.
pub const IDLE_EXPIRY_MS_MIN: u64 = 1_000;
/// Longest idle expiry of a queue, 1 year in ms.
pub const IDLE_EXPIRY_MS_MAX: u64 = DELAY_MS_MAX;
/// How long an abandoned queue waits for its dead letters to leave, in ms of lease time.
pub const ABANDONED_WAIT_MS_MAX: u64 = 5_000;
/// How long a letter must have been parked for its departure to renew that wait, in ms of wall time. A steady flow of new letters
/// must not keep an abandoned queue for ever.
pub const BACKLOG_AGE_MS_MIN: u64 = 1_000;
/// How often an abandoned queue checks whether its dead letters have left, in ms of lease time.
pub const ABANDONED_CHECK_MS: u64 = 100;
/// Longest receive attempt id, in bytes.
pub const ATTEMPT_ID_BYTES_MAX: usize = 128;
/// How long an idle producer is remembered, 7 days in ms of wall time.
pub const PRODUCER_IDLE_MS: u64 = 7 * 86_400_000;
/// Maximum number of (sequence, digest, id) records kept per producer.
pub const PRODUCER_WINDOW_MAX: usize = 1_024;
/// Minimum number of records kept per producer, however many producers there are.
pub const PRODUCER_WINDOW_MIN: usize = 16;
/// Total number of message records kept for all producers. Each gets an equal share, within `PRODUCER_WINDOW_MIN..=PRODUCER_WINDOW_MAX`.
pub const PRODUCER_WINDOWS_TOTAL: usize = 4 * 1_024 * 1_024;
/// How many of a producer's message records share one state row. Small, so that a busy producer causes little rewriting.
pub const PRODUCER_CHUNK: u64 = 64;
/// A producer's last use is kept in steps of this many ms of wall time, rounded down; it is forgotten
/// [`PRODUCER_IDLE_MS`] after the end of that step.
pub const PRODUCER_USE_STEP_MS: u64 = 3_600_000;
/// How many requests to open a named producer are remembered, to recognise retries. A retry of an older request counts as new.
pub const PRODUCER_OPENERS_MAX: usize = 16;
/// Message ids that a cluster restored from a backup skips: the original cluster may run on for a while, and clients that
/// remember ids must not mistake new messages for its messages (half a year at 60,000 a second).
pub const MESSAGE_ID_GAP: u64 = 1 << 40;
/// The most that one entry advances lease time, in ms. This keeps a leader that was paused from expiring leases
/// whose settlements are still queued.
pub const LEASE_STEP_MS_MAX: u64 = 1_000;
/// The timer budget of one entry; remaining timers wait for the next. Each affected message costs 1, as does a session without messages.
/// Moving parked dead letters also counts, and so does removing the messages of an automatically deleted queue.
pub const EXPIRIES_PER_ENTRY_MAX: usize = 1_000;
/// Maximum number of spans (neighbours in one state and, if ready, of one priority) that one `PurgeQueue` removes: some milliseconds.
pub const PURGE_SPANS_MAX: usize = 1_000;
/// Maximum number of messages that one `PurgeQueue` removes: each may come from a different publish.
pub const PURGE_MESSAGES_MAX: u64 = 10_000;
/// The maximum number of messages that one command takes, claims or names by their places.
pub const PLACES_PER_COMMAND_MAX: usize = 10_000;
/// The maximum number of queues that one `Pop` looks at.
pub const POP_QUEUES_MAX: usize = 1_000;
/// The maximum number of elements that one `TrimList` removes.
pub const TRIMMED_PER_COMMAND_MAX: u64 = 100_000;
/// The maximum number of elements that the members of a `Together` remove by `TrimList`.
pub const TRIMMED_TOGETHER_MAX: u64 = 1_000_000;
/// How long an empty list is kept, so that one which workers keep empty is not made anew for each message.
pub const EMPTY_LIST_MS: u64 = 60_000;
/// How many consumer groups of a stream are woken in one batch. Their grants are charged to the entry's budget before the next batch.
pub const WOKEN_TOGETHER_MAX: u64 = 16;
/// One entry's budget for waking consumer groups: each woken group and each grant by a group costs 1. Other groups wait for the next entry.
pub const WOKEN_PER_ENTRY_MAX: u64 = if cfg!(test) { 100 } else { 10_000 };
/// Maximum steps that one entry spends applying retention, seeks and expiries to consumer groups: see [`crate::command::CreateGroup`].
pub const SWEPT_PER_ENTRY_MAX: u64 = if cfg!(test) { 300 } else { 10_000 };
/// Shortest time for which a stream keeps its messages, in ms.
pub const AGE_MS_MIN: u64 = 1_000;
/// Longest retention time of a stream, 100 years in ms.
pub const AGE_MS_MAX: u64 = 100 * DELAY_MS_MAX;
/// The deadline for age-based retention is rounded to a multiple of this many ms of wall time, so that an idle cluster writes few ticks.
pub const AGE_TICK_MS: u64 = 250;
/// Maximum number of streams trimmed by age at the start of an entry, most overdue first; lower in this crate's tests.
/// Other streams wait for the next entry, unless one of their groups is about to deliver.
pub const AGED_STREAMS_PER_ENTRY_MAX: usize = if cfg!(test) { 3 } else { 1_000 };
/// Maximum number of messages, across all streams, that one entry frees after retention removed them; lower in this crate's tests.
pub const FREED_MESSAGES_MAX: u64 = if cfg!(test) { 2_000 } else { 100_000 };
/// Maximum number of runs that one entry frees; a publish makes at least one. More than an entry can publish, so freeing keeps up.
pub const FREED_RUNS_MAX: usize = if cfg!(test) { 100 } else { 10_000 };
/// Declarations that a queue remembers after its settings were changed: the first one, and the latest ones.
pub const DECLARATIONS_MAX: usize = 8;
/// Messages that one consumer is handed in its turn, before the next one's turn.
pub const ROUND_ROBIN_QUANTUM: u32 = 16;
/// From this many grantable messages on, a queue delivers without waiting for the further calls of the entry.
pub const GATHERED_MESSAGES_MAX: u64 = 256;
/// Deaths that a dead letter's history keeps; one record per queue and reason.
pub const DEATHS_MAX: usize = 32;
/// How many bytes of a failure's reason are kept.
pub const REASON_BYTES_MAX: usize = 256;
/// Maximum total bytes of the distinct failure reasons in a cluster; lower in this crate's tests.
pub const ALL_REASONS_BYTES_MAX: usize = if cfg!(test) { 4 << 10 } else { 64 << 20 };
/// Bytes that each reason counts against the cluster's limit, besides its text.
pub const REASON_OVERHEAD_BYTES: usize = 128;
/// The highest id of a reason: a row has 20 bits for it.
pub const REASON_ID_MAX: u32 = (1 << 20) - 1;
/// A message is failing once this many of its deliveries in one queue have failed.
pub const FAILING_DELIVERIES_MIN: u32 = 2;
/// Shortest time for which a queue keeps results, in ms.
pub const KEEP_RESULTS_MS_MIN: u64 = 1_000;
/// Largest stored result or traceback, in bytes: 1 MiB, and its content type.
pub const OUTPUT_BYTES_MAX: u32 = (1 << 20) + 512;
/// The progress of finished work, in millionths.
pub const PROGRESS_WHOLE: u32 = 1_000_000;
/// Longest progress note, in bytes.
pub const NOTE_BYTES_MAX: usize = 4 << 10;
/// Maximum total bytes of the progress notes in a cluster; lower in this crate's tests.
pub const ALL_NOTES_BYTES_MAX: usize = if cfg!(test) { 10 << 10 } else { 256 << 20 };
/// How many users a status record remembers beside the first publisher of its message.
pub const OTHER_PUBLISHERS_MAX: usize = 64;
/// The status records of this many neighbouring offsets are one row.
pub const STATUS_CHUNK: u64 = 64;
/// Maximum number of status records that one entry forgets; lower in this crate's tests.
pub const FORGOTTEN_STATUSES_PER_ENTRY_MAX: usize = if cfg!(test) { 100 } else { 10_000 };
/// The deadline for forgetting status records is rounded up to a multiple of this many ms of wall time, so a quiet cluster ticks rarely.
pub const STATUS_TICK_MS: u64 = 1_000;
/// Maximum number of schedules in a cluster; lower in this crate's tests.
pub const SCHEDULES_MAX: usize = if cfg!(test) { 20 } else { 1_000_000 };
/// Shortest interval of a schedule, in ms.
pub const INTERVAL_MS_MIN: u64 = 1_000;
/// Largest message of a schedule, in bytes.
pub const SCHEDULE_MESSAGE_BYTES_MAX: usize = 64 << 10;
/// Maximum total bytes of the messages of all schedules; lower in this crate's tests.
pub const ALL_SCHEDULE_BYTES_MAX: usize = if cfg!(test) { 100 << 10 } else { 256 << 20 };
/// Records in the history of a schedule.
pub const SCHEDULE_HISTORY_MAX: usize = 10;
/// How many copies of a schedule's last message are watched for `skip_overlapping`.
pub const SCHEDULE_COPIES_MAX: usize = 100;
/// Policies of one namespace; lower in this crate's tests.
pub const POLICIES_MAX: usize = if cfg!(test) { 20 } else { 1_000 };
/// Largest [size](crate::Pattern::size) of a policy's pattern.
pub const POLICY_PATTERN_BYTES_MAX: usize = 4 << 10;
/// How deep the groups of a policy's pattern may be nested.
pub const POLICY_PATTERN_DEPTH_MAX: usize = 32;
/// Largest size of the patterns of one namespace together. It bounds the time to find the policy of a queue.
pub const POLICY_PATTERNS_BYTES_MAX: usize = 32 << 10;
/// Labels of one policy.
pub const POLICY_LABELS_MAX: usize = 32;
/// Maximum bytes of the keys and texts of a policy's labels.
pub const POLICY_LABELS_BYTES_MAX: usize = 1 << 10;
/// The effort after which one step of applying policies to existing queues ends; lower in this crate's tests.
pub const POLICY_STEP_EFFORT_MAX: u64 = if cfg!(test) { 100 } else { 10_000 };
/// Maximum number of partitions of a stream.
pub const PARTITIONS_MAX: u32 = 10_000;
/// Live bodies are counted in buckets of this many log indexes.
pub const BODY_BUCKET_INDEXES: u64 = 64;
/// Maximum number of rows that a checkpoint or a listing processes each time it locks the state.
pub const ROWS_PER_HOLD: usize = 5_000;
/// A `Row::Runs` counts as one extra row against `ROWS_PER_HOLD` for every this many series that it contains.
pub const SERIES_PER_HELD_ROW: usize = 16;
/// Maximum [`crate::State::effort`] of the commands that a leader puts into one entry. A single command may exceed it.
pub const ENTRY_EFFORT_MAX: u64 = 5_000;
/// Messages that a node settles by one command.
pub const SETTLED_PER_COMMAND_MAX: u32 = 5_000;
/// Messages that may move between queues during one survey of live bodies.
pub const SURVEY_MOVES_MAX: usize = 1 << 20;
/// Spans of messages (ready, delayed, returned, settled) that begin in one chunk of this many offsets are one row.
pub const SPAN_CHUNK: u64 = 256;
/// The approximate size of a chunk of packed runs, in bytes: finding a message unpacks half of one.
pub const RUN_CHUNK_BYTES: usize = 256;
/// Records in one batch.
pub const BATCH_RECORDS_MAX: u32 = 250_000;
/// Pieces of a partition in one row.
pub const PIECE_CHUNK: usize = 128;
/// The size of a page of a stream's index, in keys or pieces. A page of runs takes about as many bytes.
pub const PAGE_ITEMS: usize = 4_096;
/// A chunk of runs counts as this many of those items.
pub const RUN_CHUNK_ITEMS: usize = 32;
/// The bodies of a page's messages are counted in ranges of at most this many log indexes.
pub const PAGED_BODIES_INDEXES: u64 = 64 * BODY_BUCKET_INDEXES;
/// How many pages a query reads for a partition's runs, or for a group's positions.
pub const PAGES_PER_HOLD: usize = 8;
/// How many messages ahead of a group the leader loads keys.
pub const KEYS_AHEAD: u64 = 8_192;
/// How many bytes of messages ahead of a group it does so at most.
pub const KEYS_AHEAD_BYTES: u128 = 16 << 20;
/// How many keys the leader loads or unloads by one command.
pub const KEY_BLOCK: u64 = 4_096;
/// The batches that a partition remembers of each idempotent producer. Kafka's clients have no more in flight.
pub const SEQUENCE_BATCHES: usize = 5;
/// How long a partition remembers an idle producer, in wall time.
pub const SEQUENCE_MEMORY_MS: u64 = 7 * 24 * 3_600_000;
/// The precision of such a producer's last use.
pub const SEQUENCE_USE_STEP_MS: u64 = 1_000;
/// The producers that all partitions remember together.
pub const SEQUENCES_MAX: usize = 1_000_000;
/// Members of all groups, and also groups that have or had members.
pub const ALL_MEMBERS_MAX: usize = 100_000;
/// Members of one group.
pub const GROUP_MEMBERS_MAX: usize = 5_000;
/// Protocols that one member offers.
pub const MEMBER_PROTOCOLS_MAX: usize = 16;
/// The size of one member's profile.
pub const MEMBER_BYTES_MAX: usize = 1 << 20;
/// The size of all members' profiles and assignments stays below this.
pub const ALL_MEMBERS_BYTES_MAX: usize = 256 << 20;
/// What each name in a member's profile counts beside its bytes.
pub const NAME_OVERHEAD_BYTES: usize = 32;
/// The members that the timers of groups may look at in one entry.
pub const MEMBERS_VISITED_PER_ENTRY_MAX: usize = 10_000;
/// The shortest time that a rebalance waits for a member.
pub const REBALANCE_TIMEOUT_MS_MIN: u32 = 1_000;
/// How long a group without members is remembered, apart from its positions.
pub const EMPTY_MEMBERSHIP_MS: u64 = 600_000;
/// The text that a client keeps with a position.
pub const POSITION_METADATA_BYTES_MAX: usize = 4_096;
/// What each position counts beside its text.
pub const POSITION_OVERHEAD_BYTES: usize = 96;
/// Before version 5, the size of all positions stays below this.
pub const ALL_POSITIONS_BYTES_MAX: usize = 256 << 20;
/// From version 5 on, a position's text counts so many times: a node also has it in the checkpoint that it writes and caches.
pub const POSITION_METADATA_COPIES: usize = 3;
/// From version 5 on, the cap on the size of all positions; lower in this crate's tests.
pub const POSITIONS_COST_MAX: usize = if cfg!(test) { 64 << 10 } else { 256 << 20 };
/// Ranges in one `RemoveRecords`.
pub const REMOVED_RANGES_MAX: usize = 2_000;
/// Offsets in one `RemoveRecords`.
pub const REMOVED_RECORDS_MAX: u32 = 50_000;
/// How long a compacted stream keeps a tombstone unless it says otherwise (1 day).
pub const TOMBSTONE_RETENTION_MS_DEFAULT: u64 = 24 * 3_600_000;
/// How long compaction leaves new messages alone (10 minutes).
pub const COMPACTION_HEAD_MS: u64 = 600_000;
/// How many bytes of them it leaves alone for that long (64 MiB).
pub const COMPACTION_HEAD_BYTES: u64 = 64 << 20;
/// How long it leaves the others alone.
pub const COMPACTION_HEAD_MS_MIN: u64 = 2_000;
/// The transactional ids that the cluster remembers; lower in this crate's tests.
pub const TRANSACTIONAL_IDS_MAX: usize = if cfg!(test) { 100 } else { 100_000 };
/// The name of a transactional id.
pub const TRANSACTIONAL_ID_BYTES_MAX: usize = 1_024;
/// The longest time for which a transaction may stay open (12 h).
pub const TRANSACTION_TIMEOUT_MS_MAX: u64 = 12 * 3_600_000;
/// The highest epoch of a transactional producer. Kafka's protocol has 15 bits for it.
pub const PRODUCER_EPOCH_MAX: u32 = 32_767;
/// The partitions of one transaction, and also its positions.
pub const TRANSACTION_PARTITIONS_MAX: usize = 10_000;
/// What an open transaction counts beside its partitions and positions.
pub const TRANSACTION_OVERHEAD_BYTES: usize = 2_048;
/// What each of its partitions counts.
pub const TRANSACTION_PARTITION_BYTES: usize = 256;
/// The cap on the size of all open transactions; lower in this crate's tests.
pub const ALL_TRANSACTIONS_BYTES_MAX: usize = if cfg!(test) { 128 << 10 } else { 128 << 20 };
/// The transactions that time out in one entry.
pub const TIMEOUTS_PER_ENTRY_MAX: usize = 16;
/// The pieces that one entry looks at to remove aborted records.
pub const ABORTED_PIECES_PER_ENTRY_MAX: usize = 2_000;

const _: () = {
    // So there is always an id without a transaction that a new one can displace.
    let open_max = ALL_TRANSACTIONS_BYTES_MAX / TRANSACTION_OVERHEAD_BYTES;
    assert!(open_max + open_max / (RESERVE_PART as usize) < TRANSACTIONAL_IDS_MAX);
    assert!(PRODUCER_WINDOW_MIN <= PRODUCER_WINDOW_MAX);
    assert!(PRODUCER_WINDOWS_TOTAL >= PRODUCERS_MAX * PRODUCER_WINDOW_MIN);
    assert!(PRODUCER_WINDOW_MIN as u64 <= PRODUCER_CHUNK);
    assert!(PRODUCER_LANDMARKS <= PRODUCER_WINDOW_MIN);
    assert!(SETTLED_MEMORY_MS.is_multiple_of(SETTLED_BUCKET_MS));
    // These bounds ensure that an entry leaves at most one automatically deleted queue partly removed.
    assert!(PURGE_SPANS_MAX >= EXPIRIES_PER_ENTRY_MAX);
    assert!(PURGE_MESSAGES_MAX >= EXPIRIES_PER_ENTRY_MAX as u64);
    assert!(DELETED_PER_COMMAND_MAX >= EXPIRIES_PER_ENTRY_MAX);
    assert!(ROUND_ROBIN_QUANTUM <= PREFETCH_MAX);
    assert!(LEASE_MS_DEFAULT <= LEASE_MS_MAX);
    assert!(ALL_REASONS_BYTES_MAX / REASON_OVERHEAD_BYTES <= REASON_ID_MAX as usize);
};

/// Maximum number of further routing keys of a message, and of exchanges that delay it.
pub const EXTRA_ROUTES_MAX: usize = 1_000;
/// How far workers' messages may take a namespace beyond its quota of bytes, at most (64 MiB).
pub const QUOTA_ALLOWANCE_BYTES_MAX: u64 = 64 * 1024 * 1024;
/// How many expendable dead letters without a route a queue keeps; lower in this crate's tests.
pub const UNROUTED_LETTERS_MAX: usize = if cfg!(test) { 5 } else { 1_000 };
/// How many objects of an archive one command retires or forgets.
pub const ARCHIVE_OBJECTS_PER_COMMAND_MAX: usize = 1_000;
/// The longest URL of an archive.
pub const ARCHIVE_URL_BYTES_MAX: usize = 512;
