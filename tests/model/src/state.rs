//! What the naive model holds.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::SocketAddr;

use ticketrail_core::command::SetTlsPolicy;
use ticketrail_core::event::Event;
use ticketrail_core::outcome::AcceptedRange;
use ticketrail_core::row::{Counters, Named};
use ticketrail_core::{
    AuditRow, Binding, BodyRef, DeathReason, DeduplicationHash, DiskId, End, ExchangeId,
    ExchangeSettings, Failures, Fence, Grant, GroupName, History, JobId, JobRow, KeyHash,
    LeaseTime, MessageId, NodeId, Offset, Output, Owner, Pattern, Policy, PositionRow, ProducerId,
    QueueId, QueueSettings, Quota, ScheduleName, ScheduleRow, SequenceKey, SequenceRow, SessionId,
    SessionMode, Traced, TransactionalId, TransactionalRow, UserId, WallTime,
};

use super::abandoned::Abandoned;
use super::deduplication::Remembered;
use super::groups::Group;
use super::keys::LineRank;
use super::rebalances::Membership;
use super::records::Record;
use super::streams::Stream;
use super::transactions::Transaction;
use super::users::{self, Users};

/// The whole broker.
#[derive(Clone, Debug, Default)]
pub struct Model {
    /// Cluster id and hash seed.
    pub bootstrapped: Option<(u128, u64)>,
    /// The bodies of messages that an operator moved out of a group. Their stream may still keep them.
    pub moved_from_groups: Vec<BodyRef>,
    /// The reservations of leases, also of some that have ended.
    pub reservations: BTreeMap<(QueueId, Fence), ticketrail_core::row::Reservation>,
    /// The command that is being applied is a `Reserve`.
    pub is_reserving: bool,
    /// Version of the state machine.
    pub version: u32,
    /// Whether the present command is a member of a `Together` that has passed.
    pub is_admitted: bool,
    /// Replicated lease time.
    pub lease_now: LeaseTime,
    /// Replicated wall time.
    pub wall_now: WallTime,
    /// Messages that were accepted and reached no queue.
    pub unroutable: u64,
    /// Names of the namespaces.
    pub namespaces: Vec<String>,
    /// When those were made whose making was recorded.
    pub namespaces_made: BTreeMap<String, WallTime>,
    /// All queues.
    pub queues: BTreeMap<QueueId, Queue>,
    /// All exchanges, in the order in which they were made.
    pub exchanges: Vec<Exchange>,
    /// Labels, by namespace and what has them.
    pub labels: BTreeMap<(String, ticketrail_core::Labelled), BTreeMap<String, String>>,
    /// The policies of each namespace that ever had any, in the order in which they are tried.
    pub(super) policies: BTreeMap<String, Vec<(Policy, Pattern)>>,
    /// All sessions.
    pub sessions: BTreeMap<SessionId, Session>,
    /// The sessions that are named consumers.
    pub named: BTreeMap<SessionId, Named>,
    /// All producers.
    pub producers: BTreeMap<ProducerId, Producer>,
    /// Requests to publish that are known again, oldest first.
    pub requests: Vec<Request>,
    /// Transactions that are known again, oldest first.
    pub transactions: Vec<Transaction>,
    /// Node ids that were ever taken: the disk, or none once it was removed.
    pub nodes: BTreeMap<NodeId, Option<DiskId>>,
    /// Work on dead letters.
    pub jobs: BTreeMap<JobId, JobRow>,
    /// All schedules.
    pub schedules: BTreeMap<ScheduleName, ScheduleRow>,
    /// The groups that have members, or had some lately.
    pub(super) memberships: BTreeMap<GroupName, Membership>,
    /// What partitions remember of their producers.
    pub(super) sequences: BTreeMap<SequenceKey, SequenceRow>,
    pub(super) sequence_losses: ticketrail_core::SequenceLosses,
    pub(super) transactionals: BTreeMap<TransactionalId, TransactionalRow>,
    /// The result or traceback of the settlement that is being applied.
    pub(super) output: Option<Output>,
    /// During a `Settle`: the cut messages that their groups drop after it. Until then, a late settlement still finds them.
    pub(super) cut_meanwhile: Option<Vec<(QueueId, Offset)>>,
    /// The commands that changed the TLS policy, oldest first.
    pub(super) tls_changes: Vec<SetTlsPolicy>,
    pub(super) archive: super::archive::Archive,
    pub(super) catalog: super::shards::Catalog,
    pub(super) users: Users,
    /// The audit log, oldest first.
    pub(super) audit: Vec<AuditRow>,
    /// Of the namespaces that have a limit.
    pub(super) quotas: BTreeMap<String, Quota>,
    /// The bytes that each namespace used when its `max_bytes` was set.
    pub(super) used_at_quota: BTreeMap<String, u64>,
    pub(super) last_user: u64,
    pub(super) last_job: u64,
    pub(super) last_queue: u64,
    pub(super) last_exchange: u64,
    pub(super) last_message: u64,
    pub(super) events: Vec<Event>,
    pub(super) traced: Vec<Traced>,
    /// Messages that expired in this entry, and that queues over their limits gave up in it.
    pub(super) expired: BTreeMap<QueueId, usize>,
    /// Messages that consumers got in this entry, by queue.
    pub(super) handed_out: BTreeMap<QueueId, usize>,
    pub(super) shed: usize,
    /// Copies that the answers of this entry have accepted.
    pub(super) accepted: usize,
    /// This entry began with version 3 or a later one.
    pub(super) began_short: bool,
    /// All ways that each `RoutingCycle` of this entry could have told.
    pub(super) cycles: Vec<Vec<Vec<String>>>,
    pub(super) places: BTreeMap<&'static str, u64>,
}

