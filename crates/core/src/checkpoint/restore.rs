//! Rebuilds the state from its stored rows.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;

use crate::context::ApplyContext;
use crate::context::session::Session;
use crate::context::timer::{Cleanup, Timer};
use crate::data::history::History;
use crate::data::id::{ExchangeId, LeaseTime, Offset, ProducerId, QueueId, SessionId};
use crate::data::pages::{PageKey, PageRow};
use crate::data::partitions::{Piece, PositionRow};
use crate::data::row::{
    Alone, AttemptRow, BindingRow, LeaseRow, MetaRow, ParkedRow, QueueRow, Remembered, RouteTarget,
    Row, RowKey, RunSeries, StoredSpan, UntilDoneId, WindowId,
};
use crate::data::status::StatusRecord;
use crate::data::version::STATE_VERSION;
use crate::exchanges::Exchange;
use crate::group::line::LinePosition;
use crate::messages::pages::PageSource;
use crate::messages::stream::Stream;
use crate::queue::Queue;
use crate::state::State;
use crate::state::namespace::Namespace;
use crate::state::producer::Producer;

/// The rows do not form a state: they are damaged, or come from different states.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestoreError {
    /// What is wrong.
    pub reason: String,
}

impl fmt::Display for RestoreError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.reason)
    }
}

impl core::error::Error for RestoreError {}

impl State {
    /// Rebuilds the state from its rows, which may come in any order. The result has the same digest and behaviour as the original.
    /// Its first [`State::drain_changes`] reports only changes made after the restore.
    ///
    /// # Errors
    /// [`RestoreError`] if the rows do not form one consistent state.
    pub fn restore(rows: impl IntoIterator<Item = (RowKey, Row)>) -> Result<Self, RestoreError> {
        let mut restoring = Restoring::default();
        for (key, row) in rows {
            restoring.row(key, row)?;
        }
        restoring.finish()
    }

    /// Says where the pages of streams' indexes are read. A state that has any, or gets any, panics without this when it needs one.
    pub fn read_pages_from(&mut self, source: &Arc<dyn PageSource>) {
        self.context.messages.read_pages_from(source);
    }

    /// Recomputes the bytes that consumers hold, after a restore.
    fn count_held_bytes(&mut self) {
        let sessions = self.context.sessions.iter();
        let bound = sessions.filter(|(_, session)| session.row.prefetch_bytes.is_some());
        let held: Vec<(SessionId, u128)> = bound
            .filter_map(|(id, session)| {
                let queue = self.queues.get(&session.row.queue)?;
                Some((*id, queue.bytes_held(&self.context.messages, session)))
            })
            .collect();
        for (id, bytes) in held {
            if let Some(session) = self.context.sessions.get_unmarked(&id) {
                session.held_bytes = bytes;
            }
        }
    }
}

impl fmt::Debug for Restoring {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Restoring").finish_non_exhaustive()
    }
}

/// A builder that restores a state row by row: see [`State::restore`].
#[derive(Default)]
pub struct Restoring {
    meta: Option<MetaRow>,
    state: State,
    chunks: Vec<(ProducerId, u64, Vec<Remembered>)>,
    sessions: Vec<(SessionId, Session)>,
    messages: Vec<(QueueId, Part)>,
    bindings: Vec<(ExchangeId, u64, BindingRow)>,
    /// Consumer groups whose rows arrived before their stream's row, and are added later.
    groups: Vec<(QueueId, Box<QueueRow>)>,
}

