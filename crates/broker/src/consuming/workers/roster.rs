//! The workers that this node serves, and for each queue the worker that left most recently.
//!
//! Streams and calls register themselves, and count each batch. Only the state shows when a worker has left: a broken stream may be resumed,
//! and a program may hold received messages for hours. Each `check_` method compares one part of the roster with the state.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::time::Duration;

use ticketrail_core::limits::ROWS_PER_HOLD;
use ticketrail_core::{Fence, Offset, Owner, QueueId, State, WallTime};
use tokio::time::Instant;

use super::tally::Tally;
use super::{Identity, ServedQueue, Worker, WorkerCounts, consumes};
use crate::consuming::deliver::Delivery;

/// A program that calls `Receive` and holds nothing counts as gone this long after its last call.
pub(super) const RECEIVER_IDLE_MAX: Duration = Duration::from_secs(30);
/// The maximum number of tracked `Receive` callers; more are served but not listed. Streams are already bounded by the session limit.
const RECEIVERS_MAX: usize = 50_000;
/// The most receiving programs listed for one queue, so that a client with a new name in each call cannot fill the whole roster.
pub(super) const RECEIVERS_PER_QUEUE_MAX: usize = 5_000;
/// The most ranges of leases that are tracked for receiving programs. Further leases are attributed to nobody.
const LEASE_RANGES_MAX: usize = 100_000;
/// The maximum number of queues whose last departed worker is remembered. The oldest departure is evicted first.
pub(super) const DEPARTURES_MAX: usize = 50_000;
/// How many rows one queue lookup counts towards `ROWS_PER_HOLD`, the work limit per lock of the state.
pub(super) const ROWS_PER_QUEUE: usize = 10;

/// A stream, by its queue and the number of its connection. The numbers grow, so older streams come first.
pub(super) type StreamKey = (QueueId, u64);
/// A range of leases, by its queue and its first fence.
pub(super) type LeaseKey = (QueueId, Fence);

/// The workers that this node serves, by queue.
#[derive(Debug, Default)]
pub(crate) struct Roster {
    queues: BTreeMap<QueueId, OfQueue>,
    /// Streams that have ended, and whose sessions may still be this node's.
    ended: BTreeSet<StreamKey>,
    /// The leases that were granted to `Receive` callers and may still be held.
    leases: BTreeMap<LeaseKey, Leases>,
    /// The number of programs that call `Receive`, summed over all queues.
    receivers: usize,
    /// The queues that remember a departed worker, ordered by when that worker left.
    departures: BTreeSet<(WallTime, QueueId)>,
    known_since: WallTime,
}

/// The workers of one queue. They are boxed because most queues have one or two, while a `BTreeMap` node allocates eleven slots.
#[derive(Debug, Default)]
struct OfQueue {
    streams: BTreeMap<u64, Box<Served>>,
    receivers: BTreeMap<Identity, Box<Served>>,
    last: Option<Box<Worker>>,
}

#[derive(Debug)]
struct Served {
    worker: Worker,
    tally: Tally,
    /// The number of this worker's `Receive` calls in progress.
    calls: usize,
    last_call: Instant,
}

/// A range of consecutive leases that was granted to one program.
#[derive(Debug)]
struct Leases {
    receiver: Identity,
    first_offset: Offset,
    count: u32,
    /// How many of these leases were still held at the last check.
    current: u64,
}

impl Roster {
    /// An empty roster of a process that starts now.
    pub(crate) fn new(known_since: WallTime) -> Self {
        Self {
            known_since,
            ..Self::default()
        }
    }

    /// The time since which the roster's record of departed workers is complete.
    pub(super) fn known_since(&self) -> WallTime {
        self.known_since
    }

    pub(super) fn stream_opened(&mut self, (queue, connection): StreamKey, worker: Worker) {
        let streams = &mut self.queues.entry(queue).or_default().streams;
        streams.insert(connection, Served::new(worker));
    }

    pub(super) fn stream_got(&mut self, key: StreamKey, messages: usize) {
        if let Some(stream) = self.stream(key) {
            stream.tally.add(messages, Instant::now());
        }
    }

    pub(super) fn stream_ended(&mut self, key: StreamKey, at: WallTime) {
        if let Some(stream) = self.stream(key) {
            stream.worker.seen_at = at;
            self.ended.insert(key);
        }
    }

    /// Records the start of a `Receive`. Returns its program's identity; `None` if the roster is full.
    pub(super) fn call_began(&mut self, queue: QueueId, caller: Worker) -> Option<Identity> {
        let receivers = &mut self.queues.entry(queue).or_default().receivers;
        let is_full = self.receivers >= RECEIVERS_MAX || receivers.len() >= RECEIVERS_PER_QUEUE_MAX;
        let receiver = match receivers.entry(caller.identity()) {
            Entry::Occupied(known) => {
                let known = known.into_mut();
                known.worker.follow(&caller);
                known
            }
            Entry::Vacant(_) if is_full => return None,
            Entry::Vacant(place) => {
                self.receivers += 1;
                place.insert(Served::new(caller))
            }
        };
        receiver.calls += 1;
        // Return the stored identity rather than the caller's, so that all leases of a program share the same strings.
        Some(receiver.worker.identity())
    }

