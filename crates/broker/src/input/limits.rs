//! What clients may give and hold, whatever protocol they speak. The bounds of how this crate works are beside what
//! they bound; those that the state machine holds are in [`ticketrail_core::limits`].

use std::time::Duration;

use ticketrail_core::limits as core;

/// The default for the maximum size of a message's body.
pub const BODY_BYTES_DEFAULT: usize = 1 << 20;
/// The default for the maximum number of messages in a batch.
pub const BATCH_MESSAGES_DEFAULT: usize = 100;
/// The default for the maximum bytes of a batch (bodies, headers, properties).
pub const BATCH_BYTES_DEFAULT: usize = 4 << 20;

/// The maximum number of headers of a message.
pub const HEADERS_MAX: usize = 64;
/// The maximum size of a header's key.
pub const HEADER_KEY_BYTES_MAX: usize = 128;
/// The maximum size of a header's value.
pub const HEADER_VALUE_BYTES_MAX: usize = 4 << 10;
/// The maximum size of all header keys and values of a message.
pub const HEADERS_BYTES_MAX: usize = 32 << 10;
/// The longest `tracestate` that is passed on; W3C asks for at least this.
pub const TRACESTATE_BYTES_MAX: usize = 512;
/// The maximum size of a text property.
pub const PROPERTY_BYTES_MAX: usize = 255;
/// The maximum size of a routing key.
pub const ROUTING_KEY_BYTES_MAX: usize = 255;

/// Queues, exchanges and bindings that are declared together, or shown as a declaration.
pub const TOPOLOGY_PARTS_MAX: usize = 10_000;
/// The maximum number of consumer groups in one declared topology.
pub const TOPOLOGY_GROUPS_MAX: usize = 20_000;
/// The budget for the bindings that are read for a declaration: all that it may have, and as many that it does not name.
pub(crate) const BINDINGS_BUDGET: usize = 2 * TOPOLOGY_PARTS_MAX;

/// The maximum size of a search text.
pub const SEARCH_TEXT_BYTES_MAX: usize = 1_024;
/// Searches that run at once on a node. More wait for their turn.
pub const SEARCHES_MAX: usize = 4;
/// Events of messages that a node remembers, unless their texts are long. A range of messages counts as one.
pub const EVENTS_KEPT: usize = 1_000_000;
/// The maximum memory for remembered events.
pub const EVENTS_BYTES_MAX: usize = 64 << 20;
/// Events of a message that one answer lists.
pub const LISTED_EVENTS_MAX: usize = 1_000;

/// Consumers per queue that `ListConsumers` lists by default when it covers many queues.
pub const CONSUMERS_LISTED_DEFAULT: u32 = 3;
/// Default page size of a list.
pub const PAGE_DEFAULT: u32 = 100;
/// Default page size of a `Peek`.
pub const PEEK_PAGE_DEFAULT: u32 = 20;
/// Largest page.
pub const PAGE_MAX: u32 = 1_000;
/// Maximum size of the tag and length of an item in an answer.
pub const FIELD_BYTES: usize = 6;
/// Maximum size of the queues, exchanges and bindings that are declared together, or shown as a declaration. The result
/// then fits into an answer that any client accepts.
pub const TOPOLOGY_BYTES_MAX: usize = 3 << 20;
/// Consumers of one queue that `ListConsumers` lists at most, and by default for a queue that it names.
pub const CONSUMERS_LISTED_MAX: u32 = 1_000;
/// Default page size of a search.
pub const SEARCH_PAGE_DEFAULT: u32 = 50;
/// Keys that one answer lists.
pub const LISTED_KEYS_MAX: u32 = 1_000;
/// The number of keys listed if the request does not say.
pub const LISTED_KEYS_DEFAULT: u32 = 20;

/// The maximum size of an answer with messages: gRPC clients of every language refuse a larger one by default. Only a message that is
/// larger by itself comes alone.
pub const ANSWER_BYTES_MAX: usize = 4 << 20;
/// The part of an answer that is reserved for everything but messages.
pub const ANSWER_SPARE_BYTES: usize = 256;

/// Maximum length of the name that a consumer gives itself.
pub const CONSUMER_NAME_BYTES_MAX: usize = 255;
/// Longest name that a client gives a batch.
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
/// Bytes that may be unconfirmed on one publish stream; one batch always may.
pub const STREAM_CREDIT_BYTES: u64 = 8 << 20;
/// Messages that a read of a stream returns by default.
pub const READ_MESSAGES_DEFAULT: u32 = 100;
/// The most messages that a read of a stream may ask for.
pub const READ_MESSAGES_MAX: u32 = 1_000;

