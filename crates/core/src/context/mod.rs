//! What all queues share while an entry is applied: clocks, sessions, timers, the messages, and the events of the entry.
//!
//! Code that changes one queue gets the queue and the [`ApplyContext`], and cannot reach another queue.

pub(crate) mod deduplication;
mod fates;
pub(crate) mod memberships;
pub(crate) mod positions;
pub(crate) mod reasons;
pub(crate) mod session;
pub(crate) mod statuses;
pub(crate) mod timer;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

use crate::collections::deadlines::QueueTimes;
use crate::collections::tracked::Tracked;
use crate::context::deduplication::RememberedIds;
use crate::context::fates::Fates;
use crate::context::reasons::Reasons;
use crate::context::session::{Session, SessionCounts};
use crate::context::timer::{Cleanup, Timer};
use crate::data::event::{Event, GivenUp};
use crate::data::grant::Grant;
use crate::data::history::DeathReason;
use crate::data::id::{LeaseTime, MessageId, Offset, QueueId, SessionId, WallTime, saturating_u32};
use crate::data::row::RowKey;
use crate::data::trace::{Happened, Recipient, Traced};
use crate::messages::store::MessageStore;

/// The part of the state that all queues share while an entry is applied.
#[derive(Default)]
pub(crate) struct ApplyContext {
    /// The state machine's version; 0 before bootstrap.
    pub(crate) version: u32,
    pub(crate) lease_now: LeaseTime,
    pub(crate) wall_now: WallTime,
    pub(crate) hash_seed: u64,
    pub(crate) sessions: Tracked<SessionId, Session>,
    pub(crate) session_counts: SessionCounts,
    /// The pending timers, by firing time. A timer is removed as soon as it is no longer needed, so none is stale.
    pub(crate) timers: BTreeSet<(LeaseTime, Timer)>,
    /// When each idle queue will be deleted unless it is used first. No item is stale.
    pub(crate) ends: BTreeSet<(LeaseTime, QueueId)>,
    /// When each cleanup is due. No item is stale.
    pub(crate) cleanups: BTreeSet<(LeaseTime, Cleanup)>,
    /// When messages that were published with a delay are ready.
    pub(crate) scheduled: QueueTimes,
    /// How many more messages may expire in this entry.
    pub(crate) expired_left: usize,
    /// Extra expiries allowed in this entry once `expired_left` is 0, only for queues with fewer than `EXPIRED_SHARE` so far.
    pub(crate) expired_besides_left: usize,
    /// How many messages have expired in this entry, by queue.
    pub(crate) expired: BTreeMap<QueueId, usize>,
    /// Queues that hit the limit of deliveries per entry, and resume delivering at the start of the next entry.
    pub(crate) handing_out: BTreeSet<QueueId>,
    /// How many more messages overfull queues may give up in this entry.
    pub(crate) shed_left: usize,
    /// How much publishes may still add to `shed_left`.
    pub(crate) shed_besides_left: usize,
    /// The messages of all queues.
    pub(crate) messages: MessageStore,
    /// Streams whose first or end offset has changed, and whose consumer groups may still need to be updated or woken.
    pub(crate) changed_streams: BTreeSet<QueueId>,
    /// This entry's remaining budget for waking consumer groups. Each woken group and each grant by a group costs 1.
    pub(crate) wake_left: u64,
    /// This entry's remaining budget, in steps, for applying retention, seeks and expiries to consumer groups.
    pub(crate) sweep_left: u64,
    /// How many more pieces this entry may look at to remove aborted records.
    pub(crate) aborted_left: usize,
    /// The interned failure reasons of the messages in all queues.
    pub(crate) reasons: Reasons,
    /// The deduplication ids of all queues.
    pub(crate) deduplication: RememberedIds,
    /// The status records of all queues.
    pub(crate) statuses: statuses::Statuses,
    /// The groups that have members.
    pub(crate) memberships: memberships::Memberships,
    /// The positions of groups in partitions.
    pub(crate) positions: positions::Positions,
    /// See [`crate::State::streams_wanting_keys`].
    pub(crate) wanting_keys: Vec<QueueId>,
    /// Whether the present command is a member of a [`crate::command::Together`], which has checked the limits for it.
    pub(crate) is_admitted: bool,
    /// The events of the entry being applied.
    pub(crate) events: Vec<Event>,
    /// The trace of the entry being applied.
    pub(crate) trace: Vec<Traced>,
    /// What the current `Settle` has done with its nacked and rejected messages.
    pub(crate) fates: Fates,
    /// Queues that may have to hand out messages after the present command or timer.
    pub(crate) to_hand_out: Touched,
    /// Queues that hand out only after further commands of the entry.
    pub(crate) gathering: Touched,
    /// Queues changed by the present entry.
    pub(crate) touched: Touched,
    /// Queues changed since rows were last drained.
    pub(crate) dirty: BTreeSet<QueueId>,
    /// Keys of stored rows to delete, because the object that they belong to has been removed.
    pub(crate) gone: Vec<RowKey>,
    /// The first broken invariant; the node stops at the end of the entry.
    pub(crate) broken: Option<String>,
}

