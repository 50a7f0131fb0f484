//! The state as rows: what a checkpoint and a snapshot file hold.
//!
//! Rows are typed keys and values; the store's own records define their encoding on disk.
//! Everything else (timers, the order of waiting consumers, live counts of runs) is derived from the rows
//! when they are loaded, so there are no redundant copies that could disagree.
//!
//! [`crate::State::rows`] returns all rows, [`crate::State::drain_changes`] returns the net changes since its
//! last call, and [`crate::State::restore`] loads rows.

mod consumers;
mod messages;
mod publishers;
mod queues;

use alloc::string::String;
use alloc::vec::Vec;

pub use self::consumers::{
    Alone, AttemptRange, AttemptRow, Lapse, LeaseRow, Named, Renewal, Reservation, SessionRow,
};
pub(crate) use self::messages::share;
pub use self::messages::{Expendable, ParkedRow, Run, RunSeries, StoredSpan};
pub use self::publishers::{
    Copies, Landmark, ProducerRow, Remembered, Reprieve, RequestRow, TransactionRow, UntilDoneId,
    WindowId,
};
pub use self::queues::{Allowance, AppliedPolicy, Counters, CursorRow, QueueRow, StreamRow};
use crate::data::ancestor::Ancestor;
use crate::data::archive::{ArchiveRow, ObjectKey, PackRow, PointRow, RetiredRow};
use crate::data::audit::AuditRow;
use crate::data::exchange::{BindingRule, ExchangeType};
use crate::data::history::History;
use crate::data::id::{
    DiskId, ExchangeId, JobId, LeaseTime, MessageId, NodeId, Offset, ProducerId, QueueId, ReasonId,
    SessionId, UserId, WallTime,
};
use crate::data::job::JobRow;
use crate::data::labels::Labels;
use crate::data::membership::{GroupName, MemberRow, MembershipRow};
use crate::data::pages::{PageKey, PageRow};
use crate::data::partitions::{Piece, PositionRow, SequenceKey, SequenceLosses, SequenceRow};
use crate::data::policy::Policy;
use crate::data::quota::Quota;
use crate::data::schedule::{ScheduleName, ScheduleRow};
use crate::data::shard::{CatalogRow, Placement};
use crate::data::status::StatusRecord;
use crate::data::tls::TlsRule;
use crate::data::transactional::{TransactionalId, TransactionalRow};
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
    /// A chunk of records of a producer's latest messages: [`Row::ProducerChunk`]. Sequence `s` is in chunk
    /// `(s - 1) / PRODUCER_CHUNK`.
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
    /// A remembered receive attempt: [`Row::Attempt`]. Attempts are numbered in the order in which they were answered.
    Attempt(QueueId, u64),
    /// Neighbouring messages from several publishes, by first offset: [`Row::Runs`].
    Runs(QueueId, Offset),
    /// A node id that is or was in use: [`Row::Node`].
    Node(NodeId),
    /// Ready messages of [`crate::data::limits::PRIORITY_DEFAULT`]; each span's value is 0. As in all `*Spans` variants, the row is a
    /// [`Row::Spans`], keyed by the first offset of a chunk of [`crate::data::limits::SPAN_CHUNK`] offsets.
    ReadySpans(QueueId, Offset),
    /// The delivery counts of messages that were delivered before and are not in flight now.
    ReturnedSpans(QueueId, Offset),
    /// When delayed messages are ready again, in ms of lease time.
    DelayedSpans(QueueId, Offset),
    /// Settled messages still remembered, also keyed by bucket of lease time. The value is fence minus offset, modulo 2^64.
    SettledSpans(QueueId, u64, Offset),
    /// Ready messages of the default priority that are granted alone; they are not in `ReadySpans`. The value is 0.
    AloneSpans(QueueId, Offset),
    /// The last leases of messages that are not in flight, encoded as in [`RowKey::SettledSpans`].
    LeftSpans(QueueId, Offset),
    /// The priorities of messages in any state, where they differ from [`crate::data::limits::PRIORITY_DEFAULT`].
    /// The low byte orders the message. The next byte is the low byte XOR the published priority, so 0 unless the queue clamped it.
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
    /// A job that processes dead letters: [`JobRow`].
    Job(JobId),
    /// Remembered publish requests, in chunks, in the order in which they were stored: request `n` is in chunk
    /// `n / REQUEST_CHUNK`: [`Row::Requests`].
    Requests(u64),
    /// The labels of an object, if it has any: [`Row::Labels`].
    Labels(LabelsOf),
    /// The failure records of messages in any state: [`Row::Spans`]. The value's fields, from the lowest bit, are the [`crate::FailureKind`]
    /// (2 bits, the variant's index); the status (2 bits: 1 = failing, 2 = redriven, with the record kept for an undo, otherwise 0);
    /// the [`ReasonId`] or 0 (20 bits); the failure count (32 bits); and the number of unanswered deliveries plus 1
    /// (8 bits; 0 if all deliveries count as unanswered).
    FailureSpans(QueueId, Offset),
    /// An interned failure reason that at least one message refers to: [`Row::Reason`].
    Reason(ReasonId),
    /// Like [`RowKey::Runs`], for the messages appended to a stream. For a stream, the variants above cover only its delayed messages,
    /// which have a separate sequence of offsets.
    KeptRuns(QueueId, Offset),
    /// As [`RowKey::Deaths`], for a stream's kept messages.
    KeptDeaths(QueueId, Offset),
    /// As [`RowKey::ExpirySpans`], for a stream's kept messages.
    KeptExpirySpans(QueueId, Offset),
    /// As [`RowKey::Requests`], for transactions: [`Row::Transactions`].
    Transactions(u64),
    /// A chunk of deduplication ids that a queue remembers for a time window, by increasing chunk number: [`Row::WindowIds`].
    WindowIds(QueueId, u64),
    /// Deduplication ids remembered until done, by the first offset of a chunk of [`crate::data::limits::DEDUPLICATION_CHUNK`]:
    /// [`Row::UntilDoneIds`].
    UntilDoneIds(QueueId, Offset),
    /// The keys of messages in any state, if they have one: [`Row::Spans`]. The value is the [`crate::KeyHash`].
    KeySpans(QueueId, Offset),
    /// Like `KeySpans`, for the messages appended to a stream.
    KeptKeySpans(QueueId, Offset),
    /// Ready messages that wait for an earlier one of their key, by their priority: [`Row::Spans`]. The value is 0.
    AsideSpans(QueueId, u64, Offset),
    /// Messages leased behind an earlier message of the same key: [`Row::Spans`]. The value gives their order within the key.
    FollowerSpans(QueueId, Offset),
    /// A parked message that blocks the later messages of its key: [`Row::Parked`].
    Held(QueueId, Offset),
    /// The TLS policy, once one was set: [`Row::TlsRule`].
    TlsRule,
    /// A user: [`Row::User`]. `anonymous` has a row only after it has been changed.
    User(UserId),
    /// A row of the audit log, by its number: [`Row::Audit`].
    Audit(u64),
    /// Status records, by the first offset of a chunk of [`crate::data::limits::STATUS_CHUNK`]: [`Row::Statuses`].
    Statuses(QueueId, Offset),
    /// A schedule: [`Row::Schedule`].
    Schedule(ScheduleName),
    /// Neighbouring pieces of a stream's partition, by their first offset there: [`Row::Pieces`].
    Pieces(QueueId, u32, u64),
    /// A partition that was trimmed: [`Row::PartitionStart`].
    PartitionStart(QueueId, u32),
    /// The records of batches whose keys are not in `KeptKeySpans`: [`Row::Spans`]. The value is 0.
    UnloadedKeySpans(QueueId, Offset),
    /// The records of batches whose keys are there, in the same form.
    LoadedKeySpans(QueueId, Offset),
    /// An idempotent producer in one partition: [`Row::Sequence`].
    Sequence(SequenceKey),
    /// A group's position in one partition: [`Row::Position`].
    Position(QueueId, u32),
    /// A group that has members, or had some lately: [`Row::Membership`].
    Membership(alloc::boxed::Box<GroupName>),
    /// A member, by its group and its id: [`Row::Member`].
    Member(alloc::boxed::Box<(GroupName, String)>),
    /// The [sizes of bodies](crate::command::RunOptions::body_bytes) that the queue's limits count, for messages in any state.
    BodySizeSpans(QueueId, Offset),
    /// The policies of a namespace, by its name: [`PoliciesRow`].
    Policies(String),
    /// The gaps of a stream: [`Row::Spans`].
    GapSpans(QueueId, Offset),
    /// A transactional id: [`Row::Transactional`].
    Transactional(alloc::sync::Arc<TransactionalId>),
    /// The archive, once one was enabled: [`Row::Archive`].
    Archive,
    /// A pack, by its first index: [`Row::Pack`].
    Pack(u64),
    /// A restore point, by its last index: [`Row::Point`].
    Point(u64),
    /// An object that waits for its deletion: [`Row::Retired`].
    Retired(ObjectKey),
    /// A page of a stream's index: [`Row::Page`].
    Page(QueueId, PageKey),
    /// The catalog, once there was a second shard: [`Row::Catalog`].
    Catalog,
    /// A namespace that the catalog places, by name: [`Row::Placement`].
    Placement(String),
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
    /// A queue. Boxed because it is much larger than the other variants.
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
    /// Messages from several publishes. The row is kept until all of its messages have left the queue.
    Runs(Vec<RunSeries>),
    /// A node id.
    Node(NodeRow),
    /// Spans that begin in one chunk, ascending, at least one. They do not overlap.
    Spans(Vec<StoredSpan>),
    /// An exchange.
    Exchange(ExchangeRow),
    /// A binding.
    Binding(BindingRow),
    /// A job that processes dead letters. Boxed because it is much larger than the other variants.
    Job(alloc::boxed::Box<JobRow>),
    /// Up to [`crate::data::limits::REQUEST_CHUNK`] publish requests. Only the last chunk may be incomplete.
    Requests(Vec<RequestRow>),
    /// Labels, at least one.
    Labels(Labels),
    /// The reason of a failure; not empty.
    Reason(String),
    /// As [`Row::Requests`], for transactions.
    Transactions(Vec<TransactionRow>),
    /// 1 to [`crate::data::limits::DEDUPLICATION_CHUNK`] deduplication ids, with increasing message ids and non-decreasing expiry times.
    WindowIds(Vec<WindowId>),
    /// At least one id, ascending by offset.
    UntilDoneIds(Vec<UntilDoneId>),
    /// The TLS policy.
    TlsRule(TlsRule),
    /// A user.
    User(alloc::sync::Arc<UserRow>),
    /// A row of the audit log. Boxed because it is much larger than the other variants.
    Audit(alloc::boxed::Box<AuditRow>),
    /// At least one status record, ascending by offset.
    Statuses(Vec<(Offset, StatusRecord)>),
    /// A schedule. Boxed because it is much larger than the other variants.
    Schedule(alloc::boxed::Box<ScheduleRow>),
    /// 1 to [`crate::data::limits::PIECE_CHUNK`] pieces, ascending.
    Pieces(Vec<Piece>),
    /// The offset below which a partition was trimmed.
    PartitionStart(u64),
    /// The last batches of a producer.
    Sequence(SequenceRow),
    /// A position.
    Position(PositionRow),
    /// A group, without its members.
    Membership(MembershipRow),
    /// A member.
    Member(MemberRow),
    /// The policies of a namespace.
    Policies(PoliciesRow),
    /// A transactional id.
    Transactional(alloc::boxed::Box<TransactionalRow>),
    /// The archive.
    Archive(alloc::boxed::Box<ArchiveRow>),
    /// A pack.
    Pack(PackRow),
    /// A restore point.
    Point(PointRow),
    /// A retired object.
    Retired(RetiredRow),
    /// A page of a stream's index.
    Page(alloc::boxed::Box<PageRow>),
    /// The catalog.
    Catalog(alloc::boxed::Box<CatalogRow>),
    /// The owner of a namespace.
    Placement(Placement),
}

