//! The state as rows: what a checkpoint and a snapshot file hold.
//!
//! Rows are values with typed keys and no bytes; how they look on disk is the business of the
//! store's own records. Whatever is not here is derived from these rows when they are read back
//! (timers, who is next in line, live counts of runs), so nothing is stored twice and can disagree.
//!
//! [`crate::State::rows`] returns all rows, [`crate::State::drain_changes`] the net difference since it
//! was last asked, [`crate::State::restore`] reads them back.

mod consumers;
mod messages;
mod publishers;
mod queues;

use alloc::string::String;
use alloc::vec::Vec;

pub use self::consumers::{Alone, AttemptRange, AttemptRow, Lapse, LeaseRow, Renewal, SessionRow};
pub(crate) use self::messages::share;
pub use self::messages::{ParkedRow, Run, RunSeries, StoredSpan};
pub use self::publishers::{
    Copies, Landmark, ProducerRow, Remembered, Reprieve, RequestRow, TransactionRow, UntilDoneId,
    WindowId,
};
pub use self::queues::{Allowance, Counters, CursorRow, QueueRow, StreamRow};
use crate::data::audit::AuditRow;
use crate::data::exchange::{BindingRule, ExchangeType};
use crate::data::history::History;
use crate::data::id::{
    DiskId, ExchangeId, JobId, LeaseTime, MessageId, NodeId, Offset, ProducerId, QueueId, ReasonId,
    SessionId, UserId, WallTime,
};
use crate::data::job::JobRow;
use crate::data::labels::Labels;
use crate::data::quota::Quota;
use crate::data::tls::TlsRule;
use crate::data::user::UserRow;

