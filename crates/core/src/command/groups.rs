//! Commands that create and move the consumer groups of streams.

use alloc::string::String;

use crate::data::id::Offset;
use crate::data::places::TimedOffset;
use crate::data::settings::QueueSettings;

/// A place in a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StreamPosition {
    /// The stream's oldest retained message, or its end if it is empty.
    Earliest,
    /// The stream's end: the offset that the next message gets.
    Latest,
    /// This offset. An offset before the oldest retained message or past the end is rejected with `PositionOutOfRange`.
    Offset(Offset),
    /// The first kept message at or after this place, or else the stream's end. Requires state version 4.
    From(TimedOffset),
}

/// Creates a consumer group of a stream. Answer: `Queue`.
///
/// The checks, in order:
///
/// * The names `stream` and `group`.
/// * The settings. `kind`, `max_age_ms`, `message_ttl_ms`, `max_messages`, `max_bytes` and `overflow` must "not be set on a group". The
///   bounds are checked next, and then `settings.dead_letter` must not be the group's own stream.
/// * `NamespaceNotFound`, `QueueNotFound`, `NotAStream`.
/// * An existing group is answered as by [`crate::command::CreateQueue`], and `start` is ignored.
/// * `PositionOutOfRange`, then `TooMany` queues.
///
/// # A group is a queue
///
/// A group has its own queue id, and its name is [`crate::join_group`] of its stream's name and its own. By that name `Receive`,
/// `AttachConsumer`, `UpdateQueue`, `DeleteQueue`, `EndLeases` and `StartJob` work on it as on a work queue. If the group is missing, they
/// fail with `NamespaceNotFound`, `QueueNotFound` for the stream, `NotAStream` or `GroupNotFound`. `PurgeQueue`, and before version 4
/// `RemoveMessages`, on a group are `InvalidField` for `queue`, and a publish that replaces one of its messages fails with
/// `MessageNotFound`, unless it replaces the message as a dead letter. No routing key, binding or dead-letter target can route to a group.
/// On a stream, `Receive`, `AttachConsumer`, `EndLeases` and `StartJob` fail with `GroupRequired` directly after the lookup, and
/// `RemoveMessages` is `InvalidField` for `queue`. No publish can replace a message of a stream, not even a delayed one: `MessageNotFound`.
/// `NamespaceNotEmpty` does not count groups. Before version 3 a group's full name gets `QueueNotFound`, which reports that whole name.
///
/// Every message that the stream gets is ready in each group, under the stream's offset, and counts as `published` there. The group's
/// *position* is the offset after the last message that it granted (leased to a consumer), passed over, skipped, or lost to a cut (removal
/// by retention) before granting it. A message is delivered with the dead-letter history that it had on entering the stream, and without
/// failures. It does not count as a dead letter of the group. A group's `bytes` and `published_bytes` are 0.
///
/// * **Hand-out.** After a publish, the groups that have a consumer with credit and are not paused deliver together with the other queues
///   that the command changed, in id order. A stream's groups beyond the first [`crate::limits::WOKEN_TOGETHER_MAX`] deliver afterwards.
///   After [`crate::limits::WOKEN_PER_ENTRY_MAX`] groups and grants, the remaining groups wait for the next entry. Those that have waited
///   longest come first.
/// * **`Event::Ready`** is emitted for a group as for a work queue, but not for new messages: the stream's own event reports those. A seek
///   also triggers the event, and so does the cut of a message that was ready behind the position. A group whose rate limit is exhausted
///   always has a timer for that limit, even when nothing is ready.
/// * **Settlements.** An ack removes the message from this group alone. An offset below the stream's end is never `NotFound`: it is
///   `LeaseLost`, unless its last remembered settlement had the same fence. A late settlement does not count if its fence is older than the
///   last seek.
/// * **A cut** removes ready, delayed and parked messages before anything more is granted. They count as `cut`, without event or trace. A
///   leased message stays, and can be extended and acknowledged. If its lease ends in any other way it is traced as usual and counts as
///   `cut`: it is neither requeued nor dead-lettered. If it would have been dead-lettered, it is remembered as settled.
/// * **A cut by age** happens when an entry begins, in up to [`crate::limits::AGED_STREAMS_PER_ENTRY_MAX`] streams. Any further stream is
///   cut as soon as one of its groups begins a consumer's turn or accepts a `Receive`.
/// * **A message's own time to live** is checked only just before a grant. Expired messages at the front are skipped before a consumer's
///   turn, and before a leasing `Receive` that finds messages it may have. This covers ordinary messages and those that are granted alone.
///   If any were skipped, the turn is assigned anew, and a `Receive` that now finds nothing is not remembered. While credit is left, each
///   further grant first skips expired messages of its own kind. Skipped messages count as `expired`, without event, trace or dead letter.
///   A `Receive` without a lease leaves them out and changes nothing.
/// * **Dead letters** are copies. The history entry records the group, the stream's name as the routing key, and the message's offset. An
///   exchange never routes a dead letter to the group's own stream. Sent back by a redrive or an undo, the letter is ready at that offset
///   with its history, for this group alone, and counts as `redriven_in`. It is left where it is if the stream does not keep this message
///   there, if the message has expired, if the offset is not below the position, or if the group has the message in any state. A parked
///   message that has expired is not made ready again either. An undo does not take back messages that were sent into a stream.
/// * **Deletion.** `DeleteQueue` of a group returns its number of messages in any state; the stream keeps them. `DeleteQueue` of a stream
///   first deletes its groups in the order of their names, each with the events of its own deletion, and counts only the stream's messages.
///   A group that is deleted in parts is paused by the first part. An idle group is deleted without `Event::RemovedUnused`.
///
/// Cuts, seeks and expiries of all groups together do [`crate::limits::SWEPT_PER_ENTRY_MAX`] steps in an entry. A step is at most one
/// message that was granted before, or any number of consecutive messages that were not. A group grants nothing while its seek is not
/// finished, or while a ready message is cut and not yet counted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateGroup {
    /// The stream's namespace.
    pub namespace: String,
    /// The stream's name.
    pub stream: String,
    /// The group's name, without the stream's name.
    pub group: String,
    /// Where a new group begins.
    pub start: StreamPosition,
    /// The group's settings. Their `kind` must be `Work`.
    pub settings: QueueSettings,
}

