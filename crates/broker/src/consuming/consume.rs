//! Consuming on a stream: a session that the queue hands messages to as long as it has credit.
//!
//! The consumer is part of the replicated state; this node only delivers what its own applied
//! entries say and passes settles on. When the stream breaks the session stays for its grace and
//! may be attached again here or on another node.

mod backlog;

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use ticketrail_core::command::{
    AttachConsumer, DetachConsumer, SetPrefetch, SettleKind, SettleRange,
};
use ticketrail_core::event::SessionEnd;
use ticketrail_core::limits::PREFETCH_MAX;
use ticketrail_core::version::LASTING_NAMES;
use ticketrail_core::{
    Command, Fence, Grant, Offset, Outcome, Owner, Position, QueueId, SessionId, State,
};
use ticketrail_proto::error::{Problem, Reason};
use tokio::sync::{Semaphore, mpsc};
use tokio::time::Instant;

use super::Deliverer;
use super::deliver::{self, BATCH_BYTES_MAX, BATCH_MESSAGES_MAX, Delivery, Seen};
use super::farewell::Detaching;
use super::settle::Settled;
use crate::bodies::Entry;
use crate::hub::{Now, Resynced, SessionEvent};
use crate::input::namespace::namespace_or_default;
use crate::log::route::Urgency;
use crate::log::submit::{not_proposed, stopped, unexpected};

/// How long the word that a connection ended is tried to be brought into the log; after that
/// `sessions` goes on with it.
const DETACH_MAX: Duration = Duration::from_secs(10);
/// Events that may wait for a session beyond what its prefetch explains.
const EVENTS_SPARE: usize = 1_024;

/// Opens a consumer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumeRequest {
    /// The queue's namespace; empty: the default one.
    pub namespace: String,
    /// The queue's name.
    pub queue: String,
    /// Most unsettled deliveries.
    pub prefetch: u32,
    /// Most bytes of these; `None`: any.
    pub prefetch_bytes: Option<u64>,
    /// Consumers of a higher one come first while they have room.
    pub priority: i32,
    /// `None`: the queue's.
    pub lease: Option<Duration>,
    /// A session to come back to, or none for a new one.
    pub session: Option<SessionId>,
    /// Acknowledge before delivering: at most once.
    pub auto_ack: bool,
    /// Where the client connects from, for operators.
    pub client: Option<SocketAddr>,
    /// Make the queue for this consumer alone.
    pub exclusive: bool,
}

/// What a consumer gets.
#[derive(Debug)]
pub enum ConsumerEvent {
    /// Messages, in queue order as far as one batch goes.
    Deliveries(Vec<Delivery>),
    /// Leases ended without its doing.
    LeasesLost {
        /// The queue's incarnation.
        queue: QueueId,
        /// The first.
        first_offset: Offset,
        /// How many.
        count: u32,
    },
    /// It is over.
    Ended(ConsumerEnd),
}

/// Why a consumer is over.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConsumerEnd {
    /// It was closed, here or by its session's end.
    Session(SessionEnd),
    /// Another connection serves the session now.
    Moved,
    /// It did not read what was delivered, or was taken for lost: come back to the session.
    CutOff,
    /// The bytes of a message cannot be read on this node, or not in time; or an auto-ack failed.
    Failed(Problem),
}

/// An attached consumer. Dropping it without [`ConsumerHandle::close`] is a broken connection.
pub struct Consumer {
    /// For whoever settles and steers while another waits for deliveries.
    pub handle: ConsumerHandle,
    /// The session was known and came back.
    pub resumed: bool,
    /// Commit position of the attachment.
    pub position: Position,
    events: mpsc::Receiver<SessionEvent>,
    grants: VecDeque<(Grant, Seen, bool)>,
    attached_at: u64,
    /// The highest fence that this connection was told of: what was granted later has a higher one.
    told: Fence,
    /// What came in front of grants that were taken already.
    later: VecDeque<SessionEvent>,
    auto_ack: bool,
    /// The acknowledgement of a batch that is to be delivered next.
    acknowledging: Option<BoxFuture<'static, Result<Vec<Delivery>, Problem>>>,
    /// What the next batch of a backlog waits for.
    wait: Option<backlog::Wait>,
    ended: bool,
    /// Its client said goodbye.
    left_in_order: bool,
}