/// A row of a queue's messages.
enum Part {
    Runs(Offset, Vec<RunSeries>),
    /// Ready messages. The `bool` is true for messages that are delivered in isolation, because they may have crashed a consumer.
    Ready(Offset, Vec<StoredSpan>, bool),
    Level(u64, Offset, Vec<StoredSpan>),
    Priorities(Offset, Vec<StoredSpan>),
    BodySizes(Offset, Vec<StoredSpan>),
    Left(Offset, Vec<StoredSpan>),
    Lease(Offset, LeaseRow),
    Returned(Offset, Vec<StoredSpan>),
    Delayed(Offset, Vec<StoredSpan>),
    Scheduled(Offset, Vec<StoredSpan>),
    Expiries(Offset, Vec<StoredSpan>),
    Failures(Offset, Vec<StoredSpan>),
    /// A parked message. The `bool` is true if it blocks the later messages of its key.
    Parked(Offset, ParkedRow, bool),
    Keys(Offset, Vec<StoredSpan>),
    KeptKeys(Offset, Vec<StoredSpan>),
    Aside(u64, Offset, Vec<StoredSpan>),
    Followers(Offset, Vec<StoredSpan>),
    Deaths(Offset, History),
    Settled(u64, Offset, Vec<StoredSpan>),
    Attempt(u64, AttemptRow),
    KeptRuns(Offset, Vec<RunSeries>),
    KeptDeaths(Offset, History),
    KeptExpiries(Offset, Vec<StoredSpan>),
    Gaps(Offset, Vec<StoredSpan>),
    WindowIds(u64, Vec<WindowId>),
    UntilDoneIds(Offset, Vec<UntilDoneId>),
    Statuses(Offset, Vec<(Offset, StatusRecord)>),
    Pieces(u32, u64, Vec<Piece>),
    PartitionStart(u32, u64),
    Page(PageKey, Box<PageRow>),
    /// Records of batches with keys. The `bool` is true if their keys are loaded.
    BatchKeys(Offset, Vec<StoredSpan>, bool),
    Position(u32, PositionRow),
}

impl Restoring {
    /// Adds a row to the state that is being restored.
    ///
    /// # Errors
    /// If the row does not match its key, or is a duplicate. The restore has then failed.
    pub fn row(&mut self, key: RowKey, row: Row) -> Result<(), RestoreError> {
        let told = key.clone();
        if self.add_row(key, row) {
            return Ok(());
        }
        Err(RestoreError {
            reason: format!("row {told:?} is there twice or holds something else"),
        })
    }

