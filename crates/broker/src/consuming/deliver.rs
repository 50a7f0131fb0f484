//! Turns grants into deliveries for a consumer.

use std::collections::BTreeMap;
use std::ops::Deref;
use std::time::Duration;

use bytes::Bytes;
use ticketrail_core::limits::{NOTE_BYTES_MAX, REASON_BYTES_MAX};
use ticketrail_core::{
    BodyRef, Death, DeliveryStatus, Failures, Fence, Grant, LeaseTime, MessageId, Offset, Position,
    QueueId, Route, State, WallTime,
};
use ticketrail_proto::error::Problem;
use ticketrail_proto::stored::Bodies as EntryBodies;
use tokio::time::{Instant, sleep_until};

use super::Deliverer;
use crate::bodies::{Bodies, Cost, Entry, NotRead};
use crate::input::limits::{ANSWER_BYTES_MAX, ANSWER_SPARE_BYTES};
use crate::overload::Share;

/// One leased message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Delivery {
    /// The queue's id. A recreated queue has a new id.
    pub queue: QueueId,
    /// The message's offset in the queue.
    pub offset: Offset,
    /// Fencing number of the lease; 0: nothing is leased (peek and release).
    pub fence: Fence,
    /// The message's id.
    pub message_id: MessageId,
    /// How many times the message has been granted, including this time.
    pub delivery_count: u32,
    /// Whether the queue has leased the message before, even if that lease was released.
    pub delivered_before: bool,
    /// The remaining lease time, reduced by the time since this node applied the grant.
    pub lease_left: Duration,
    /// When the message was published.
    pub published_at: WallTime,
    /// The commit position of the message's publish.
    pub position: Position,
    /// The message's dead-letter history, oldest first; empty if it was never dead-lettered.
    pub deaths: Vec<Death>,
    /// For a dead letter, its failed deliveries. Boxed, since few messages have any.
    pub failures: Option<Box<Failures>>,
    /// The message's progress and cancel mark, and whether its result is kept. Only in a queue with statuses.
    pub status: Option<Box<DeliveryStatus>>,
    /// Whether the message was already sent to this session before the session was resumed.
    pub resent: bool,
    /// The exchange that the message was published to; empty for the default exchange.
    pub exchange: String,
    /// The routing key that the message was published with.
    pub routing_key: String,
    /// The encoded `store.v1.StoredMessage`.
    pub message: Bytes,
}

/// The overhead of a delivery in an answer, on any protocol, beside its message and names.
const DELIVERY_BYTES: usize = 192;
/// The overhead, in bytes, of one record in a message's dead-letter history.
const DEATH_BYTES: usize = 96;
/// The overhead, in bytes, of a dead letter's route.
const ROUTE_BYTES: usize = 10;
/// The bytes reserved for a dead letter's failure details. Always the maximum, since they are looked up later and may change.
const FAILURES_BYTES: usize = 24 + REASON_BYTES_MAX;
/// The bytes of a delivery's status, beside its note.
const STATUS_BYTES: usize = 24;

/// The maximum size of a message in an answer. `published`: the bytes of its exchange and its routing key.
pub(crate) fn answer_bytes(message: &[u8], published: usize, deaths: &[Death]) -> usize {
    // A death record contains either the original exchange and key, or a later routing key.
    let death =
        |death: &Death| DEATH_BYTES + death.queue.len() + death.routing_key.len().max(published);
    let route = |route: &Route| ROUTE_BYTES + route.exchange.len() + route.routing_key.len();
    let routes = deaths
        .iter()
        .filter_map(|death| death.arrived_by.as_deref());
    let routes: usize = routes.chain(Route::after(deaths)).map(route).sum();
    let deaths: usize = deaths.iter().map(death).sum();
    let failures = if deaths > 0 { FAILURES_BYTES } else { 0 };
    DELIVERY_BYTES + message.len() + published + deaths + routes + failures
}