    pub(super) fn call_got(&mut self, queue: QueueId, identity: &Identity, got: &[Delivery]) {
        let Some(receiver) = receiver(&mut self.queues, queue, identity) else {
            return;
        };
        receiver.tally.add(got.len(), Instant::now());
        let follows = |one: &Delivery, next: &Delivery| {
            one.offset.plus(1) == next.offset && one.fence.0 + 1 == next.fence.0
        };
        let places = LEASE_RANGES_MAX.saturating_sub(self.leases.len());
        for range in got.chunk_by(follows).take(places) {
            // Skip ranges that are already recorded: a retried `Receive` gets the same leases again.
            if let Entry::Vacant(place) = self.leases.entry((queue, range[0].fence)) {
                let count = u32::try_from(range.len()).unwrap_or(u32::MAX);
                receiver.worker.in_flight += u64::from(count);
                place.insert(Leases {
                    receiver: identity.clone(),
                    first_offset: range[0].offset,
                    count,
                    current: count.into(),
                });
            }
        }
    }

    pub(super) fn call_took(&mut self, queue: QueueId, identity: &Identity, messages: usize) {
        if let Some(receiver) = receiver(&mut self.queues, queue, identity) {
            receiver.tally.add(messages, Instant::now());
        }
    }

    pub(super) fn call_ended(&mut self, queue: QueueId, identity: &Identity, at: WallTime) {
        if let Some(receiver) = receiver(&mut self.queues, queue, identity) {
            receiver.calls = receiver.calls.saturating_sub(1);
            (receiver.last_call, receiver.worker.seen_at) = (Instant::now(), at);
        }
    }

    /// Removes ended streams whose sessions have ended, turned passive or moved to another connection. A move does not count as a departure.
    /// `me` is this process. Returns the key to continue at, if any.
    pub(super) fn check_streams(
        &mut self,
        state: &State,
        me: Owner,
        keys: RangeInclusive<StreamKey>,
    ) -> Option<StreamKey> {
        let mut ended = self.ended.range(keys).copied();
        let part: Vec<_> = ended.by_ref().take(ROWS_PER_HOLD).collect();
        let next = ended.next();
        for key @ (queue, connection) in part {
            let session = self.stream(key).and_then(|stream| stream.worker.session);
            let owner = session.and_then(|id| Some(state.session(id).filter(consumes)?.owner));
            if owner == Some(Owner { connection, ..me }) {
                continue;
            }
            self.ended.remove(&key);
            let of_queue = self.queues.get_mut(&queue);
            let stream = of_queue.and_then(|of_queue| of_queue.streams.remove(&connection));
            if let Some(stream) = stream.filter(|_| owner.is_none()) {
                self.depart(queue, *stream);
            }
        }
        next
    }

    /// Counts what the programs that call `Receive` still hold.
    pub(super) fn check_leases(
        &mut self,
        state: &State,
        keys: RangeInclusive<LeaseKey>,
    ) -> Option<LeaseKey> {
        let (mut rows, mut over, mut next) = (0, Vec::new(), None);
        for (&(queue, fence), leases) in self.leases.range_mut(keys) {
            if rows >= ROWS_PER_HOLD {
                next = Some((queue, fence));
                break;
            }
            let found = state.still_leased(queue, leases.first_offset, leases.count, fence);
            let current: u64 = found.inspect(|_| rows += 1).sum();
            rows += 1;
            if let Some(receiver) = receiver(&mut self.queues, queue, &leases.receiver) {
                let held = &mut receiver.worker.in_flight;
                *held = (*held + current).saturating_sub(leases.current);
            }
            leases.current = current;
            if current == 0 {
                over.push((queue, fence));
            }
        }
        for key in over {
            self.leases.remove(&key);
        }
        next
    }

    /// Marks idle `Receive` callers as departed, and forgets deleted queues.
    pub(super) fn check_queues(&mut self, state: &State, mut from: QueueId) -> Option<QueueId> {
        let (mut rows, now) = (0, Instant::now());
        while rows < ROWS_PER_HOLD {
            let (&queue, of_queue) = self.queues.range_mut(from..).next()?;
            from = QueueId(queue.0.saturating_add(1));
            rows += ROWS_PER_QUEUE + of_queue.receivers.len();
            let receivers = of_queue.receivers.iter();
            // A named consumer that hangs is kept, since operators want to know whose it is.
            let holds = |worker: &Worker| {
                let named = || state.named_consumer(queue, &worker.name);
                worker.is_named && named().is_some_and(|named| named.held > 0)
            };
            let idle = receivers.filter(|(_, one)| one.is_idle(now) && !holds(&one.worker));
            let idle: Vec<_> = idle.map(|(identity, _)| identity.clone()).collect();
            self.receivers -= idle.len();
            let left = idle
                .iter()
                .filter_map(|idle| of_queue.receivers.remove(idle));
            if let Some(last) = left.max_by_key(|receiver| receiver.last_call) {
                self.depart(queue, *last);
            }
            let is_unused = self.queues.get(&queue).is_some_and(OfQueue::is_empty);
            if is_unused || state.queue_by_id(queue).is_none() {
                self.forget(queue);
            }
        }
        Some(from)
    }

