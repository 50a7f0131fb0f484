//! Every bound that the state machine holds, in one place.

/// Longest name of a namespace, queue or producer, in bytes of UTF-8.
pub const NAME_BYTES_MAX: usize = 255;
/// Names that begin so belong to the broker.
pub const RESERVED_PREFIX: &str = "tr.";
/// The namespace that is always there; an empty namespace in a request means this one.
pub const DEFAULT_NAMESPACE: &str = "default";
/// Namespaces in a cluster.
pub const NAMESPACES_MAX: usize = 10_000;
/// Queues in a cluster; in this crate's own tests few enough to be reached.
pub const QUEUES_MAX: usize = if cfg!(test) { 200 } else { 1_000_000 };
/// Exchanges in a cluster, beside the default ones; in this crate's own tests few enough to be reached.
pub const EXCHANGES_MAX: usize = if cfg!(test) { 50 } else { 100_000 };
/// Bindings in a cluster; as above.
pub const BINDINGS_MAX: usize = if cfg!(test) { 300 } else { 1_000_000 };
/// Longest key of a label, in bytes.
pub const LABEL_KEY_BYTES_MAX: usize = 255;
/// Labels of one namespace, queue, exchange or binding.
pub const LABELS_MAX: usize = 1_024;
/// Their keys and texts together, in bytes.
pub const LABELS_BYTES_MAX: usize = 32 << 10;
/// All labels of a cluster, in bytes; in this crate's own tests few enough to be reached.
pub const ALL_LABELS_BYTES_MAX: usize = if cfg!(test) { 100 << 10 } else { 256 << 20 };
/// What each label takes of that beside its key and text.
pub const LABEL_OVERHEAD_BYTES: usize = 16;
/// Exchanges that are named as the reason why one cannot be removed.
pub const IN_USE_TOLD_MAX: usize = 10;
/// Header values that one binding names.
pub const BINDING_HEADERS_MAX: usize = 16;
/// Longest key or pattern of a binding, in bytes; that of a message is as long.
pub const ROUTING_KEY_BYTES_MAX: usize = 255;
/// Exchanges and queues that the messages of one `Publish` pass, at most, each as often as something leads there: some 100 ms.
pub const ROUTE_HOPS_MAX: usize = if cfg!(test) { 500 } else { 200_000 };
/// Hops of an explained route that are told, and queues.
pub const ROUTE_HOPS_TOLD_MAX: usize = 1_000;
/// Highest priority of a message.
pub const PRIORITY_MAX: u8 = 31;
/// Priority of a message that does not say.
pub const PRIORITY_DEFAULT: u8 = 4;
/// Consumers attached in a cluster.
pub const SESSIONS_MAX: usize = 100_000;
/// Node ids that a cluster remembers, those of removed nodes included.
pub const NODES_MAX: usize = 10_000;
/// Users in a cluster, beside `anonymous`; in this crate's own tests few enough to be reached.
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
/// What is kept to verify one secret, in bytes.
pub const VERIFIER_BYTES_MAX: usize = 1_024;
/// Longest name of a client's certificate, in bytes.
pub const CERTIFICATE_NAME_BYTES_MAX: usize = 255;
/// How far ahead the end of a secret may be, 100 years in ms.
pub const SECRET_MS_MAX: u64 = 100 * DELAY_MS_MAX;
/// Rows of the audit log that are kept, some 400 bytes each; in this crate's own tests few enough to be reached.
pub const AUDIT_ROWS_MAX: usize = if cfg!(test) { 30 } else { 100_000 };
/// So many bytes of the detail of an act are kept.
pub const AUDIT_DETAIL_BYTES_MAX: usize = 512;
/// Producers in a cluster that remember what they stored, resting ones not counted; at the cap new ones are refused, live ones never evicted.
pub const PRODUCERS_MAX: usize = 100_000;
/// Names of producers in a cluster, resting ones included; some 400 bytes each.
pub const PRODUCER_NAMES_MAX: usize = if cfg!(test) { 20 } else { 1_000_000 };
/// So many of the first messages of a named producer, and of the last ones, are known by their digests also after it rested.
pub const PRODUCER_LANDMARKS: usize = 4;
/// Messages of one `Publish`.
pub const PUBLISH_MESSAGES_MAX: usize = 1_000;
/// Settled ranges of one `Settle`.
pub const SETTLE_RANGES_MAX: usize = 10_000;
/// Messages of one `Receive`.
pub const RECEIVE_MESSAGES_MAX: u32 = 1_000;
/// Bytes of these together, as far as they are known, unless the first one is larger: an answer that any client accepts has
/// 4 MiB, and what does not fit would be leased in vain.
pub const RECEIVE_BYTES_MAX: u64 = 4 << 20;
/// What each of them takes of that besides.
pub const RECEIVE_MESSAGE_BYTES: u64 = 256;
/// Most unsettled deliveries that one consumer may hold.
pub const PREFETCH_MAX: u32 = 65_536;
/// How far a consumer's priority may be from 0, up or down.
pub const CONSUMER_PRIORITY_MAX: i32 = 1_000;
/// Longest lease, 12 h in ms.
pub const LEASE_MS_MAX: u64 = 12 * 3_600_000;
/// Lease of a queue that does not say, 30 s in ms.
pub const LEASE_MS_DEFAULT: u64 = 30_000;
/// So many neighbouring offsets of a queue have the same jitter, so that what fails together comes back in few pieces.
pub const JITTER_OFFSETS: u64 = 256;
/// Longest delay of a nack or a message, 1 year in ms.
pub const DELAY_MS_MAX: u64 = 366 * 86_400_000;
/// Longest time to live, 1 year in ms.
pub const TTL_MS_MAX: u64 = DELAY_MS_MAX;
/// Messages that one entry lets expire, at most; the rest waits for the next. In this crate's own tests few enough to be reached.
pub const EXPIRED_PER_ENTRY_MAX: usize = if cfg!(test) { 20 } else { 1_000 };
/// Messages that queues over their limits give up in one entry, at most; as above.
pub const SHED_PER_ENTRY_MAX: usize = if cfg!(test) { 50 } else { 50_000 };
/// From version 3 on they give up no more than so many beyond the copies that the entry has published.
pub const SHED_BEYOND_PUBLISHED_MAX: usize = if cfg!(test) { 50 } else { 2_000 };
/// From version 3 on so many more than [`EXPIRED_PER_ENTRY_MAX`] expire in an entry, in queues that have not had their share.
pub const EXPIRED_BESIDES_MAX: usize = 4 * EXPIRED_PER_ENTRY_MAX;
/// That share.
pub const EXPIRED_SHARE: usize = EXPIRED_PER_ENTRY_MAX / 10;
/// Messages that one queue hands to its consumers in one entry, at most, from version 3 on.
pub const HANDED_OUT_PER_ENTRY_MAX: u32 = 10_000;
/// Bindings, messages in flight, consumers or producers that one deletion removes, at most, from version 3 on. A session that ends gives
/// back as many messages at once.
pub const DELETED_PER_COMMAND_MAX: usize = 5_000;
/// Fastest speed of a queue, a million messages a second.
pub const RATE_MAX: u64 = 1_000_000_000;
/// For so many ms a queue may save up deliveries that nobody took, and grant them at once; one message at least.
pub const RATE_BURST_MS: u64 = 100;
/// Jobs that a cluster remembers; beyond it the oldest ones that have ended are forgotten.
pub const JOBS_MAX: usize = if cfg!(test) { 5 } else { 1_000 };
/// Messages that one step of a job, or of dead letters on their way to an exchange, moves at most. So does one `RemoveMessages`.
pub const MOVED_PER_COMMAND_MAX: usize = 1_000;
/// Longest filter of a job, in bytes.
pub const JOB_FILTER_BYTES_MAX: usize = 64 * 1_024;
/// Delayed messages that one command cancels, at most.
pub const CANCELLED_PER_COMMAND_MAX: usize = 1_000;
/// Queues with delayed messages that are searched for one to be cancelled, where its queue is not named.
pub const CANCEL_QUEUES_MAX: usize = 1_000;
/// Delayed messages that one command cancels then, at most: each is sought in all these queues, which takes some 100 ms.
pub const CANCELLED_ANYWHERE_MAX: usize = 20;
/// Leases that one command of an operator ends, at most.
pub const LEASES_ENDED_MAX: usize = 1_000;
/// Deliveries before a message is given up, where the queue has a dead-letter target and does not say.
pub const MAX_DELIVERIES_DEFAULT: u32 = 10;
/// Deliveries after which a message is granted alone, where it is never given up.
pub const SHARED_DELIVERIES_DEFAULT: u32 = 4;
/// A renewal of leases lasts so much longer than it must (a part of the lease), so that most settlements renew nothing.
pub const RENEWAL_PART: u64 = 16;
/// Consumers in line that are looked at for one that holds nothing.
pub const IDLE_SOUGHT_MAX: usize = 64;
/// How long one consumer of a queue takes nothing more, at most, to be free for a message that is granted alone; in ms of
/// lease time.
pub const KEPT_FREE_MS_MAX: u64 = 5_000;
/// How long nobody is kept free in a queue after that was in vain, in ms of lease time.
pub const KEPT_FREE_PAUSE_MS: u64 = 60_000;
/// How long a session whose connection broke may come back, in ms of lease time.
pub const SESSION_GRACE_MS: u64 = 5_000;
/// How long a settled message answers `already_settled`, in ms of lease time.
pub const SETTLED_MEMORY_MS: u64 = 300_000;
/// Settled messages are remembered in buckets of so many ms.
pub const SETTLED_BUCKET_MS: u64 = 10_000;
/// How long a receive attempt is remembered, in ms of lease time.
pub const ATTEMPT_MEMORY_MS: u64 = 300_000;
/// Receive attempts remembered per queue; beyond it the oldest are forgotten.
pub const ATTEMPTS_MAX: usize = 10_000;
/// How long a publish is known by the id of its request, in ms of wall time; after an outage so long once more.
pub const REQUEST_MEMORY_MS: u64 = 300_000;
/// While requests are known, a leader makes an entry at least this often, in ms.
pub const REQUEST_TICK_MS: u64 = 20_000;
/// So a longer step of wall time between two entries is an outage, in ms.
pub const OUTAGE_MS: u64 = 30_000;
const _: () = assert!(REQUEST_TICK_MS < OUTAGE_MS && OUTAGE_MS < REQUEST_MEMORY_MS);
/// So many requests to publish are remembered in a cluster at most, some 110 bytes each: 13,000 a second.
pub const REQUESTS_MAX: usize = if cfg!(test) { 600 } else { 4_000_000 };
/// So many of them are one row of the state.
pub const REQUEST_CHUNK: u64 = 256;
/// Settlements of one `Transact`.
pub const TRANSACTION_SETTLEMENTS_MAX: usize = 1_000;
/// How long a transaction is known by the id of its request, in ms of lease time.
pub const TRANSACTION_MEMORY_MS: u64 = 300_000;
/// So many transactions are remembered in a cluster at most, apart from the requests to publish; some 130 bytes each.
pub const TRANSACTIONS_MAX: usize = REQUESTS_MAX;
/// Longest key of a message, in bytes. The state machine sees only its hash.
pub const KEY_BYTES_MAX: usize = 128;
/// Keys that a work queue has before it refuses the next one; in this crate's own tests few enough to be reached.
pub const KEYS_MAX: u64 = if cfg!(test) { 100 } else { 1_000_000 };
/// Most messages of one key that a consumer may have at a time.
pub const KEY_PREFETCH_MAX: u32 = 1_000;
/// Messages that a queue has in flight behind an earlier one of their key, at most: one settlement may recall all of them. In this crate's own
/// tests few enough to be reached.
pub const LEASED_FOLLOWERS_MAX: u64 = if cfg!(test) { 700 } else { 10_000 };
/// Longest deduplication id, in bytes. The state machine sees only its hash.
pub const DEDUPLICATION_ID_BYTES_MAX: usize = 128;
/// Shortest time for which a queue remembers a deduplication id, in ms of lease time.
pub const DEDUPLICATION_WINDOW_MS_MIN: u64 = 20_000;
/// Longest such time, 7 days in ms.
pub const DEDUPLICATION_WINDOW_MS_MAX: u64 = 7 * 86_400_000;
/// That time in a queue that does not say, 5 min in ms.
pub const DEDUPLICATION_WINDOW_MS_DEFAULT: u64 = 300_000;
/// Deduplication ids that a cluster remembers, some 70 bytes each: 13,000 a second with the default window. In this crate's own tests
/// few enough to be reached.
pub const DEDUPLICATION_IDS_MAX: u64 = if cfg!(test) { 600 } else { 4_000_000 };
/// Those of one namespace.
pub const NAMESPACE_DEDUPLICATION_IDS_MAX: u64 = DEDUPLICATION_IDS_MAX / 2;
/// Deduplication ids whose window is over that one entry forgets, at most; in this crate's own tests few enough to be reached.
pub const FORGOTTEN_IDS_PER_ENTRY_MAX: usize = if cfg!(test) { 100 } else { 10_000 };
/// The end of a window asks for an entry only at multiples of so many ms of lease time, so that a quiet cluster writes few ticks.
pub const DEDUPLICATION_TICK_MS: u64 = 1_000;
/// So many deduplication ids are one row of the state, at most.
pub const DEDUPLICATION_CHUNK: u64 = 128;
/// Names of queues that are made for one consumer and have no other name begin so.
pub const EXCLUSIVE_PREFIX: &str = "tr.exclusive.";
/// A queue that nobody uses lasts for so long at least, in ms of lease time.
pub const IDLE_EXPIRY_MS_MIN: u64 = 1_000;
/// And for so long at most, 1 year in ms.
pub const IDLE_EXPIRY_MS_MAX: u64 = DELAY_MS_MAX;
/// Longest receive attempt id, in bytes.
pub const ATTEMPT_ID_BYTES_MAX: usize = 128;
/// Idle producers are forgotten after so long, 7 days in ms of wall time.
pub const PRODUCER_IDLE_MS: u64 = 7 * 86_400_000;
/// (sequence, digest, id) kept per producer, at most.
pub const PRODUCER_WINDOW_MAX: usize = 1_024;
/// The same, at least, however many producers there are.
pub const PRODUCER_WINDOW_MIN: usize = 16;
/// Kept for all producers together; divides evenly among them between the two bounds above.
pub const PRODUCER_WINDOWS_TOTAL: usize = 4 * 1_024 * 1_024;
/// Stored messages of a producer in one row of the state, so that a busy producer rewrites little.
pub const PRODUCER_CHUNK: u64 = 64;
/// A producer's last use is kept in steps of so many ms of wall time, rounded down; it is forgotten
/// [`PRODUCER_IDLE_MS`] after the end of that step.
pub const PRODUCER_USE_STEP_MS: u64 = 3_600_000;
/// Openings of a named producer that are remembered for retries; older ones count as new.
pub const PRODUCER_OPENERS_MAX: usize = 16;
/// Message ids that a cluster out of a backup leaves out: the cluster that the backup is of may go on
/// for a while, and who remembers ids must not take new messages for those (half a year at 60,000 a
/// second).
pub const MESSAGE_ID_GAP: u64 = 1 << 40;
/// One entry moves lease time on by at most so much, in ms: a leader that was paused cannot
/// expire what is queued behind it.
pub const LEASE_STEP_MS_MAX: u64 = 1_000;
/// Timers that one entry may fire, one per message (or per session that holds none); the rest waits for
/// the next. Moving parked dead letters counts too, and so do the messages of a queue that ends by itself.
pub const EXPIRIES_PER_ENTRY_MAX: usize = 1_000;
/// Neighbouring messages in one state, and where they are ready of one priority, that one `PurgeQueue` removes, at most: some milliseconds.
pub const PURGE_SPANS_MAX: usize = 1_000;
/// Messages that it removes, at most: neighbours may be of a publish each.
pub const PURGE_MESSAGES_MAX: u64 = 10_000;
/// Groups of one stream that are woken for new messages before the grants of these are counted.
pub const WOKEN_TOGETHER_MAX: u64 = 16;
/// Groups that one entry wakes, and grants that groups make, before the other groups wait for the next entry.
pub const WOKEN_PER_ENTRY_MAX: u64 = if cfg!(test) { 100 } else { 10_000 };
/// Steps that cuts, seeks and expiries of all groups take in one entry: see [`crate::command::CreateGroup`].
pub const SWEPT_PER_ENTRY_MAX: u64 = if cfg!(test) { 300 } else { 10_000 };
/// Shortest time for which a stream keeps its messages, in ms.
pub const AGE_MS_MIN: u64 = 1_000;
/// Longest such time, 100 years in ms.
pub const AGE_MS_MAX: u64 = 100 * DELAY_MS_MAX;
/// A cut by age asks for an entry only at multiples of so many ms of wall time, so that an idle cluster writes few ticks.
pub const AGE_TICK_MS: u64 = 250;
/// Streams that an entry cuts by age when it begins, those first that are due for the longest; in this crate's own tests few enough to be
/// reached. The others wait for the next entry, unless one of their groups is about to grant.
pub const AGED_STREAMS_PER_ENTRY_MAX: usize = if cfg!(test) { 3 } else { 1_000 };
/// Cut messages that one entry frees, at most, in all streams together; in this crate's own tests few enough to be reached.
pub const FREED_MESSAGES_MAX: u64 = if cfg!(test) { 2_000 } else { 100_000 };
/// The runs that these are of, at most; a publish makes one at least. More than an entry can publish, so that freeing keeps up.
pub const FREED_RUNS_MAX: usize = if cfg!(test) { 100 } else { 10_000 };
/// Declarations that a queue remembers after its settings were changed: the first one, and the latest ones.
pub const DECLARATIONS_MAX: usize = 8;
/// Messages that one consumer is handed in its turn, before the next one's turn.
pub const ROUND_ROBIN_QUANTUM: u32 = 16;
/// Deaths that a dead letter's history keeps; one record per queue and reason.
pub const DEATHS_MAX: usize = 32;
/// So many bytes of the reason of a failure are kept.
pub const REASON_BYTES_MAX: usize = 256;
/// All different reasons of a cluster, in bytes; in this crate's own tests few enough to be reached.
pub const ALL_REASONS_BYTES_MAX: usize = if cfg!(test) { 4 << 10 } else { 64 << 20 };
/// What each reason takes of that beside its text.
pub const REASON_OVERHEAD_BYTES: usize = 128;
/// The highest id of a reason: a row has 20 bits for it.
pub const REASON_ID_MAX: u32 = (1 << 20) - 1;
/// A message is failing once so many of its deliveries in one queue have failed.
pub const FAILING_DELIVERIES_MIN: u32 = 2;
/// Live bodies are counted per so many log indexes.
pub const BODY_BUCKET_INDEXES: u64 = 64;
/// Rows that a checkpoint takes, or a list looks at, each time that it holds the state.
pub const ROWS_PER_HOLD: usize = 5_000;
/// A row of runs counts as one more of these for every so many series in it.
pub const SERIES_PER_HELD_ROW: usize = 16;
/// The [`crate::State::effort`] of the commands that a leader puts into one entry, but for one that has more by itself.
pub const ENTRY_EFFORT_MAX: u64 = 5_000;
/// Messages that a node settles by one command.
pub const SETTLED_PER_COMMAND_MAX: u32 = 5_000;
/// Messages that may move between queues during one survey of live bodies.
pub const SURVEY_MOVES_MAX: usize = 1 << 20;
/// Spans of messages (ready, delayed, returned, settled) that begin among so many offsets are one row.
pub const SPAN_CHUNK: u64 = 256;
/// Runs are packed into chunks of about so many bytes: finding a message unpacks half of one.
pub const RUN_CHUNK_BYTES: usize = 256;

