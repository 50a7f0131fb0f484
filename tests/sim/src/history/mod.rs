//! What happened, told to the invariants as it does.

mod bodies;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Write as _};
use std::sync::{Arc, Mutex, MutexGuard};

use bytes::Bytes;
use ticketrail_broker::NewMessage;
use ticketrail_broker::internals::Delivery;
use ticketrail_core::limits::REQUEST_MEMORY_MS;
use ticketrail_core::version::{
    COMPACTION, KEYS, LISTS_AND_NAMES, PARTITIONS, PUSHES_AT_BOTH_ENDS, RELEASE_0_1_0,
    RELEASE_0_2_0, RELEASE_0_3_0, RELEASE_0_4_0, SESSION_MODES, STATUSES, STREAMS,
};
use ticketrail_core::{
    Event, Fence, JobId, JobState, MessageId, Outcome, QueueId, SessionId, State, WallTime,
};
use ticketrail_proto::stored::decode_bodies;
use ticketrail_raft::{AppliedEntry, Replaced};
use tokio::time::Instant;

use super::archive::ArchiveRecord;
use super::clients::{DEAD_ID, WORK_ID, neighbour};
use super::counts::Counts;
use super::invariants::{
    Committed, DeadLetters, Delivered, Deliveries, Gone, Memberships, Partition, Payloads,
    Redeliveries, Replay, Replicas, ReplicatedTime, Statuses, Violation, Writes, conserved,
    not_dropped,
};
use super::redis::RedisRecord;
use super::statuses::StatusLedger;
use super::streams::StreamRecord;
use super::topic::TopicRecord;
use super::transfers::TransferRecord;
use ticketrail_model::key_order::KeyOrder;

/// The version of the state machine that brought exchanges and priorities, times and limits, and work on dead letters.
const ROUTING: u32 = RELEASE_0_2_0;
const DEAD_LETTERS: DeadLetters = DeadLetters {
    from: WORK_ID,
    to: DEAD_ID,
};

/// The record of one simulation.
pub struct History {
    start: Instant,
    /// Whether every event is written down.
    traced: bool,
    record: Mutex<Record>,
}

struct Record {
    trace: String,
    violations: Vec<String>,
    counts: Counts,
    confirmed_index: u64,
    /// Version of the state machine.
    version: u32,
    replicas: Replicas,
    replay: Replay,
    time: ReplicatedTime,
    writes: Writes,
    /// When the messages of requests with an id were stored.
    requested: BTreeMap<Bytes, WallTime>,
    has_forgotten_request: bool,
    deliveries: Deliveries,
    redeliveries: Redeliveries,
    /// Consumers that want no receipts.
    at_once: BTreeSet<SessionId>,
    /// Jobs that have made steps, and the term of the last one.
    job_terms: BTreeMap<JobId, u64>,
    /// The last fence that each queue gave: what comes later was granted later.
    last_fences: BTreeMap<QueueId, Fence>,
    memberships: Memberships,
    payloads: Payloads,
    archive: ArchiveRecord,
    stream: StreamRecord,
    topic: TopicRecord,
    transfers: TransferRecord,
    redis: RedisRecord,
    ledger: StatusLedger,
    key_order: KeyOrder,
}

impl History {
    /// Begins now.
    pub(crate) fn new(traced: bool) -> Arc<Self> {
        let record = Record {
            trace: String::new(),
            violations: Vec::new(),
            counts: Counts::default(),
            confirmed_index: 0,
            version: 0,
            replicas: Replicas::default(),
            replay: Replay::new(DEAD_LETTERS),
            time: ReplicatedTime::default(),
            writes: Writes::default(),
            requested: BTreeMap::new(),
            has_forgotten_request: false,
            deliveries: Deliveries::new(DEAD_LETTERS),
            redeliveries: Redeliveries::default(),
            at_once: BTreeSet::new(),
            job_terms: BTreeMap::new(),
            last_fences: BTreeMap::new(),
            memberships: Memberships::default(),
            payloads: Payloads::default(),
            archive: ArchiveRecord::default(),
            stream: StreamRecord::new(),
            topic: TopicRecord::default(),
            transfers: TransferRecord::default(),
            redis: RedisRecord::default(),
            ledger: StatusLedger::default(),
            key_order: KeyOrder::default(),
        };
        Arc::new(Self {
            start: Instant::now(),
            traced,
            record: Mutex::new(record),
        })
    }

