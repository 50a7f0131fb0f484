//! The state as rows: what a checkpoint and a snapshot file hold.
//!
//! Rows are values with typed keys and no bytes; how they look on disk is the business of the
//! store's own records. Whatever is not here is derived from these rows when they are read back
//! (timers, who is next in line, live counts of runs), so nothing is stored twice and can disagree.
//!
//! [`crate::State::rows`] gives all, [`crate::State::drain_changes`] the net difference since it
//! was last asked, [`crate::State::restore`] reads them back.

use alloc::string::String;
use alloc::vec::Vec;
use core::net::SocketAddr;

use crate::data::exchange::{BindingRule, ExchangeType};
use crate::data::history::{DeathReason, History};
use crate::data::id::{
    BodyRef, DiskId, ExchangeId, Fence, JobId, LeaseTime, MessageId, NodeId, Offset, Owner,
    ProducerId, QueueId, ReasonId, SessionId, WallTime, saturating_u32,
};
use crate::data::job::JobRow;
use crate::data::labels::Labels;
use crate::data::settings::QueueSettings;

/// Which row. The order is that of [`crate::State::rows`].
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
    /// Settled messages still remembered, by bucket of lease time too. The value is what their fences
    /// are beyond their offsets, modulo 2^64.
    SettledSpans(QueueId, u64, Offset),
    /// Ready messages of that priority that are granted alone, and not among the former. The value is 0.
    AloneSpans(QueueId, Offset),
    /// The last leases of messages that are not in flight, told as in [`RowKey::SettledSpans`].
    LeftSpans(QueueId, Offset),
    /// The priorities of messages in any state that have another one than [`crate::data::limits::PRIORITY_DEFAULT`].
    PrioritySpans(QueueId, Offset),
    /// Ready messages of another priority than that: by twice the priority, and 1 more for those that are granted alone. The
    /// value is 0.
    LevelSpans(QueueId, u64, Offset),
    /// An exchange: [`ExchangeRow`].
    Exchange(ExchangeId),
    /// A binding of an exchange, by its number there: [`BindingRow`].
    Binding(ExchangeId, u64),
    /// When messages are ready that were published with a delay, in ms of wall time.
    ScheduledSpans(QueueId, Offset),
    /// When messages in any state expire, in ms of wall time, if they do.
    ExpirySpans(QueueId, Offset),
    /// Work on dead letters: [`JobRow`].
    Job(JobId),
    /// Requests to publish that are remembered, in the order in which they were stored, so many in a row: request `n` is in chunk
    /// `n / REQUEST_CHUNK`: [`Row::Requests`].
    Requests(u64),
    /// The labels of something that has any: [`Row::Labels`].
    Labels(LabelsOf),
    /// The failed deliveries of messages in any state, if they had any: [`Row::Spans`]. From its lowest bit on, the value has 2 bits for
    /// the [`crate::FailureKind`], in the order of its variants; 2 bits that are 1 for a failing message, 2 for a redriven one whose failures
    /// are kept for the undo, and else 0; 20 bits for the [`ReasonId`], or 0; and the count.
    FailureSpans(QueueId, Offset),
    /// A text that some message has as the reason of its last failure: [`Row::Reason`].
    Reason(ReasonId),
}

/// What has labels, as the key of its own row names it.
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

/// The value of a row; which variant belongs to which key is told at [`RowKey`].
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
    /// Why and since when it is parked.
    Parked(ParkedRow),
    /// What a dead letter went through.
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
    /// Up to [`crate::data::limits::REQUEST_CHUNK`] requests to publish, of which only the last ones of all may be missing.
    Requests(Vec<RequestRow>),
    /// Labels, at least one.
    Labels(Labels),
    /// The reason of a failure; not empty.
    Reason(String),
}