/// Steers a consumer.
#[derive(Clone)]
pub struct ConsumerHandle {
    deliverer: Arc<Deliverer>,
    session: SessionId,
    owner: Owner,
    queue: QueueId,
    /// One command that steers at a time: two on their way at once might change places when a leader
    /// is lost, and the older prefetch would stay.
    turn: Arc<Semaphore>,
}

impl Deliverer {
    /// Attaches a consumer.
    pub(crate) async fn consume(
        self: &Arc<Self>,
        request: ConsumeRequest,
        deadline: Instant,
    ) -> Result<Consumer, Problem> {
        let deliverer = Arc::clone(self);
        let session = request.session.unwrap_or_else(|| deliverer.fresh_session());
        let owner = deliverer.connect();
        let attach = AttachConsumer {
            namespace: namespace_or_default(&request.namespace).to_owned(),
            queue: request.queue,
            session,
            owner,
            prefetch: request.prefetch,
            prefetch_bytes: request.prefetch_bytes,
            lease_ms: request
                .lease
                .map(|lease| u64::try_from(lease.as_millis()).unwrap_or(u64::MAX)),
            priority: request.priority,
            client: request.client,
            exclusive: request.exclusive,
        };
        // Listening before attaching: the first grants come with the very entry that attaches.
        // The credit may be raised later up to the most; what waits costs memory only when it waits.
        let capacity = PREFETCH_MAX as usize + EVENTS_SPARE;
        let events = deliverer.log.hub.serve(session, owner.connection, capacity);
        let mut guard = Unserve {
            deliverer: &deliverer,
            session,
            owner,
            is_new: request.session.is_none(),
            armed: true,
            detach: true,
        };
        let attached = deliverer
            .log
            .submit(&Command::AttachConsumer(attach), &[], deadline)
            .await;
        if let Err(problem) = &attached {
            guard.detach = problem.reason() == Reason::OutcomeUnknown;
        }
        let (position, outcome) = attached?;
        let Outcome::Attached {
            queue,
            resumed,
            mut held,
        } = outcome
        else {
            return Err(unexpected(&outcome));
        };
        guard.armed = false;
        let seen = Seen {
            lease_now: deliverer.log.hub.lease_now(),
            at: Instant::now(),
        };
        // As they were granted: a settlement renews what its consumer got later.
        held.sort_by_key(|grant| grant.first_fence);
        let told = held.iter().map(last_fence).max().unwrap_or(Fence(0));
        let grants = held.into_iter().map(|grant| (grant, seen, true)).collect();
        drop(guard);
        Ok(Consumer {
            handle: ConsumerHandle {
                deliverer,
                session,
                owner,
                queue,
                turn: Arc::new(Semaphore::new(1)),
            },
            resumed,
            position,
            events,
            grants,
            attached_at: position.index,
            told,
            later: VecDeque::new(),
            auto_ack: request.auto_ack,
            acknowledging: None,
            wait: None,
            ended: false,
            left_in_order: false,
        })
    }
}

/// Takes the session's channel back when attaching fails or is dropped in the middle; and, since
/// it may have been attached all the same, says that the connection is gone.
struct Unserve<'a> {
    deliverer: &'a Arc<Deliverer>,
    session: SessionId,
    owner: Owner,
    /// Nobody else can know this session, so nothing of it is being worked on. What a session that
    /// came back holds has its grace instead.
    is_new: bool,
    armed: bool,
    /// It may have been attached.
    detach: bool,
}

impl Drop for Unserve<'_> {
    fn drop(&mut self) {
        if !self.armed {
            return;
        }
        self.deliverer
            .log
            .hub
            .unserve(self.session, self.owner.connection);
        if self.detach {
            let how = match self.is_new {
                true => Detach::Release,
                false => Detach::Broken,
            };
            detach_in_background(self.deliverer, self.session, self.owner, how);
        }
    }
}