    fn lock(&self) -> MutexGuard<'_, Record> {
        self.record.lock().expect("no panic under this lock")
    }

    /// Virtual milliseconds since the beginning.
    pub(crate) fn now_ms(&self) -> u64 {
        self.start.elapsed().as_millis() as u64
    }

    /// Writes a line.
    pub(crate) fn note(&self, line: fmt::Arguments<'_>) {
        if self.traced {
            let now = self.now_ms();
            let mut record = self.lock();
            writeln!(record.trace, "{now:>6} {line}").expect("a string grows");
        }
    }

    /// Something that must never be.
    pub(crate) fn violation(&self, what: String) {
        self.note(format_args!("VIOLATION {what}"));
        let now = self.now_ms();
        self.lock().violations.push(format!("at {now} ms: {what}"));
    }

    /// Notes what an invariant says.
    pub(crate) fn must(&self, checked: Result<(), Violation>) {
        if let Err(what) = checked {
            self.violation(what);
        }
    }

    /// Whether there was one: what comes after proves nothing.
    pub(crate) fn is_violated(&self) -> bool {
        !self.lock().violations.is_empty()
    }

    pub(crate) fn count(&self, count: impl FnOnce(&mut Counts)) {
        count(&mut self.lock().counts);
    }

    /// Counts something that the archive or its bucket did.
    pub(crate) fn reached(&self, in_archive: &'static str) {
        self.lock().counts.reach(in_archive);
    }

    /// A node leads a term: nobody else ever did or will.
    pub(crate) fn leads(&self, node: u64, term: u64) {
        self.note(format_args!("n{node} leads term {term}"));
        self.lock().archive.leader = node;
        let checked = self.lock().replicas.leads(node, term);
        self.must(checked);
    }

    /// An entry was confirmed to a client.
    pub(crate) fn confirmed_entry(&self, index: u64) {
        let mut record = self.lock();
        record.counts.confirmed += 1;
        record.confirmed_index = record.confirmed_index.max(index);
    }

    /// The highest confirmed index: a read that begins now must see it.
    pub(crate) fn confirmed_index(&self) -> u64 {
        self.lock().confirmed_index
    }

    /// Whether the log lets the state machine know exchanges, priorities, times and limits. Some nodes may not have heard of it yet.
    pub(crate) fn has_routing(&self) -> bool {
        self.lock().version >= ROUTING
    }

    /// The same for streams.
    pub(crate) fn has_streams(&self) -> bool {
        self.lock().version >= STREAMS
    }

    /// The same for keys, deduplication ids and transactions.
    pub(crate) fn has_keys(&self) -> bool {
        self.lock().version >= KEYS
    }

    /// The same for sessions that end with their connection.
    pub(crate) fn has_bound_sessions(&self) -> bool {
        self.lock().version >= SESSION_MODES
    }

    /// The same for results and schedules.
    pub(crate) fn has_statuses(&self) -> bool {
        self.lock().version >= STATUSES
    }

    /// The same for partitions and groups with members.
    pub(crate) fn has_partitions(&self) -> bool {
        self.lock().version >= PARTITIONS
    }

    /// The same for compaction and Kafka's transactions.
    pub(crate) fn has_compaction(&self) -> bool {
        self.lock().version >= COMPACTION
    }

    /// The same for lists and named consumers.
    pub(crate) fn has_lists(&self) -> bool {
        self.lock().version >= LISTS_AND_NAMES
    }

    /// The same for a push at the exit of a list.
    pub(crate) fn has_pushes_at_both_ends(&self) -> bool {
        self.lock().version >= PUSHES_AT_BOTH_ENDS
    }

    /// Tells the invariant of statuses something, or asks it.
    pub(crate) fn statuses<T>(&self, tell: impl FnOnce(&mut Statuses) -> T) -> T {
        tell(&mut self.lock().ledger.statuses)
    }

    /// The bytes of a message, if the log has it.
    pub(crate) fn bytes_of(&self, id: MessageId) -> Option<Bytes> {
        self.lock().writes.bytes_of(id).cloned()
    }

    /// Tells the invariants of the stream something, or asks them.
    pub(crate) fn stream<T>(&self, tell: impl FnOnce(&mut StreamRecord) -> T) -> T {
        tell(&mut self.lock().stream)
    }

    /// The same for the archive.
    pub(crate) fn archive<T>(&self, tell: impl FnOnce(&mut ArchiveRecord) -> T) -> T {
        tell(&mut self.lock().archive)
    }

    /// The same for Redis's lists and stream.
    pub(crate) fn redis<T>(&self, tell: impl FnOnce(&mut RedisRecord) -> T) -> T {
        tell(&mut self.lock().redis)
    }

    /// The same for the streams that transactions write to.
    pub(crate) fn transfers<T>(&self, tell: impl FnOnce(&mut Committed) -> T) -> T {
        tell(&mut self.lock().transfers.records)
    }

    /// The same for the topic.
    pub(crate) fn topic<T>(&self, tell: impl FnOnce(&mut TopicRecord) -> T) -> T {
        tell(&mut self.lock().topic)
    }

    /// The same for one of its partitions.
    pub(crate) fn partition<T>(&self, number: u32, tell: impl FnOnce(&mut Partition) -> T) -> T {
        self.topic(|topic| tell(&mut topic.partitions[number as usize]))
    }

    /// Notes what the invariant of a partition says.
    pub(crate) fn check_partition(
        &self,
        number: u32,
        check: impl FnOnce(&mut Partition) -> Result<(), Violation>,
    ) {
        let checked = self.partition(number, check);
        self.must(checked.map_err(|what| format!("partition {number}: {what}")));
    }

    /// A client got these bytes as those of a message.
    pub(crate) fn check_bytes(&self, id: MessageId, message: &Bytes) {
        if self.lock().writes.bytes_of(id) != Some(message) {
            self.violation(format!("message {id} came with other bytes"));
        }
    }

    /// A message came to a client of a group.
    pub(crate) fn delivered_in_group(&self, got: &Delivery) {
        self.check_bytes(got.message_id, &got.message);
        self.count(|counts| counts.delivered_in_groups += 1);
        self.must(self.stream(|stream| {
            stream.groups.delivered(got.queue, got.offset, got.fence);
            stream.offsets.seen(got.offset, got.message_id)
        }));
    }

    /// Whether a request was rightly stored twice, since time leapt before it was repeated.
    pub(crate) fn has_forgotten_request(&self) -> bool {
        self.lock().has_forgotten_request
    }

    /// Clients are about to publish these.
    pub(crate) fn publish_tried(&self, messages: &[NewMessage]) {
        let mut record = self.lock();
        messages
            .iter()
            .for_each(|new| record.writes.tried(new.encoded().clone()));
    }

    /// A client publishes `message` behind `previous` on one stream.
    pub(crate) fn publish_follows(&self, message: Bytes, previous: Bytes) {
        self.lock().writes.follows(message, previous);
    }

    /// A message came to a bound session.
    pub(crate) fn delivered_to_connection(&self, id: MessageId, delivered_before: bool) {
        self.count(|counts| counts.delivered_before += u64::from(delivered_before));
        let checked = self.lock().redeliveries.delivered(id, delivered_before);
        self.must(checked);
    }

    /// A message was confirmed as published.
    pub(crate) fn published(&self, id: MessageId, message: Bytes) {
        let checked = {
            let mut record = self.lock();
            record.counts.published += 1;
            record.writes.confirmed(id, message)
        };
        self.must(checked);
    }

    /// A client was told that these were surely not stored.
    pub(crate) fn publish_refused(&self, messages: &[NewMessage]) {
        let mut record = self.lock();
        record.counts.refused += messages.len() as u64;
        messages
            .iter()
            .for_each(|new| record.writes.refused(new.encoded().clone()));
    }

    /// Messages came to a client.
    pub(crate) fn delivered(&self, deliveries: &[Delivery]) {
        for delivery in deliveries {
            let id = delivery.message_id;
            let checked = {
                let mut record = self.lock();
                record.counts.delivered += 1;
                if record.writes.bytes_of(id) == Some(&delivery.message) {
                    record
                        .deliveries
                        .delivered(id, delivery.queue, delivery.fence)
                        .map(|how| record.counts.late += u64::from(how == Delivered::Late))
                } else {
                    Err(format!("message {id} was delivered with other bytes"))
                }
            };
            self.must(checked);
        }
    }

    /// A client is about to settle a message so that it is gone from its queue.
    pub(crate) fn may_be_gone(&self, id: MessageId, queue: QueueId) {
        self.lock().deliveries.may_be_gone(id, queue);
    }

    /// What this session gets is acknowledged before it is delivered, and may never arrive.
    pub(crate) fn takes_at_once(&self, session: SessionId) {
        self.lock().at_once.insert(session);
    }

    /// A client was told that a message is acknowledged.
    pub(crate) fn acked(&self, id: MessageId, queue: QueueId, fence: Fence) {
        let mut record = self.lock();
        record.counts.acked += 1;
        // A late one may be of a message that the same consumer has again.
        let last = record.last_fences.get(&queue).copied();
        let fence = last.map_or(fence, |last| last.max(fence));
        record.deliveries.acked(id, queue, fence);
    }

    /// A node's life ended, and its disk keeps these members.
    pub(crate) fn membership_kept(&self, node: u64, entry: Option<(u64, u64)>) {
        self.lock().memberships.kept(node, entry);
    }

    /// Whether a node's disk is known to keep members.
    pub(crate) fn has_membership(&self, node: u64) -> bool {
        self.lock().memberships.are_kept(node)
    }

    /// A node started, and goes by these members.
    pub(crate) fn membership_found(&self, node: u64, entry: Option<(u64, u64)>) {
        let checked = self.lock().memberships.found(node, entry);
        self.must(checked);
    }

    /// What the queues hold when all is over: what was confirmed and not settled is in each that took it, what
    /// was acknowledged is not, and what was called refused never was.
    pub(crate) fn check_present(&self, present: &BTreeSet<(MessageId, QueueId)>) {
        let (there, refused) = {
            let record = self.lock();
            let confirmed = record.writes.all_confirmed();
            (
                record.deliveries.check_present(confirmed, present),
                record.writes.check_refused(),
            )
        };
        self.must(there);
        self.must(refused);
    }

    /// Trace, violations, counts.
    pub(crate) fn finish(&self) -> (String, Vec<String>, Counts) {
        let mut record = self.lock();
        let (leaders, replay) = (record.replicas.terms(), &record.replay);
        // The neighbour's letters come for sure, and would hide that the others make none. It sends two thirds of them on.
        let third = record.counts.neighbour_rounds * neighbour::EACH as u64;
        let counts = Counts {
            leaders,
            expired: replay.reached("lease expired"),
            redelivered: replay.reached("redelivery"),
            dead_lettered: replay
                .reached("given up and dead-lettered")
                .saturating_sub(3 * third),
            duplicates: replay.reached("duplicate publish"),
            attempts_repeated: replay.reached("receive attempt asked again"),
            sessions_resumed: replay.reached("session came back within its grace"),
            renewals: replay.reached("leases renewed"),
            late_acks: replay.reached("late ack that counts"),
            alone: replay.reached("granted alone"),
            parked: replay.reached("given up and parked"),
            redriven: replay.reached("redriven").saturating_sub(2 * third),
            taken_back: replay.reached("taken back"),
            through_exchange: replay.reached("dead letter through an exchange"),
            time_came: replay.reached("time has come"),
            cancelled: replay.reached("cancelled what waited for its time"),
            leases_ended: replay.reached("lease ended by an operator"),
            fanouts: replay.reached("published to many queues"),
            unbound: replay.reached("bindings gone with their queue"),
            cut_by_age: replay.reached("cut by age"),
            cut_by_size: replay.reached("cut by count") + replay.reached("cut by bytes"),
            cut_unread: replay.reached("cut before a group read it"),
            cut_leased: replay.reached("cut while it is leased"),
            replays: replay.reached("replayed by a seek"),
            skips: replay.reached("skipped by a seek"),
            back_in_group: replay.reached("sent back to its group"),
            deduplicated: replay.reached("deduplicated"),
            waited_for_key: replay.reached("waits for its key"),
            recalled: replay.reached("lease recalled"),
            held_keys: replay.reached("key held by its head"),
            batches_repeated: replay.reached("duplicate batch"),
            keys_loaded: replay.reached("key loaded"),
            cut_by_trim: replay.reached("cut by a trim of partitions"),
            group_members_expired: replay.reached("member expired"),
            group_members_late: replay.reached("generation begins without the late members"),
            group_members_replaced: replay.reached("static member replaced without a rebalance"),
            put_back: replay.reached("put back at the exit of a list"),
            elements_popped: replay.reached("popped"),
            elements_moved: replay.reached("popped into another queue"),
            claims: replay.reached("claimed"),
            ..record.counts.clone()
        };
        (
            std::mem::take(&mut record.trace),
            std::mem::take(&mut record.violations),
            counts,
        )
    }

    /// A snapshot was put in the place of a node's state: it must be what the others had there.
    pub(crate) fn installed(&self, node: u64, state: &State, replaced: Replaced) {
        let (index, term, digest) = (replaced.index, replaced.term, state.digest());
        self.note(format_args!(
            "n{node} installs a snapshot up to {index} of term {term}: {digest:016x}"
        ));
        let checked = {
            let mut record = self.lock();
            record.counts.installs += 1;
            record.replicas.applied(node, index, term, digest)
        };
        self.must(checked.map(drop));
    }

    /// A node applied an entry, perhaps as the first one.
    pub(crate) fn applied(&self, node: u64, state: &State, applied: &AppliedEntry<'_>) {
        let (index, term, digest) = (applied.index, applied.term, state.digest());
        self.note(format_args!(
            "n{node} applied {index} of term {term}: {digest:016x}"
        ));
        let first = {
            let mut record = self.lock();
            record.counts.applied += 1;
            record.replicas.applied(node, index, term, digest)
        };
        let checked = match first {
            Ok(true) => self.lock().committed(state, applied),
            Ok(false) => Ok(()),
            Err(violation) => Err(violation),
        };
        self.must(checked);
    }
}