/// Moves a consumer group to another position. The group is looked up as in other commands; any other kind of queue is rejected with
/// `InvalidField` for `name`. `PositionOutOfRange` is checked next. Answer: `PositionMoved`. A seek resets the group's idle expiry.
///
/// Every message from the new position on becomes ready, as if this group had never got it: without deliveries, failures or history.
/// Of the earlier messages the group keeps only the parked ones. Its records of settlements, `Receive` attempts and expired leases are kept.
///
/// * `skipped` counts the retained messages before the position that were ready, leased or delayed. A leased message that retention has
///   removed counts as `cut` instead.
/// * `replayed` counts the messages from the position on that the group no longer had. A parked message becomes ready without being counted.
/// * The events are `PositionMoved`, then `LeasesLost` by offset, then the new deliveries. Nothing is traced. Consumers that regain credit
///   rejoin the delivery rotation in that order.
///
/// If a seek takes several entries, each emits `PositionMoved` before doing its part. Meanwhile the old leases are void: settling one
/// returns `LeaseLost`, and the end of such a lease never dead-letters or parks its message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SeekGroup {
    /// The stream's namespace.
    pub namespace: String,
    /// The group's full name, which combines the stream's name and its own: see [`crate::join_group`].
    pub name: String,
    /// The group's new position.
    pub to: StreamPosition,
    /// Whether the messages before both the old and the new position stay as they are, with their leases. Ignored before version 5.
    ///
    /// They do not count as `skipped`, but none stays marked to be granted alone. No lease is void: one that the seek has not yet ended is
    /// settled as usual. During another seek, only what that one keeps can stay. If a key is busy in the group, this is an ordinary seek;
    /// it is `InvalidField` for `name` if one of those messages is ready, leased or delayed.
    pub keeps_pending: bool,
}
