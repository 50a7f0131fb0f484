//! The versions of the state machine, and what each one changed.
//!
//! All replicas must compute the same results during a rolling upgrade. Any change to an outcome, an event or a row is therefore gated by
//! `State::has` (or `ApplyContext::has`): the old behaviour applies until the log raises the state to the new version.

/// The newest state machine version that this program supports. Never gate a feature on this constant: it changes with each release.
pub const STATE_VERSION: u32 = RELEASE_0_5_0;

/// The version of release 0.1.0. Never add a feature to a released version: nodes that run that release would not support it.
pub const RELEASE_0_1_0: u32 = 1;

/// The version of release 0.2.0.
pub const RELEASE_0_2_0: u32 = 2;

/// The version of release 0.3.0.
pub const RELEASE_0_3_0: u32 = 3;

/// The version of release 0.4.0.
pub const RELEASE_0_4_0: u32 = 4;

/// The version of the next release. New features require this one.
pub const RELEASE_0_5_0: u32 = 5;

/// Queues and namespaces remember when they were created.
pub const CREATION_TIMES: u32 = RELEASE_0_2_0;

/// Protects messages from defaults, slow workers and crashes: settlements renew a consumer's leases, given-up messages without a
/// dead-letter target are parked, late settlements are accepted, and a message that may have crashed consumers is delivered alone.
pub const CAREFUL_DELIVERY: u32 = RELEASE_0_2_0;

/// Messages and consumers have priorities, a consumer may bound the bytes that it holds, and a queue may have a single active
/// consumer. Earlier versions ignore all of these. The size of a message does not change when others arrive behind it.
pub const PRIORITIES: u32 = RELEASE_0_2_0;

/// Messages go through exchanges (direct, fanout, topic, headers) and their bindings.
pub const EXCHANGES: u32 = RELEASE_0_2_0;

/// Messages may be delayed and expire, and queues have limits on messages, bytes and rate.
pub const TIMES_AND_LIMITS: u32 = RELEASE_0_2_0;

/// Dead letters go to exchanges, too, and record which of their deaths was the last; an operator can redrive them, or end leases that
/// nobody will settle.
pub const DEAD_LETTERS: u32 = RELEASE_0_2_0;

/// Producer names are kept until deleted, retried publishes are recognised by their request id, a released message may be delayed,
/// and when a consumer closes cleanly, the messages that it had not started do not count as failed.
pub const LASTING_NAMES: u32 = RELEASE_0_2_0;

/// Queues can be deleted automatically: when their exclusive consumer's session ends, or when they are idle.
pub const ENDING_QUEUES: u32 = RELEASE_0_2_0;

/// An exchange counts the messages that were published to it and reached no queue.
pub const UNROUTABLE_BY_EXCHANGE: u32 = RELEASE_0_3_0;

/// Request ids are remembered across an outage of the cluster.
pub const REQUESTS_OUTLAST_OUTAGES: u32 = RELEASE_0_3_0;

/// An idle queue is not deleted while messages in it are still pending, and its deletion reports how many messages were removed.
pub const PENDING_IS_USE: u32 = RELEASE_0_3_0;

/// No entry takes long: large objects are deleted in parts, a queue hands out and gives up a bounded number of messages in an entry,
/// and expiries in one queue do not keep other queues waiting.
pub const SHORT_ENTRIES: u32 = RELEASE_0_3_0;

/// A job's filter may select by offset. The state machine never reads filters, but a leader on an older release would ignore the offsets.
pub const LETTERS_BY_OFFSET: u32 = RELEASE_0_3_0;

/// Namespaces, queues, exchanges and bindings have labels.
pub const LABELS: u32 = RELEASE_0_3_0;

/// The state records how often and why a message failed.
pub const FAILURES: u32 = RELEASE_0_3_0;

/// A job's filter may select by failure. As with [`LETTERS_BY_OFFSET`], a leader on an older release would ignore that condition.
pub const LETTERS_BY_FAILURE: u32 = RELEASE_0_3_0;

/// An operator deletes, moves or replaces any message that is not leased.
pub const SINGLE_MESSAGES: u32 = RELEASE_0_3_0;

/// Streams keep their messages, and consumer groups read them.
pub const STREAMS: u32 = RELEASE_0_3_0;

/// Messages of one key are granted in their order, one at a time.
pub const KEYS: u32 = RELEASE_0_3_0;

/// A queue does not store a message whose deduplication id it remembers.
pub const DEDUPLICATION: u32 = RELEASE_0_3_0;

/// One command settles leases and publishes messages, all or nothing.
pub const TRANSACTIONS: u32 = RELEASE_0_3_0;

/// A cluster remembers whether its nodes accept connections without TLS.
pub const TLS_POLICY: u32 = RELEASE_0_3_0;

/// A cluster has users and an audit log. Sessions and producers belong to users, and namespaces have quotas.
pub const USERS: u32 = RELEASE_0_3_0;

/// Changing a password ends the login sessions created with the old password, and limits never block the replacement of a secret.
pub const CREDENTIAL_CHANGES: u32 = RELEASE_0_4_0;