/// One incarnation of an exchange.
#[derive(Clone, Debug)]
pub struct Exchange {
    /// Its incarnation.
    pub id: ExchangeId,
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// Its settings.
    pub settings: ExchangeSettings,
    /// When it was created.
    pub created_at: Option<WallTime>,
    /// Messages that were published to it and reached no queue, since version 3.
    pub unroutable: u64,
    /// Its bindings, in the order in which they were made. Whatever they lead to is there.
    pub bindings: Vec<Binding>,
    /// It has had a binding.
    pub was_bound: bool,
}

/// One incarnation of a queue.
#[derive(Clone, Debug)]
pub struct Queue {
    /// Its incarnation.
    pub id: QueueId,
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// The settings in effect.
    pub settings: QueueSettings,
    /// The name of its policy, and the settings that it would have without one.
    pub policy: Option<(String, QueueSettings)>,
    /// Its settings before their first change, and those that were noted since.
    pub declarations: Vec<QueueSettings>,
    /// Counts changes of settings, from 1.
    pub revision: u64,
    /// When it was created, since version 2.
    pub created_at: Option<WallTime>,
    /// The session that it was made for, which owns it.
    pub exclusive: Option<SessionId>,
    /// That session has ended.
    pub has_lost_owner: bool,
    /// It is about to be deleted, because it has lost its owner or its last consumer.
    pub abandoned: Option<Abandoned>,
    /// When its idle time begins.
    pub used_at: LeaseTime,
    /// The end of its newest element, if it is a list.
    pub entrance: Option<End>,
    /// When it is deleted because it is a disposable list.
    pub disposed_at: Option<LeaseTime>,
    /// When it is deleted because of an `Expire`.
    pub expires_at: Option<LeaseTime>,
    /// What it keeps, if it is a stream.
    pub stream: Option<Stream>,
    /// Where it reads, if it is a consumer group.
    pub group: Option<Group>,
    /// Its positions by partition. Only a group without messages has any.
    pub positions: BTreeMap<u32, PositionRow>,
    /// What is in it, by offset. In a stream: what is delayed, and has no offset yet but a number.
    pub messages: Vec<Message>,
    /// Offset of the next message.
    pub next_offset: u64,
    /// The last fence that was given out.
    pub last_fence: u64,
    /// What was settled for good: still told to those who repeat themselves.
    pub settled: Vec<Settled>,
    /// Answered receive attempts, oldest first.
    pub attempts: Vec<Attempt>,
    /// The deduplication ids that it remembers for a window.
    pub window: Vec<Remembered>,
    /// Its status records.
    pub records: BTreeMap<Offset, Record>,
    /// Sessions that can take messages, in the order of their turns.
    pub line: Vec<SessionId>,
    /// The only one that gets messages, where there may be only one.
    pub active: Option<SessionId>,
    /// The next turn is that of a message which is granted alone.
    pub alone_next: bool,
    /// The newest message with a key that it has delayed.
    pub last_delayed_with_key: Option<Offset>,
    /// The keys that sessions own.
    pub owned: Vec<KeyHash>,
    /// Who in line gets nothing more, to be free for such a message.
    pub kept_free: Option<SessionId>,
    /// Until when; or until when somebody was kept free in vain the last time.
    pub kept_free_until: Option<LeaseTime>,
    /// Deliveries that its rate allows, in millionths.
    pub allowed: u64,
    /// Somebody could have got a message but for its rate: when there is a delivery again.
    pub slowed_until: Option<LeaseTime>,
    /// What came in and went out; bytes are not followed.
    pub tally: Counters,
    pub(super) became_ready: bool,
}

