//! The Rust client of Ticketrail, a replicated message broker.
//!
//! On top of the generated stubs it provides several endpoints, reconnecting, safe retries, batching, back pressure, and leases that last as long as
//! the work. It needs a tokio runtime.
//!
//! ```no_run
//! use ticketrail_client::{Client, Failure, Job, Message, QueueOptions};
//!
//! async fn cook(order: Job) -> Result<(), Failure> {
//!     println!("{} for table {:?}", order.text()?, order.header_integer("table"));
//!     Ok(()) // acknowledged; after an error it is tried again
//! }
//!
//! #[tokio::main]
//! async fn main() -> ticketrail_client::Result<()> {
//!     let client = Client::from_env()?;
//!     client.declare_queue("meals", QueueOptions::new()).await?;
//!     client.publish_to("meals", Message::new("soup").header("table", 7)).await?;
//!
//!     let mut worker = client.consumer("meals").concurrency(16).handle(cook).await?;
//!     let summary = worker.run_until(tokio::signal::ctrl_c()).await?;
//!     println!("{} meals served", summary.acknowledged);
//!     Ok(())
//! }
//! ```
//!
//! # Connecting
//!
//! | | the nodes | asks a node at once |
//! | --- | --- | --- |
//! | [`Client::from_env`] | those of `TICKETRAIL_ENDPOINTS`, or of `ticketrail dev` | no |
//! | [`Client::connect_lazy`] | a list, or `"a:7400,b:7400"` | no, so a service may start before its cluster |
//! | [`Client::connect`] | the same | yes, and fails if none answers |
//!
//! Any node serves any call. A [`Client`] is cheap to clone, and clones share their connections. [`ClientOptions`] sets the namespace,
//! and how long a call may take with all its retries.
//!
//! # TLS
//!
//! A cluster created with `ticketrail init --secure` has a certificate authority (CA) of its own. Give the client its file `ticketrail-ca.pem`, with
//! [`ClientOptions::ca_file`], or in the variable `TICKETRAIL_CA` for [`Client::from_env`].
//!
//! ```no_run
//! use ticketrail_client::ClientOptions;
//!
//! # async fn example() -> ticketrail_client::Result<()> {
//! let options = ClientOptions::new().ca_file("ticketrail-ca.pem");
//! let client = options.connect("node-1:7400,node-2:7400,node-3:7400").await?;
//! assert!(client.is_encrypted());
//! # Ok(())
//! # }
//! ```
//!
//! | endpoint | without a CA | with a CA |
//! | --- | --- | --- |
//! | `host:port` | plaintext | TLS |
//! | `https://host:port` | TLS, with the system's CAs | TLS |
//! | `http://host:port` | plaintext | `INVALID_ENDPOINT` |
//!
//! A client never falls back to a plaintext connection. A node's certificate must be for the endpoint's host or for `ticketrail`.
//! [`ClientOptions::server_name`] asks for another name, and enables TLS as a CA does.
//!
//! After a failed handshake the client tries the other nodes. If it fails with all of them, a call returns `TLS_FAILED` at once, and so
//! does the start of a consumer, worker or producer. One that has started tries again, as in any outage.
//!
//! # Authentication
//!
//! A client without a [`Login`] is the user `anonymous`, who has no permissions if the cluster requires authentication. [`Client::from_env`] reads
//! the credentials from `TICKETRAIL_TOKEN` or [the other variables](Login::from_env).
//!
//! ```no_run
//! use ticketrail_client::{ClientOptions, Login};
//!
//! # async fn example() -> ticketrail_client::Result<()> {
//! let login = Login::TokenFile("billing.token".into());
//! let options = ClientOptions::new().ca_file("ticketrail-ca.pem").login(login);
//! let client = options.connect("node-1:7400,node-2:7400,node-3:7400").await?;
//! println!("{:?}", client.who_am_i().await?.user);
//! # Ok(())
//! # }
//! ```
//!
//! Invalid credentials are refused with [`Reason::NotLoggedIn`], and a missing permission with [`Reason::NotAllowed`]. Neither is retried, unless the
//! token's file has changed. Both end a consumer, a worker and a producer. Each unconfirmed message of that producer was certainly not stored, unless
//! its error [says otherwise](Error::is_outcome_unknown).
//!
//! # Queues
//!
//! Declare your queues at each start. Declaring a queue again with the same settings does nothing.
//!
//! ```no_run
//! use std::time::Duration;
//! use ticketrail_client::{Client, QueueOptions};
//!
//! # async fn example(client: Client) -> ticketrail_client::Result<()> {
//! client.declare_queue("orders.dead", QueueOptions::new()).await?;
//! let orders = QueueOptions::new()
//!     .max_deliveries(3)
//!     .retry_backoff(Duration::from_secs(5))
//!     .dead_letter("orders.dead");
//! client.declare_queue("orders", orders).await?;
//! # Ok(())
//! # }
//! ```
//!
//! A message that expired, failed too often, was rejected or exceeded the queue's capacity is a *dead letter*. [`Client::summarize_dead_letters`]
//! counts them, and [`Client::redrive`] returns them to their source queues.
//!
//! # Publishing
//!
//! [`Client::publish_to`] publishes one message, and returns when a majority of the nodes has it on disk. [`Client::publish`] does the
//! same for a batch, all or nothing. A message may be [delayed](Message::delay), [expire](Message::ttl), and have a
//! [priority](Message::priority).
//!
//! Each of them retries by itself, and stores its messages once. To repeat a publish yourself, choose one of these:
//!
//! | | a repetition is recognized |
//! | --- | --- |
//! | a [request id](Publishing::request_id) | **for five minutes.** After that, the message is stored again. |
//! | a [named](ProducerBuilder::name) [`Producer`], continuing after its [`last_sequence`](OpenedProducer::last_sequence) | until the name is [deleted](Client::delete_producer) |
//! | a [deduplication id](Message::deduplication_id) | by each queue: for its [window](QueueOptions::deduplication_window) of up to 7 days, or [until the message is done](QueueOptions::deduplication) |
//!
//! A [`Producer`] is also the fast way. It sends in order over one stream, with up to 1,024 messages unconfirmed. [`Producer::publish`] returns a
//! [`Confirm`]: await it now, later, or together with others. The stream goes to the leader if you gave the address that the leader advertises. A
//! producer waits while a queue is full or the cluster is unreachable. It ends after 60 s without progress, unless you set
//! [`give_up_after`](ProducerBuilder::give_up_after).
//!
//! # Working
//!
//! A [`Worker`] calls a handler with each message, and extends the message's lease while the handler works.
//!
//! | the handler returns | the message |
//! | --- | --- |
//! | `Ok(())` | is acknowledged, and deleted |
//! | an error, or it panics | has failed, and is redelivered after the queue's backoff |
//! | [`Failure::retry_after`] | has failed, and is redelivered after that time |
//! | [`Failure::not_now`] | is redelivered after that time, without using up a delivery |
//! | [`Failure::reject`] | becomes a dead letter at once |
//!
//! [`handle`](ConsumerBuilder::handle) takes a handler that returns a [`Failure`]. [`try_handle`](ConsumerBuilder::try_handle) takes one
//! with any other error, such as `anyhow::Error`. Operators see the text of the error with the message.
//!
//! Start one worker for each queue. Each has its own concurrency, so one queue cannot starve another.
//!
//! ```no_run
//! use ticketrail_client::{Client, Job};
//!
//! # async fn pay(_: Job) -> anyhow::Result<()> { Ok(()) }
//! # async fn send(_: Job) -> anyhow::Result<()> { Ok(()) }
//! # async fn example(client: Client) -> ticketrail_client::Result<()> {
//! let mut orders = client.consumer("orders").concurrency(8).try_handle(pay).await?;
//! let mut mails = client.consumer("mails").try_handle(send).await?;
//! // Ctrl-C or the end of either worker drains both.
//! tokio::select! {
//!     _ = tokio::signal::ctrl_c() => {}
//!     _ = orders.run_until(std::future::pending::<()>()) => {}
//!     _ = mails.run_until(std::future::pending::<()>()) => {}
//! }
//! let (orders, mails) = tokio::join!(orders.drain(), mails.drain());
//! println!("{} paid, {} sent", orders?.acknowledged, mails?.acknowledged);
//! # Ok(())
//! # }
//! ```
//!
//! # Status and results
//!
//! [`Client::message_status`] says what has become of a message, and [`Client::wait_for_message`] waits until it ends. A queue with
//! [`keep_results`](QueueOptions::keep_results) also remembers how each message ended, and what the handler of
//! [`handle_with_result`](ConsumerBuilder::handle_with_result) returned. A handler can [report its progress](Job::report_progress), and
//! [learns](Job::cancel_requested) of a [cancellation](Client::cancel_message).
//!
//! # Schedules
//!
//! [`Client::create_schedule`] makes the cluster publish a message by a cron expression or at an interval. Each occurrence is published
//! exactly once, or recorded as skipped with its reason.
//!
//! # Ordering keys
//!
//! Messages with the same ordering key ([`group_key`](Message::group_key)) are delivered in order, one at a time, however many workers run. A blocked
//! key does not delay other keys. [`on_key_failure`](QueueOptions::on_key_failure) determines whether a message that fails permanently is skipped or
//! blocks its key. [`Client::keys`] lists the keys that wait. [`key_prefetch`](ConsumerBuilder::key_prefetch) makes a single busy key faster.
//!
//! # Transactions
//!
//! [`Client::transact`] settles deliveries and publishes messages, all or nothing. A worker started with [`transform`](ConsumerBuilder::transform)
//! does that with what its handler returns. So each input produces its output exactly once.
//!
//! ```no_run
//! use ticketrail_client::{Client, Failure, Job, Message, Publication};
//!
//! async fn bill(order: Job) -> Result<Vec<Publication>, Failure> {
//!     let customer = order.group_key().ok_or("no customer")?;
//!     let invoice = Message::new(order.body().clone()).group_key(customer);
//!     Ok(vec![Publication::to_queue("invoices", invoice)])
//! }
//!
//! # async fn example(client: Client) -> ticketrail_client::Result<()> {
//! client.publish_to("orders", Message::new("soup").group_key("customer-12")).await?;
//! let mut worker = client.consumer("orders").concurrency(16).transform(bill).await?;
//! worker.run_until(tokio::signal::ctrl_c()).await?;
//! # Ok(())
//! # }
//! ```
//!
//! # Outages
//!
//! When a node dies or stops, a worker moves its leases to another node, and the work continues. If a lease is lost anyway, [`Job::lease_lost`]
//! notifies the handler.
//!
//! Workers and consumers wait indefinitely for an unreachable cluster, even at startup. [`give_up_after`](ConsumerBuilder::give_up_after) sets a
//! limit. Otherwise only a refusal ends them, such as a deleted queue. The error names the queue. It is logged, and [`Worker::run_until`] returns it.
//! [`Worker::health`] shows both cases to a health check.
//!
//! # Shutting down
//!
//! - [`Worker::run_until`] and [`Worker::drain`] let running handlers finish within [`drain_timeout`](ConsumerBuilder::drain_timeout). They release
//!   the messages that were not started or were interrupted. Neither uses up a delivery.
//! - Drain at SIGTERM as well as at Ctrl-C, as the example `work` does. Kubernetes, systemd and Docker send SIGTERM.
//! - [`Consumer::close`] finishes the settlements that were asked for, and releases the rest.
//! - [`Producer::close`] waits until everything is confirmed or refused.
//!
//! A handle that is dropped does the same in the background, if the runtime lives long enough. All futures of this crate may be
//! cancelled. A method says what that means if it is not obvious.
//!
//! # Testing
//!
//! Test against a real cluster. Leave `ticketrail dev` running, and give each test [a namespace](Client::create_namespace) of [its
//! own](Client::with_namespace). Let the handler notify the test through a channel, and then [`drain`](Worker::drain) the worker. The crate's README
//! has such a test.
//!
//! To test a handler without a cluster, put its work into a function that takes a [`&Message`](Message). The handler passes
//! [`job.message()`](Delivery::message), and the test creates one with [`Message::new`].
//!
//! # Exchanges
//!
//! To send a message to several queues, publish it to an exchange. Its bindings determine which queues get a copy. A `Direct` exchange matches the
//! routing key exactly, `Topic` matches it against patterns, `Headers` matches the headers, and `Fanout` matches every message.
//!
//! ```no_run
//! use ticketrail_client::{Binding, Client, ExchangeType};
//!
//! # async fn example(client: Client) -> ticketrail_client::Result<()> {
//! client.declare_exchange("logs", ExchangeType::Topic).await?;
//! client.create_binding(Binding::to_queue("logs", "errors").key("*.error")).await?;
//! client.create_binding(Binding::to_queue("logs", "kernel").key("kern.#")).await?;
//!
//! let published = client.publish_to_exchange("logs", "kern.error", "disk full").await?;
//! assert_eq!(published.queues, 2);
//! # Ok(())
//! # }
//! ```
//!
//! [`Client::explain_route`] shows the route that a message would take. [`Client::apply_topology`] declares a whole namespace.
//!
//! # Streams
//!
//! A work queue deletes acknowledged messages. A *stream* retains its messages, by age, bytes or count. Each of its *consumer groups* gets every
//! message, at its own pace, and gives it to one of its workers. Leases, retries and dead letters are those of a queue, separately for each group. A
//! worker logs a warning when its group has lost messages to retention or a purge. It checks at startup and then every 30 s.
//!
//! ```no_run
//! use std::time::Duration;
//! use ticketrail_client::{Client, Job, QueueOptions, StreamPosition};
//!
//! # async fn bill(_: Job) -> anyhow::Result<()> { Ok(()) }
//! # async fn example(client: Client) -> ticketrail_client::Result<()> {
//! let week = Duration::from_secs(7 * 24 * 60 * 60);
//! client.declare_stream("events", QueueOptions::new().max_age(week)).await?;
//! client.declare_group("events", "billing", StreamPosition::Earliest, QueueOptions::new()).await?;
//! client.publish_to("events", "order 7 was paid").await?;
//!
//! let mut worker = client.consumer("events").group("billing").try_handle(bill).await?;
//! worker.run_until(tokio::signal::ctrl_c()).await?;
//! # Ok(())
//! # }
//! ```
//!
//! [`Client::group`] shows the lag of a group, and moves it back for a replay. [`Client::read_stream`] reads without a group, and leaves no
//! trace. Use it for an export, or for a projection that stores its own [`ResumePosition`].
//!
//! # Consuming without a handler
//!
//! A delivery is a lease: an exclusive claim on a message, by default for 30 s. One settlement ends it: *ack* (done), *nack* (failed), *reject*
//! (failed permanently) or *release* (not started, and not counted).
//!
//! | | settled by | the lease is extended |
//! | --- | --- | --- |
//! | a subscription: [`ConsumerBuilder::start`] | [`Leased::ack`], [`Leased::nack_because`] and similar methods | with [`auto_extend`](ConsumerBuilder::auto_extend), or by settling an earlier delivery |
//! | calls: [`Client::receive`] | [`Client::ack`] and [`Client::settle_because`], by receipt, from any process | by hand |
//!
//! A consumer may have [a queue of its own](Client::exclusive_consumer), which ends with it. Use it for replies, or for a copy of an
//! exchange's messages.
//!
//! # What is guaranteed
//!
//! - A confirm means that the message is fsynced on a majority of the nodes.
//! - Delivery is **at least once**: a message is redelivered until it is acknowledged, dead-lettered, or removed by its owner.
//!   [`delivery_count`](Delivery::delivery_count) above 1 means that it was worked on before. Handlers must be idempotent. Prefer an idempotency key
//!   from your own data: copies of a message share their [`message_id`](Delivery::message_id), and ids restart in a new cluster.
//! - A message is never leased to two holders at once, and an acknowledgement that is answered with [`SettleOutcome::Ok`] is final. One that arrives
//!   after the lease has expired is valid until the message is redelivered. After that it changes nothing and returns [`SettleOutcome::LeaseLost`].
//! - A single consumer with `concurrency(1)` processes messages in queue order. A failed message returns to its old place. A higher
//!   [`priority`](Message::priority) goes first. With `single_active_consumer` in its settings a queue delivers to one consumer while others stand
//!   by. Messages with the same [ordering key](Message::group_key) keep their order with any number of consumers.
//!
//! # Errors
//!
//! [`Error`] says what is wrong (a [stable reason](Error::reason), the [field](Error::field)), whether it was done
//! ([`is_outcome_unknown`](Error::is_outcome_unknown)) and whether to try again ([`is_retryable`](Error::is_retryable),
//! [`is_safe_to_retry`](Error::is_safe_to_retry)). The client retries calls automatically where that is safe:
//!
//! - at another node, until [`ClientOptions::timeout`] (15 s) expires; a node that is down or stopping is skipped immediately, and other failures
//!   wait for a random part of a time that doubles from 50 ms to 2 s;
//! - after the time that the cluster asks for (`RetryInfo`), if that is within the timeout;
//! - as long as the client's *retry budget* lasts: 100 retries, replenished by one for every ten successes and by ten each second. So a cluster in
//!   trouble is not hammered by all its clients. Streaming calls are still reopened, at the slowest pace.
//!
//! # Monitoring
//!
//! [`overview`] is for programs that display a cluster, as `ticketrail top` does: its nodes, queues and groups, and their rates.
//! [`Client::list_consumers`] lists the consumers of a queue: by the file name of each program, and by the [name](ConsumerBuilder::name) that it gave
//! itself. [`Client::search_messages`] finds a message in any queue, and [`Client::message_events`] returns its history.
//!
//! # Tuning
//!
//! | what | when |
//! | --- | --- |
//! | [`concurrency`](ConsumerBuilder::concurrency) | More work fits into this process. The default is 1. |
//! | [`job_timeout`](ConsumerBuilder::job_timeout) | A job that hangs should fail sooner than after an hour. |
//! | [`prefetch`](ConsumerBuilder::prefetch) | You use a [`Consumer`]. The prefetch of a worker adapts automatically. |
//! | [`prefetch_bytes`](ConsumerBuilder::prefetch_bytes) | Messages are large, and memory is short. |
//! | [`lease`](ConsumerBuilder::lease) | A process that hangs should lose its messages sooner. One that dies is noticed by its connection. |
//!
//! `Duration::MAX` means "forever" in each timeout. A lease, a delay, a TTL and a wait for messages have limits, and are refused beyond them.
//!
//! # Logs
//!
//! Events and spans go to [`tracing`](https://docs.rs/tracing), with targets under `ticketrail_client`. Nothing is logged at INFO.
//! Bodies and the values of headers are never logged, and `{:?}` does not show them. Each warning of a worker or consumer has the field
//! `queue`. For a consumer of a stream, failures, outages and lost leases also have the field `group`.
//!
//! ```text
//! WARN handler failed, try 2 of 5 queue="orders" message_id=17 delivery_count=2 error="the bank is closed" at=src/main.rs:12:9 then="again in 870 ms"
//! ```
//!
//! The limit of tries and `then` come from the cluster's answer: see [`Fate`]. Without a fate, or after 5 s without an answer, `then` is only
//! `nacked` or `rejected`.
//!
//! | level | events |
//! | --- | --- |
//! | ERROR | A handler panicked. A consumer or worker ended with an error. |
//! | WARN | A handler failed. An outage began, lasts (after 10 s, then ever more rarely, down to every 5 min) or ended. Leases were lost. A result was not stored. A drain interrupted handlers. A producer ended. The retry budget is spent. |
//! | DEBUG | A call is tried again. A stream was opened. A handler said "not now". A node stops. A producer is told to wait. The spans are `call`, `producer`, `consumer`, `worker` and `job`. |
//! | TRACE | Frames, and each handler that succeeded. |
//!
//! # Newer releases
//!
//! A program that compiles with release 0.3.0 or a later one also compiles with every newer release. Items are added, and never removed
//! or changed. The generated types of [`proto`] gain fields and values, and [`Reason`] gains values. So end each literal of a generated
//! message with `..Default::default()`, each pattern of one with `..`, and each `match` on such an enum with `_`.
//!
//! ```no_run
//! use ticketrail_client::{MessageFilter, MessageState};
//!
//! let filter = MessageFilter { message_ids: vec![7], ..Default::default() };
//! # let state = MessageState::Ready;
//! let word = match state {
//!     MessageState::Ready => "ready",
//!     _ => "not ready",
//! };
//! ```
//!
//! The generated traits for servers gain a method with each new call. Take [`Bytes`], [`CancellationToken`], [`Code`] and [`prost_types`]
//! from this crate: a newer release may depend on newer versions of theirs.
#![deny(missing_docs, rustdoc::broken_intra_doc_links)]
// Users spawn this crate's futures, so they must stay `Send`, which `async fn` signatures do not enforce.
#![cfg_attr(not(test), warn(clippy::future_not_send))]
#![cfg_attr(test, allow(clippy::unwrap_used))]