/// A user may have access keys. They do not keep the last administrator able to log in.
pub const ACCESS_KEYS: u32 = RELEASE_0_4_0;

/// Permissions may name rights that are a part of `operate` or `admin`.
pub const NARROW_RIGHTS: u32 = RELEASE_0_4_0;

/// Reply queues, and updates that change nothing, leave no entry in the audit log. The entry of a correction names the new message.
pub const QUIET_AUDIT: u32 = RELEASE_0_4_0;

/// Nacks do not cause a message to be delivered alone, and a crash uses up a message's last delivery only if it was delivered alone.
pub const ISOLATION_AFTER_SILENCE: u32 = RELEASE_0_4_0;

/// When only a few messages are ready, they are spread evenly across the consumers.
pub const EVEN_TURNS: u32 = RELEASE_0_4_0;

/// A message that is cancelled, deleted or purged frees its deduplication id.
pub const WITHDRAWN_IDS: u32 = RELEASE_0_4_0;

/// An operator can delete or move a single message for one consumer group, and correct the group's messages in a dead-letter queue.
pub const GROUP_REPAIRS: u32 = RELEASE_0_4_0;

/// A queue whose settings were changed remembers the settings that it was declared with.
pub const EARLIER_DECLARATIONS: u32 = RELEASE_0_4_0;

/// Lists, deleted messages in streams, expiry times of queues, and named consumers exist.
pub const LISTS_AND_NAMES: u32 = RELEASE_0_4_0;

/// The log stores the commands of many calls as one, which earlier releases cannot decode.
pub const MERGED_CALLS: u32 = RELEASE_0_4_0;

/// The messages that many small calls of an entry make ready are delivered together.
pub const GATHERED_DELIVERIES: u32 = RELEASE_0_4_0;

/// A settlement may require that a given connection still owns its session.
pub const SETTLEMENTS_BY_OWNER: u32 = RELEASE_0_4_0;

/// Sessions have modes, fetch single messages, and share the exclusive queue of their connection.
pub const SESSION_MODES: u32 = RELEASE_0_4_0;

/// A queue can be deleted with its last consumer, and an exchange with its last binding.
pub const AUTO_DELETE: u32 = RELEASE_0_4_0;

/// Queues and exchanges can be declared, used and deleted by RabbitMQ's rules, and a message's time to live may exceed a year.
pub const RABBITMQ_RULES: u32 = RELEASE_0_4_0;

/// A grant tells that its messages were delivered before, even if those deliveries were not counted.
pub const UNCOUNTED_DELIVERIES: u32 = RELEASE_0_4_0;

/// A dead letter's history records the exchanges and routing keys by which it travelled.
pub const DEAD_LETTER_ROUTES: u32 = RELEASE_0_4_0;

/// A queue can keep how each message ended, and its result. A leased message has a progress, and can be cancelled.
pub const STATUSES: u32 = RELEASE_0_4_0;

/// Schedules publish messages at recurring times.
pub const SCHEDULES: u32 = RELEASE_0_4_0;

/// A queue can delay the messages that are published to it.
pub const DELIVERY_DELAY: u32 = RELEASE_0_4_0;

/// A queue can choose to grant no message alone.
pub const OPTIONAL_ISOLATION: u32 = RELEASE_0_4_0;

/// A purge can remove messages in flight.
pub const PURGED_LEASES: u32 = RELEASE_0_4_0;

/// A stream has partitions, which Kafka's clients see.
pub const PARTITIONS: u32 = RELEASE_0_4_0;

/// A publish can have several routing keys, skip full queues, use the allowance of a quota, and tell the size of its bodies. Dead letters
/// can skip full queues.
pub const RUN_OPTIONS: u32 = RELEASE_0_5_0;

/// An exchange can route a message later. Meanwhile the message waits in a delay queue.
pub const DELAY_QUEUES: u32 = RUN_OPTIONS;

/// A queue with a limit keeps a bounded number of dead letters that have no route.
pub const BOUNDED_UNROUTED_LETTERS: u32 = RELEASE_0_5_0;

/// A consumer with plain turns and a higher priority replaces the single active consumer.
pub const PRIORITY_TAKEOVER: u32 = RELEASE_0_5_0;

/// A list takes a push at either end.
pub const PUSHES_AT_BOTH_ENDS: u32 = RELEASE_0_5_0;

/// Commands that are stored together can be refused together.
pub const REFUSED_TOGETHER: u32 = RELEASE_0_5_0;

/// A change of a queue's retention reaches the messages that it has.
pub const QUEUE_RETENTION: u32 = RELEASE_0_5_0;

/// The newest receipt of a message deletes it, even if it has become a dead letter.
pub const LATE_DELETES: u32 = RELEASE_0_5_0;

/// Partitions tell their readers a leader epoch, which a restore raises, and a position keeps the one of its commit.
pub const RESTORE_EPOCHS: u32 = RELEASE_0_5_0;

