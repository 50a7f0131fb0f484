//! Commands that create and move the consumer groups of streams.

use alloc::string::String;

use crate::data::id::Offset;
use crate::data::settings::QueueSettings;

/// A place in a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StreamPosition {
    /// Its oldest kept message, or its end if it keeps none.
    Earliest,
    /// Its end: the offset that the next message gets.
    Latest,
    /// This offset. One before the oldest kept message or beyond the end is refused: `PositionOutOfRange`.
    Offset(Offset),
}

/// Makes a consumer group of a stream. Answer: `Queue`.
///
/// The checks, in order:
///
/// * The names `stream` and `group`.
/// * The settings. `kind`, `max_age_ms`, `message_ttl_ms`, `max_messages`, `max_bytes` and `overflow` must "not be set on a group". Then
///   come the bounds, and then `settings.dead_letter` must not be the group's own stream.
/// * `NamespaceNotFound`, `QueueNotFound`, `NotAStream`.
/// * An existing group is answered as by [`crate::command::CreateQueue`], and `start` is ignored.
/// * `PositionOutOfRange`, then `TooMany` queues.
///
/// # A group is a queue
///
/// It has an id of its own, and its name is [`crate::join_group`] of its stream's name and its own. By that name `Receive`,
/// `AttachConsumer`, `UpdateQueue`, `DeleteQueue`, `EndLeases` and `StartJob` work on it as on a work queue. Where it is missing they answer
/// `NamespaceNotFound`, `QueueNotFound` for the stream, `NotAStream` or `GroupNotFound`.
/// `PurgeQueue`, and before version 4 `RemoveMessages`, on a group are `InvalidField` for `queue`, and a publish that takes
/// one of its messages is `MessageNotFound`, unless it takes it as a dead letter. No key, binding or target reaches a group. On a stream,
/// `Receive`, `AttachConsumer`, `EndLeases` and `StartJob` are `GroupRequired` as soon as they have found it, and
/// `RemoveMessages` is `InvalidField` for `queue`. No publish takes a message of a stream, not even a delayed one: `MessageNotFound`.
/// `NamespaceNotEmpty` does not count groups. Before version 3 a joined name is `QueueNotFound` with the whole name.
///
/// Every message that the stream gets is ready in each group, under the stream's offset, and counts as `published` there. The group's
/// *position* is the offset behind the last message that it granted, passed over, skipped, or lost to a cut before it had granted it.
/// A message is delivered with the deaths that it brought into the stream, and without failures. It is no dead letter of the group.
/// A group's `bytes` and `published_bytes` are 0.
///
/// * **Hand-out.** After a publish, the groups that have a consumer with credit and are not paused hand out with the other queues that the
///   command changed, by id. Beyond [`crate::limits::WOKEN_TOGETHER_MAX`] of one stream the others follow, and beyond
///   [`crate::limits::WOKEN_PER_ENTRY_MAX`] groups and grants they wait for the next entry. Those that have waited longest come first.
/// * **`Event::Ready`** is emitted for a group as for a work queue, but not for new messages: the stream's own event reports those. A
///   seek is a cause, too, and so is the cut of a message that was ready behind the position. A group whose rate is used up always has the
///   timer of that rate, also when nothing is ready.
/// * **Settlements.** An ack removes the message from this group alone. An offset below the stream's end is never `NotFound`: it is
///   `LeaseLost`, unless the last settlement of it that is remembered was under the same fence. A late settlement does not count if its
///   fence is older than the last seek.
/// * **A cut** takes what is ready, delayed or parked before anything more is granted. It counts as `cut`, without event or trace. A leased
///   message stays, and can be extended and acknowledged. If its lease ends in any other way it is traced as usual and counts as `cut`: it
///   is neither put back nor given up. Where it would have been given up it is remembered as settled.
/// * **A cut by age** happens when an entry begins, in up to [`crate::limits::AGED_STREAMS_PER_ENTRY_MAX`] streams. Any further stream is
///   cut as soon as one of its groups begins a consumer's turn or accepts a `Receive`.
/// * **A message's own time to live** is checked only just before a grant. Expired messages at the front are skipped before a consumer's
///   turn, and before a leasing `Receive` that finds messages it may have. This covers ordinary messages and those that are granted alone.
///   If any were skipped, the turn is assigned anew, and a `Receive` that now finds nothing is not remembered. While credit is left, each
///   further grant first skips expired messages of its own kind. Skipped messages count as `expired`, without event, trace or dead letter.
///   A `Receive` without a lease leaves them out and changes nothing.
/// * **Dead letters** are copies. The death names the group, has its stream's name as the key, and has the message's offset. An exchange
///   does not lead one to the group's own stream. Sent back by a redrive or an undo, the letter is ready at that offset with its history,
///   for this group alone, and counts as `redriven_in`. It is left where it is if the stream does not keep this message there, if the
///   message has expired, if the offset is not below the position, or if the group has the message in any state. A parked message that has
///   expired is not made ready again either. An undo leaves what was sent
///   into a stream.
/// * **Deletion.** `DeleteQueue` of a group answers with its messages in any state; the stream keeps them. That of a stream first deletes
///   its groups in the order of their names, each with the events of its own deletion, and counts only the stream's messages. A group that is deleted in
///   parts is paused by the first one. An idle group
///   is deleted without `Event::RemovedUnused`.
///
/// Cuts, seeks and expiries of all groups together do [`crate::limits::SWEPT_PER_ENTRY_MAX`] steps in an entry. A step is at most one message
/// that was granted before, or any number of neighbours that were not. A group grants nothing while its seek is not finished, or while a
/// ready message is cut and not yet counted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateGroup {
    /// The stream's namespace.
    pub namespace: String,
    /// The stream's name.
    pub stream: String,
    /// The group's own name.
    pub group: String,
    /// Where a new group begins.
    pub start: StreamPosition,
    /// Its settings, of the kind `Work`.
    pub settings: QueueSettings,
}

/// Moves a consumer group. It finds the group as other commands do; another kind of queue is `InvalidField` for `name`. Then
/// `PositionOutOfRange`. Answer: `PositionMoved`. It is a use of the group.
///
/// The group has every message from the new position on ready, as if it had never been granted: without deliveries, failures or a history
/// of this group. Of earlier ones it keeps only those that are parked. What it remembers of settlements, attempts and lapses stays.
///
/// * `skipped` counts the kept messages before the position that were ready, leased or delayed. A leased one that is cut counts as `cut`.
/// * `replayed` counts the messages from the position on that the group had in no state. A parked one is ready again without being counted.
/// * The events are `PositionMoved`, then `LeasesLost` by offset, then the hand-out. Nothing is traced. Consumers that get credit again join the
///   line in that order.
///
/// If a seek takes several entries, each emits `PositionMoved` before its part. Meanwhile the old leases are void: to settle one is
/// `LeaseLost`, and no message is given up because one ends.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SeekGroup {
    /// The stream's namespace.
    pub namespace: String,
    /// The group's joined name: see [`crate::join_group`].
    pub name: String,
    /// The group's new position.
    pub to: StreamPosition,
}