impl Delivery {
    /// An upper bound on this delivery's size in an answer, on any protocol. Only the lease's holder can change the value, by a new note, so a
    /// retried `Receive` gets the same messages.
    pub(crate) fn answer_bytes(&self) -> usize {
        let published = self.exchange.len() + self.routing_key.len();
        let status = self.status.as_ref().map_or(0, |status| {
            let note = status.progress.as_ref().and_then(|it| it.note.as_ref());
            STATUS_BYTES + note.map_or(0, |note| note.len())
        });
        answer_bytes(&self.message, published, &self.deaths) + status
    }

    fn failures_in(&self, state: &State) -> Option<Failures> {
        let message = state.peek(self.queue, None, self.offset, 1).pop()?;
        // A redriven message keeps its dead-letter history, but no longer counts as a dead letter.
        let is_letter = message.offset == self.offset && message.redriven_by.is_none();
        message.failures.filter(|_| is_letter)
    }
}

/// The statuses of granted messages, by offset.
pub(crate) type Statuses = BTreeMap<Offset, DeliveryStatus>;

impl Deliverer {
    /// Adds their statuses to deliveries of one queue. Returns whether that queue still has statuses.
    pub(super) fn add_statuses(&self, queue: QueueId, batch: &mut [Delivery]) -> bool {
        self.log.replica.with_state(|state| {
            for delivery in batch {
                delivery.status = Some(Box::new(state.delivery_status(queue, delivery.offset)));
            }
            state.has_statuses(queue)
        })
    }

    /// Reads the statuses of the messages that a `Receive` got in the entry `index`. Locks the state only if they may have any.
    pub(super) fn statuses_of(&self, grants: &[Grant], index: u64) -> Statuses {
        if !self.log.hub.may_have_statuses(index) {
            return Statuses::new();
        }
        self.log.replica.with_state(|state| {
            let grants = grants.iter().filter(|it| state.has_statuses(it.queue));
            let each = grants.flat_map(|grant| {
                let offsets = (0..grant.count).map(|k| grant.first_offset.plus(k.into()));
                offsets.map(|at| (at, state.delivery_status(grant.queue, at)))
            });
            each.collect()
        })
    }

    /// Adds failure details from the state to a batch's dead letters, since grants lack them. Locks the state only if there are any.
    pub(super) fn add_failures(&self, batch: &mut [Delivery]) {
        let has_died = |delivery: &Delivery| !delivery.deaths.is_empty();
        if !batch.iter().any(has_died) {
            return;
        }
        self.log.replica.with_state(|state| {
            for letter in batch.iter_mut().filter(|delivery| has_died(delivery)) {
                letter.failures = letter.failures_in(state).map(Box::new);
            }
        });
    }
}

/// The messages of one answer. Their memory counts as taken until the [`Share`] that comes with them is dropped.
#[derive(Debug, Default)]
pub struct Deliveries {
    pub(crate) deliveries: Vec<Delivery>,
    pub(crate) share: Option<Share>,
}

impl Deliveries {
    /// Returns the messages and their share of the memory budget. Hold the share until the client has received them.
    #[must_use]
    pub fn into_parts(self) -> (Vec<Delivery>, Option<Share>) {
        (self.deliveries, self.share)
    }
}

impl Deref for Deliveries {
    type Target = [Delivery];

    fn deref(&self) -> &[Delivery] {
        &self.deliveries
    }
}

impl IntoIterator for Deliveries {
    type Item = Delivery;
    type IntoIter = std::vec::IntoIter<Delivery>;

    fn into_iter(self) -> Self::IntoIter {
        self.deliveries.into_iter()
    }
}

/// When this node saw a grant, on both the replicated lease clock and the local clock.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Seen {
    pub(crate) lease_now: LeaseTime,
    pub(crate) at: Instant,
}

impl Seen {
    /// The time remaining until `deadline`.
    pub(crate) fn left(&self, deadline: LeaseTime) -> Duration {
        let granted = Duration::from_millis(deadline.0.saturating_sub(self.lease_now.0));
        granted.saturating_sub(self.at.elapsed())
    }

