//! The row of a queue, a stream or a consumer group.

use alloc::string::String;
use alloc::vec::Vec;

use crate::data::id::{Fence, LeaseTime, Offset, QueueId, SessionId, WallTime};
use crate::data::partitions::{Compacted, KeyWait};
use crate::data::places::End;
use crate::data::settings::{QueueKind, QueueSettings};

/// A queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QueueRow {
    /// Its namespace.
    pub namespace: String,
    /// Its name; for a consumer group, the joined name.
    pub name: String,
    /// The revision of its own settings; starts at 1 and grows with each change.
    pub revision: u64,
    /// The settings in effect.
    pub settings: QueueSettings,
    /// The policy that it follows.
    pub policy: Option<AppliedPolicy>,
    /// The queue's original settings, once they have been changed, and those of later declarations: see [`crate::Command::NoteDeclaration`].
    pub declarations: Vec<QueueSettings>,
    /// Counts of the messages that entered and left.
    pub counters: Counters,
    /// The next message's offset, which equals the number of messages received. A stream counts only delayed messages here; a group has 0.
    pub next_offset: Offset,
    /// Fence that the next grant gets.
    pub next_fence: Fence,
    /// The turn number for the next consumer that joins the round-robin order.
    pub next_turn: u64,
    /// Number that the next remembered receive attempt gets.
    pub next_attempt: u64,
    /// Whether the next delivery turn goes to messages that must be delivered alone, rather than to ordinary ones.
    pub alone_next: bool,
    /// Whether the queue hit the limit of deliveries per entry, and resumes delivering at the start of the next entry.
    pub is_handing_out: bool,
    /// When the reservation of a consumer for a message that must be delivered alone times out, or when the last reservation timed out.
    pub kept_free_until: Option<LeaseTime>,
    /// The only consumer that gets messages, in a queue with `single_active_consumer`.
    pub active: Option<SessionId>,
    /// The token bucket of the queue's `rate`; `None` before the first delivery.
    pub allowance: Option<Allowance>,
    /// When it was created; none where that was not recorded.
    pub created_at: Option<WallTime>,
    /// For an exclusive queue, the owning session.
    pub exclusive: Option<SessionId>,
    /// When the queue is deleted unless it is used first. A time in the past means that the deletion is in progress.
    pub unused_at: Option<LeaseTime>,
    /// When the queue lost its owning session or, with `auto_delete`, its last consumer. Recorded from version 4 on, and moved
    /// forward when the wait for its dead letters starts again.
    pub abandoned_at: Option<LeaseTime>,
    /// The entrance, if the queue is a list.
    pub entrance: Option<End>,
    /// Whether `unused_at` was set by an `Expire`, so that no use moves it.
    pub expires: bool,
    /// The newest message with a key that the queue has delayed, and which may have left since: see [`QueueSettings::delivery_delay_ms`].
    pub last_delayed_with_key: Option<Offset>,
    /// The range of retained messages, if the queue is a stream.
    pub stream: Option<StreamRow>,
    /// The read position, if the queue is a consumer group.
    pub cursor: Option<CursorRow>,
}

/// The policy that a queue follows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AppliedPolicy {
    /// The policy's name.
    pub name: String,
    /// The settings that the queue would have without it.
    pub own_settings: QueueSettings,
}

impl QueueRow {
    /// Creates the row of a new, empty queue.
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
            policy: None,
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
            abandoned_at: None,
            entrance: None,
            expires: false,
            last_delayed_with_key: None,
            cursor: None,
        }
    }
}

/// The range of messages that a stream retains. Invariant: `freed_below <= first_offset <= end_offset`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StreamRow {
    /// The offset of the oldest retained message. All earlier messages have been removed from the stream.
    pub first_offset: Offset,
    /// The offset that its next message gets.
    pub end_offset: Offset,
    /// Below this offset, only messages that a group has leased are still stored.
    pub freed_below: Offset,
    /// The time of the newest message that was cut; none before the first cut.
    pub last_cut_time: Option<WallTime>,
    /// How many records were ever removed because their transactions were aborted.
    pub aborted: u64,
    /// How far it is compacted.
    pub compacted: Compacted,
}

/// A consumer group's read position in its stream.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CursorRow {
    /// Its stream.
    pub stream: QueueId,
    /// The first offset that the group has not delivered yet. All retained messages from here to the stream's end are ready.
    pub position: Offset,
    /// The stream's readable end when the group's counters were last updated.
    pub seen_end: Offset,
    /// How many aborted records the stream had ever had below `seen_end`.
    pub seen_aborted: u64,
    /// How many of the group's ready offsets are gaps of the stream.
    pub gaps: u64,
    /// The group has accounted for the stream's cuts up to this offset.
    pub cut_below: Offset,
    /// The first fence issued after the group's last seek. Leases with lower fences are invalid.
    pub first_fence: Fence,
    /// The target offset of a seek in progress, which can take several entries.
    pub seeking: Option<Offset>,
    /// The seek in progress leaves the messages below this offset as they are. Otherwise it is 0.
    pub kept_below: Offset,
    /// Whether the group's consumers wait for keys.
    pub key_wait: KeyWait,
    /// Whether the group has positions in partitions instead of messages. Its offsets here then stay 0.
    pub has_positions: bool,
}

/// The token bucket of a queue's `rate`, as of the last deliveries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Allowance {
    /// The time of the last deliveries.
    pub at: LeaseTime,
    /// The tokens left, in millionths of a delivery.
    pub left: u64,
    /// When the queue resumes delivering; set if the rate limit may have blocked a delivery.
    pub until: Option<LeaseTime>,
}

/// Counts of all messages that ever entered or left a queue. At every index: `published + dead_lettered_in + redriven_in + replayed` =
/// `acknowledged + dead_lettered_out + expired + dropped + purged + moved + cut + skipped + compacted` + what is in the queue.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// Stored by publishes.
    pub published: u64,
    /// The total bytes of the published messages.
    pub published_bytes: u64,
    /// Dead letters that other queues (or this one) sent here.
    pub dead_lettered_in: u64,
    /// Dead letters of other queues that somebody moved here.
    pub redriven_in: u64,
    /// Deliveries of messages, including redeliveries.
    pub granted: u64,
    /// The deliveries in `granted` that were redeliveries.
    pub redelivered: u64,
    /// Leases that expired, or ended with their session without a release.
    pub leases_expired: u64,
    /// Acknowledged.
    pub acknowledged: u64,
    /// Given up and moved to the dead-letter target.
    pub dead_lettered_out: u64,
    /// Removed because their time to live ran out.
    pub expired: u64,
    /// Messages discarded because they were rejected with no dead-letter target set, or because the queue was over its limit.
    pub dropped: u64,
    /// Removed by purges.
    pub purged: u64,
    /// Messages that were moved, deleted or cancelled on request.
    pub moved: u64,
    /// Of a stream: removed by its retention. Of a group: removed by retention or a purge before the group was done with them.
    pub cut: u64,
    /// Messages that a seek made available to a consumer group again.
    pub replayed: u64,
    /// Messages that a seek skipped before the consumer group had finished them.
    pub skipped: u64,
    /// Messages not stored because their deduplication id was already known. They count as neither entering nor leaving the queue.
    pub deduplicated: u64,
    /// Of a stream: removed by compaction. Of a group that leases: removed so before the group reached them.
    pub compacted: u64,
}

impl Counters {
    /// Whether a message has ever come from a queue or group, rather than from a publish.
    #[must_use]
    pub fn has_moved_in(&self) -> bool {
        self.dead_lettered_in > 0 || self.redriven_in > 0
    }
}
