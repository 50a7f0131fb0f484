//! Limits on what clients may send and hold, for all protocols. Internal limits are defined next to the code that uses them,
//! and the state machine's limits are in [`ticketrail_core::limits`].

use std::time::Duration;

use ticketrail_core::limits as core;

/// The default for the maximum size of a message's body.
pub const BODY_BYTES_DEFAULT: usize = 1 << 20;
/// The default for the maximum number of messages in a batch.
pub const BATCH_MESSAGES_DEFAULT: usize = 100;
/// The default for the maximum bytes of a batch (bodies, headers, properties).
pub const BATCH_BYTES_DEFAULT: usize = 4 << 20;

/// The maximum number of headers of a message.
pub const HEADERS_MAX: usize = 1_024;
/// The maximum size of a header's key.
pub const HEADER_KEY_BYTES_MAX: usize = 255;
/// The maximum size of a header's value in a binding.
pub const HEADER_VALUE_BYTES_MAX: usize = 4 << 10;
/// The maximum size of the headers of a filter, or of a message with the largest body. A smaller body leaves the rest to its headers.
pub const HEADERS_BYTES_MAX: usize = 32 << 10;
/// The headers of one record in a batch.
pub const RECORD_HEADERS_MAX: u32 = 10_000;
/// How long the first call of a transaction waits while the records of its id's aborted one are removed.
pub const ABORT_WAIT_MAX: Duration = Duration::from_millis(500);
/// The pause between its attempts.
pub const ABORT_RETRY_PAUSE: Duration = Duration::from_millis(10);
/// The producers without an unfinished transaction that one answer describes, in all its partitions together.
pub const DESCRIBED_PRODUCERS_MAX: usize = 100_000;
/// The largest record, and the largest batch as it is sent. The libraries of all releases take an answer with a message of this size.
pub const RECORD_BYTES_MAX: usize = 16 << 20;
/// How many times its size a record batch may unpack to, beyond [`RECORD_BYTES_MAX`].
pub const UNPACKED_RATIO_MAX: usize = 256;
/// The longest `tracestate` that is passed on; W3C asks for at least this.
pub const TRACESTATE_BYTES_MAX: usize = 512;
/// The maximum size of a text property.
pub const PROPERTY_BYTES_MAX: usize = 255;
/// The maximum size of `ExtraProperties.amqp`: enough for all of AMQP's properties but the headers.
pub(crate) const AMQP_PROPERTIES_BYTES_MAX: usize = 4 << 10;
/// The maximum size of `ExtraProperties.amqp1`.
pub(crate) const AMQP1_PROPERTIES_BYTES_MAX: usize = 16 << 10;
/// The maximum size of `ExtraProperties.aws`.
pub const AWS_PROPERTIES_BYTES_MAX: usize = 8 << 10;
/// The maximum size of a routing key.
pub const ROUTING_KEY_BYTES_MAX: usize = 255;

/// The maximum total number of queues, exchanges, bindings and schedules in one declared or exported topology.
pub const TOPOLOGY_PARTS_MAX: usize = 10_000;
/// The maximum number of consumer groups in one declared topology.
pub const TOPOLOGY_GROUPS_MAX: usize = 20_000;
/// The budget for reading existing bindings for a topology: the most that it can declare, plus as many undeclared ones.
pub(crate) const BINDINGS_BUDGET: usize = 2 * TOPOLOGY_PARTS_MAX;

/// The maximum size of a search text.
pub const SEARCH_TEXT_BYTES_MAX: usize = 1_024;
/// The maximum number of concurrent searches on a node. Further searches wait.
pub const SEARCHES_MAX: usize = 4;
/// How many message events a node remembers; fewer if their texts are long. An event for a range of messages counts once.
pub const EVENTS_KEPT: usize = 1_000_000;
/// The maximum memory for remembered events.
pub const EVENTS_BYTES_MAX: usize = 64 << 20;
/// The maximum number of a message's events in one answer.
pub const LISTED_EVENTS_MAX: usize = 1_000;

