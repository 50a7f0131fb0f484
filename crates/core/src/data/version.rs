//! The versions of the state machine, and what each one changed.
//!
//! All replicas must decide alike while a cluster is upgraded node by node, so whatever changes an answer, an event or a row
//! asks `State::has` (or `ApplyContext::has`) for its version, and until the log raises the state to it everything stays as the release before decided.

/// The newest version of the state machine that this program knows. No feature is defined by it: it grows with each release.
pub const STATE_VERSION: u32 = RELEASE_0_4_0;

/// The version of release 0.1.0. Nothing is added to the version of a release: its nodes would not know it.
pub const RELEASE_0_1_0: u32 = 1;

/// The version of release 0.2.0.
pub const RELEASE_0_2_0: u32 = 2;

/// The version of release 0.3.0.
pub const RELEASE_0_3_0: u32 = 3;

/// The version of the next release. New features require this one.
pub const RELEASE_0_4_0: u32 = 4;

/// Queues and namespaces remember when they were created.
pub const CREATION_TIMES: u32 = RELEASE_0_2_0;

/// No message is lost to a default, a slow worker or a crash: leases last while their consumer speaks, what is given up without
/// a target is parked, late settlements count, and a message that may have broken consumers is granted alone.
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

/// Names of producers stay until they are deleted, retried publishes are recognised by their request id, a released message
/// may be delayed, and a consumer that says goodbye is not blamed for messages that it had not begun.
pub const LASTING_NAMES: u32 = RELEASE_0_2_0;

/// Queues end by themselves: with their only consumer, or when nobody uses them.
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

/// The filter of a job may name offsets. The state machine does not read filters, but a leader of an older release would overlook these.
pub const LETTERS_BY_OFFSET: u32 = RELEASE_0_3_0;

/// Namespaces, queues, exchanges and bindings have labels.
pub const LABELS: u32 = RELEASE_0_3_0;

/// The state records how often and why a message failed.
pub const FAILURES: u32 = RELEASE_0_3_0;

/// The filter of a job may name failures. As with [`LETTERS_BY_OFFSET`], a leader of an older release would overlook these.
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

/// A new password ends the sessions of the old one, and no limit refuses the replacement of a secret.
pub const CREDENTIAL_CHANGES: u32 = RELEASE_0_4_0;

/// Permissions may name rights that are a part of `operate` or `admin`.
pub const NARROW_RIGHTS: u32 = RELEASE_0_4_0;

/// Reply queues, and updates that change nothing, leave no entry in the audit log. The entry of a correction names the new message.
pub const QUIET_AUDIT: u32 = RELEASE_0_4_0;

/// A nack does not count towards isolation, and only a message that was granted alone loses its last delivery to a crash.
pub const ISOLATION_AFTER_SILENCE: u32 = RELEASE_0_4_0;

/// Consumers share few ready messages evenly.
pub const EVEN_TURNS: u32 = RELEASE_0_4_0;

/// A message that is cancelled, deleted or purged frees its deduplication id.
pub const WITHDRAWN_IDS: u32 = RELEASE_0_4_0;

/// An operator deletes or moves a single message for one consumer group, and corrects its letters in a dead-letter queue.
pub const GROUP_REPAIRS: u32 = RELEASE_0_4_0;

/// A queue whose settings were changed remembers the settings that it was declared with.
pub const EARLIER_DECLARATIONS: u32 = RELEASE_0_4_0;