    /// Returns false if the row does not fit its key, or is a duplicate.
    fn add_row(&mut self, key: RowKey, row: Row) -> bool {
        let (queue, part) = match (key, row) {
            (RowKey::Meta, Row::Meta(row)) => return self.meta.replace(row).is_none(),
            (RowKey::Namespace(name), Row::Namespace(row)) => {
                let namespace = Namespace {
                    row,
                    ..Namespace::default()
                };
                return self.state.namespaces.load(name, namespace);
            }
            (RowKey::Producer(id), Row::Producer(row)) => {
                return self.state.producers.load(id, Producer::new(row));
            }
            (RowKey::ProducerChunk(id, chunk), Row::ProducerChunk(stored)) => {
                self.chunks.push((id, chunk, stored));
                return true;
            }
            (RowKey::Queue(id), Row::Queue(row)) => {
                let stream = row.cursor.map(|cursor| cursor.stream);
                if stream.is_none_or(|stream| self.state.queues.contains_key(&stream)) {
                    return put_queue(&mut self.state, id, *row);
                }
                self.groups.push((id, row));
                return true;
            }
            (RowKey::Session(id), Row::Session(row)) => {
                self.sessions.push((id, Session::new(row)));
                return true;
            }
            (RowKey::Node(id), Row::Node(row)) => return self.state.nodes.load(id, row),
            (RowKey::TlsRule, Row::TlsRule(rule)) => return self.state.tls_rule.load((), rule),
            (RowKey::Archive, Row::Archive(row)) => return self.state.archive.row.load((), *row),
            (RowKey::Pack(at), Row::Pack(row)) => return self.state.archive.load_pack(at, row),
            (RowKey::Point(at), Row::Point(row)) => return self.state.archive.points.load(at, row),
            (RowKey::Retired(key), Row::Retired(row)) => {
                return self.state.archive.retired.load(key, row);
            }
            (RowKey::Catalog, Row::Catalog(row)) => return self.state.catalog.row.load((), *row),
            (RowKey::Placement(name), Row::Placement(row)) => {
                return self.state.catalog.placements.load(name, row);
            }
            (RowKey::User(id), Row::User(user)) => return self.state.users.load(id, user),
            (RowKey::Audit(number), Row::Audit(row)) => {
                return row.number == number && self.state.audit.load(number, row);
            }
            (RowKey::Job(id), Row::Job(row)) => return self.state.jobs.load(id, row),
            (RowKey::Requests(chunk), Row::Requests(rows)) => {
                return self.state.requests.log.load(chunk, rows);
            }
            (RowKey::Transactions(chunk), Row::Transactions(rows)) => {
                return self.state.transactions.load(chunk, rows);
            }
            (RowKey::Exchange(id), Row::Exchange(row)) => {
                return self.state.exchanges.load(id, Exchange::new(row));
            }
            (RowKey::Binding(id, number), Row::Binding(row)) => {
                self.bindings.push((id, number, row));
                return true;
            }
            (RowKey::Labels(of), Row::Labels(row)) => return self.state.labels.load(of, row),
            (RowKey::Policies(namespace), Row::Policies(row)) => {
                return self.state.policies.load(namespace, row);
            }
            (RowKey::Reason(id), Row::Reason(text)) => {
                return self.state.context.reasons.load(id, text);
            }
            (RowKey::Runs(id, at), Row::Runs(stored)) => (id, Part::Runs(at, stored)),
            (RowKey::ReadySpans(id, at), Row::Spans(row)) => (id, Part::Ready(at, row, false)),
            (RowKey::AloneSpans(id, at), Row::Spans(row)) => (id, Part::Ready(at, row, true)),
            (RowKey::LevelSpans(id, number, at), Row::Spans(row)) => {
                (id, Part::Level(number, at, row))
            }
            (RowKey::PrioritySpans(id, at), Row::Spans(row)) => (id, Part::Priorities(at, row)),
            (RowKey::BodySizeSpans(id, at), Row::Spans(row)) => (id, Part::BodySizes(at, row)),
            (RowKey::LeftSpans(id, at), Row::Spans(row)) => (id, Part::Left(at, row)),
            (RowKey::Lease(id, at), Row::Lease(row)) => (id, Part::Lease(at, row)),
            (RowKey::ReturnedSpans(id, at), Row::Spans(row)) => (id, Part::Returned(at, row)),
            (RowKey::DelayedSpans(id, at), Row::Spans(row)) => (id, Part::Delayed(at, row)),
            (RowKey::ScheduledSpans(id, at), Row::Spans(row)) => (id, Part::Scheduled(at, row)),
            (RowKey::ExpirySpans(id, at), Row::Spans(row)) => (id, Part::Expiries(at, row)),
            (RowKey::FailureSpans(id, at), Row::Spans(row)) => (id, Part::Failures(at, row)),
            (RowKey::Parked(id, at), Row::Parked(row)) => (id, Part::Parked(at, row, false)),
            (RowKey::Held(id, at), Row::Parked(row)) => (id, Part::Parked(at, row, true)),
            (RowKey::KeySpans(id, at), Row::Spans(row)) => (id, Part::Keys(at, row)),
            (RowKey::KeptKeySpans(id, at), Row::Spans(row)) => (id, Part::KeptKeys(at, row)),
            (RowKey::AsideSpans(id, priority, at), Row::Spans(row)) => {
                (id, Part::Aside(priority, at, row))
            }
            (RowKey::FollowerSpans(id, at), Row::Spans(row)) => (id, Part::Followers(at, row)),
            (RowKey::Deaths(id, at), Row::Deaths(deaths)) => (id, Part::Deaths(at, deaths)),
            (RowKey::SettledSpans(id, bucket, at), Row::Spans(row)) => {
                (id, Part::Settled(bucket, at, row))
            }
            (RowKey::Attempt(id, number), Row::Attempt(row)) => (id, Part::Attempt(number, row)),
            (RowKey::KeptRuns(id, at), Row::Runs(stored)) => (id, Part::KeptRuns(at, stored)),
            (RowKey::KeptDeaths(id, at), Row::Deaths(row)) => (id, Part::KeptDeaths(at, row)),
            (RowKey::KeptExpirySpans(id, at), Row::Spans(row)) => (id, Part::KeptExpiries(at, row)),
            (RowKey::GapSpans(id, at), Row::Spans(row)) => (id, Part::Gaps(at, row)),
            (RowKey::Transactional(id), Row::Transactional(row)) => {
                return self.state.transactionals.load(id, *row);
            }
            (RowKey::WindowIds(id, at), Row::WindowIds(ids)) => (id, Part::WindowIds(at, ids)),
            (RowKey::UntilDoneIds(id, at), Row::UntilDoneIds(ids)) => {
                (id, Part::UntilDoneIds(at, ids))
            }
            (RowKey::Statuses(id, at), Row::Statuses(row)) => (id, Part::Statuses(at, row)),
            (RowKey::Schedule(name), Row::Schedule(row)) => {
                return self.state.schedules.load(name, row);
            }
            (RowKey::Pieces(id, partition, at), Row::Pieces(row)) => {
                (id, Part::Pieces(partition, at, row))
            }
            (RowKey::PartitionStart(id, partition), Row::PartitionStart(at)) => {
                (id, Part::PartitionStart(partition, at))
            }
            (RowKey::Page(id, key), Row::Page(row)) => (id, Part::Page(key, row)),
            (RowKey::UnloadedKeySpans(id, at), Row::Spans(row)) => {
                (id, Part::BatchKeys(at, row, false))
            }
            (RowKey::LoadedKeySpans(id, at), Row::Spans(row)) => {
                (id, Part::BatchKeys(at, row, true))
            }
            (RowKey::Position(id, partition), Row::Position(row)) => {
                (id, Part::Position(partition, row))
            }
            (RowKey::Sequence(key), Row::Sequence(row)) => {
                return self.state.sequences.load(key, row);
            }
            (RowKey::Membership(group), Row::Membership(row)) => {
                return self.state.context.memberships.load_group(*group, row);
            }
            (RowKey::Member(key), Row::Member(row)) => {
                return self
                    .state
                    .context
                    .memberships
                    .load_member(key.0, key.1, row);
            }
            _ => return false,
        };
        // Insert the row at once if its queue is already restored, to avoid buffering many rows. Leases must wait, since they need their session.
        if !matches!(part, Part::Lease(..)) && self.state.queues.contains_key(&queue) {
            return put_part(&mut self.state, queue, part);
        }
        self.messages.push((queue, part));
        true
    }