/// A partition takes any sequence from a producer that it may have forgotten.
pub const FORGOTTEN_PRODUCERS: u32 = RELEASE_0_5_0;

/// A duplicate gives access to the original's status only to the same user, or for the same content.
pub const OWN_DUPLICATES: u32 = RELEASE_0_5_0;

/// A status tells that a result was dropped, and why.
pub const DROPPED_RESULTS: u32 = RELEASE_0_5_0;

/// All nodes enforce a policy of a queue or topic that requires TLS.
pub const TLS_POLICIES: u32 = RELEASE_0_5_0;

/// The records that a partition has trimmed are deleted from its stream.
pub const HIDDEN_TRIMS: u32 = RELEASE_0_5_0;

/// A lease can be reserved, so that the earlier messages of its key wait for it.
pub const RESERVED_LEASES: u32 = RELEASE_0_5_0;

/// A password can be another broker's hash, wrapped in Argon2. The state machine does not know that, but all nodes must.
pub const IMPORTED_PASSWORDS: u32 = RELEASE_0_5_0;

/// The permission `impersonate` exists.
pub const IMPERSONATION: u32 = RELEASE_0_5_0;

/// A position knows the entry of its commit, which an older request without a member cannot undo.
pub const ORDERED_COMMITS: u32 = RELEASE_0_5_0;

/// A queue, a stream or a group may have a name with the broker's prefix, unless the broker uses it.
pub const UNRESERVED_NAMES: u32 = RELEASE_0_5_0;

/// A redrive with a target can move messages that are no dead letters.
pub const REDRIVEN_MESSAGES: u32 = RELEASE_0_5_0;

/// A schedule that skips an occurrence for a failing message is failing.
pub const FAILING_OVERLAPS: u32 = RELEASE_0_5_0;

/// A range in a cron expression may wrap around. Only the leader reads it.
pub const WRAPPING_RANGES: u32 = RELEASE_0_5_0;

/// A seek can keep the group's unfinished messages before its new position.
pub const SEEKS_KEEP_PENDING: u32 = RELEASE_0_5_0;

/// A queue with RabbitMQ's rules evicts the message that it would deliver next.
pub const EVICTED_HEADS: u32 = RELEASE_0_5_0;

/// Bindings of any exchange can differ by their arguments alone.
pub const BINDING_ARGUMENTS: u32 = RELEASE_0_5_0;

/// A deleted queue's bindings can wait at a placeholder. The state machine does not know that, but all nodes must.
pub const PLACEHOLDERS: u32 = RELEASE_0_5_0;

/// Each cap of the cluster has a reserve for the namespaces that hold little of it: see [`crate::Cap`].
pub const SHARES: u32 = RELEASE_0_5_0;

/// Named consumers have a cap of their own, at which idle ones are forgotten. A read or claim that gets nothing creates none.
pub const CONSUMER_NAMES: u32 = RELEASE_0_5_0;

/// A claim that raises a message's delivery count records the delivery before it as failed.
pub const FAILED_CLAIMS: u32 = RELEASE_0_5_0;

/// Positions count with the memory that their metadata takes, and the streams share their cap.
pub const SHARED_POSITIONS: u32 = RELEASE_0_5_0;

/// A quota can replace a namespace's limit on deduplication ids.
pub const DEDUPLICATION_QUOTAS: u32 = RELEASE_0_5_0;

/// Policies give settings to queues by a pattern.
pub const POLICIES: u32 = RELEASE_0_5_0;

/// Streams can be compacted, and can limit the size of each partition. Both leave gaps, so a stored batch may lack records.
pub const COMPACTION: u32 = RELEASE_0_5_0;

/// Producers can have transactions that stay open between calls.
pub const TRANSACTIONAL_PRODUCERS: u32 = RELEASE_0_5_0;

/// A binding can have a filter, and one command can replace bindings.
pub const FILTERS: u32 = RELEASE_0_5_0;

/// The credit that acks with results free in one entry is filled together, as that of plain acks is.
pub const GATHERED_RESULTS: u32 = RELEASE_0_5_0;

/// A session can fetch messages by their offsets.
pub const FETCHED_OFFSETS: u32 = RELEASE_0_5_0;

/// A bound session's reject recalls no other lease of its key.
pub const REJECTS_WITHOUT_RECALL: u32 = RELEASE_0_5_0;

/// A session can own a key, a queue can ignore keys, and a transaction can depend on a session.
pub const KEY_OWNERS: u32 = RELEASE_0_5_0;

/// A message can be deferred, and a `Receive` can name offsets.
pub const DEFERRAL: u32 = RELEASE_0_5_0;

/// A cluster can have an archive.
pub const ARCHIVE: u32 = RELEASE_0_5_0;

/// Old parts of a stream's index can leave the memory.
pub const PAGED_INDEX: u32 = RELEASE_0_5_0;

/// A user can have a home namespace.
pub const HOMES: u32 = RELEASE_0_5_0;

/// A cluster can have several shards.
pub const SHARDS: u32 = RELEASE_0_5_0;