/// The key of a row. The order is that of [`crate::State::rows`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RowKey {
    /// The one row of the cluster as a whole: [`Row::Meta`].
    Meta,
    /// A namespace, by name: [`NamespaceRow`].
    Namespace(String),
    /// A producer: [`Row::Producer`].
    Producer(ProducerId),
    /// What a producer stored last, in chunks: sequence `s` is in chunk
    /// `(s - 1) / PRODUCER_CHUNK`: [`Row::ProducerChunk`].
    ProducerChunk(ProducerId, u64),
    /// A queue: [`Row::Queue`].
    Queue(QueueId),
    /// A consumer's session: [`Row::Session`].
    Session(SessionId),
    /// Neighbouring leased messages, by first offset: [`Row::Lease`].
    Lease(QueueId, Offset),
    /// A parked message: [`Row::Parked`].
    Parked(QueueId, Offset),
    /// A dead letter's history: [`Row::Deaths`].
    Deaths(QueueId, Offset),
    /// A receive attempt still remembered, in the order of their answers: [`Row::Attempt`].
    Attempt(QueueId, u64),
    /// Neighbouring messages from several publishes, by first offset: [`Row::Runs`].
    Runs(QueueId, Offset),
    /// A node id that was ever taken: [`Row::Node`].
    Node(NodeId),
    /// Ready messages of [`crate::data::limits::PRIORITY_DEFAULT`], by the first offset of a chunk of [`crate::data::limits::SPAN_CHUNK`]:
    /// [`Row::Spans`]; the same holds for the kinds that follow. The value is 0.
    ReadySpans(QueueId, Offset),
    /// How often messages that are not in flight were granted before, if they were.
    ReturnedSpans(QueueId, Offset),
    /// When delayed messages are ready again, in ms of lease time.
    DelayedSpans(QueueId, Offset),
    /// Settled messages still remembered, also keyed by bucket of lease time. The value is fence minus offset, modulo 2^64.
    SettledSpans(QueueId, u64, Offset),
    /// Ready messages of the default priority that are granted alone; they are not in `ReadySpans`. The value is 0.
    AloneSpans(QueueId, Offset),
    /// The last leases of messages that are not in flight, encoded as in [`RowKey::SettledSpans`].
    LeftSpans(QueueId, Offset),
    /// The priorities of messages in any state that have another one than [`crate::data::limits::PRIORITY_DEFAULT`].
    PrioritySpans(QueueId, Offset),
    /// Ready messages of a non-default priority, keyed by twice the priority, plus 1 for those that are granted alone. The
    /// value is 0.
    LevelSpans(QueueId, u64, Offset),
    /// An exchange: [`ExchangeRow`].
    Exchange(ExchangeId),
    /// A binding of an exchange, by its number there: [`BindingRow`].
    Binding(ExchangeId, u64),
    /// When messages that were published with a delay become ready, in ms of wall time.
    ScheduledSpans(QueueId, Offset),
    /// When messages in any state expire, in ms of wall time, if they do.
    ExpirySpans(QueueId, Offset),
    /// Work on dead letters: [`JobRow`].
    Job(JobId),
    /// Remembered publish requests, in chunks, in the order in which they were stored: request `n` is in chunk
    /// `n / REQUEST_CHUNK`: [`Row::Requests`].
    Requests(u64),
    /// The labels of something that has any: [`Row::Labels`].
    Labels(LabelsOf),
    /// The failed deliveries of messages in any state, if they had any: [`Row::Spans`]. From its lowest bit on, the value has 2 bits for
    /// the [`crate::FailureKind`], in the order of its variants; 2 bits that are 1 for a failing message, 2 for a redriven one whose failures
    /// are kept for the undo, and else 0; 20 bits for the [`ReasonId`], or 0; 32 bits for the count; and 8 bits that are 1 more than
    /// its unanswered deliveries, or 0 if all count as unanswered.
    FailureSpans(QueueId, Offset),
    /// A text that some message has as the reason of its last failure: [`Row::Reason`].
    Reason(ReasonId),
    /// As [`RowKey::Runs`], for the messages that have their offsets in a stream. All kinds above cover only a stream's delayed messages,
    /// which are numbered apart.
    KeptRuns(QueueId, Offset),
    /// As [`RowKey::Deaths`], for a stream's kept messages.
    KeptDeaths(QueueId, Offset),
    /// As [`RowKey::ExpirySpans`], for a stream's kept messages.
    KeptExpirySpans(QueueId, Offset),
    /// As [`RowKey::Requests`], for transactions: [`Row::Transactions`].
    Transactions(u64),
    /// Deduplication ids that a queue remembers for a window, by a number that grows in the queue: [`Row::WindowIds`].
    WindowIds(QueueId, u64),
    /// Deduplication ids remembered until done, by the first offset of a chunk of [`crate::data::limits::DEDUPLICATION_CHUNK`]:
    /// [`Row::UntilDoneIds`].
    UntilDoneIds(QueueId, Offset),
    /// The keys of messages in any state, if they have one: [`Row::Spans`]. The value is the [`crate::KeyHash`].
    KeySpans(QueueId, Offset),
    /// As `KeySpans`, for the messages that have their offsets in a stream.
    KeptKeySpans(QueueId, Offset),
    /// Ready messages that wait for an earlier one of their key, by their priority: [`Row::Spans`]. The value is 0.
    AsideSpans(QueueId, u64, Offset),
    /// Messages that were granted behind an earlier one of their key: [`Row::Spans`]. The value orders those of a key.
    FollowerSpans(QueueId, Offset),
    /// A parked message that holds its key: [`Row::Parked`].
    Held(QueueId, Offset),
    /// The TLS policy, once one was set: [`Row::TlsRule`].
    TlsRule,
    /// A user; `anonymous` only once it was changed: [`Row::User`].
    User(UserId),
    /// A row of the audit log, by its number: [`Row::Audit`].
    Audit(u64),
}

/// An object that has labels, named as in the key of its own row.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum LabelsOf {
    /// A namespace.
    Namespace(String),
    /// A queue.
    Queue(QueueId),
    /// An exchange.
    Exchange(ExchangeId),
    /// A binding of an exchange, by its number there.
    Binding(ExchangeId, u64),
}