    /// Builds the state from all rows added.
    ///
    /// # Errors
    /// If the rows do not form one consistent state.
    pub fn finish(mut self) -> Result<State, RestoreError> {
        let error = |what: &str| RestoreError {
            reason: format!("the rows are no state: {what}"),
        };
        let Some(meta) = self.meta else {
            return Err(error("the row of the cluster is missing"));
        };
        if meta.version > STATE_VERSION {
            let found = meta.version;
            return Err(RestoreError {
                reason: format!(
                    "the state has version {found}, this program knows up to {STATE_VERSION}: start the release of the other nodes"
                ),
            });
        }
        let state = &mut self.state;
        set_meta(state, meta);
        if state.users.rows.keys().any(|id| *id > state.users.last_id) {
            return Err(error("a user has an id that was not given out"));
        }
        for (id, row) in self.groups {
            if !put_queue(state, id, *row) {
                return Err(error("a group has no stream, or is there twice"));
            }
        }
        for id in state.queues.keys().copied().collect::<Vec<_>>() {
            if id >= state.next_queue || !index_queue(state, id) {
                return Err(error("a queue has no namespace, or not its name alone"));
            }
            put_timers(state, id);
        }
        for id in state.producers.keys().copied().collect::<Vec<_>>() {
            if !index_producer(state, id) {
                return Err(error("a producer has no namespace, or not its name alone"));
            }
        }
        for id in state.exchanges.keys().copied().collect::<Vec<_>>() {
            if id >= state.next_exchange || !index_exchange(state, id) {
                return Err(error("an exchange has no namespace, or not its name alone"));
            }
        }
        for (id, number, binding) in self.bindings {
            if !put_binding(state, id, number, binding) {
                return Err(error("a binding has no ends, or is there twice"));
            }
        }
        for id in state.exchanges.keys().copied().collect::<Vec<_>>() {
            state.note_if_unbound(id);
        }
        for name in state.schedules.rows.keys().cloned().collect::<Vec<_>>() {
            if !state.count_schedules(&name.namespace, 1) {
                return Err(error("a schedule has no namespace"));
            }
        }
        if !state.context.memberships.is_whole() {
            return Err(error("a member has no group"));
        }
        if !(state.policies.namespaces()).all(|name| state.has_namespace(name)) {
            return Err(error("policies have no namespace"));
        }
        if !state.weigh_labels() {
            return Err(error("labels belong to nothing"));
        }
        for (id, chunk, stored) in self.chunks {
            let producer = state.producers.get_unmarked(&id);
            if !producer.is_some_and(|producer| producer.chunks.load(chunk, stored)) {
                return Err(error("a chunk has no producer, or is there twice"));
            }
        }
        for (id, session) in self.sessions {
            if !put_session(state, id, session) {
                return Err(error(
                    "a session has no queue, or not its place there alone",
                ));
            }
        }
        for (id, part) in self.messages {
            if !put_part(state, id, part) {
                return Err(error("a row has no queue or session, or is there twice"));
            }
        }
        if !state.hold_back_all() {
            return Err(error("a transaction has records that its stream lacks"));
        }
        for queue in state.queues.values() {
            for (first, end) in queue.leases_of_cut() {
                state.context.messages.hold(queue.source, first, end);
            }
        }
        for queue in state.queues.values_mut() {
            if !queue.derive(&mut state.context.messages, &mut state.context.reasons)
                || !queue.derive_lines(&state.context)
                || !queue.statuses_agree(&state.context)
            {
                return Err(error("the messages of a queue contradict each other"));
            }
        }
        if !state.context.reasons.derive() {
            return Err(error("a reason belongs to no message"));
        }
        state.count_held_bytes();
        state.count_extra_ids();
        for id in state.queues.keys().copied().collect::<Vec<_>>() {
            state.meter_queue(id);
            state.wait_for_target(id);
            state.note_overfull(id);
            state.list_group(id);
            if let Some(queue) = state.queues.get_mut(&id) {
                queue.first_expired(&mut state.context);
            }
        }
        Ok(self.state)
    }
}