/// Consumers per queue that `ListConsumers` lists by default when it covers many queues.
pub const CONSUMERS_LISTED_DEFAULT: u32 = 3;
/// Default page size of a list.
pub const PAGE_DEFAULT: u32 = 100;
/// Default page size of a `Peek`.
pub const PEEK_PAGE_DEFAULT: u32 = 20;
/// Largest page.
pub const PAGE_MAX: u32 = 1_000;
/// The streams, and also the groups, that a list of transactions names for each.
pub const TRANSACTION_NAMES_SHOWN_MAX: usize = 1_000;
/// The size at which a page of transactions ends (1 MiB).
pub const TRANSACTION_PAGE_BYTES: usize = 1 << 20;
/// Maximum size of the tag and length of an item in an answer.
pub const FIELD_BYTES: usize = 6;
/// The maximum total size of the queues, exchanges and bindings in one declared or exported topology. This keeps the answer
/// small enough for any client.
pub const TOPOLOGY_BYTES_MAX: usize = 3 << 20;
/// The maximum number of consumers per queue in `ListConsumers`. Also the default if the request names a single queue.
pub const CONSUMERS_LISTED_MAX: u32 = 1_000;
/// Default page size of a search.
pub const SEARCH_PAGE_DEFAULT: u32 = 50;
/// The maximum number of keys in one answer.
pub const LISTED_KEYS_MAX: u32 = 1_000;
/// The number of keys listed if the request does not say.
pub const LISTED_KEYS_DEFAULT: u32 = 20;

/// The maximum size of an answer with messages: gRPC clients of every language refuse a larger one by default. A single message that
/// exceeds this size is sent alone.
pub const ANSWER_BYTES_MAX: usize = 4 << 20;
/// An answer up to this size fits into its connection's buffers. It need not wait for memory behind clients that do not read.
pub(crate) const SMALL_ANSWER_BYTES_MAX: usize = 64 << 10;
/// The part of an answer that is reserved for everything but messages.
pub const ANSWER_SPARE_BYTES: usize = 256;

/// Maximum length of the name that a consumer gives itself.
pub const CONSUMER_NAME_BYTES_MAX: usize = 255;
/// The maximum length of the `request_id` that a client gives a batch.
pub const REQUEST_ID_BYTES_MAX: usize = 128;
/// Longest `max_batch_wait` of a `Receive`.
pub const RECEIVE_BATCH_WAIT_MAX: Duration = Duration::from_secs(20);
/// Longest wait of a `Receive`.
pub const RECEIVE_WAIT_MAX: Duration = Duration::from_secs(20);
/// Default credit of a `Consume`.
pub const PREFETCH_DEFAULT: u32 = 100;
/// Longest `max_batch_wait` of a `Consume`.
pub const BATCH_WAIT_MAX: Duration = Duration::from_secs(1);
/// Messages that may be unconfirmed on one publish stream; also how many messages of an idempotent producer are remembered.
pub const STREAM_CREDIT_MESSAGES: u32 = 1_024;
/// The maximum unconfirmed bytes on one publish stream. A single batch may exceed this if nothing else is unconfirmed.
pub const STREAM_CREDIT_BYTES: u64 = 8 << 20;
/// Messages that a read of a stream returns by default.
pub const READ_MESSAGES_DEFAULT: u32 = 100;
/// The most messages that a read of a stream may ask for.
pub const READ_MESSAGES_MAX: u32 = 1_000;

/// The longest wait of a `GetMessageStatus`.
pub const STATUS_WAIT_MAX: Duration = Duration::from_secs(20);
/// The maximum size of a result's body.
pub const RESULT_BYTES_MAX: usize = 1 << 20;
/// The maximum size of a traceback. Of a longer one, the start and the end are kept.
pub const TRACEBACK_BYTES_MAX: usize = 16 << 10;
/// The largest result that a consumer may send on its stream.
pub(crate) const SMALL_RESULT_BYTES_MAX: usize = 16 << 10;
/// An output up to this stored size is treated as a settlement, and a larger one as a publish. Every traceback is small.
pub(crate) const SMALL_OUTPUT_BYTES_MAX: u32 = 17 << 10;
/// How late an occurrence of a schedule may be before it counts as missed.
pub const OCCURRENCE_LATE_MS_MAX: u64 = 60_000;
/// How many missed occurrences the policy ALL publishes.
pub const MISSED_OCCURRENCES_MAX: u64 = 1_000;
/// The pause between two of them.
pub const MISSED_OCCURRENCE_PAUSE: Duration = Duration::from_millis(100);

/// How long a stream's message may wait for its share of the budget before its client is told to pause.
pub(crate) const FLOW_PATIENCE: Duration = Duration::from_millis(100);
/// How often the pause notice to a client is repeated while the pause lasts.
pub(crate) const FLOW_AGAIN: Duration = Duration::from_secs(1);
/// The maximum number of uncommitted settlement frames per stream. At this limit, no further frame is read until one
/// is answered.
pub(crate) const SETTLEMENTS_WAITING_MAX: usize = 32;
/// The same for the bytes of results and tracebacks, since they take the memory that is reserved for all settlements.
pub(crate) const OUTPUTS_WAITING_BYTES_MAX: usize = 512 << 10;
/// How many results and tracebacks are submitted together. So many of the largest size make an entry of the usual bound.
pub(crate) const OUTPUTS_TOGETHER_MAX: usize = 32;
/// How long to wait for the last settlements of a client that has disconnected.
pub(crate) const LAST_SETTLEMENTS_WAIT_MAX: Duration = Duration::from_secs(2);
/// How long a `Consume` stream tries to release its unsent messages when the node shuts down.
pub(crate) const LEAVE_WAIT_MAX: Duration = Duration::from_secs(3);
/// How long a consumer or publisher waits for the log, when it opens and for each settlement or change of credit.
pub(crate) const STREAM_COMMAND_WAIT_MAX: Duration = Duration::from_secs(30);