/// One message in one queue.
#[derive(Clone, Debug)]
pub struct Message {
    /// Its place in the queue.
    pub offset: Offset,
    /// Its id.
    pub id: MessageId,
    /// Its bytes.
    pub body: BodyRef,
    /// How many these are, if its publish shared its bytes evenly.
    pub bytes: u64,
    /// The size of its body, while it has only been in queues that count that.
    pub body_bytes: Option<u32>,
    /// If it was corrected for its group: the body in the stream, and the bytes of the correction, which credit does not count.
    pub corrected: Option<(BodyRef, u64)>,
    /// Who has a higher one is granted first.
    pub priority: u8,
    /// Its priority before any queue clamped it.
    pub published_priority: u8,
    /// Its key.
    pub key: Option<KeyHash>,
    /// It is a record whose key is not loaded.
    pub is_unloaded: bool,
    /// Its place in the line of that key, while it is in it.
    pub place: Option<LineRank>,
    /// Its deduplication id, while its queue remembers that until it is done.
    pub until_done: Option<DeduplicationHash>,
    /// When it was published.
    pub published_at: WallTime,
    /// How often it was granted in this queue, releases not counted.
    pub deliveries: u32,
    /// How many of these ended with a nack, since version 4. It means nothing while there are none.
    pub nacks: u32,
    /// A delivery in this queue was taken back, since version 4.
    pub has_uncounted_delivery: bool,
    /// Its last lease began while it was deferred.
    pub was_deferred: bool,
    /// What it went through before it came here, or before somebody made it ready again.
    pub history: History,
    /// Its failed deliveries, since version 3.
    pub failures: Option<Failures>,
    /// Those that it had before it was redriven.
    pub set_aside: Option<Failures>,
    /// It failed at least twice in this queue, and is not given up.
    pub is_failing: bool,
    /// Whether it may be dropped while it is parked.
    pub expendable: ticketrail_core::row::Expendable,
    /// When it expires, if it is ready then.
    pub expires_at: Option<WallTime>,
    /// The number that settles its last lease, also when that is over; version 1 forgot it then.
    pub fence: Option<Fence>,
    /// When that lease began, since version 2.
    pub granted_at: Option<LeaseTime>,
    /// It may have broken its consumers: who gets it gets nothing else, until it extends it.
    pub alone: bool,
    /// Where it stands.
    pub phase: Phase,
}

/// Where a message stands in its queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// Can be granted.
    Ready,
    /// Becomes ready later.
    Delayed {
        /// When.
        due: LeaseTime,
    },
    /// Was published with a delay, and waits for its time.
    Scheduled {
        /// When that is.
        at: WallTime,
    },
    /// In flight.
    Leased {
        /// When the lease ends.
        deadline: LeaseTime,
        /// The session that holds it; `None` after a `Receive`.
        holder: Option<SessionId>,
    },
    /// Given up, and kept.
    Parked {
        /// Why.
        reason: DeathReason,
        /// When.
        at: WallTime,
    },
}

/// A message that its holder settled for good.
#[derive(Clone, Copy, Debug)]
pub struct Settled {
    /// Which.
    pub offset: Offset,
    /// Under which fence.
    pub fence: Fence,
    /// When.
    pub at: LeaseTime,
}

/// A receive attempt that was answered with messages.
#[derive(Clone, Debug)]
pub struct Attempt {
    /// The client's id for it.
    pub id: Vec<u8>,
    /// When.
    pub at: LeaseTime,
    /// Where it came from.
    pub client: Option<SocketAddr>,
    /// What was leased.
    pub leases: Vec<(Offset, Fence)>,
}