/// A request to publish that was stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequestRow {
    /// See [`crate::command::PublishRequest`].
    pub id: u128,
    /// Digest of its messages.
    pub digest: u64,
    /// When they were stored.
    pub stored_at: WallTime,
    /// Id of the first message; the others follow without a gap.
    pub first_message_id: MessageId,
    /// The first messages, with how many queues took each.
    pub first: Copies,
    /// Those behind them.
    pub more: Vec<Copies>,
}

/// Neighbouring messages of a publish that reached equally many queues.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Copies {
    /// How many messages.
    pub messages: u32,
    /// How many queues took each.
    pub queues: u32,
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
    /// What it takes.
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
    /// What the last outage did for the requests that were known then.
    pub reprieve: Option<Reprieve>,
}

/// Requests that are known for longer than usual, since nobody could repeat them during an outage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reprieve {
    /// Those that were stored at this time or later.
    pub stored_from: WallTime,
    /// None of them is forgotten before this time.
    pub until: WallTime,
}

/// An idempotent producer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProducerRow {
    /// Its namespace.
    pub namespace: String,
    /// Its name, if it has one.
    pub name: Option<String>,
    /// Newest epoch.
    pub epoch: u32,
    /// Who opened the last epochs, oldest first: (fresh id of the request, epoch).
    pub openers: Vec<(ProducerId, u32)>,
    /// Last sequence stored.
    pub last_sequence: u64,
    /// First sequence whose digest and id are remembered; those before answer without id.
    pub first_remembered: u64,
    /// Last use, rounded down to [`crate::data::limits::PRODUCER_USE_STEP_MS`].
    pub used_at: WallTime,
    /// Digests that outlast the others, ascending by sequence: of the first messages, and of the last ones when it rested.
    pub landmarks: Vec<Landmark>,
    /// It has a name, and was not used for so long that only landmarks are left of what it stored.
    pub rests: bool,
}

/// A message that a producer stored, known by its digest alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Landmark {
    /// Its sequence.
    pub sequence: u64,
    /// Digest that it came with.
    pub digest: u64,
}

/// One message that a producer stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Remembered {
    /// Digest that it came with.
    pub digest: u64,
    /// Id that it got.
    pub message_id: MessageId,
}

/// A queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QueueRow {
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// Changes of settings, from 1.
    pub revision: u64,
    /// Its settings.
    pub settings: QueueSettings,
    /// What came and went.
    pub counters: Counters,
    /// Offset that the next message gets; so many messages arrived.
    pub next_offset: Offset,
    /// Fence that the next grant gets.
    pub next_fence: Fence,
    /// Turn that the next consumer in line gets.
    pub next_turn: u64,
    /// Number that the next remembered receive attempt gets.
    pub next_attempt: u64,
    /// The next turn is that of messages which are granted alone.
    pub alone_next: bool,
    /// Its consumers got all that one entry allows: it goes on when the next one begins.
    pub is_handing_out: bool,
    /// Until when a consumer is kept free for such a message, or was in vain the last time.
    pub kept_free_until: Option<LeaseTime>,
    /// Who alone gets messages, in a queue with `single_active_consumer`.
    pub active: Option<SessionId>,
    /// Deliveries that its `rate` allows; none where nobody was granted anything yet.
    pub allowance: Option<Allowance>,
    /// When it was created; none where that was not recorded.
    pub created_at: Option<WallTime>,
    /// The session that it was made for, and that alone gets messages.
    pub exclusive: Option<SessionId>,
    /// When it is deleted unless it is used, or the time since when what is left of it is removed.
    pub unused_at: Option<LeaseTime>,
}

/// How many deliveries a queue's `rate` allowed when the last ones were made.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Allowance {
    /// When that was.
    pub at: LeaseTime,
    /// So many millionths of a delivery were left.
    pub left: u64,
    /// Somebody may have been refused: when the queue hands out again.
    pub until: Option<LeaseTime>,
}

/// A namespace.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NamespaceRow {
    /// When it was created; none where that was not recorded.
    pub created_at: Option<WallTime>,
}