/// The maximum number of unsettled runs of consecutive deliveries that a connection tracks. Larger than any prefetch.
pub const UNSETTLED_RUNS_MAX: usize = 2 * core::PREFETCH_MAX as usize;
/// Runs of settled deliveries that a connection remembers, so that a repeated ack is answered exactly.
pub const SETTLED_RUNS_REMEMBERED: usize = 4_096;
/// The maximum number of lease ranges in one settlement, counting duplicates.
pub const SETTLEMENT_RUNS_MAX: usize = 2 * core::PREFETCH_MAX as usize;
/// The maximum number of messages in one settlement, counting duplicates. Limiting ranges is not enough, since a long range costs the
/// state machine more than a short one.
pub const SETTLEMENT_MESSAGES_MAX: u64 = 2 * core::PREFETCH_MAX as u64;
/// The maximum number of receipts in one settlement.
pub const SETTLE_ITEMS_MAX: usize = 1_000;
/// How many invalid parts of settlements get an explanation in one answer. The others are only marked as invalid.
pub const SETTLEMENT_PROBLEMS_TOLD_MAX: usize = 100;
/// The maximum number of already received settlements that are batched together.
pub const SETTLEMENTS_TOGETHER_MAX: usize = 64;

pub(crate) use core::USER_NAME_BYTES_MAX;
/// The shortest password.
pub const PASSWORD_BYTES_MIN: usize = 8;
/// The longest password.
pub const PASSWORD_BYTES_MAX: usize = 1_024;
/// Passwords that a node hashes at once. Each takes 19 MiB.
pub const PASSWORD_HASHES_MAX: usize = 2;
/// The maximum number of passwords being hashed or queued for hashing on a node. Further clients are told to retry.
pub const PASSWORDS_WAITING_MAX: usize = 64;
/// How many of the waiting passwords may come from one host.
pub const PASSWORDS_OF_HOST_MAX: usize = 16;
/// After this many wrong passwords for one name, a host must pause: for a second, and twice as long after each further one.
pub const WRONG_PASSWORDS_FREE: u32 = 5;
/// The longest pause after wrong passwords.
pub const WRONG_PASSWORD_PAUSE_MAX: Duration = Duration::from_secs(60);
/// The maximum lifetime of a token that users create for themselves.
pub const OWN_TOKEN_MS_MAX: u64 = 30 * 24 * 60 * 60 * 1_000;
/// The maximum length of each list in a node's report on login activity.
pub const ACTIVITY_ITEMS_MAX: usize = 1_000;

const _: () = {
    assert!(core::PUBLISH_MESSAGES_MAX <= STREAM_CREDIT_MESSAGES as usize);
    assert!(PREFETCH_DEFAULT <= core::PREFETCH_MAX);
    assert!(TOPOLOGY_BYTES_MAX < ANSWER_BYTES_MAX);
    assert!(RESULT_BYTES_MAX + PROPERTY_BYTES_MAX + 32 <= core::OUTPUT_BYTES_MAX as usize);
    assert!(SMALL_RESULT_BYTES_MAX + PROPERTY_BYTES_MAX + 32 <= SMALL_OUTPUT_BYTES_MAX as usize);
    assert!(TRACEBACK_BYTES_MAX + 32 <= SMALL_OUTPUT_BYTES_MAX as usize);
    // Otherwise a schedule would never catch up.
    assert!(MISSED_OCCURRENCE_PAUSE.as_millis() < core::INTERVAL_MS_MIN as u128);
    assert!(PAGE_DEFAULT <= PAGE_MAX && PEEK_PAGE_DEFAULT <= PAGE_MAX);
    assert!(PASSWORD_HASHES_MAX <= PASSWORDS_OF_HOST_MAX);
    assert!(PASSWORDS_OF_HOST_MAX < PASSWORDS_WAITING_MAX);
    assert!(BODY_BYTES_DEFAULT <= BATCH_BYTES_DEFAULT);
    assert!(HEADER_KEY_BYTES_MAX + HEADER_VALUE_BYTES_MAX <= HEADERS_BYTES_MAX);
};