/// A consumer.
#[derive(Clone, Copy, Debug)]
pub struct Session {
    /// The queue it is on.
    pub queue: QueueId,
    /// Who serves it, or last did.
    pub owner: Owner,
    /// When it ends, while it has no connection.
    pub grace: Option<LeaseTime>,
    /// It said goodbye before that, and so began no message but the first one that it holds.
    pub in_order: bool,
    /// Most unsettled deliveries.
    pub prefetch: u32,
    /// Most bytes of these.
    pub prefetch_bytes: Option<u64>,
    /// Most of these that have one key.
    pub key_prefetch: u32,
    /// The next message was too large for that: none comes until something that it holds ends.
    pub is_full: bool,
    /// Who has a higher one comes first.
    pub priority: i32,
    /// Its lease, or the queue's.
    pub lease_ms: Option<u64>,
    /// What it got after this lease is held so long at least: it settled that one, and has not begun the others.
    pub renewed: Option<(Fence, LeaseTime)>,
    /// The leases that it let end last, from one to another without a gap, if it has not settled anything since.
    pub lapsed: Option<(Fence, Fence)>,
    /// Where it comes from.
    pub client: Option<SocketAddr>,
    /// To whom it belongs.
    pub user: UserId,
    /// How it differs from an ordinary consumer.
    pub mode: SessionMode,
}

/// An idempotent producer.
#[derive(Clone, Debug)]
pub struct Producer {
    /// Its namespace.
    pub namespace: String,
    /// Its name, if it has one.
    pub name: Option<String>,
    /// The newest epoch.
    pub epoch: u32,
    /// The last `fresh_id`s that opened an epoch, oldest first.
    pub openers: Vec<(ProducerId, u32)>,
    /// Last sequence stored.
    pub last_sequence: u64,
    /// (sequence, digest, id) of the last ones, oldest first.
    pub window: Vec<(u64, u64, MessageId)>,
    /// Digests that outlast the window, by sequence, since version 2: of the first ones, and of the last ones when it rested.
    pub landmarks: BTreeMap<u64, u64>,
    /// When it was last of use.
    pub used_at: WallTime,
    /// That is so long ago that only its landmarks are left.
    pub rests: bool,
    /// Who opened the newest epoch.
    pub user: UserId,
}

/// A publish that is known again by the id of its request.
#[derive(Clone, Debug)]
pub struct Request {
    /// The id.
    pub id: u128,
    /// Digest of its messages.
    pub digest: u64,
    /// When they were stored.
    pub at: WallTime,
    /// When it is forgotten.
    pub ends: WallTime,
    /// What was answered.
    pub accepted: Vec<AcceptedRange>,
}

impl Message {
    /// Can be granted.
    pub fn is_ready(&self) -> bool {
        self.phase == Phase::Ready
    }

    /// Is in flight.
    pub fn is_leased(&self) -> bool {
        matches!(self.phase, Phase::Leased { .. })
    }

    /// The session that holds it.
    pub fn holder(&self) -> Option<SessionId> {
        match self.phase {
            Phase::Leased { holder, .. } => holder,
            _ => None,
        }
    }

    /// It starts again, as if its queue had never granted it.
    pub(super) fn forget_deliveries(&mut self) {
        (self.deliveries, self.has_uncounted_delivery, self.fence) = (0, false, None);
    }

    /// The lease as it is told to its holder; `None` where there is none.
    pub fn grant(&self, queue: QueueId) -> Option<Grant> {
        let Phase::Leased { deadline, .. } = self.phase else {
            return None;
        };
        Some(Grant {
            queue,
            first_offset: self.offset,
            count: 1,
            first_fence: self.fence?,
            first_message_id: self.id,
            body: self.body,
            delivery_count: self.deliveries,
            delivered_before: self.deliveries > 1 || self.has_uncounted_delivery,
            deadline,
            published_at: self.published_at,
            deaths: self.history.deaths.clone(),
        })
    }
}

impl Queue {
    /// How many messages stand like this.
    pub fn count(&self, wanted: impl Fn(&Phase) -> bool) -> u64 {
        self.messages.iter().filter(|m| wanted(&m.phase)).count() as u64
    }

    /// The message at an offset, if it is still in the queue.
    pub fn message(&self, offset: Offset) -> Option<&Message> {
        let place = self.messages.binary_search_by_key(&offset, |m| m.offset);
        place.ok().map(|place| &self.messages[place])
    }

    pub(super) fn message_mut(&mut self, offset: Offset) -> &mut Message {
        let place = self.messages.binary_search_by_key(&offset, |m| m.offset);
        &mut self.messages[place.expect("the caller saw it here")]
    }

