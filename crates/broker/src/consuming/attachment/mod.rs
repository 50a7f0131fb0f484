//! Streaming consumption: the queue grants messages to a session as long as the session has credit.
//!
//! The session is part of the replicated state. This node only delivers the grants in the entries that it has applied, and forwards
//! settlements. If the stream breaks, the session survives for its grace period and can be resumed on any node.

mod attach;
mod auto_ack;
mod backlog;
mod detach;
mod handle;
mod resync;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use ticketrail_core::command::SettleRange;
use ticketrail_core::event::SessionEnd;
use ticketrail_core::limits::SETTLE_RANGES_MAX;
use ticketrail_core::{Fence, Grant, Offset, Position, QueueId};
use ticketrail_proto::error::Problem;
use tokio::sync::mpsc;
use tokio::time::Instant;

use self::auto_ack::acknowledge;
use self::detach::{Detach, detach_in_background};
pub use self::handle::AttachmentHandle;
use super::deliver::{self, BATCH_BYTES_MAX, BATCH_MESSAGES_MAX, Delivery, Seen};
use super::right::ConsumerRight;
use super::workers::guards::StreamGuard;
use crate::bodies::Entry;
use crate::consuming::unseen::release_of;
use crate::hub::sessions::SessionEvent;

/// What a consumer gets.
#[derive(Debug)]
pub enum AttachmentEvent {
    /// A batch of messages, in queue order within the batch.
    Deliveries(Vec<Delivery>),
    /// Leases ended without the consumer settling them.
    LeasesLost {
        /// The queue's id.
        queue: QueueId,
        /// The offset of the first message.
        first_offset: Offset,
        /// The number of messages.
        count: u32,
        /// Whether an operator ended the leases.
        revoked: bool,
    },
    /// Somebody has cancelled the message at this offset. Its lease continues.
    CancelRequested(Offset),
    /// The consumer has ended.
    Ended(AttachmentEnd),
}

/// Why a consumer has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AttachmentEnd {
    /// The session was closed by this connection, or ended for another reason.
    Session(SessionEnd),
    /// Another connection serves the session now.
    Moved,
    /// The consumer did not read its deliveries, or was presumed lost. The client should resume the session.
    CutOff,
    /// The bytes of a message cannot be read on this node, or not in time; an auto-ack failed; or its user has lost the right.
    Failed(Problem),
}

/// An attached consumer. Dropping it without [`AttachmentHandle::close`] is a broken connection.
pub struct Attachment {
    /// Lets one task settle and control the consumer while another waits for deliveries.
    pub handle: AttachmentHandle,
    /// An existing session was resumed.
    pub resumed: bool,
    /// Commit position of the attachment.
    pub position: Position,
    /// The entry in the list of workers.
    entered: Option<StreamGuard>,
    events: mpsc::Receiver<SessionEvent>,
    grants: VecDeque<(Grant, Seen, bool)>,
    attached_at: u64,
    /// The highest fence among the grants that this connection has received. Any later grant has a higher fence.
    told: Fence,
    /// Events that wait until the grants that were already taken have been delivered.
    later: VecDeque<SessionEvent>,
    auto_ack: bool,
    /// Whether the consumer may hold several messages of one key. If so, it must not get one without the key's earlier messages.
    prefetches_keys: bool,
    /// Whether the waiting grants may have statuses. Only then does a batch lock the state to look them up.
    has_statuses: bool,
    /// The pending auto-ack of the next batch to deliver.
    acknowledging: Option<BoxFuture<'static, Result<Vec<Delivery>, Problem>>>,
    /// The disk read or throttle pause that the next batch of a backlog is waiting for.
    wait: Option<backlog::Wait>,
    ended: bool,
    /// Whether the client closed cleanly.
    left_in_order: bool,
    /// Whether the client may resume the session although its login has ended.
    may_resume: bool,
    right: ConsumerRight,
    /// The revision of the user's rights at the last successful check.
    checked_at: Option<u64>,
}

