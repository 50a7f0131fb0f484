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
    /// Its name; of a consumer group the joined name.
    pub name: String,
    /// Changes of settings, from 1.
    pub revision: u64,
    /// Its settings.
    pub settings: QueueSettings,
    /// Its settings before their first change, and later declarations: see [`crate::Command::NoteDeclaration`].
    pub declarations: Vec<QueueSettings>,
    /// What came and went.
    pub counters: Counters,
    /// Offset that the next message gets; so many messages arrived. A stream counts only its delayed messages here, and a group has 0.
    pub next_offset: Offset,
    /// Fence that the next grant gets.
    pub next_fence: Fence,
    /// Turn that the next consumer in line gets.
    pub next_turn: u64,
    /// Number that the next remembered receive attempt gets.
    pub next_attempt: u64,
    /// The next turn is that of messages which are granted alone.
    pub alone_next: bool,
    /// Its consumers got all that one entry allows: it goes on when the next one begins.
    pub is_handing_out: bool,
    /// Until when a consumer is kept free for such a message, or was in vain the last time.
    pub kept_free_until: Option<LeaseTime>,
    /// Who alone gets messages, in a queue with `single_active_consumer`.
    pub active: Option<SessionId>,
    /// Deliveries that its `rate` allows; none where nobody was granted anything yet.
    pub allowance: Option<Allowance>,
    /// When it was created; none where that was not recorded.
    pub created_at: Option<WallTime>,
    /// The session that it was made for, and that alone gets messages.
    pub exclusive: Option<SessionId>,
    /// When it is deleted unless it is used, or the time since when what is left of it is removed.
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
    /// Of the messages below this one, only those are still stored that a group has leased.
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
    /// It has booked the stream's cuts up to here.
    pub cut_below: Offset,
    /// The first fence since it was last moved.
    pub first_fence: Fence,
    /// Where it is being moved to, while that takes several entries.
    pub seeking: Option<Offset>,
}

/// How many deliveries a queue's `rate` allowed when the last ones were made.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Allowance {
    /// When that was.
    pub at: LeaseTime,
    /// So many millionths of a delivery were left.
    pub left: u64,
    /// Somebody may have been refused: when the queue hands out again.
    pub until: Option<LeaseTime>,
}

/// What came and went in a queue, ever. At every index: `published + dead_lettered_in + redriven_in + replayed` =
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
    /// Leases that ended because their time did or their session did, without release.
    pub leases_expired: u64,
    /// Acknowledged.
    pub acknowledged: u64,
    /// Given up and moved to the dead-letter target.
    pub dead_lettered_out: u64,
    /// Removed because their time was over.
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
