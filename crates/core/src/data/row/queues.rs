//! The row of a queue, a stream or a consumer group.

use alloc::string::String;
use alloc::vec::Vec;

use crate::data::id::{Fence, LeaseTime, Offset, QueueId, SessionId, WallTime};
use crate::data::settings::{QueueKind, QueueSettings};

/// A queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QueueRow {
    /// Its namespace.
    pub namespace: String,
    /// Its name; for a consumer group, the joined name.
    pub name: String,
    /// Changes of settings, from 1.
    pub revision: u64,
    /// Its settings.
    pub settings: QueueSettings,
    /// Its settings before their first change, and later declarations: see [`crate::Command::NoteDeclaration`].
    pub declarations: Vec<QueueSettings>,
    /// Counts of the messages that entered and left.
    pub counters: Counters,
    /// Offset of the next message, which is also the number that arrived. A stream counts only delayed messages here; a group has 0.
    pub next_offset: Offset,
    /// Fence that the next grant gets.
    pub next_fence: Fence,
    /// Turn that the next consumer in line gets.
    pub next_turn: u64,
    /// Number that the next remembered receive attempt gets.
    pub next_attempt: u64,
    /// The next turn is that of messages which are granted alone.
    pub alone_next: bool,
    /// Its consumers got all that one entry allows: the hand-out continues when the next entry begins.
    pub is_handing_out: bool,
    /// Until when a consumer is kept free for a message that is granted alone, or last was kept free in vain.
    pub kept_free_until: Option<LeaseTime>,
    /// The only consumer that gets messages, in a queue with `single_active_consumer`.
    pub active: Option<SessionId>,
    /// Deliveries that its `rate` allows; none where nobody was granted anything yet.
    pub allowance: Option<Allowance>,
    /// When it was created; none where that was not recorded.
    pub created_at: Option<WallTime>,
    /// The session that it was made for, and that alone gets messages.
    pub exclusive: Option<SessionId>,
    /// When the queue is deleted unless it is used, or since when its remains are being removed.
    pub unused_at: Option<LeaseTime>,
    /// What it keeps, if it is a stream.
    pub stream: Option<StreamRow>,
    /// Where it reads, if it is a consumer group.
    pub cursor: Option<CursorRow>,
}

impl QueueRow {
    /// A queue to which nothing has happened yet.
    pub(crate) fn new(
        namespace: &str,
        name: &str,
        settings: QueueSettings,
        created_at: Option<WallTime>,
    ) -> Self {
        Self {
            namespace: namespace.into(),
            name: name.into(),
            revision: 1,
            stream: (settings.kind == QueueKind::Stream).then(StreamRow::default),
            settings,
            declarations: Vec::new(),
            counters: Counters::default(),
            next_offset: Offset(0),
            next_fence: Fence(1),
            next_turn: 0,
            next_attempt: 0,
            alone_next: false,
            is_handing_out: false,
            kept_free_until: None,
            active: None,
            allowance: None,
            created_at,
            exclusive: None,
            unused_at: None,
            cursor: None,
        }
    }
}

/// What a stream keeps: `freed_below <= first_offset <= end_offset`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StreamRow {
    /// Its oldest kept message. All before it are cut.
    pub first_offset: Offset,
    /// The offset that its next message gets.
    pub end_offset: Offset,
    /// Below this offset, only messages that a group has leased are still stored.
    pub freed_below: Offset,
    /// The time of the newest message that was cut; none before the first cut.
    pub last_cut_time: Option<WallTime>,
}

/// Where a consumer group reads.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CursorRow {
    /// Its stream.
    pub stream: QueueId,
    /// The first message that it has not granted yet. From here to the stream's end, all that is kept is ready.
    pub position: Offset,
    /// The stream's end when its counters were last brought up to date.
    pub seen_end: Offset,
    /// The group has accounted for the stream's cuts up to this offset.
    pub cut_below: Offset,
    /// The first fence since it was last moved.
    pub first_fence: Fence,
    /// Where it is being moved to, while that takes several entries.
    pub seeking: Option<Offset>,
}

/// The token bucket of a queue's `rate`, as of the last deliveries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Allowance {
    /// The time of the last deliveries.
    pub at: LeaseTime,
    /// The tokens left, in millionths of a delivery.
    pub left: u64,
    /// When the queue hands out again, if a consumer may have been refused.
    pub until: Option<LeaseTime>,
}

/// Counts of all messages that ever entered or left a queue. At every index: `published + dead_lettered_in + redriven_in + replayed` =
/// `acknowledged + dead_lettered_out + expired + dropped + purged + moved + cut + skipped` + what is in the queue.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// Stored by publishes.
    pub published: u64,
    /// Their bytes.
    pub published_bytes: u64,
    /// Dead letters that other queues (or this one) sent here.
    pub dead_lettered_in: u64,
    /// Dead letters of other queues that somebody moved here.
    pub redriven_in: u64,
    /// Grants of messages, each delivery counted.
    pub granted: u64,
    /// Of these, grants of messages that had been granted before.
    pub redelivered: u64,
    /// Leases that expired, or ended with their session without a release.
    pub leases_expired: u64,
    /// Acknowledged.
    pub acknowledged: u64,
    /// Given up and moved to the dead-letter target.
    pub dead_lettered_out: u64,
    /// Removed because their time to live ran out.
    pub expired: u64,
    /// Rejected with no dead-letter target set, or over the limit.
    pub dropped: u64,
    /// Removed by purges.
    pub purged: u64,
    /// Moved elsewhere, deleted or cancelled by somebody who chose them.
    pub moved: u64,
    /// Of a stream: removed by its retention. Of a group: removed by retention or a purge before the group was done with them.
    pub cut: u64,
    /// Given to a group again by a seek.
    pub replayed: u64,
    /// Taken from a group by a seek before it was done with them.
    pub skipped: u64,
    /// Not stored, since their deduplication ids were remembered. They are no part of the sums above.
    pub deduplicated: u64,
}