impl Consumer {
    /// The next event. Cancel safe: what was begun goes on with the next call.
    pub async fn next(&mut self) -> ConsumerEvent {
        loop {
            if let Some(acknowledging) = &mut self.acknowledging {
                let acknowledged = acknowledging.await;
                self.acknowledging = None;
                match acknowledged {
                    Ok(batch) if batch.is_empty() => {}
                    Ok(batch) => return ConsumerEvent::Deliveries(batch),
                    Err(problem) => return ConsumerEvent::Ended(ConsumerEnd::Failed(problem)),
                }
            }
            let read = match self.waited().await {
                Ok(read) => read,
                Err(problem) => return ConsumerEvent::Ended(ConsumerEnd::Failed(problem)),
            };
            if self.grants.is_empty() {
                let event = match self.later.pop_front() {
                    Some(event) => Some(event),
                    None => self.events.recv().await,
                };
                match self.take_in(event) {
                    Some(ended) => return ended,
                    None => continue,
                }
            }
            self.gather();
            match self.batch(read) {
                Ok(batch) if batch.is_empty() => {}
                Ok(batch) if !self.auto_ack => return ConsumerEvent::Deliveries(batch),
                Ok(batch) => {
                    let acknowledging = acknowledge(self.handle.clone(), batch);
                    self.acknowledging = Some(Box::pin(acknowledging));
                }
                Err(problem) => return ConsumerEvent::Ended(ConsumerEnd::Failed(problem)),
            }
        }
    }

    /// The client ended the connection itself: what it had not begun is not blamed on it.
    pub fn leave_in_order(&mut self) {
        self.left_in_order = true;
    }

    /// A batch is being acknowledged and will be delivered by [`Self::next`].
    #[must_use]
    pub fn is_acknowledging(&self) -> bool {
        self.acknowledging.is_some()
    }

    /// [`Self::next`] waits for something else than grants: there may be more to deliver of those that were made.
    #[must_use]
    pub fn is_preparing(&self) -> bool {
        self.is_acknowledging() || self.wait.is_some()
    }

    /// Leases that were granted to this consumer and not given out by [`Self::next`]; it will not give
    /// them out any more. Those of a session that came back stay: their work may have begun elsewhere.
    /// To be asked when no grant follows, after a prefetch of 0.
    pub fn take_unstarted(&mut self) -> Vec<SettleRange> {
        while let Ok(event) = self.events.try_recv() {
            self.sort_in(event);
        }
        let (resent, unstarted) = std::mem::take(&mut self.grants)
            .into_iter()
            .partition(|(_, _, resent)| *resent);
        self.grants = resent;
        let range = |(grant, _, _): (Grant, Seen, bool)| SettleRange {
            queue: grant.queue,
            first_offset: grant.first_offset,
            count: grant.count,
            first_fence: grant.first_fence,
            kind: SettleKind::Release { delay_ms: 0 },
        };
        let unstarted: VecDeque<(Grant, Seen, bool)> = unstarted;
        unstarted.into_iter().map(range).collect()
    }

    /// Takes what else is there already, so that one batch carries it.
    fn gather(&mut self) {
        while self.later.is_empty()
            && self.grants.len() < BATCH_MESSAGES_MAX
            && let Ok(event) = self.events.try_recv()
        {
            self.sort_in(event);
        }
    }

    /// Takes a grant to the others, and keeps for later what is no grant.
    fn sort_in(&mut self, event: SessionEvent) {
        match event {
            SessionEvent::Granted {
                grant,
                lease_now,
                at,
            } => self.granted(grant, Seen { lease_now, at }),
            // At once: what waits here may have ended meanwhile.
            SessionEvent::Resynced(resynced) => {
                if let Some(end) = self.resync(resynced) {
                    self.grants.clear();
                    self.later.push_back(end);
                }
            }
            other => self.later.push_back(other),
        }
    }