/// What came and went in a queue, ever. At every index: `published + dead_lettered_in + redriven_in` =
/// `acknowledged + dead_lettered_out + expired + dropped + purged + moved` + what is in the queue.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// Stored by publishes.
    pub published: u64,
    /// Their bytes.
    pub published_bytes: u64,
    /// Dead letters that other queues (or this one) sent here.
    pub dead_lettered_in: u64,
    /// Dead letters of other queues that somebody moved here.
    pub redriven_in: u64,
    /// Grants of messages, each delivery counted.
    pub granted: u64,
    /// Of these, grants of messages that had been granted before.
    pub redelivered: u64,
    /// Leases that ended because their time did or their session did, without release.
    pub leases_expired: u64,
    /// Acknowledged.
    pub acknowledged: u64,
    /// Given up and moved to the dead-letter target.
    pub dead_lettered_out: u64,
    /// Removed because their time was over.
    pub expired: u64,
    /// Rejected with no dead-letter target set, or over the limit.
    pub dropped: u64,
    /// Removed by purges.
    pub purged: u64,
    /// Moved elsewhere, deleted or cancelled by somebody who chose them.
    pub moved: u64,
}

/// A consumer's session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SessionRow {
    /// The queue that it consumes.
    pub queue: QueueId,
    /// Who serves it, or last did.
    pub owner: Owner,
    /// Most unsettled deliveries.
    pub prefetch: u32,
    /// Most bytes of these.
    pub prefetch_bytes: Option<u64>,
    /// Who has a higher one comes first.
    pub priority: i32,
    /// Lease that it asked for; `None` = the queue's.
    pub lease_ms: Option<u64>,
    /// Its place in line while it can take messages.
    pub turn: Option<u64>,
    /// When it ends unless it attaches again; `None` while it is connected.
    pub grace_until: Option<LeaseTime>,
    /// Its leases that the last settlement renewed.
    pub renewal: Option<Renewal>,
    /// It let leases lapse and has not settled anything since: it gets one message at a time, after all others.
    pub lapse: Option<Lapse>,
    /// What it has to do with messages that are granted alone.
    pub alone: Alone,
    /// Where it comes from.
    pub client: Option<SocketAddr>,
    /// Its last connection ended with a goodbye.
    pub left_in_order: bool,
}

/// All leases of a session that were granted after one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Renewal {
    /// The fence of that one.
    pub after: Fence,
    /// When they end, unless they end later by themselves.
    pub until: LeaseTime,
}

/// Leases that a session let lapse: the last ones that have one fence after the other, so that none is of somebody else.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lapse {
    /// The lowest fence of them.
    pub first_fence: Fence,
    /// The highest fence of them.
    pub last_fence: Fence,
}

/// What a session has to do with messages that are granted alone.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Alone {
    /// Nothing.
    #[default]
    No,
    /// It is kept free for one: it gets nothing else, until `kept_free_until` of its queue at most.
    Waits,
    /// It holds one, and gets nothing more until that is settled.
    Holds,
}

/// Neighbouring messages of one queue from one publish: message `k` has `first_message_id + k`
/// and `body.item + k`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Run {
    /// How many there were at first.
    pub count: u32,
    /// Id of the first.
    pub first_message_id: MessageId,
    /// Bytes of the first.
    pub body: BodyRef,
    /// When they were published.
    pub published_at: WallTime,
    /// Stored bytes of all `count` together.
    pub bytes: u64,
    /// They were put in several queues at once, which have their bytes in common.
    pub shared: bool,
}

/// Runs that follow each other at equal steps: run `k` is [`RunSeries::run`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RunSeries {
    /// The first of them.
    pub first: Run,
    /// How many runs, at least 1.
    pub runs: u32,
    /// From the first id of one to that of the next; 0 if there is but one.
    pub id_step: u64,
    /// From the publish of one to that of the next, in their entry; 0 if there is but one.
    pub place_step: u32,
}

