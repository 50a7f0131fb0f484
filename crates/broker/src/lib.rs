//! What a client asks of us, on any protocol: checks, admission, batching, waiting and waking, sessions, and the clocks.
//!
//! Called by the protocols through [`AuthorizedBroker`], one call or stream per client request. Never speaks a protocol, never
//! touches a disk, never decides what a command does (that is `core`).
//!
//! A folder uses only folders that stand before it in this table, and never calls a method that a later folder adds to a type.
//!
//! | folder | subject |
//! | --- | --- |
//! | `calendar` | the times of a schedule: cron expressions, time zones and intervals |
//! | `input` | checks and limits of what a client sends |
//! | `runtime` | the wall clock, randomness and tasks, which the simulator replaces; the [`Host`] of consumers and publishers |
//! | `usage` | what clients publish and get: the counters, the spans, and what the list of clients shows |
//! | `needed_version` | the version of the state machine that each command needs |
//! | `overload` | who is let in, and who is refused while a node is short of something ([`Admission`]) |
//! | `bucket` | the connection to the archive's bucket, and what has failed on it |
//! | `bodies` | the bytes of messages, from memory, from the disk or from the archive |
//! | `hub` | applied entries meet the calls, sessions, long polls and waiting lines that wait for them |
//! | `log` | the way of a command to the replicated log and back |
//! | `shards` | the other shards, and this one's copy of the catalog |
//! | `access` | logins, and the rights of whoever calls ([`Caller`]) |
//! | `consuming` | deliveries and settlements |
//! | `cluster` | members, health, upgrades |
//! | `broker` | [`Broker`], which contains the parts above |
//! | `consumer` | [`Consumer`]: the life of a consumer on one connection |
//! | `publishing` | batches, [`Publisher`], producers, transactions |
//! | `contents` | the messages in a queue, for operators: peek, search, events, leases, keys, changes of single messages |
//! | `statuses` | the status of a single message: its result, its progress and its cancellation |
//! | `schedules` | calls on schedules, and the leader's work on them: it publishes or skips each occurrence |
//! | `streams` | consumer groups, positions, and reading without a group |
//! | `operations` | lists and streams by the places of their messages: several [`Operation`]s in one entry, and waiting in line |
//! | `partitions` | record batches in the partitions of streams: storing, fetching and trimming them, and the leader's work on their keys |
//! | `memberships` | groups whose members share out partitions, and their positions |
//! | `topology` | namespaces, queues, exchanges, bindings, labels |
//! | `dead_letters` | calls on dead letters, and the leader's work on them: it sends them on and makes the steps of jobs |
//! | `users` | calls on users, their secrets and the audit log |
//! | `archive` | calls on the archive, and the work on it: uploads, restore points, deletions |
//! | `start` | makes the parts and spawns the tasks |
//! | `internals` | lower layers of the message path, for the simulator and for tests |
//!
//! A protocol reads requests and writes answers; what lies between is here. It says what a call does
//! ([`CallKind`]) and takes the share of its messages ([`CallBudgets`]). It states a request in the types of the public protos, which the
//! broker checks; errors name their fields. Other calls take parts whose constructors check them: [`Name`], [`QueueRef`], [`Valid`].
//!
//! | to | a protocol calls |
//! | --- | --- |
//! | publish with confirms | [`AuthorizedBroker::publisher`], then [`Publisher::send`] and [`Publisher::next`] |
//! | consume | [`AuthorizedBroker::consumer`], then [`Consumer::next`] and [`Consumer::settle`] |
//! | do either in single calls | [`AuthorizedBroker::publish`], [`AuthorizedBroker::receive`], [`AuthorizedBroker::settle`], [`AuthorizedBroker::transact`] |
//! | push, pop and read without receipts | [`AuthorizedBroker::perform_together`], and [`AuthorizedBroker::wait_for`] to block |
//! | store and fetch record batches | [`BatchPublisher`], [`AuthorizedBroker::fetch`] |
//! | declare a queue | [`Name::to_create`] and [`Valid::queue_settings`], then [`AuthorizedBroker::create_queue`] |
//!
//! Start reading at `log/mod.rs` and `hub/mod.rs`, then the calls: `publishing/publish.rs`, `consumer/mod.rs`.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod access;
mod archive;
mod bodies;
mod broker;
mod bucket;
mod calendar;
mod cluster;
mod consumer;
mod consuming;
mod contents;
mod dead_letters;
mod hub;
mod input;
#[doc(hidden)]
pub mod internals;
mod log;
mod memberships;
mod needed_version;
mod operations;
mod overload;
mod partitions;
mod publishing;
mod runtime;
mod schedules;
mod shards;
mod start;
mod statuses;
mod streams;
mod topology;
mod usage;
mod users;