    fn granted(&mut self, grant: Grant, seen: Seen) {
        self.told = self.told.max(last_fence(&grant));
        self.grants.push_back((grant, seen, false));
    }

    /// What can be delivered without a wait. `read`: an entry that was waited for, which the cache may have lost again.
    fn batch(&mut self, read: Option<(u64, Entry)>) -> Result<Vec<Delivery>, Problem> {
        let (mut batch, mut bytes, mut bytes_max) = (Vec::new(), 0, BATCH_BYTES_MAX);
        let deliverer = Arc::clone(&self.handle.deliverer);
        let lease_now = deliverer.log.hub.lease_now();
        let (mut has_looked, mut cold) = (false, None);
        while let Some((grant, seen, resent)) = self.grants.front_mut() {
            *seen = seen.caught_up(lease_now);
            // What an earlier connection was sent may be settled by its receipt meanwhile, also on this one.
            if (seen.is_half_over(grant) || *resent) && !has_looked {
                has_looked = true;
                self.look_again();
                continue;
            }
            let used_up = if seen.is_over(grant) {
                true // Its lease is over: whoever gets it next shall not share it.
            } else {
                let index = grant.body.position.index;
                let entry = match &read {
                    Some((at, entry)) if *at == index => Some(entry.clone()),
                    _ => deliverer.bodies.at_hand(index),
                };
                let Some(entry) = entry else {
                    if batch.is_empty() {
                        self.wait = Some(backlog::read(&deliverer, grant.clone(), *seen));
                        return Ok(batch);
                    }
                    break;
                };
                if entry.is_cold && !*resent && cold.is_none() {
                    cold = Some((grant.clone(), *seen));
                    bytes_max = backlog::batch_bytes(&deliverer);
                }
                let (bodies, bytes) = (&deliverer.bodies, (&mut bytes, bytes_max));
                deliver::take(bodies, &entry, grant, *seen, *resent, &mut batch, bytes)?
            };
            if !used_up {
                break;
            }
            self.grants.pop_front();
            if batch.len() >= BATCH_MESSAGES_MAX || bytes >= bytes_max {
                break;
            }
        }
        if let Some((grant, seen)) = cold {
            self.wait = seen.pause(&deliverer, &grant, &batch).map(backlog::pause);
        }
        Ok(batch)
    }

    /// Goes on from what a snapshot says of the session: what it holds and was not delivered here yet
    /// is delivered, once; what waited here and it does not hold any more is not. An event if it is over.
    fn resync(&mut self, resynced: Resynced) -> Option<SessionEvent> {
        if resynced.index < self.attached_at {
            return None; // It was attached after that: its entry says it all.
        }
        let held = match resynced.now {
            Now::Holds(held) => held,
            Now::Moved => return Some(SessionEvent::Moved),
            Now::Gone => return Some(SessionEvent::CutOff),
        };
        let seen = Seen {
            lease_now: resynced.lease_now,
            at: resynced.at,
        };
        let (waiting, told) = (Waiting::of(&self.grants), self.told);
        self.told = held.iter().map(last_fence).fold(told, Fence::max);
        self.wait_with(held, seen, |fence| match waiting.get(fence) {
            Some(resent) => Some(resent),
            None if fence > told => Some(false),
            None => None,
        });
        None
    }

    /// What waits here for long, behind a client that takes its time, may have been renewed, which the state alone knows.
    fn look_again(&mut self) {
        let ConsumerHandle { session, owner, .. } = self.handle;
        let look = |state: &State| {
            let view = state.session(session);
            let is_ours = view.is_some_and(|view| view.owner == owner);
            let held = match is_ours {
                true => state.held(session),
                false => Vec::new(),
            };
            (held, state.lease_now())
        };
        let (held, lease_now) = self.handle.deliverer.log.replica.with_state(look);
        let at = Instant::now();
        let waiting = Waiting::of(&self.grants);
        self.wait_with(held, Seen { lease_now, at }, |fence| waiting.get(fence));
    }