    /// The roster's queues within this range of ids.
    pub(super) fn queues(&self, ids: RangeInclusive<QueueId>) -> impl Iterator<Item = QueueId> {
        self.queues.range(ids).map(|(id, _)| *id)
    }

    /// The workers of a queue, with up to `streams_max` of its streams.
    pub(super) fn served(&self, queue: QueueId, streams_max: usize) -> ServedQueue {
        let Some(of_queue) = self.queues.get(&queue) else {
            return ServedQueue::default();
        };
        let now = Instant::now();
        let streams = of_queue.streams.values().take(streams_max);
        let workers = streams.chain(of_queue.receivers.values());
        ServedQueue {
            workers: workers.map(|served| served.described(now)).collect(),
            last: of_queue.last.as_deref().cloned(),
        }
    }

    /// Counts the workers of a queue.
    pub(crate) fn counts(&self, queue: QueueId) -> WorkerCounts {
        let Some(of_queue) = self.queues.get(&queue) else {
            return WorkerCounts::default();
        };
        let ended = self.ended.range((queue, 0)..=(queue, u64::MAX));
        let ended = ended.filter_map(|(_, connection)| of_queue.streams.get(connection));
        let gone = ended.clone().map(|stream| &stream.worker);
        let gone = gone.chain(of_queue.last.as_deref());
        WorkerCounts {
            streams: (of_queue.streams.len() - ended.count()) as u64,
            receivers: of_queue.receivers.len() as u64,
            left_at: gone.map(|worker| worker.seen_at).max(),
        }
    }

    fn stream(&mut self, (queue, connection): StreamKey) -> Option<&mut Served> {
        Some(self.queues.get_mut(&queue)?.streams.get_mut(&connection)?)
    }

    /// Remembers a worker as the last one of its queue, unless another one left later.
    fn depart(&mut self, queue: QueueId, served: Served) {
        let last = &mut self.queues.entry(queue).or_default().last;
        let left_at = served.worker.seen_at;
        if let Some(earlier) = last {
            if earlier.seen_at > left_at {
                return;
            }
            self.departures.remove(&(earlier.seen_at, queue));
        }
        *last = Some(Box::new(Worker {
            delivered: served.tally.total(),
            ..served.worker
        }));
        self.departures.insert((left_at, queue));
        if self.departures.len() > DEPARTURES_MAX
            && let Some((left_at, oldest)) = self.departures.pop_first()
            && let Some(of_queue) = self.queues.get_mut(&oldest)
        {
            of_queue.last = None;
            self.known_since = self.known_since.max(left_at);
        }
    }

    /// Forgets a queue. Its ended streams and its leases are removed by their own checks.
    fn forget(&mut self, queue: QueueId) {
        if let Some(of_queue) = self.queues.remove(&queue) {
            self.receivers -= of_queue.receivers.len();
            if let Some(last) = of_queue.last {
                self.departures.remove(&(last.seen_at, queue));
            }
        }
    }
}

/// Looks up a `Receive` caller. Takes only `queues`, so that the roster's other fields can be borrowed at the same time.
fn receiver<'a>(
    queues: &'a mut BTreeMap<QueueId, OfQueue>,
    queue: QueueId,
    identity: &Identity,
) -> Option<&'a mut Served> {
    Some(queues.get_mut(&queue)?.receivers.get_mut(identity)?)
}

impl OfQueue {
    fn is_empty(&self) -> bool {
        self.streams.is_empty() && self.receivers.is_empty() && self.last.is_none()
    }
}

impl Served {
    fn new(worker: Worker) -> Box<Self> {
        let now = Instant::now();
        Box::new(Self {
            worker,
            tally: Tally::new(now),
            calls: 0,
            last_call: now,
        })
    }

    fn is_idle(&self, now: Instant) -> bool {
        self.calls == 0
            && self.worker.in_flight == 0
            && now.duration_since(self.last_call) >= RECEIVER_IDLE_MAX
    }

    fn described(&self, now: Instant) -> Worker {
        Worker {
            delivered: self.tally.total(),
            delivered_per_second: self.tally.per_second(now),
            ..self.worker.clone()
        }
    }
}