    /// Moves this reference point to `lease_now` if the lease clock has advanced more than the local clock.
    /// That happens while a node catches up, when it applies several seconds of entries in an instant.
    pub(crate) fn caught_up(self, lease_now: LeaseTime) -> Self {
        let passed = Duration::from_millis(lease_now.0.saturating_sub(self.lease_now.0));
        if passed <= self.at.elapsed() {
            return self;
        }
        let at = Instant::now();
        Self { lease_now, at }
    }

    /// Whether half of a grant's lease has passed since it was seen.
    pub(crate) fn is_half_over(&self, grant: &Grant) -> bool {
        let whole = Duration::from_millis(grant.deadline.0.saturating_sub(self.lease_now.0));
        self.left(grant.deadline) <= whole / 2
    }

    /// The deadline for reading a grant from the disk. It leaves time to release the lease, since an expired lease counts as a failed
    /// delivery.
    pub(crate) fn reads_until(&self, grant: &Grant) -> Instant {
        let wait = match grant.first_fence {
            Fence(0) => DISK_WAIT_MAX,
            _ => self.left(grant.deadline) / 2,
        };
        Instant::now() + wait.clamp(DISK_WAIT_MIN, DISK_WAIT_MAX)
    }

    /// The time until which the reader must pause after reading this batch from the disk, if the backlog throttle requires it.
    /// The pause takes at most a quarter of the grant's lease.
    pub(crate) fn pause(
        &self,
        deliverer: &Deliverer,
        grant: &Grant,
        batch: &[Delivery],
    ) -> Option<Instant> {
        let (rate, now) = (
            deliverer.admission.config().backlog_bytes_per_second,
            Instant::now(),
        );
        let cost = Cost::of(batch.iter().map(|delivery| &delivery.message));
        let due = deliverer
            .log
            .hub
            .throttle
            .pause(grant.queue, cost, rate, now)?;
        let whole = Duration::from_millis(grant.deadline.0.saturating_sub(self.lease_now.0));
        Some(due.min(self.at + whole / 4)).filter(|until| *until > now)
    }

    /// Whether a grant's lease has expired. A grant with fence 0 only shows messages, and has no lease.
    pub(crate) fn is_over(&self, grant: &Grant) -> bool {
        grant.first_fence != Fence(0) && self.left(grant.deadline).is_zero()
    }
}

/// Bounds of how long a delivery waits for the disk.
const DISK_WAIT_MIN: Duration = Duration::from_millis(250);
const DISK_WAIT_MAX: Duration = Duration::from_secs(5);

/// Bounds of one batch of deliveries.
pub(crate) const BATCH_MESSAGES_MAX: usize = 200;
pub(crate) const BATCH_BYTES_MAX: usize = 256 * 1024;
/// A message that would push a batch over this size starts a new batch, so that a large message is sent alone.
const BATCH_BYTES_HARD: usize = 2 * BATCH_BYTES_MAX;

// Statuses are added to a finished batch.
const _: () = assert!(
    BATCH_BYTES_HARD + BATCH_MESSAGES_MAX * (STATUS_BYTES + NOTE_BYTES_MAX) + ANSWER_SPARE_BYTES
        <= ANSWER_BYTES_MAX
);

/// Moves messages from the front of `grant` into `batch` until the batch is full.
/// Returns whether the grant is used up.
pub(crate) fn take(
    bodies: &Bodies,
    entry: &Entry,
    grant: &mut Grant,
    seen: Seen,
    resent: bool,
    batch: &mut Vec<Delivery>,
    batch_bytes: &mut usize,
) -> Result<bool, Problem> {
    let lease_left = seen.left(grant.deadline);
    batch.reserve(BATCH_MESSAGES_MAX.min(grant.count as usize));
    while grant.count > 0 {
        if batch.len() >= BATCH_MESSAGES_MAX || *batch_bytes >= BATCH_BYTES_MAX {
            return Ok(false);
        }
        if let Some(mut delivery) = first(bodies, &entry.messages, grant, lease_left, resent)? {
            let bytes = delivery.answer_bytes();
            if *batch_bytes + bytes > BATCH_BYTES_HARD && !batch.is_empty() {
                return Ok(false);
            }
            *batch_bytes += bytes;
            // A slice would keep all records of its batch in memory, outside any cache.
            if entry.is_unpacked() {
                delivery.message = Bytes::copy_from_slice(&delivery.message);
            }
            batch.push(delivery);
        }
        advance(grant);
    }
    Ok(true)
}

