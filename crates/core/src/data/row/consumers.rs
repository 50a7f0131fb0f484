//! Rows of consumers and of what they hold: sessions, leases and receive attempts.

use alloc::vec::Vec;
use core::net::SocketAddr;

use crate::data::id::{
    Fence, LeaseTime, Offset, Owner, QueueId, SessionId, UserId, saturating_u32,
};

/// A consumer's session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SessionRow {
    /// The queue that it consumes.
    pub queue: QueueId,
    /// Who serves it, or last did.
    pub owner: Owner,
    /// Most unsettled deliveries.
    pub prefetch: u32,
    /// Most messages of one key among these, at least 1.
    pub key_prefetch: u32,
    /// Most bytes of these.
    pub prefetch_bytes: Option<u64>,
    /// Who has a higher one comes first.
    pub priority: i32,
    /// Lease that it asked for; `None` = the queue's.
    pub lease_ms: Option<u64>,
    /// Its place in line while it can take messages.
    pub turn: Option<u64>,
    /// When it ends unless it attaches again; `None` while it is connected.
    pub grace_until: Option<LeaseTime>,
    /// Its leases that the last settlement renewed.
    pub renewal: Option<Renewal>,
    /// It let leases lapse and has not settled anything since: it gets one message at a time, after all others.
    pub lapse: Option<Lapse>,
    /// What it has to do with messages that are granted alone.
    pub alone: Alone,
    /// Where it comes from.
    pub client: Option<SocketAddr>,
    /// Its last connection ended with a goodbye.
    pub left_in_order: bool,
    /// The user to whom it belongs.
    pub user: UserId,
}

/// All leases of a session that were granted after one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Renewal {
    /// The fence of that one.
    pub after: Fence,
    /// When they end, unless they end later by themselves.
    pub until: LeaseTime,
}

/// Leases that a session let lapse: the last ones that have one fence after the other, so that none is of somebody else.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lapse {
    /// The lowest fence of them.
    pub first_fence: Fence,
    /// The highest fence of them.
    pub last_fence: Fence,
}

/// What a session has to do with messages that are granted alone.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Alone {
    /// Nothing.
    #[default]
    No,
    /// It is kept free for one: it gets nothing else, until `kept_free_until` of its queue at most.
    Waits,
    /// It holds one, and gets nothing more until that is settled.
    Holds,
}

/// Neighbouring messages under one lease: message `k` has `first_fence + k`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseRow {
    /// How many.
    pub count: u32,
    /// Fence of the first.
    pub first_fence: Fence,
    /// The holder; `None` for a receive.
    pub session: Option<SessionId>,
    /// When it ends.
    pub deadline: LeaseTime,
    /// Deliveries, this one included.
    pub delivery_count: u32,
    /// When it began; 0 where that was not recorded.
    pub granted_at: LeaseTime,
}

/// What a receive attempt was answered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AttemptRow {
    /// The client's id.
    pub id: Vec<u8>,
    /// When it was answered.
    pub answered_at: LeaseTime,
    /// Who made it: remembered until then at least, since a lease of it may last so long. 0 at first.
    pub held_until: LeaseTime,
    /// Where it came from.
    pub client: Option<SocketAddr>,
    /// The leases that it got.
    pub leases: Vec<AttemptRange>,
}

/// Neighbouring leases of a receive attempt: `k`-th has `first_fence + k`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AttemptRange {
    /// First offset.
    pub first_offset: Offset,
    /// How many.
    pub count: u32,
    /// First fence.
    pub first_fence: Fence,
}

impl LeaseRow {
    /// The fence of the last message.
    pub(crate) fn last_fence(&self) -> Fence {
        let further = u64::from(self.count.saturating_sub(1));
        Fence(self.first_fence.0.saturating_add(further))
    }
}

impl Renewal {
    /// How many messages of a lease range it does not cover: the first ones, which were granted before.
    pub(crate) fn passes_over(&self, lease: &LeaseRow) -> u32 {
        let older = (self.after.0.saturating_add(1)).saturating_sub(lease.first_fence.0);
        saturating_u32(older).min(lease.count)
    }
}