#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;

// A folder uses only folders that stand before it in this table.
//
// | folder | subject |
// | --- | --- |
// | `error` | `Error`, and what it says about retries |
// | `data` | messages, deliveries, settlements |
// | `transport` | endpoints, TLS, logins, the pool of connections, backoff |
// | `client` | `Client` and its options, a unary call with its retries, and checks for older nodes |
// | `publish` | publishing by unary calls |
// | `producer` | publishing over a stream |
// | `receive` | receiving, settling and peeking by unary calls |
// | `status` | the status of a message, its progress and its result |
// | `transaction` | settling and publishing in one call |
// | `topology` | namespaces, queues, exchanges, bindings, schedules, labels |
// | `streams` | consumer groups, and reading without a group |
// | `admin` | an operator's calls on queues, dead letters and the cluster |
// | `consumer` | consuming over a stream |
// | `worker` | calling a handler with each delivery |
// | `overview` | polling a cluster, for programs that display it |
// | `users` | users, their secrets and the audit log |

mod admin;
mod client;
mod consumer;
mod data;
mod error;
pub mod overview;
mod producer;
mod publish;
mod receive;
mod status;
mod streams;
mod topology;
mod transaction;
mod transport;
mod users;
mod worker;

pub use admin::backup::{Backup, BackupPart};
pub use admin::dead_letter_summary::DeadLetterSummary;
pub use admin::health::HealthOf;
pub use client::clock::Clock;
pub use client::{Client, ClientOptions};
pub use consumer::{
    ConsumedQueue, Consumer, ConsumerBuilder, ConsumerHealth, Leased, Settling, WorkSummary,
};
pub use data::delivery::{Delivery, Receipt, last_death};
pub use data::job_result::IntoJobResult;
pub use data::message::{HeaderValue, Message};
pub use data::settlement::{Settled, Settlement};
pub use error::{Error, RefusedItem, Result};
pub use producer::{Confirm, OpenedProducer, Producer, ProducerBuilder, Setbacks};
pub use publish::single::Publishing;
pub use publish::{Publication, Published};
pub use receive::Wanted;
pub use status::{MessageRef, RESULT_BYTES_MAX, has_ended};
pub use streams::{ConsumerGroup, KeptMessage, ResumePosition, StreamPosition, StreamReader};
pub use topology::{
    Binding, ExchangeOptions, Labelled, Labels, QueueOptions, ScheduleOptions, Target,
};
pub use transaction::{Transacted, Transaction};
pub use transport::endpoints::{Endpoints, parse_endpoints};
pub use transport::login::Login;
pub use users::LoginActivity;
pub use worker::{Failure, Job, JobReport, Worker};

/// The generated types of the protobuf package `ticketrail.v1`, which some client methods take and return directly.
pub use ticketrail_api::v1 as proto;

/// Whose leases [`Client::end_leases`] ends.
pub use ticketrail_api::v1::end_leases_request::Holder as LeasesOf;
/// Which bindings [`Client::list_bindings`] returns.
pub use ticketrail_api::v1::list_bindings_request::Filter as BindingFilter;
pub use ticketrail_api::v1::{
    DeadLetterTarget, DeathReason, DeathRecord, DeduplicationMode, ExchangeSettings, ExchangeType,
    FailureKind, Failures, Fate, FateKind, JobResult, JobState, KeyFailurePolicy, KeyOrder,
    MessageFilter, MessageState, MessageStatus, MessageStatusKind, MissedPolicy, OverflowPolicy,
    ProducerExpectation, QueueKind, QueueSettings, QueueStats, RejectPolicy, RetryBackoff,
    SettleKind, SettleOutcome,
};
pub use ticketrail_api::{ANONYMOUS, Reason};

pub use bytes::Bytes;
/// The durations and times of the generated types.
pub use prost_types;
pub use tokio_util::sync::CancellationToken;
pub use tonic::Code;
