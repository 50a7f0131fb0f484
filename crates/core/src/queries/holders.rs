//! Who holds messages of a queue, for operators.

use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::net::SocketAddr;

use crate::command::Holder;
use crate::data::id::{Fence, LeaseTime, Offset, QueueId, SessionId, saturating_u32};
use crate::data::limits::ROWS_PER_HOLD;
use crate::data::row::LeaseRow;
use crate::group::ConsumerGroup;
use crate::state::State;

/// A summary of the leases of one consumer or receive attempt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HolderView {
    /// The holder; `None` for receive attempts that are no longer remembered.
    pub holder: Option<Holder>,
    /// Its name, if it is a named consumer.
    pub name: Option<Arc<str>>,
    /// The client's address, if known.
    pub client: Option<SocketAddr>,
    /// How many messages it holds.
    pub messages: u64,
    /// When the holder's oldest lease was granted; `None` if that was not recorded.
    pub since: Option<LeaseTime>,
    /// When the holder's last lease expires, unless it is renewed.
    pub until: LeaseTime,
}

impl HolderView {
    fn new(holder: Option<Holder>, client: Option<SocketAddr>) -> Self {
        Self {
            holder,
            name: None,
            client,
            messages: 0,
            since: None,
            until: LeaseTime(0),
        }
    }

    fn add(&mut self, lease: &LeaseRow, until: LeaseTime) {
        self.messages = self.messages.saturating_add(u64::from(lease.count));
        let granted_at = Some(lease.granted_at).filter(|at| *at > LeaseTime(0));
        self.since = self.since.into_iter().chain(granted_at).min();
        self.until = self.until.max(until);
    }
}

/// How many lease ranges are searched for the oldest lease. Old leases end up at the queue's front, as the messages around them are settled.
const OLDEST_AMONG: usize = 200;

impl State {
    /// When the oldest lease at the front of a queue began; `None` if nothing is leased.
    #[must_use]
    pub fn oldest_lease(&self, queue: QueueId) -> Option<LeaseTime> {
        let leases = self.queues.get(&queue)?.group.leases.values();
        let began = leases.take(OLDEST_AMONG).map(|lease| lease.granted_at);
        began.filter(|at| *at > LeaseTime(0)).min()
    }

    /// The lease holders of a queue, those with the most messages first. Use [`HolderCount`] where a long scan would hold up `apply`.
    #[must_use]
    pub fn holders(&self, queue: QueueId) -> Vec<HolderView> {
        let mut count = HolderCount::new(queue);
        while !count.go_on(self) {}
        count.holders()
    }
}

/// Counts a queue's leases by holder, in steps between which the state may change. Each message is counted at most once, for whoever
/// holds it when the scan reaches it.
#[derive(Debug)]
pub struct HolderCount {
    queue: QueueId,
    /// The offset at which the next step resumes.
    next: Offset,
    /// The queue's end offset when the count began. The scan stops there.
    end: Option<Offset>,
    /// The number of the first receive attempt that has not been added to `attempts` yet.
    next_attempt: u64,
    /// The receive attempts, as a map from last fence to (first fence, totals). An attempt's fences are consecutive.
    attempts: BTreeMap<Fence, (Fence, HolderView)>,
    /// The totals for leases whose receive attempt is no longer remembered.
    others: HolderView,
    sessions: BTreeMap<SessionId, HolderView>,
}

impl HolderCount {
    /// Starts a count, with nothing counted yet.
    #[must_use]
    pub fn new(queue: QueueId) -> Self {
        Self {
            queue,
            next: Offset(0),
            end: None,
            next_attempt: 0,
            attempts: BTreeMap::new(),
            others: HolderView::new(None, None),
            sessions: BTreeMap::new(),
        }
    }

    /// Counts the next part. Returns whether it was the last one.
    pub fn go_on(&mut self, state: &State) -> bool {
        let Some(queue) = state.queues.get(&self.queue) else {
            return true;
        };
        let end = *self
            .end
            .get_or_insert(state.context.messages[queue.source].next_offset);
        self.note_attempts(&queue.group);
        let mut leases = queue
            .group
            .leases
            .range(self.next..)
            .take_while(|(first, _)| **first < end);
        for (first, lease) in leases.by_ref().take(ROWS_PER_HOLD) {
            self.next = first.plus(u64::from(lease.count));
            match lease.session {
                Some(id) => self.add_to_session(id, lease, state),
                None => self.add_to_attempts(lease),
            }
        }
        leases.next().is_none()
    }

    /// The holders, those with the most messages first.
    #[must_use]
    pub fn holders(self) -> Vec<HolderView> {
        let attempts = self.attempts.into_values().map(|(_, attempt)| attempt);
        let all = attempts
            .chain([self.others])
            .chain(self.sessions.into_values());
        let mut holders: Vec<_> = all.filter(|holder| holder.messages > 0).collect();
        holders.sort_by_key(|holder| core::cmp::Reverse(holder.messages));
        holders
    }

    fn note_attempts(&mut self, group: &ConsumerGroup) {
        for (_, attempt) in group.attempts.range(self.next_attempt..) {
            if let (Some(first), Some(last)) = (attempt.leases.first(), attempt.leases.last()) {
                let further = u64::from(last.count.saturating_sub(1));
                let last = Fence(last.first_fence.0.saturating_add(further));
                let view =
                    HolderView::new(Some(Holder::Attempt(attempt.id.clone())), attempt.client);
                self.attempts.insert(last, (first.first_fence, view));
            }
        }
        self.next_attempt = group.next_attempt;
    }

    fn add_to_session(&mut self, id: SessionId, lease: &LeaseRow, state: &State) {
        let session = state.context.sessions.get(&id);
        let until = session.map_or(lease.deadline, |session| {
            session.deadline_of(lease.last_fence(), lease.deadline)
        });
        let client = session.and_then(|session| session.row.client);
        let named = session.and_then(|session| session.row.named.as_ref());
        let new = || HolderView {
            name: named.map(|named| Arc::clone(&named.name)),
            ..HolderView::new(Some(Holder::Session(id)), client)
        };
        self.sessions
            .entry(id)
            .or_insert_with(new)
            .add(lease, until);
    }

    /// Divides a lease range among the receive attempts that it was granted to; one range may span several.
    fn add_to_attempts(&mut self, lease: &LeaseRow) {
        let (from, to) = (lease.first_fence, lease.last_fence());
        let mut rest = *lease;
        let attempts = self.attempts.range_mut(from..);
        for (last, (first, attempt)) in attempts.take_while(|(_, (first, _))| *first <= to) {
            let further = to.min(*last).0.saturating_sub(from.max(*first).0);
            let count = saturating_u32(further.saturating_add(1));
            attempt.add(&LeaseRow { count, ..*lease }, lease.deadline);
            rest.count = rest.count.saturating_sub(count);
        }
        if rest.count > 0 {
            self.others.add(&rest, rest.deadline);
        }
    }
}