/// The first message of a grant, out of its entry; `None` when it is not in the queue any more.
fn first(
    bodies: &Bodies,
    entry: &EntryBodies,
    grant: &Grant,
    lease_left: Duration,
    resent: bool,
) -> Result<Option<Delivery>, Problem> {
    let found = bodies.pick(entry, grant.queue, grant.first_offset, grant.body)?;
    let Some(stored) = found else {
        return Ok(None);
    };
    let (exchange, routing_key) = stored.published_to();
    Ok(Some(Delivery {
        queue: grant.queue,
        offset: grant.first_offset,
        fence: grant.first_fence,
        message_id: grant.first_message_id,
        delivery_count: grant.delivery_count,
        delivered_before: grant.delivered_before,
        lease_left,
        published_at: grant.published_at,
        position: grant.body.position,
        deaths: grant.deaths.clone(),
        failures: None,
        status: None,
        resent,
        exchange,
        routing_key,
        message: stored.message.clone(),
    }))
}

/// The part of some grants that goes into one answer.
#[derive(Default)]
pub(crate) struct Answer {
    deliveries: Vec<Delivery>,
    /// The deadlines of the deliveries' leases.
    deadlines: Vec<LeaseTime>,
    /// The grants that did not fit into this answer.
    rest: Vec<Grant>,
    /// The first grant whose messages had to be read from the disk.
    cold: Option<Grant>,
    /// The statuses of the messages that are not read yet.
    statuses: Statuses,
}

impl Answer {
    /// Reads the granted messages in order, until the answer is full or the disk misses the deadline `until`. Skips expired leases.
    pub(crate) async fn read(
        bodies: &Bodies,
        grants: Vec<Grant>,
        statuses: Statuses,
        seen: Seen,
        until: Instant,
    ) -> Result<Self, Problem> {
        let mut answer = Self {
            statuses,
            ..Self::default()
        };
        let mut bytes_left = ANSWER_BYTES_MAX - ANSWER_SPARE_BYTES;
        let mut grants = grants.into_iter();
        while let Some(mut grant) = grants.next() {
            if seen.is_over(&grant) {
                continue;
            }
            let entry = bodies.entry(&grant, until).await;
            if !matches!(&entry, Ok(Some(entry)) if !entry.is_cold) {
                answer.cold.get_or_insert_with(|| grant.clone());
            }
            match entry {
                Ok(Some(entry)) => answer.add(bodies, &entry, &mut grant, seen, &mut bytes_left)?,
                Ok(None) => continue,
                Err(NotRead::Late | NotRead::Unavailable(_)) if !answer.deliveries.is_empty() => {}
                Err(not_read) => return Err(not_read.into_problem()),
            }
            if grant.count > 0 {
                answer.rest = std::iter::once(grant).chain(grants).collect();
                break;
            }
        }
        Ok(answer)
    }

    /// The maximum size of the answer, on any protocol.
    pub(crate) fn bytes(&self) -> usize {
        self.deliveries.iter().map(Delivery::answer_bytes).sum()
    }

    /// Whether no granted message was left out.
    pub(crate) fn is_whole(&self) -> bool {
        self.rest.is_empty()
    }

    /// Returns the deliveries, and the grants that did not fit. Messages from the disk are throttled, but not beyond `until`.
    pub(crate) async fn finish(
        self,
        deliverer: &Deliverer,
        seen: Seen,
        until: Instant,
    ) -> (Vec<Delivery>, Vec<Grant>) {
        let Some(grant) = &self.cold else {
            return (self.deliveries, self.rest);
        };
        if let Some(due) = seen.pause(deliverer, grant, &self.deliveries) {
            sleep_until(due.min(until)).await;
        }
        // Leases may have expired during the read and the pause.
        let seen = seen.caught_up(deliverer.log.hub.lease_now());
        let still_leased = |(mut delivery, deadline): (Delivery, LeaseTime)| {
            delivery.lease_left = seen.left(deadline);
            (delivery.fence == Fence(0) || !delivery.lease_left.is_zero()).then_some(delivery)
        };
        let deliveries = self.deliveries.into_iter().zip(self.deadlines);
        (deliveries.filter_map(still_leased).collect(), self.rest)
    }

