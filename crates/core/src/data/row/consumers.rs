//! Rows of consumers and of what they hold: sessions, leases and receive attempts.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::net::SocketAddr;

use crate::data::id::{
    Fence, LeaseTime, Offset, Owner, QueueId, SessionId, UserId, saturating_u32,
};
use crate::data::session_mode::SessionMode;

/// A consumer's session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionRow {
    /// The queue that it consumes.
    pub queue: QueueId,
    /// The session's current or last owner.
    pub owner: Owner,
    /// Maximum number of unsettled deliveries.
    pub prefetch: u32,
    /// Maximum number of unsettled messages of one key, at least 1.
    pub key_prefetch: u32,
    /// Maximum bytes of unsettled deliveries.
    pub prefetch_bytes: Option<u64>,
    /// A consumer with a higher priority is served first.
    pub priority: i32,
    /// The lease duration that the consumer requested; `None` uses the queue's setting.
    pub lease_ms: Option<u64>,
    /// The session's position in the round-robin order of consumers; `None` while it cannot take messages.
    pub turn: Option<u64>,
    /// When the disconnected session ends unless its consumer reattaches; `None` while it is connected.
    pub grace_until: Option<LeaseTime>,
    /// The lease extension that the session's latest settlement triggered.
    pub renewal: Option<Renewal>,
    /// Set if the session let leases expire and has settled nothing since. It then gets one message at a time, after all other consumers.
    pub lapse: Option<Lapse>,
    /// Whether it waits for or holds a message that is granted alone.
    pub alone: Alone,
    /// The client's address.
    pub client: Option<SocketAddr>,
    /// Whether the client closed the session's last connection cleanly.
    pub left_in_order: bool,
    /// The user to whom it belongs.
    pub user: UserId,
    /// How the session differs from an ordinary consumer.
    pub mode: SessionMode,
    /// Set if this is a named consumer: see [`crate::command::AsConsumer`].
    pub named: Option<Named>,
}

/// What only a named consumer has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Named {
    /// Its name, which is unique in its group.
    pub name: Arc<str>,
    /// When it was made, or last tried to read or claim.
    pub seen_at: LeaseTime,
}

/// An extension of all leases of a session that were granted after a given lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Renewal {
    /// The renewal covers the leases whose fence is greater than this one.
    pub after: Fence,
    /// When the renewed leases end, unless their own deadline is later.
    pub until: LeaseTime,
}

/// The fence range of the leases that a session last let expire. Their fences are consecutive, so none belongs to another holder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lapse {
    /// The lowest fence.
    pub first_fence: Fence,
    /// The highest fence.
    pub last_fence: Fence,
}

/// Whether a session waits for or holds a message that is granted alone.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Alone {
    /// The session neither waits for nor holds a message that must be delivered alone.
    #[default]
    No,
    /// The session is reserved for a message that must be delivered alone. It gets no others, at most until its queue's `kept_free_until`.
    Waits,
    /// The session holds a message that was delivered alone, and gets nothing more until that message is settled.
    Holds,
}

/// Neighbouring messages under one lease: message `k` has `first_fence + k`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseRow {
    /// The number of messages.
    pub count: u32,
    /// Fence of the first message.
    pub first_fence: Fence,
    /// The session that holds the lease; `None` if it was granted to a `Receive` call.
    pub session: Option<SessionId>,
    /// When it ends.
    pub deadline: LeaseTime,
    /// How many times the messages have been delivered, including this delivery.
    pub delivery_count: u32,
    /// Whether the messages were leased before, although `delivery_count` is 1.
    pub was_released: bool,
    /// Whether they were [deferred](crate::command::SettleKind::DEFER), so that they are in no line, and return to that state.
    pub was_deferred: bool,
    /// When it began; 0 where that was not recorded.
    pub granted_at: LeaseTime,
    /// How it stands to the other leases of its key.
    pub reservation: Reservation,
}

/// What [`crate::Command::Reserve`] has made of a lease. It concerns only messages with a key that a `Receive` has got from a work queue.
///
/// A lease that ends would recall those behind it in its line. So it becomes overdue in place of expiring, while one of those is reserved
/// and has time left. After each change of a lease's reservation, and each extension that keeps it, all overdue leases of its line get a
/// new deadline: the latest of the reserved leases behind them, or now. A settlement that gives a lease no reservation first clears it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Reservation {
    /// An ordinary lease.
    #[default]
    None,
    /// A `Reserve` has extended it.
    Reserved,
    /// It waits to expire. A `Reserve` also makes a lease overdue in place of a nack with the delay 0, if it would have to wait, or if a
    /// lease before it is overdue. It is then recalled with that one, and not counted.
    Overdue,
}

/// The remembered answer to a receive attempt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AttemptRow {
    /// The attempt id that the client chose.
    pub id: Vec<u8>,
    /// When it was answered.
    pub answered_at: LeaseTime,
    /// The attempt's caller is remembered at least until this time, since one of its leases may last that long. 0 at first.
    pub held_until: LeaseTime,
    /// The client's address.
    pub client: Option<SocketAddr>,
    /// The leases that it got.
    pub leases: Vec<AttemptRange>,
}

/// Neighbouring leases of a receive attempt: `k`-th has `first_fence + k`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AttemptRange {
    /// First offset.
    pub first_offset: Offset,
    /// The number of leases.
    pub count: u32,
    /// First fence.
    pub first_fence: Fence,
}

impl LeaseRow {
    /// See [`crate::Grant::delivered_before`].
    pub(crate) fn delivered_before(&self) -> bool {
        self.delivery_count > 1 || self.was_released
    }

    /// The fence of the last message.
    pub(crate) fn last_fence(&self) -> Fence {
        let further = u64::from(self.count.saturating_sub(1));
        Fence(self.first_fence.0.saturating_add(further))
    }
}

impl Renewal {
    /// How many messages at the start of `lease` were granted too early to be covered by this renewal.
    pub(crate) fn passes_over(&self, lease: &LeaseRow) -> u32 {
        let older = (self.after.0.saturating_add(1)).saturating_sub(lease.first_fence.0);
        saturating_u32(older).min(lease.count)
    }
}