pub use access::access_keys::Signature;
pub use access::log_in::Credentials;
pub use access::open_to::OpenTo;
pub use access::scram::hash::ScramHash;
pub use access::scram::{ScramChallenge, ScramProof};
pub use access::signing_key::SigningKey;
pub use access::source::Source;
pub use access::token::{TokenHash, secret_id};
pub use access::{Caller, Resource, is_same_secret};
pub use bodies::ARCHIVE_KEY;
pub use broker::backup::Export;
pub use broker::consuming::Received;
pub use broker::figures::BrokerFigures;
pub use broker::placement::Subject;
pub use broker::popper::Popper;
pub use broker::state::Committed;
pub use broker::{AuthorizedBroker, Broker};
pub use bucket::ArchiveWork;
pub use cluster::health::{Health, Unhealthy, has_quorum};
pub use cluster::members::{LAG_ENTRIES_MAX, MembersAnswer, MembersRequest, NodeIdStatus};
pub use cluster::view::{ClusterView, NodeView};
pub use consumer::{Consumer, ConsumerEnd, ConsumerEvent, ConsumerLoad, OpenedConsumer};
pub use consuming::batch::{DeliveryBatch, EncodedDeliveries};
pub use consuming::delivery_ids;
pub use consuming::requests::{ClientInfo, ConsumerOptions, ReceiveRequest};
pub use consuming::workers::{
    QueueWorkers, ServedQueue, Worker, WorkerCounts, WorkerQuery, WorkerReport, WorkerScope,
};
pub use contents::filter::MessageFilter;
pub use contents::leases::LeaseHolders;
pub use contents::peek::{PeekPage, PeekQuery, PeekedMessage, PeekedPart};
pub use contents::picker::Picker;
pub use contents::reader::PeekFilter;
pub use contents::search::{Offered, SearchCursor, SearchProgress, SearchScope};
pub use contents::values::{Values, Write, Writer};
pub use dead_letters::{
    DeadLetterGroup, DeadLetterSummary, FailureGroup, JobRequest, Replacement, receive_count,
};
pub use hub::counts::SKIP_REASONS;
pub use hub::recent_losses::{Loss, Losses};
pub use input::batch::MessageLimits;
pub use input::encoded_items::EncodedItems;
pub use input::message::{NewMessage, read_message};
pub use input::names::{GroupRef, Name, Namespace, QueueName, QueueRef};
pub use input::namespace::namespace_or_default;
pub use input::search_text::SearchText;
pub use input::trace::Trace;
pub use input::valid::{PageSize, Valid};
pub use input::{check, limits, queue_settings};
pub use log::peers::PeerProcess;
pub use log::proposer::ACKS_HELD_MAX;
pub use log::route::{Forward, Link, LinkError, Urgency};
pub use memberships::*;
pub use needed_version::needed_version;
pub use operations::*;
pub use overload::{
    Admission, AdmissionConfig, Blocked, Bound, Budget, BudgetSource, BufferShare, Buffers,
    CallBudgets, CallKind, Cap, ClientMemory, Holder, Holding, Level, MessageShare, PublishBudget,
    RefusalCounts, Share,
};
pub use partitions::*;
pub use publishing::attempts::TransactionAttempts;
pub use publishing::extra_routing::ROUTING_HEADERS;
pub use publishing::publish::{Producer, PublishBatch, Published};
pub use publishing::publisher::{Pause, Publisher, PublisherEvent};
pub use publishing::transact::{Transacted, Transaction};
pub use runtime::host::{Buffered, Host, Step};
pub use runtime::when_woken::WhenWoken;
pub use runtime::{Enclose, Entropy, WallClockSource, half_way};
pub use schedules::ChangedSchedule;
pub use shards::not_attached;
pub use start::{BrokerConfig, StartError};
pub use streams::groups::SeekResult;
pub use streams::position::StartPosition;
pub use streams::read::{ReadStream, StreamPage};
pub use ticketrail_proto::error::Problem;
pub use ticketrail_raft::HistogramCounts;
pub use topology::explain_route::ExplainedRoute;
pub use topology::group_queues::{group_is_only_consumed, group_queue_name, may_name_group};
pub use topology::outlines::QueueOutline;
pub use topology::protocols::*;
pub use topology::stream_outlines::{StreamOutline, StreamOutlines, StreamShape};
pub use topology::{
    ApplyOptions, ChangedPolicy, DeclaredGroup, DeclaredTopology, DeletedQueue, Page, QueueInfo,
};
pub use usage::spans::{Span, Tracer, Work};
pub use usage::totals::{MessageCounts, Totals};
pub use usage::{Destination, OTHERS, Usage};
pub use users::audit::{AuditPage, AuditQuery};
pub use users::changes::{ChangedUser, Issued, NewUser};
pub use users::requests::SecretDelay;
pub use users::secrets::{RequestedSecret, SecretRequest};