    /// Takes messages off the front of a grant while they fit.
    fn add(
        &mut self,
        bodies: &Bodies,
        entry: &Entry,
        grant: &mut Grant,
        seen: Seen,
        bytes_left: &mut usize,
    ) -> Result<(), Problem> {
        let lease_left = seen.left(grant.deadline);
        while grant.count > 0 {
            if let Some(mut delivery) = first(bodies, &entry.messages, grant, lease_left, false)? {
                delivery.status = self.statuses.remove(&delivery.offset).map(Box::new);
                let bytes = delivery.answer_bytes();
                if bytes > *bytes_left && !self.deliveries.is_empty() {
                    break;
                }
                *bytes_left = bytes_left.saturating_sub(bytes);
                // Copy the bytes: a slice would keep the whole log entry in memory until the client has read the answer.
                delivery.message = Bytes::copy_from_slice(&delivery.message);
                self.deliveries.push(delivery);
                self.deadlines.push(grant.deadline);
            }
            advance(grant);
        }
        Ok(())
    }
}

fn advance(grant: &mut Grant) {
    let BodyRef { position, item } = grant.body;
    grant.count -= 1;
    grant.first_offset = grant.first_offset.plus(1);
    if grant.first_fence != Fence(0) {
        grant.first_fence = Fence(grant.first_fence.0 + 1);
    }
    grant.first_message_id = MessageId(grant.first_message_id.0 + 1);
    grant.body = BodyRef {
        position,
        item: item + 1,
    };
}

/// Splits a grant into runs of consecutive messages for which `wanted` returns the same `Some` value. Returns (run, value) pairs.
pub(crate) fn split<T: Copy + PartialEq>(
    mut grant: Grant,
    wanted: impl Fn(Fence) -> Option<T>,
) -> Vec<(Grant, T)> {
    let mut runs = Vec::new();
    while grant.count > 0 {
        let said = wanted(grant.first_fence);
        let mut run = Grant {
            count: 0,
            ..grant.clone()
        };
        while grant.count > 0 && wanted(grant.first_fence) == said {
            run.count += 1;
            advance(&mut grant);
        }
        runs.extend(said.map(|said| (run, said)));
    }
    runs
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_grant_is_split_by_what_is_wanted_of_it() {
        let grant = Grant {
            queue: QueueId(1),
            first_offset: Offset(10),
            count: 5,
            first_fence: Fence(100),
            first_message_id: MessageId(7),
            delivery_count: 1,
            delivered_before: false,
            deadline: LeaseTime(1),
            published_at: WallTime(1),
            body: BodyRef {
                position: Position { index: 3, place: 0 },
                item: 4,
            },
            deaths: Vec::new(),
        };
        let runs = split(grant, |fence| (fence.0 != 102).then_some(fence.0 > 103));
        let told: Vec<_> = runs
            .iter()
            .map(|(run, said)| (run.first_offset.0, run.count, run.body.item, *said))
            .collect();
        assert_eq!(
            told,
            [(10, 2, 4, false), (13, 1, 7, false), (14, 1, 8, true)]
        );
    }

    #[tokio::test(start_paused = true)]
    async fn what_is_left_of_a_lease_is_the_less_of_two_clocks() {
        let deadline = LeaseTime(31_000);
        let seen = Seen {
            lease_now: LeaseTime(1_000),
            at: Instant::now(),
        };
        let left = |lease_now| {
            seen.caught_up(LeaseTime(lease_now))
                .left(deadline)
                .as_secs()
        };
        assert_eq!((left(1_000), left(9_000)), (30, 22), "it catches up");
        tokio::time::advance(Duration::from_secs(10)).await;
        assert_eq!((left(1_000), left(9_000), left(13_000)), (20, 20, 18));
    }
}