    /// From now on that part of what the session holds waits to be delivered which is `wanted`, and whether it was sent before.
    fn wait_with(&mut self, held: Vec<Grant>, seen: Seen, wanted: impl Fn(Fence) -> Option<bool>) {
        let parts = held
            .into_iter()
            .flat_map(|grant| deliver::split(grant, &wanted));
        let mut grants: Vec<_> = parts.map(|(grant, resent)| (grant, seen, resent)).collect();
        grants.sort_by_key(|(grant, _, _)| grant.first_fence);
        self.grants = grants.into();
    }

    fn take_in(&mut self, event: Option<SessionEvent>) -> Option<ConsumerEvent> {
        let end = match event {
            Some(SessionEvent::Granted {
                grant,
                lease_now,
                at,
            }) => {
                self.granted(grant, Seen { lease_now, at });
                return None;
            }
            Some(SessionEvent::Resynced(resynced)) => {
                let end = self.resync(resynced);
                self.later.extend(end);
                return None;
            }
            Some(SessionEvent::CutOff) => ConsumerEnd::CutOff,
            Some(SessionEvent::LeasesLost {
                queue,
                first_offset,
                count,
            }) => {
                return Some(ConsumerEvent::LeasesLost {
                    queue,
                    first_offset,
                    count,
                });
            }
            Some(SessionEvent::Ended(why)) => ConsumerEnd::Session(why),
            Some(SessionEvent::Moved) => ConsumerEnd::Moved,
            None => ConsumerEnd::CutOff,
        };
        self.ended = end != ConsumerEnd::CutOff;
        Some(ConsumerEvent::Ended(end))
    }
}

/// Leases that wait to be delivered: by the first fence of neighbours the last one, and whether they were sent before.
struct Waiting(BTreeMap<Fence, (Fence, bool)>);

impl Waiting {
    fn of(grants: &VecDeque<(Grant, Seen, bool)>) -> Self {
        let grants = grants.iter();
        let range = |(grant, _, resent): &(Grant, Seen, bool)| {
            (grant.first_fence, (last_fence(grant), *resent))
        };
        Self(grants.map(range).collect())
    }

    /// Whether it was sent before; none where it does not wait.
    fn get(&self, fence: Fence) -> Option<bool> {
        let (_, (last, resent)) = self.0.range(..=fence).next_back()?;
        (fence <= *last).then_some(*resent)
    }
}

fn last_fence(grant: &Grant) -> Fence {
    Fence(grant.first_fence.0 + u64::from(grant.count.saturating_sub(1)))
}

/// Acknowledges a batch before it is delivered; gives what was still held.
async fn acknowledge(
    handle: ConsumerHandle,
    batch: Vec<Delivery>,
) -> Result<Vec<Delivery>, Problem> {
    let ranges = ranges(&batch, SettleKind::Ack);
    let deadline = Instant::now() + DETACH_MAX;
    let settled = handle.settle(ranges, Urgency::Now, deadline).await?;
    let refused = |delivery: &Delivery| {
        settled.exceptions.iter().any(|exception| {
            let first = exception.first_offset.0;
            (first..first + u64::from(exception.count)).contains(&delivery.offset.0)
        })
    };
    Ok(batch
        .into_iter()
        .filter(|delivery| !refused(delivery))
        .collect())
}

/// Neighbouring deliveries together.
fn ranges(batch: &[Delivery], kind: SettleKind) -> Vec<SettleRange> {
    let mut ranges: Vec<SettleRange> = Vec::new();
    for delivery in batch {
        match ranges.last_mut() {
            Some(last)
                if last.first_offset.plus(u64::from(last.count)) == delivery.offset
                    && last.first_fence.0 + u64::from(last.count) == delivery.fence.0 =>
            {
                last.count += 1;
            }
            _ => ranges.push(SettleRange {
                queue: delivery.queue,
                first_offset: delivery.offset,
                count: 1,
                first_fence: Fence(delivery.fence.0),
                kind,
            }),
        }
    }
    ranges
}