const _: () = {
    assert!(PRODUCER_WINDOW_MIN <= PRODUCER_WINDOW_MAX);
    assert!(PRODUCER_WINDOWS_TOTAL >= PRODUCERS_MAX * PRODUCER_WINDOW_MIN);
    assert!(PRODUCER_WINDOW_MIN as u64 <= PRODUCER_CHUNK);
    assert!(PRODUCER_LANDMARKS <= PRODUCER_WINDOW_MIN);
    assert!(SETTLED_MEMORY_MS.is_multiple_of(SETTLED_BUCKET_MS));
    // One entry removes a part of one queue that ends by itself at most.
    assert!(PURGE_SPANS_MAX >= EXPIRIES_PER_ENTRY_MAX);
    assert!(PURGE_MESSAGES_MAX >= EXPIRIES_PER_ENTRY_MAX as u64);
    assert!(DELETED_PER_COMMAND_MAX >= EXPIRIES_PER_ENTRY_MAX);
    assert!(ROUND_ROBIN_QUANTUM <= PREFETCH_MAX);
    assert!(LEASE_MS_DEFAULT <= LEASE_MS_MAX);
    assert!(ALL_REASONS_BYTES_MAX / REASON_OVERHEAD_BYTES <= REASON_ID_MAX as usize);
};