fn set_meta(state: &mut State, meta: MetaRow) {
    state.applied_index = meta.applied_index;
    state.context.lease_now = meta.lease_now;
    state.context.wall_now = meta.wall_now;
    state.digest = meta.digest;
    state.context.version = meta.version;
    state.bootstrap = meta.bootstrap;
    state.context.hash_seed = meta.bootstrap.map_or(0, |(_, seed)| seed);
    state.next_queue = meta.next_queue;
    state.next_exchange = meta.next_exchange;
    state.next_job = meta.next_job;
    state.next_message_id = meta.next_message_id;
    state.unroutable = meta.unroutable;
    state.requests.reprieve = meta.reprieve;
    state.users.last_id = meta.last_user;
    state.ancestors = meta.ancestors;
    state.sequences.losses = meta.sequence_losses;
}

fn put_queue(state: &mut State, id: QueueId, row: QueueRow) -> bool {
    let mut queue = Box::new(match row.cursor {
        None => Queue::open(id, row, &mut state.context.messages),
        Some(cursor) => {
            let stream = state.queues.get(&cursor.stream);
            let Some(kept) = stream.and_then(|stream| stream.kept) else {
                return false;
            };
            state.count_group(kept);
            Queue::new(id, row, kept)
        }
    });
    queue.stored = true;
    if queue.group.is_handing_out {
        state.context.handing_out.insert(id);
    }
    state.insert_queue(queue)
}

fn index_queue(state: &mut State, id: QueueId) -> bool {
    let Some(queue) = state.queues.get(&id) else {
        return false;
    };
    let Some(namespace) = state.namespaces.get_unmarked(&*queue.namespace) else {
        return false;
    };
    namespace.index(queue)
}

fn index_exchange(state: &mut State, id: ExchangeId) -> bool {
    let Some(row) = state.exchanges.get(&id).map(|exchange| &exchange.row) else {
        return false;
    };
    let (alternate, name) = (row.alternate, row.name.clone());
    let Some(namespace) = state.namespaces.get_unmarked(&row.namespace) else {
        return false;
    };
    let is_alone = namespace.exchanges.insert(name, id).is_none();
    let has_alternate = alternate.is_none_or(|to| state.exchanges.get(&to).is_some());
    state.edges.add_alternate(id, alternate);
    is_alone && has_alternate
}

fn put_binding(state: &mut State, id: ExchangeId, number: u64, binding: BindingRow) -> bool {
    let to = binding.to;
    let is_there = match to {
        RouteTarget::Queue(queue) => state.queues.contains_key(&queue),
        RouteTarget::Exchange(exchange) => state.exchanges.get(&exchange).is_some(),
    };
    let Some(exchange) = state.exchanges.get_unmarked(&id).filter(|_| is_there) else {
        return false;
    };
    state.edges.add(id, number, to);
    let is_alone = exchange.load(number, binding);
    state.count_bindings(id, 1);
    is_alone
}