impl Record {
    /// An entry is applied for the first time anywhere.
    fn committed(&mut self, state: &State, applied: &AppliedEntry<'_>) -> Result<(), Violation> {
        let index = applied.index;
        self.payloads.committed(index, applied.payload.clone());
        if applied.payload.is_empty() {
            return Ok(());
        }
        self.counts.entries += 1;
        self.note_version(state.version());
        let running = state
            .jobs()
            .filter(|(_, job)| job.state == JobState::Running);
        self.counts.jobs_at_once += u64::from(running.count() > 1);
        self.stored(applied, state.wall_now())?;
        self.key_order
            .after(state, applied.entry, applied.outcomes, applied.events)?;
        self.replay
            .next(index, applied.entry, applied.outcomes, applied.events)?;
        not_dropped(index, applied.events)?;
        self.counts.see(applied, &mut self.job_terms);
        self.gone(applied.events);
        self.archive
            .committed(state, applied, (&self.payloads, &mut self.counts))?;
        self.stream.committed(state, applied, &self.last_fences)?;
        self.granted(applied)?;
        self.topic
            .committed(state, applied, (&mut self.writes, &mut self.counts))?;
        self.transfers
            .committed(state, applied, (&mut self.writes, &mut self.counts))?;
        self.redis
            .committed(state, applied, (&mut self.writes, &mut self.counts))?;
        let kept = (&mut self.writes, &mut self.counts);
        self.ledger
            .committed(applied, state.wall_now(), &self.last_fences, kept)?;
        self.time
            .after(index, state.lease_now(), state.wall_now())?;
        state
            .queues_in_order(None)
            .try_for_each(|queue| conserved(index, &queue))
    }