impl RunSeries {
    /// A run alone.
    #[must_use]
    pub fn one(run: Run) -> Self {
        Self {
            first: run,
            runs: 1,
            id_step: 0,
            place_step: 0,
        }
    }

    /// The `k`-th run.
    #[must_use]
    pub fn run(&self, k: u32) -> Run {
        let mut run = self.first;
        let further = self.id_step.wrapping_mul(u64::from(k));
        run.first_message_id.0 = run.first_message_id.0.wrapping_add(further);
        let place = &mut run.body.position.place;
        *place = place.wrapping_add(self.place_step.wrapping_mul(k));
        run
    }

    /// Messages of all of them.
    #[must_use]
    pub fn messages(&self) -> u64 {
        u64::from(self.runs).saturating_mul(u64::from(self.first.count))
    }

    /// Bytes of the first `n` messages: each run's are shared evenly, and add up to all.
    #[must_use]
    pub fn bytes_before(&self, n: u64) -> u64 {
        let count = u64::from(self.first.count);
        let (Some(runs), Some(rest)) = (n.checked_div(count), n.checked_rem(count)) else {
            return 0;
        };
        let part = share(self.first.bytes, rest, count);
        self.first.bytes.saturating_mul(runs).saturating_add(part)
    }
}

/// `part` of `whole` equal shares of `bytes`, rounded down.
pub(crate) fn share(bytes: u64, part: impl Into<u64>, whole: impl Into<u64>) -> u64 {
    let product = u128::from(bytes) * u128::from(part.into());
    product
        .checked_div(u128::from(whole.into()))
        .and_then(|share| u64::try_from(share).ok())
        .unwrap_or(0)
}

/// Neighbouring messages that have something in common, as the row of their chunk tells them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredSpan {
    /// Where it begins, from the chunk's first offset on.
    pub at: u8,
    /// How many messages, at least 1; they may go on beyond the chunk.
    pub count: u64,
    /// What they have in common; which number that is depends on the row's key.
    pub value: u64,
}

/// Neighbouring messages under one lease: message `k` has `first_fence + k`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseRow {
    /// How many.
    pub count: u32,
    /// Fence of the first.
    pub first_fence: Fence,
    /// The holder; `None` for a receive.
    pub session: Option<SessionId>,
    /// When it ends.
    pub deadline: LeaseTime,
    /// Deliveries, this one included.
    pub delivery_count: u32,
    /// When it began; 0 where that was not recorded.
    pub granted_at: LeaseTime,
}

/// A message that was given up and stays in its queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ParkedRow {
    /// Why it was given up.
    pub reason: DeathReason,
    /// When it was given up; becomes the death's time once it moves.
    pub at: WallTime,
}

/// What a receive attempt was answered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AttemptRow {
    /// The client's id.
    pub id: Vec<u8>,
    /// When it was answered.
    pub answered_at: LeaseTime,
    /// Who made it: remembered until then at least, since a lease of it may last so long. 0 at first.
    pub held_until: LeaseTime,
    /// Where it came from.
    pub client: Option<SocketAddr>,
    /// The leases that it got.
    pub leases: Vec<AttemptRange>,
}

/// Neighbouring leases of a receive attempt: `k`-th has `first_fence + k`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AttemptRange {
    /// First offset.
    pub first_offset: Offset,
    /// How many.
    pub count: u32,
    /// First fence.
    pub first_fence: Fence,
}

impl LeaseRow {
    /// The fence of the last message.
    pub(crate) fn last_fence(&self) -> Fence {
        let further = u64::from(self.count.saturating_sub(1));
        Fence(self.first_fence.0.saturating_add(further))
    }
}

impl Renewal {
    /// How many messages of a lease range it does not cover: the first ones, which were granted before.
    pub(crate) fn passes_over(&self, lease: &LeaseRow) -> u32 {
        let older = (self.after.0.saturating_add(1)).saturating_sub(lease.first_fence.0);
        saturating_u32(older).min(lease.count)
    }
}