fn index_producer(state: &mut State, id: ProducerId) -> bool {
    let Some(producer) = state.producers.get(&id) else {
        return false;
    };
    let row = &producer.row;
    let Some(namespace) = state.namespaces.get_unmarked(&row.namespace) else {
        return false;
    };
    namespace.producers.insert(id);
    if !row.rests {
        state.awake_producers.add(&row.namespace, 1);
        state.producer_uses.insert((row.used_at, id));
    }
    let Some(name) = &row.name else {
        return true;
    };
    state.named_producers = state.named_producers.saturating_add(1);
    namespace.producer_names.insert(name.clone(), id).is_none()
}

/// Restores the timer of a queue's rate limit, and the time at which an idle queue is deleted.
fn put_timers(state: &mut State, id: QueueId) {
    let queue = state.queues.get(&id);
    let allowance = queue.and_then(|queue| queue.group.allowance.as_deref());
    if let Some(until) = allowance.and_then(|allowance| allowance.until) {
        state.context.timers.insert((until, Timer::Allowance(id)));
    }
    if let Some(unused_at) = queue.and_then(|queue| queue.unused_at()) {
        state.context.ends.insert((unused_at, id));
    }
}

fn put_session(state: &mut State, id: SessionId, session: Session) -> bool {
    let Some(queue) = state.queues.get_mut(&session.row.queue) else {
        return false;
    };
    queue.group.add_session(id, &session.row);
    state
        .context
        .session_counts
        .add(&queue.namespace, id, &session.row);
    if let Some(lapse) = session.row.lapse {
        queue.group.lapsed.insert(lapse.last_fence, (id, lapse));
    }
    if session.row.alone == Alone::Waits {
        let kept_free = queue.group.kept_free.as_deref_mut();
        let Some(kept_free) = kept_free.filter(|kept_free| kept_free.consumer.is_none()) else {
            return false;
        };
        let timer = Timer::KeptFree(queue.id);
        state.context.timers.insert((kept_free.until, timer));
        kept_free.consumer = Some(id);
    }
    if let Some(until) = session.row.grace_until {
        state.context.timers.insert((until, Timer::Grace(id)));
    }
    if let Some(place) = LinePosition::of(&session.row)
        && queue.group.line.insert(place, id).is_some()
    {
        return false;
    }
    state.context.sessions.load(id, session)
}

fn stream_of<'a>(queue: &Queue, context: &'a mut ApplyContext) -> Option<&'a mut Stream> {
    context.messages[queue.kept?].stream.as_deref_mut()
}