    /// A message leaves the queue, and so its line. Its deduplication id is free.
    pub(super) fn take(&mut self, offset: Offset) -> Message {
        let mut message = self.lift(offset);
        message.until_done = None;
        if let (Some(key), Some(LineRank::Head)) = (message.key, message.place.take()) {
            self.move_up(key);
        }
        message
    }

    /// Takes a message out with no effect on the others, so that it can be put back.
    pub(super) fn lift(&mut self, offset: Offset) -> Message {
        let place = self.messages.binary_search_by_key(&offset, |m| m.offset);
        self.messages.remove(place.expect("the caller saw it here"))
    }

    pub(super) fn put_back(&mut self, message: Message) {
        self.messages.push(message);
        self.messages.sort_by_key(|m| m.offset);
    }

    /// What is ready and granted alone, or what is not: as it is granted, by priority and then in queue order. Not what waits for its key.
    pub(super) fn ready(&self, alone: bool) -> Vec<&Message> {
        let ready = self.messages.iter();
        let ready = ready.filter(|m| m.is_ready() && !m.is_aside() && m.alone == alone);
        let mut ready: Vec<&Message> = ready.collect();
        ready.sort_by_key(|m| (Reverse(m.priority), m.offset));
        ready
    }

    /// What a session holds, in queue order.
    pub fn held_by(&self, session: SessionId) -> Vec<Offset> {
        let held = self.messages.iter();
        let held = held.filter(|m| m.holder() == Some(session));
        held.map(|m| m.offset).collect()
    }

    /// What a session got first of all that it holds.
    pub(super) fn first_held(&self, session: SessionId) -> Option<Offset> {
        let held = self.messages.iter();
        let held = held.filter(|m| m.holder() == Some(session));
        held.min_by_key(|m| m.fence).map(|m| m.offset)
    }

    /// Everything that ever arrived is exactly somewhere.
    pub fn conserves(&self) -> bool {
        let t = &self.tally;
        let arrived = t.published + t.dead_lettered_in + t.redriven_in;
        let left = t.acknowledged + t.dead_lettered_out + t.expired + t.dropped;
        let left = left + t.purged + t.moved + t.cut + t.skipped + t.compacted;
        let left = left + self.stream.as_ref().map_or(0, |stream| stream.aborted);
        arrived + t.replayed == left + self.size() as u64
            && (arrived == self.next_offset || !self.is_work_queue())
    }
}

impl Model {
    /// A cluster before its first command.
    pub fn new() -> Self {
        Self {
            version: 1,
            users: users::at_first(),
            ..Self::default()
        }
    }

    /// The queue, stream or group of that name.
    pub fn queue(&self, namespace: &str, name: &str) -> Option<&Queue> {
        let mut all = self.queues.values();
        all.find(|q| q.namespace == namespace && q.name == name)
    }

    /// What a key, a binding or a target of that name leads to: never a group.
    pub(super) fn target(&self, namespace: &str, name: &str) -> Option<&Queue> {
        self.queue(namespace, name).filter(|q| q.group.is_none())
    }

    /// The exchange of that name.
    pub fn exchange(&self, namespace: &str, name: &str) -> Option<&Exchange> {
        let mut all = self.exchanges.iter();
        all.find(|e| e.namespace == namespace && e.name == name)
    }

    pub(super) fn exchange_mut(&mut self, namespace: &str, name: &str) -> &mut Exchange {
        let mut all = self.exchanges.iter_mut();
        let found = all.find(|e| e.namespace == namespace && e.name == name);
        found.expect("the caller saw the exchange")
    }

    /// Whether no message is lost to a default, a slow consumer or a crash yet: since version 2.
    pub(super) fn is_careful(&self) -> bool {
        self.version >= 2
    }

    /// Whether there are priorities, bounds of bytes and single active consumers yet: since version 2.
    pub(super) fn has_priorities(&self) -> bool {
        self.version >= 2
    }

    /// Whether names last, requests are known again, and queues end by themselves: since version 2.
    pub(super) fn serves_programs(&self) -> bool {
        self.version >= 2
    }

    /// Whether there are times, limits and rates yet: since version 2.
    pub(super) fn has_limits(&self) -> bool {
        self.version >= 2
    }

    /// Whether there are keys, deduplication ids and transactions yet: since version 3.
    pub(super) fn has_keys(&self) -> bool {
        self.version >= 3
    }

    pub(super) fn queue_mut(&mut self, id: QueueId) -> &mut Queue {
        self.queues.get_mut(&id).expect("the caller saw the queue")
    }
}