/// The policies of a namespace. The row exists while there are any, or while queues still have to learn that the last one is gone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PoliciesRow {
    /// In the order in which they are tried.
    pub policies: Vec<Policy>,
    /// The queues and groups whose names sort after this one have not seen the last change yet.
    pub pending_after: Option<String>,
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
    /// The exchange that receives the messages that match no binding.
    pub alternate: Option<ExchangeId>,
    /// Under `rabbitmq_rules`, the name of the alternate exchange; `alternate` is then `None`.
    pub alternate_name: Option<String>,
    /// See [`crate::ExchangeSettings::auto_delete`].
    pub auto_delete: bool,
    /// See [`crate::ExchangeSettings::rabbitmq_rules`].
    pub rabbitmq_rules: bool,
    /// Number that its next binding gets.
    pub next_binding: u64,
    /// The number of accepted messages that were published to this exchange but reached no queue; counted from version 3 on.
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

impl BindingRow {
    /// The row of a rule whose headers may be in any order.
    pub(crate) fn sorted(to: RouteTarget, mut rule: BindingRule) -> Self {
        rule.headers.sort_unstable();
        Self { to, rule }
    }
}

/// The destination of a binding, by id rather than by name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RouteTarget {
    /// To a queue.
    Queue(QueueId),
    /// To another exchange.
    Exchange(ExchangeId),
}