impl Attachment {
    /// Returns the next event. Cancel safe: the next call resumes any unfinished work.
    pub async fn next(&mut self) -> AttachmentEvent {
        let event = self.next_event().await;
        if let AttachmentEvent::Deliveries(batch) = &event
            && let Some(entered) = &self.entered
        {
            entered.got(batch);
        }
        event
    }

    async fn next_event(&mut self) -> AttachmentEvent {
        loop {
            if self.is_acknowledging() {
                match self.acknowledged().await {
                    Ok(batch) if batch.is_empty() => {}
                    Ok(batch) => return AttachmentEvent::Deliveries(batch),
                    Err(problem) => return AttachmentEvent::Ended(AttachmentEnd::Failed(problem)),
                }
            }
            let read = match self.waited().await {
                Ok(read) => read,
                Err(problem) => return AttachmentEvent::Ended(AttachmentEnd::Failed(problem)),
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
            match self.check_right().and_then(|()| self.batch(read)) {
                Ok(batch) if batch.is_empty() => {}
                Ok(batch) if !self.auto_ack => return AttachmentEvent::Deliveries(batch),
                Ok(batch) => {
                    let acknowledging = acknowledge(self.handle.clone(), batch);
                    self.acknowledging = Some(Box::pin(acknowledging));
                }
                Err(problem) => return AttachmentEvent::Ended(AttachmentEnd::Failed(problem)),
            }
        }
    }

    /// Waits for the next cancelled message of a consumer that gets no more deliveries. All other events stay for [`Self::next`].
    /// Cancel safe.
    pub(crate) async fn next_cancellation(&mut self) -> AttachmentEvent {
        loop {
            let is_cancel = |event: &_| matches!(event, SessionEvent::CancelRequested(_));
            let place = self.later.iter().position(is_cancel);
            if let Some(SessionEvent::CancelRequested(offset)) =
                place.and_then(|place| self.later.remove(place))
            {
                return AttachmentEvent::CancelRequested(offset);
            }
            match self.events.recv().await {
                Some(event) => self.sort_in(event),
                None => std::future::pending().await,
            }
        }
    }

    /// Rechecks the user's right if rights have changed. This stops deliveries even if the protocol ignores [`Self::revoked`].
    fn check_right(&mut self) -> Result<(), Problem> {
        let revision = Some(self.right.caller.revision());
        if revision != self.checked_at {
            self.right.check()?;
            self.checked_at = revision;
        }
        Ok(())
    }

    /// Returns (namespace, queue name). For a consumer group, the name combines the stream name and the group name.
    pub(crate) fn names(&self) -> (&str, &str) {
        (&self.right.namespace, &self.right.queue)
    }

    /// Resolves when the user may no longer consume the queue. The caller should then close the session, which releases its leases without
    /// counting a delivery.
    pub fn revoked(&self) -> impl Future<Output = Problem> + Send + use<> {
        self.right.clone().lost()
    }

    /// Keeps the session for its grace period if the login's JWT has expired, and returns whether it has.
    pub(crate) fn keep_for_next_jwt(&mut self) -> bool {
        let expiry = self.right.caller.jwt_expiry();
        self.may_resume = expiry.is_some_and(|it| it <= Instant::now());
        self.may_resume
    }

    /// Finishes a pending auto-ack and returns its batch. Those messages have left the queue, so they must be delivered even if the stream
    /// is ending. Cancel safe.
    pub(crate) async fn acknowledged(&mut self) -> Result<Vec<Delivery>, Problem> {
        let Some(acknowledging) = &mut self.acknowledging else {
            return Ok(Vec::new());
        };
        let acknowledged = acknowledging.await;
        self.acknowledging = None;
        acknowledged
    }

    /// Records that the client closed cleanly, so that messages it had not started do not count as failed.
    pub(crate) fn leave_in_order(&mut self) {
        self.left_in_order = true;
    }

    /// Removes the consumer from the list of workers.
    pub(crate) fn unlist(&mut self) {
        self.entered = None;
    }

    /// Records that the session is closed, so that dropping the attachment writes nothing to the log.
    pub(crate) fn mark_closed(&mut self) {
        self.ended = true;
    }

    /// Whether a batch is being auto-acked, after which [`Self::next`] will deliver it.
    pub(crate) fn is_acknowledging(&self) -> bool {
        self.acknowledging.is_some()
    }

    /// Whether [`Self::next`] is waiting for an auto-ack, the disk or the throttle, and may still deliver messages already granted.
    pub(crate) fn is_preparing(&self) -> bool {
        // Tokio withholds events from a task that has used up its budget.
        self.is_acknowledging() || self.wait.is_some() || !self.events.is_empty()
    }

    /// Whether leases from an earlier connection have yet to be resent. The client may be working on them.
    pub(crate) fn has_leases_to_resend(&self) -> bool {
        self.grants.iter().any(|(_, _, resent)| *resent)
    }

    /// Takes the leases that [`Self::next`] has not delivered yet. Leases that were sent on an earlier connection stay, since the client
    /// may be working on them. Call this after setting the prefetch to 0.
    pub fn take_unstarted(&mut self) -> Vec<SettleRange> {
        while let Ok(event) = self.events.try_recv() {
            self.sort_in(event);
        }
        let (resent, unstarted): (VecDeque<_>, _) = std::mem::take(&mut self.grants)
            .into_iter()
            .partition(|(_, _, resent)| *resent);
        self.grants = resent;
        let release = |(grant, _, _)| release_of(&grant);
        unstarted.into_iter().map(release).collect()
    }

    /// Releases the leases from [`Self::take_unstarted`] without counting a delivery.
    pub(crate) fn release_unstarted(
        &mut self,
        wait_max: Duration,
    ) -> impl Future<Output = ()> + use<> {
        let (handle, deadline) = (self.handle.clone(), Instant::now() + wait_max);
        let unstarted = self.take_unstarted();
        async move {
            for ranges in unstarted.chunks(SETTLE_RANGES_MAX) {
                if let Err(problem) = handle.release_undelivered(ranges.to_vec(), deadline).await {
                    tracing::debug!(%problem, "unstarted deliveries are left to their session");
                }
            }
        }
    }

    /// Takes the events that have already arrived, so that their grants go into one batch.
    fn gather(&mut self) {
        while self.later.is_empty()
            && self.grants.len() < BATCH_MESSAGES_MAX
            && let Ok(event) = self.events.try_recv()
        {
            self.sort_in(event);
        }
    }

    /// Queues a grant for delivery, or defers any other event.
    fn sort_in(&mut self, event: SessionEvent) {
        match event {
            SessionEvent::Granted {
                grant,
                lease_now,
                at,
                has_statuses,
            } => self.granted(grant, Seen { lease_now, at }, has_statuses),
            // A snapshot is handled at once, because it may have ended the waiting grants.
            SessionEvent::Resynced(resynced) => {
                if let Some(end) = self.resync(resynced) {
                    self.grants.clear();
                    self.later.push_back(end);
                }
            }
            other => {
                // The cancelled message may be among the waiting grants, which are delivered first.
                self.has_statuses |= matches!(other, SessionEvent::CancelRequested(_));
                self.later.push_back(other);
            }
        }
    }

    fn granted(&mut self, grant: Grant, seen: Seen, has_statuses: bool) {
        self.has_statuses |= has_statuses;
        self.told = self.told.max(last_fence(&grant));
        self.grants.push_back((grant, seen, false));
    }

    /// Builds a batch from the messages that are in memory. `read` is an entry that was just read from the disk, which the cache may
    /// already have evicted.
    fn batch(&mut self, read: Option<(Grant, Entry)>) -> Result<Vec<Delivery>, Problem> {
        let (mut batch, mut bytes) = (Vec::new(), 0);
        let deliverer = Arc::clone(&self.handle.deliverer);
        let lease_now = deliverer.log.hub.lease_now();
        let lost_at = self.prefetches_keys.then(|| deliverer.log.hub.lost_at());
        let voided_at = deliverer.log.hub.sought_at().max(lost_at.flatten());
        let (mut has_looked, mut cold) = (false, None);
        while let Some((grant, seen, resent)) = self.grants.front_mut() {
            // A later seek, or the lost lease of an earlier message of the same key, may have voided this grant.
            let may_be_void = voided_at.is_some_and(|at| seen.at <= at);
            *seen = seen.caught_up(lease_now);
            // Refresh grants that may be stale. That includes resent ones: the client may have settled them by their earlier receipts.
            if (seen.is_half_over(grant) || *resent || may_be_void) && !has_looked {
                has_looked = true;
                self.refresh_grants();
                continue;
            }
            let used_up = if seen.is_over(grant) && !self.prefetches_keys {
                true // Its lease is over: whoever gets it next shall not share it.
            } else {
                let (body, count) = (grant.body, grant.count);
                let entry = match &read {
                    // Its own entry may lack messages that have died, but no source has more.
                    Some((of, entry))
                        if of == grant
                            || (of.body.position.index == body.position.index
                                && entry.covers(body, count)) =>
                    {
                        Some(entry.clone())
                    }
                    _ => deliverer.bodies.at_hand(body, count),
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
                }
                let (bodies, bytes) = (&deliverer.bodies, &mut bytes);
                deliver::take(bodies, &entry, grant, *seen, *resent, &mut batch, bytes)?
            };
            if !used_up {
                break;
            }
            self.grants.pop_front();
            if batch.len() >= BATCH_MESSAGES_MAX || bytes >= BATCH_BYTES_MAX {
                break;
            }
        }
        if let Some((grant, seen)) = cold {
            self.wait = seen.pause(&deliverer, &grant, &batch).map(backlog::pause);
        }
        deliverer.add_failures(&mut batch);
        if self.has_statuses && !self.auto_ack {
            self.has_statuses = deliverer.add_statuses(self.handle.queue, &mut batch);
        }
        Ok(batch)
    }

    fn take_in(&mut self, event: Option<SessionEvent>) -> Option<AttachmentEvent> {
        let end = match event {
            Some(SessionEvent::Granted {
                grant,
                lease_now,
                at,
                has_statuses,
            }) => {
                self.granted(grant, Seen { lease_now, at }, has_statuses);
                return None;
            }
            Some(SessionEvent::Resynced(resynced)) => {
                let end = self.resync(resynced);
                self.later.extend(end);
                return None;
            }
            Some(SessionEvent::CancelRequested(offset)) => {
                return Some(AttachmentEvent::CancelRequested(offset));
            }
            Some(SessionEvent::CutOff) => AttachmentEnd::CutOff,
            Some(SessionEvent::LeasesLost {
                queue,
                first_offset,
                count,
                revoked,
            }) => {
                return Some(AttachmentEvent::LeasesLost {
                    queue,
                    first_offset,
                    count,
                    revoked,
                });
            }
            Some(SessionEvent::Ended(why)) => AttachmentEnd::Session(why),
            Some(SessionEvent::Moved) => AttachmentEnd::Moved,
            None => AttachmentEnd::CutOff,
        };
        self.ended = end != AttachmentEnd::CutOff;
        Some(AttachmentEvent::Ended(end))
    }
}

fn last_fence(grant: &Grant) -> Fence {
    Fence(grant.first_fence.0 + u64::from(grant.count.saturating_sub(1)))
}

impl Drop for Attachment {
    fn drop(&mut self) {
        let AttachmentHandle {
            deliverer,
            session,
            owner,
            ..
        } = &self.handle;
        deliverer.log.hub.unserve(*session, owner.connection);
        if !self.ended {
            let how = match self.left_in_order {
                _ if self.may_resume => Detach::InOrder,
                // A user who lost the right cannot resume, so the leases are released without counting a delivery.
                _ if !self.right.holds() => Detach::Release,
                true => Detach::InOrder,
                false => Detach::Broken,
            };
            detach_in_background(deliverer, *session, *owner, how);
        }
    }
}