/// The value of a row; [`RowKey`] documents which variant belongs to which key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Row {
    /// The cluster as a whole.
    Meta(MetaRow),
    /// A namespace.
    Namespace(NamespaceRow),
    /// A producer.
    Producer(ProducerRow),
    /// Up to [`crate::data::limits::PRODUCER_CHUNK`] stored messages, ascending by sequence.
    ProducerChunk(Vec<Remembered>),
    /// A queue. Boxed because it is much larger than its neighbours.
    Queue(alloc::boxed::Box<QueueRow>),
    /// A session.
    Session(SessionRow),
    /// Leased messages.
    Lease(LeaseRow),
    /// Why and since when a message is parked.
    Parked(ParkedRow),
    /// A dead letter's history.
    Deaths(History),
    /// A receive attempt.
    Attempt(AttemptRow),
    /// Messages from several publishes. Stays until the last of them has left.
    Runs(Vec<RunSeries>),
    /// A node id.
    Node(NodeRow),
    /// Spans that begin in one chunk, ascending, at least one. They do not overlap.
    Spans(Vec<StoredSpan>),
    /// An exchange.
    Exchange(ExchangeRow),
    /// A binding.
    Binding(BindingRow),
    /// Work on dead letters. Boxed because it is much larger than its neighbours.
    Job(alloc::boxed::Box<JobRow>),
    /// Up to [`crate::data::limits::REQUEST_CHUNK`] publish requests. Only the last chunk may be incomplete.
    Requests(Vec<RequestRow>),
    /// Labels, at least one.
    Labels(Labels),
    /// The reason of a failure; not empty.
    Reason(String),
    /// As [`Row::Requests`], for transactions.
    Transactions(Vec<TransactionRow>),
    /// 1 to [`crate::data::limits::DEDUPLICATION_CHUNK`] ids. Their message ids ascend, and their times do not descend.
    WindowIds(Vec<WindowId>),
    /// At least one id, ascending by offset.
    UntilDoneIds(Vec<UntilDoneId>),
    /// The TLS policy.
    TlsRule(TlsRule),
    /// A user.
    User(alloc::sync::Arc<UserRow>),
    /// A row of the audit log. Boxed because it is much larger than its neighbours.
    Audit(alloc::boxed::Box<AuditRow>),
}

/// An exchange.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExchangeRow {
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// How it chooses among its bindings.
    pub kind: ExchangeType,
    /// Where messages go that none of its bindings takes.
    pub alternate: Option<ExchangeId>,
    /// Number that its next binding gets.
    pub next_binding: u64,
    /// Messages that were published to it and accepted, and reached no queue; counted from version 3 on.
    pub unroutable: u64,
    /// When it was created.
    pub created_at: Option<WallTime>,
}

/// A binding of an exchange.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BindingRow {
    /// Where it leads to.
    pub to: RouteTarget,
    /// Which messages match.
    pub rule: BindingRule,
}

/// Where a binding leads to, by incarnation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RouteTarget {
    /// To a queue.
    Queue(QueueId),
    /// To another exchange.
    Exchange(ExchangeId),
}

/// A node id that was ever taken.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NodeRow {
    /// The disk that it belongs to.
    pub disk: DiskId,
    /// It was removed from the cluster.
    pub retired: bool,
}

/// The cluster as a whole.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MetaRow {
    /// Log index up to which these rows hold.
    pub applied_index: u64,
    /// Replicated lease time.
    pub lease_now: LeaseTime,
    /// Replicated wall time.
    pub wall_now: WallTime,
    /// Running digest of everything answered so far.
    pub digest: u64,
    /// Version of the state machine; 0 before bootstrap.
    pub version: u32,
    /// Identity of the cluster and seed of its hashes; none before bootstrap.
    pub bootstrap: Option<(u128, u64)>,
    /// Incarnation that the next queue gets.
    pub next_queue: QueueId,
    /// Incarnation that the next exchange gets.
    pub next_exchange: ExchangeId,
    /// Number that the next job gets.
    pub next_job: JobId,
    /// Id that the next message gets.
    pub next_message_id: MessageId,
    /// Messages accepted that reached no queue.
    pub unroutable: u64,
    /// How the last outage extended the memory of the requests that were known then.
    pub reprieve: Option<Reprieve>,
    /// The highest id that a user ever had.
    pub last_user: UserId,
}

/// A namespace.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NamespaceRow {
    /// When it was created; none where that was not recorded.
    pub created_at: Option<WallTime>,
    /// How much it may hold.
    pub quota: Quota,
}