impl Drop for Consumer {
    fn drop(&mut self) {
        let ConsumerHandle {
            deliverer,
            session,
            owner,
            ..
        } = &self.handle;
        deliverer.log.hub.unserve(*session, owner.connection);
        if !self.ended {
            let how = match self.left_in_order {
                true => Detach::InOrder,
                false => Detach::Broken,
            };
            detach_in_background(deliverer, *session, *owner, how);
        }
    }
}

/// How a connection ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Detach {
    /// Nobody knows the session: it ends.
    Release,
    /// Its client said goodbye.
    InOrder,
    /// It did not.
    Broken,
}

fn detach_in_background(deliverer: &Arc<Deliverer>, session: SessionId, owner: Owner, how: Detach) {
    let Ok(runtime) = tokio::runtime::Handle::try_current() else {
        return;
    };
    let detaching = Detaching::begin(deliverer);
    let enclose = Arc::clone(&deliverer.enclose);
    let task = async move {
        let detach = Command::DetachConsumer(DetachConsumer {
            session,
            owner,
            release: how == Detach::Release,
            // A program that does not know it would decide otherwise than the others.
            in_order: how == Detach::InOrder
                && detaching.deliverer().log.state_version() >= LASTING_NAMES,
        });
        let result = detaching
            .deliverer()
            .log
            .submit_whole(&detach, Instant::now() + DETACH_MAX)
            .await;
        if let Err(problem) = result
            && problem.reason() != Reason::SessionNotFound
        {
            tracing::debug!(%session, %problem, "the end of a connection was not recorded");
        }
    };
    runtime.spawn(enclose(task.boxed()));
}

impl ConsumerHandle {
    /// The session, to come back to.
    #[must_use]
    pub fn session(&self) -> SessionId {
        self.session
    }

    /// The queue's incarnation.
    #[must_use]
    pub fn queue(&self) -> QueueId {
        self.queue
    }

    /// Whether the session holds anything, also what was settled on other ways.
    #[must_use]
    pub fn holds_any(&self) -> bool {
        let session = self.session;
        let held = |state: &State| state.session(session).is_some_and(|view| view.held > 0);
        self.deliverer.log.replica.with_state(held)
    }

    /// Settles ranges of leases.
    ///
    /// # Errors
    /// As `Broker::settle`.
    pub async fn settle(
        &self,
        ranges: Vec<SettleRange>,
        urgency: Urgency,
        deadline: Instant,
    ) -> Result<Settled, Problem> {
        let session = Some(self.session);
        self.deliverer
            .settle(session, ranges, urgency, deadline)
            .await
    }

    /// Changes the prefetch, and the most bytes of it; 0 stops deliveries.
    ///
    /// # Errors
    /// The session is over or elsewhere; no leader in time.
    pub async fn set_prefetch(
        &self,
        prefetch: u32,
        prefetch_bytes: Option<u64>,
        deadline: Instant,
    ) -> Result<(), Problem> {
        let (session, owner) = (self.session, self.owner);
        let command = Command::SetPrefetch(SetPrefetch {
            session,
            owner,
            prefetch,
            prefetch_bytes,
        });
        self.steer(command, deadline).await
    }

    /// Ends the session; what it holds goes back at once, without penalty.
    ///
    /// # Errors
    /// The session is over or elsewhere; no leader in time.
    pub async fn close(&self, deadline: Instant) -> Result<(), Problem> {
        let (session, owner) = (self.session, self.owner);
        let command = Command::DetachConsumer(DetachConsumer {
            session,
            owner,
            release: true,
            in_order: false,
        });
        self.steer(command, deadline).await
    }

    /// Gets a command that changes the session into the log, after those that were called before.
    async fn steer(&self, command: Command, deadline: Instant) -> Result<(), Problem> {
        let turn = tokio::time::timeout_at(deadline, self.turn.acquire()).await;
        let _turn = turn.map_err(|_| not_proposed())?.map_err(|_| stopped())?;
        self.deliverer.log.submit_whole(&command, deadline).await
    }
}