    /// The id of a request is known for some minutes, and clocks leap by an hour: perhaps between two tries.
    fn note_requested(&mut self, message: &Bytes, now: WallTime) {
        let before = self.requested.insert(message.clone(), now);
        if before.is_some_and(|before| before.0 + REQUEST_MEMORY_MS <= now.0) {
            self.writes.forgotten(message);
            self.has_forgotten_request = true;
        }
    }

    fn note_version(&mut self, version: u32) {
        let before = std::mem::replace(&mut self.version, version);
        let left = |release| u64::from(before == release && version > release);
        self.counts.upgraded_from_0_1_0 += left(RELEASE_0_1_0);
        self.counts.upgraded_from_0_2_0 += left(RELEASE_0_2_0);
        self.counts.upgraded_from_0_3_0 += left(RELEASE_0_3_0);
        self.counts.upgraded_from_0_4_0 += left(RELEASE_0_4_0);
    }

    /// Notes the grants, and the last fence that each queue gave.
    fn granted(&mut self, applied: &AppliedEntry<'_>) -> Result<(), Violation> {
        let pushed = applied.events.iter().filter_map(|event| match event {
            Event::Delivered { grant, .. } => Some(grant),
            _ => None,
        });
        let pulled = applied.outcomes.iter().flat_map(|outcome| match outcome {
            Outcome::Received { grants } => grants.as_slice(),
            _ => &[],
        });
        for grant in pushed.chain(pulled) {
            for (id, fence) in ids(grant.first_message_id, grant.count).zip(grant.first_fence.0..) {
                self.redeliveries.granted(id);
                self.ledger.statuses.granted(id, Fence(fence))?;
            }
            let last = Fence(grant.first_fence.0 + u64::from(grant.count) - 1);
            let known = self.last_fences.entry(grant.queue).or_default();
            *known = last.max(*known);
        }
        Ok(())
    }

