//! A consumer's session, as the state knows it. `delivery/session.rs` disconnects and ends it.

use alloc::collections::BTreeSet;

use crate::collections::tally::Tally;
use crate::data::id::{Fence, LeaseTime, Offset, Owner, SessionId};
use crate::data::row::SessionRow;
use crate::data::view::SessionView;

/// A consumer's session: its stored row, plus values derived from the queue's leases.
pub(crate) struct Session {
    pub(crate) row: SessionRow,
    /// The number of messages leased to the session.
    pub(crate) held: u64,
    /// The total bytes of the session's leased messages; 0 if the session has no byte limit.
    pub(crate) held_bytes: u128,
    /// The first offset of each of the session's lease ranges.
    pub(crate) leases: BTreeSet<Offset>,
    /// The fence of the session's latest lease; guaranteed exact only while the session holds that lease.
    pub(crate) last_fence: Fence,
}

/// What the caps on sessions need to know of them.
#[derive(Default)]
pub(crate) struct SessionCounts {
    /// The sessions that nodes serve.
    pub(crate) attached: Tally,
    pub(crate) names: Tally,
    /// The named consumers that hold no lease, by when they were last seen.
    pub(crate) idle_names: BTreeSet<(LeaseTime, SessionId)>,
}

impl SessionCounts {
    /// Counts a session that holds nothing yet.
    pub(crate) fn add(&mut self, namespace: &str, id: SessionId, row: &SessionRow) {
        match row.named {
            Some(_) => self.names.add(namespace, 1),
            None => self.attached.add(namespace, 1),
        }
        self.set_idle(id, row, true);
    }

    pub(crate) fn remove(&mut self, namespace: &str, id: SessionId, row: &SessionRow) {
        match row.named {
            Some(_) => self.names.take(namespace, 1),
            None => self.attached.take(namespace, 1),
        }
        self.set_idle(id, row, false);
    }

    /// Does nothing for a session without a name.
    #[inline]
    pub(crate) fn set_idle(&mut self, id: SessionId, row: &SessionRow, is_idle: bool) {
        match &row.named {
            Some(named) if is_idle => _ = self.idle_names.insert((named.seen_at, id)),
            Some(named) => _ = self.idle_names.remove(&(named.seen_at, id)),
            None => {}
        }
    }
}

impl Session {
    pub(crate) fn new(row: SessionRow) -> Self {
        Self {
            row,
            held: 0,
            held_bytes: 0,
            leases: BTreeSet::new(),
            last_fence: Fence(0),
        }
    }

    pub(crate) fn connected(&self) -> bool {
        self.row.grace_until.is_none()
    }

    /// Whether this is a named consumer, which no node serves.
    pub(crate) fn is_named(&self) -> bool {
        self.row.named.is_some()
    }

    pub(crate) fn is_served_by(&self, owner: Owner) -> bool {
        self.row.owner == owner && !self.is_named()
    }

    /// How many more messages the session may hold. The credit is not used while it holds a message that was granted alone.
    pub(crate) fn credit(&self) -> u64 {
        if !self.connected() {
            return 0;
        }
        let prefetch = u64::from(self.row.prefetch);
        let most = match self.row.lapse {
            Some(_) => prefetch.min(1),
            None => prefetch,
        };
        most.saturating_sub(self.held)
    }

    pub(crate) fn view(&self, session: SessionId) -> SessionView {
        SessionView {
            session,
            queue: self.row.queue,
            owner: self.row.owner,
            connected: self.connected(),
            prefetch: self.row.prefetch,
            key_prefetch: self.row.key_prefetch,
            held: self.held,
            client: self.row.client,
            user: self.row.user,
            mode: self.row.mode,
        }
    }

    /// The effective deadline of the lease with `fence`: `deadline`, or later if the session's renewal covers the lease.
    pub(crate) fn deadline_of(&self, fence: Fence, deadline: LeaseTime) -> LeaseTime {
        match self.row.renewal {
            Some(renewal) if fence > renewal.after => deadline.max(renewal.until),
            _ => deadline,
        }
    }
}