fn put_part(state: &mut State, id: QueueId, part: Part) -> bool {
    let Some(queue) = state.queues.get_mut(&id) else {
        return false;
    };
    let (group, context) = (&mut queue.group, &mut state.context);
    let messages = &mut context.messages[queue.source];
    match part {
        Part::Runs(at, stored) => match (&mut group.cursor, stored.as_slice()) {
            (None, _) => messages.runs.load(at, &stored, messages.next_offset),
            (Some(cursor), [one]) => one.messages() == 1 && cursor.corrections.load(at, one.first),
            (Some(_), _) => false,
        },
        Part::Ready(at, row, alone) => group.ready.load(at, &row, alone),
        Part::Level(number, at, row) => group.ready.load_level(number, at, &row),
        Part::Priorities(at, row) => messages.priorities.load(at, &row),
        Part::BodySizes(at, row) => messages.body_sizes.spans.load(at, &row),
        Part::Left(at, row) => group.left.load(at, &row),
        Part::Lease(at, row) => {
            context.timers.insert((row.deadline, Timer::Lease(id, at)));
            if let Some(holder) = row.session {
                let session = context.sessions.get_unmarked(&holder);
                let Some(session) = session.filter(|session| session.row.queue == id) else {
                    return false;
                };
                session.held = session.held.saturating_add(u64::from(row.count));
                session.last_fence = session.last_fence.max(row.last_fence());
                session.leases.insert(at);
                context.session_counts.set_idle(holder, &session.row, false);
            }
            group.leases.load(at, row)
        }
        Part::Returned(at, row) => group.returned.load(at, &row),
        Part::Delayed(at, row) => {
            for span in &row {
                let first = at.plus(u64::from(span.at));
                let due = LeaseTime(span.value);
                context.timers.insert((due, Timer::Delay(id, first)));
            }
            group.delayed.load(at, &row)
        }
        Part::Scheduled(at, row) => {
            let (scheduled, times) = (&mut group.scheduled, &mut context.scheduled);
            scheduled.load(at, &row, id, times)
        }
        Part::Expiries(at, row) => context.messages.load_expiries(queue.source, at, &row),
        Part::Failures(at, row) => group.failed.records.load(at, &row),
        Part::Parked(at, row, is_held) => group.parked.load(at, row, is_held),
        Part::Keys(at, row) => messages.keys.load(at, &row),
        Part::KeptKeys(at, row) => queue
            .kept
            .is_some_and(|kept| context.messages[kept].keys.load(at, &row)),
        Part::Aside(priority, at, row) => group.ready.load_aside(priority, at, &row),
        Part::Followers(at, row) => group.keys.places.load(at, &row),
        Part::Deaths(at, deaths) => queue.histories_mut(&mut context.messages).load(at, deaths),
        Part::KeptRuns(at, stored) => queue.kept.is_some_and(|kept| {
            let kept = &mut context.messages[kept];
            kept.runs.load(at, &stored, kept.next_offset)
        }),
        Part::KeptDeaths(at, deaths) => queue
            .kept
            .is_some_and(|kept| context.messages[kept].deaths.load(at, deaths)),
        Part::KeptExpiries(at, row) => {
            stream_of(queue, context).is_some_and(|stream| stream.expiries.load(at, &row))
        }
        Part::Gaps(at, row) => {
            stream_of(queue, context).is_some_and(|stream| stream.gaps.spans.load(at, &row))
        }
        Part::Pieces(partition, at, row) => stream_of(queue, context)
            .is_some_and(|stream| stream.partitions.load(partition, at, &row)),
        Part::PartitionStart(partition, at) => stream_of(queue, context)
            .is_some_and(|stream| stream.partitions.trimmed.load(partition, at)),
        Part::Page(key, row) => {
            stream_of(queue, context).is_some_and(|stream| stream.pages.rows.load(key, row))
        }
        Part::BatchKeys(at, row, are_loaded) => {
            context.messages.with_batch_keys.insert(id);
            stream_of(queue, context).is_some_and(|stream| match are_loaded {
                true => stream.batch_keys.loaded.load(at, &row),
                false => stream.batch_keys.unloaded.load(at, &row),
            })
        }
        Part::Position(partition, row) => {
            queue.has_positions()
                && context
                    .positions
                    .load(queue.own_stream(), (id, partition), row)
        }
        Part::WindowIds(number, chunk) => {
            let ids = &mut context.deduplication;
            ids.load_window(id, &queue.namespace, number, chunk)
        }
        Part::UntilDoneIds(at, chunk) => {
            let ids = &mut context.deduplication;
            ids.load_until_done(id, &queue.namespace, at, chunk)
        }
        Part::Statuses(at, row) => (context.statuses).load(
            (id, queue.source, &*queue.namespace),
            at,
            row,
            &mut context.messages,
        ),
        Part::Settled(bucket, at, row) => {
            let due = crate::group::settled::forgotten_at(bucket);
            context.cleanups.insert((due, Cleanup::Settled(id, bucket)));
            let settled = group.settled.entry(bucket).or_default();
            settled.load(at, &row)
        }
        Part::Attempt(number, row) => {
            let due = crate::group::attempts::forgotten_at(&row);
            context.cleanups.insert((due, Cleanup::Attempt(id, number)));
            group.attempts.load(number, row)
        }
    }
}

#[cfg(test)]
mod tests {
    use std::vec;

    use super::*;
    use crate::stories::script::*;

    #[test]
    fn spans_that_overlap_are_no_state() {
        let mut script = Script::with_queues(&["q"]);
        script.run(publish("q", 300));
        let mut rows = script.state.rows();
        let queue = script.queue("q").id;
        let key = RowKey::ReadySpans(queue, Offset(256));
        let span = StoredSpan {
            at: 0,
            count: 1,
            value: 0,
        };
        rows.push((key, Row::Spans(vec![span])));
        assert!(State::restore(rows).is_err());
    }
}