    /// What may be gone without a client's settle.
    fn gone(&mut self, events: &[Event]) {
        let Gone { removed, published } = self.replay.take_gone();
        for (id, queues) in published {
            self.deliveries.taken(id, queues);
        }
        let granted = events.iter().filter_map(|event| match event {
            Event::Delivered { session, grant, .. } if self.at_once.contains(session) => {
                Some(grant)
            }
            _ => None,
        });
        let at_once = granted.flat_map(|grant| {
            let ids = ids(grant.first_message_id, grant.count);
            ids.map(move |id| (id, grant.queue))
        });
        let at_once: Vec<(MessageId, QueueId)> = at_once.collect();
        self.counts.at_once += at_once.len() as u64;
        for (id, queue) in at_once {
            self.deliveries.may_be_gone(id, queue);
        }
        for (id, queue) in removed {
            // A client may have settled it.
            let is_news = self.deliveries.may_be_gone(id, queue);
            self.counts.removed += u64::from(is_news);
        }
    }

    fn stored(&mut self, applied: &AppliedEntry<'_>, now: WallTime) -> Result<(), Violation> {
        let mut bodies = None;
        for (place, outcome) in applied.outcomes.iter().enumerate() {
            let (
                Some(publish),
                Outcome::Published { accepted, .. }
                | Outcome::Transacted {
                    accepted,
                    duplicate: false,
                },
            ) = (applied.entry.commands[place].publish(), outcome)
            else {
                continue;
            };
            let bodies = match &bodies {
                Some(bodies) => bodies,
                None => bodies.insert(
                    decode_bodies(applied.payload.clone()).map_err(|error| error.to_string())?,
                ),
            };
            for range in accepted.iter().filter(|range| !range.duplicate) {
                for (item, id) in (range.first_item..).zip(ids(range.first_message_id, range.count))
                {
                    let body = bodies.get(place as u32, item);
                    let body = body.ok_or_else(|| format!("message {id} has no body"))?;
                    if publish.request.is_some() {
                        self.note_requested(body.message, now);
                    }
                    self.writes.stored(id, body.message.clone())?;
                    self.deliveries.taken(id, range.queues);
                }
            }
        }
        Ok(())
    }
}

/// Neighbouring ids.
pub(crate) fn ids(first: MessageId, count: u32) -> impl Iterator<Item = MessageId> {
    (first.0..first.0 + u64::from(count)).map(MessageId)
}