/// How long a stream's message may wait for its share of the budget before its client is told to pause.
pub(crate) const FLOW_PATIENCE: Duration = Duration::from_millis(100);
/// How often the pause notice to a client is repeated while the pause lasts.
pub(crate) const FLOW_AGAIN: Duration = Duration::from_secs(1);
/// Settlement frames of one stream that wait for their commit; no further frame is read until one
/// is answered.
pub(crate) const SETTLEMENTS_WAITING_MAX: usize = 32;
/// How long to wait for the last settlements of a client that has disconnected.
pub(crate) const LAST_SETTLEMENTS_WAIT_MAX: Duration = Duration::from_secs(2);
/// How long a consume stream of a node that stops tries to give back what it has not sent.
pub(crate) const LEAVE_WAIT_MAX: Duration = Duration::from_secs(3);
/// How long a consumer or publisher waits for the log, when it opens and for each settlement or change of credit.
pub(crate) const STREAM_COMMAND_WAIT_MAX: Duration = Duration::from_secs(30);

/// Runs of deliveries that one connection may have unsettled; above any prefetch.
pub const UNSETTLED_RUNS_MAX: usize = 2 * core::PREFETCH_MAX as usize;
/// Runs of settled deliveries that a connection remembers, so that a repeated ack is answered exactly.
pub const SETTLED_RUNS_REMEMBERED: usize = 4_096;
/// Leases that one settlement may name, repetitions included.
pub const SETTLEMENT_RUNS_MAX: usize = 2 * core::PREFETCH_MAX as usize;
/// Messages that one settlement may name, repetitions included: a run of many costs the state more than
/// one of few.
pub const SETTLEMENT_MESSAGES_MAX: u64 = 2 * core::PREFETCH_MAX as u64;
/// Deliveries that one settlement may name by their receipts.
pub const SETTLE_ITEMS_MAX: usize = 1_000;
/// How many invalid parts of settlements get an explanation in one answer. The others are only marked as invalid.
pub const SETTLEMENT_PROBLEMS_TOLD_MAX: usize = 100;
/// Settlements that are taken together when they are there at once.
pub const SETTLEMENTS_TOGETHER_MAX: usize = 64;

pub(crate) use core::USER_NAME_BYTES_MAX;
/// The shortest password.
pub const PASSWORD_BYTES_MIN: usize = 8;
/// The longest password.
pub const PASSWORD_BYTES_MAX: usize = 1_024;
/// Passwords that a node hashes at once. Each takes 19 MiB.
pub const PASSWORD_HASHES_MAX: usize = 2;
/// Passwords that are hashed or wait for that on a node. More are told to come again.
pub const PASSWORDS_WAITING_MAX: usize = 64;
/// How many of the waiting passwords may come from one host.
pub const PASSWORDS_OF_HOST_MAX: usize = 16;
/// After this many wrong passwords for one name, a host must pause: for a second, and twice as long after each further one.
pub const WRONG_PASSWORDS_FREE: u32 = 5;
/// The longest pause after wrong passwords.
pub const WRONG_PASSWORD_PAUSE_MAX: Duration = Duration::from_secs(60);
/// The maximum lifetime of a token that users create for themselves.
pub const OWN_TOKEN_MS_MAX: u64 = 30 * 24 * 60 * 60 * 1_000;
/// Items of each list in a node's report on logins.
pub const ACTIVITY_ITEMS_MAX: usize = 1_000;

const _: () = {
    assert!(core::PUBLISH_MESSAGES_MAX <= STREAM_CREDIT_MESSAGES as usize);
    assert!(PREFETCH_DEFAULT <= core::PREFETCH_MAX);
    assert!(TOPOLOGY_BYTES_MAX < ANSWER_BYTES_MAX);
    assert!(PAGE_DEFAULT <= PAGE_MAX && PEEK_PAGE_DEFAULT <= PAGE_MAX);
    assert!(PASSWORD_HASHES_MAX <= PASSWORDS_OF_HOST_MAX);
    assert!(PASSWORDS_OF_HOST_MAX < PASSWORDS_WAITING_MAX);
    assert!(BODY_BYTES_DEFAULT <= BATCH_BYTES_DEFAULT);
    assert!(HEADER_KEY_BYTES_MAX + HEADER_VALUE_BYTES_MAX <= HEADERS_BYTES_MAX);
};