/// The record of a node id that is or was in use.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NodeRow {
    /// The disk that it belongs to.
    pub disk: DiskId,
    /// Whether the node was removed from the cluster.
    pub retired: bool,
}

/// The cluster as a whole.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MetaRow {
    /// The index of the last log entry that the rows reflect.
    pub applied_index: u64,
    /// Replicated lease time.
    pub lease_now: LeaseTime,
    /// Replicated wall time.
    pub wall_now: WallTime,
    /// Running digest of everything answered so far.
    pub digest: u64,
    /// Version of the state machine; 0 before bootstrap.
    pub version: u32,
    /// The pair (cluster id, hash seed); `None` before bootstrap.
    pub bootstrap: Option<(u128, u64)>,
    /// The id that the next queue gets.
    pub next_queue: QueueId,
    /// The id that the next exchange gets.
    pub next_exchange: ExchangeId,
    /// Number that the next job gets.
    pub next_job: JobId,
    /// Id that the next message gets.
    pub next_message_id: MessageId,
    /// Messages accepted that reached no queue.
    pub unroutable: u64,
    /// The extended retention of the request ids that were remembered at the time of the last outage.
    pub reprieve: Option<Reprieve>,
    /// The highest id that a user ever had.
    pub last_user: UserId,
    /// The clusters from whose backups this one descends, oldest first.
    pub ancestors: Vec<Ancestor>,
    /// When partitions last forgot producers.
    pub sequence_losses: SequenceLosses,
}

/// A namespace.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NamespaceRow {
    /// When it was created; none where that was not recorded.
    pub created_at: Option<WallTime>,
    /// How much it may hold.
    pub quota: Quota,
    /// How far its usage exceeded `quota.max_bytes` when that was set.
    pub excess_bytes: u64,
}