impl ApplyContext {
    /// Whether the cluster has reached this state machine version.
    pub(crate) fn has(&self, version: u32) -> bool {
        self.version >= version
    }

    /// Notes that a queue is about to change.
    pub(crate) fn touch(&mut self, queue: QueueId) {
        self.to_hand_out.note(queue);
        self.touched.note(queue);
    }

    /// Reports that a queue gave messages up.
    pub(crate) fn tell_given_up(
        &mut self,
        queue: QueueId,
        count: u64,
        reason: DeathReason,
        fate: GivenUp,
    ) {
        if let Some(Event::GivenUp {
            queue: its_queue,
            count: its_count,
            reason: its_reason,
            fate: its_fate,
        }) = self.events.last_mut()
            && (*its_queue, *its_reason, *its_fate) == (queue, reason, fate)
        {
            *its_count = its_count.saturating_add(count);
            return;
        }
        self.events.push(Event::GivenUp {
            queue,
            count,
            reason,
            fate,
        });
    }

    /// Records a delivery to `to` in the entry's trace.
    pub(crate) fn trace_grant(&mut self, grant: &Grant, to: Recipient) {
        let delivery_count = grant.delivery_count;
        self.trace.push(Traced {
            queue: grant.queue,
            first_offset: grant.first_offset,
            count: grant.count,
            first_message_id: Some(grant.first_message_id),
            what: Happened::Delivered { delivery_count, to },
        });
    }

    /// Traces how neighbouring leases ended.
    pub(crate) fn trace_leases(
        &mut self,
        queue: QueueId,
        first: Offset,
        count: u64,
        what: Happened,
    ) {
        self.add_to_trace(Traced {
            queue,
            first_offset: first,
            count: saturating_u32(count),
            first_message_id: None,
            what,
        });
    }

    /// Traces what became of one message.
    pub(crate) fn trace_message(
        &mut self,
        queue: QueueId,
        at: Offset,
        id: MessageId,
        what: Happened,
    ) {
        self.add_to_trace(Traced {
            queue,
            first_offset: at,
            count: 1,
            first_message_id: Some(id),
            what,
        });
    }

    fn add_to_trace(&mut self, next: Traced) {
        if !self.trace.last_mut().is_some_and(|last| last.join(&next)) {
            self.trace.push(next);
        }
    }

    /// Records a broken invariant and returns normally. The node stops at the end of the entry, without answering it.
    pub(crate) fn halt(&mut self, reason: &str) {
        if self.broken.is_none() {
            self.broken = Some(String::from(reason));
        }
    }
}

/// A set of queues to visit, each once and in id order. Adding the same queue twice in a row is cheap.
#[derive(Default)]
pub(crate) struct Touched {
    ids: Vec<QueueId>,
}

impl Touched {
    /// Moves all ids of `other` here.
    pub(crate) fn append(&mut self, other: &mut Self) {
        self.ids.append(&mut other.ids);
    }

    pub(crate) fn note(&mut self, queue: QueueId) {
        if self.ids.last() != Some(&queue) {
            self.ids.push(queue);
        }
    }

    /// Takes all ids, leaving the set empty. Return the list with [`Touched::reuse`].
    pub(crate) fn take(&mut self) -> Vec<QueueId> {
        let mut ids = core::mem::take(&mut self.ids);
        ids.sort_unstable();
        ids.dedup();
        ids
    }

    /// Gives back a list from `take`, so that its allocation is reused.
    pub(crate) fn reuse(&mut self, mut ids: Vec<QueueId>) {
        if self.ids.is_empty() {
            ids.clear();
            self.ids = ids;
        }
    }
}
