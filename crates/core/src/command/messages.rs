//! The commands with which an operator deletes or moves single messages, or changes when stored messages expire.

use alloc::string::String;
use alloc::vec::Vec;

use crate::data::id::{MessageId, Offset};

/// Deletes ready, delayed or parked messages, or moves them to another queue. The messages are handled independently, in order.
/// Answer: `Removed`. Requires state version 3.
///
/// Zero messages, or more than [`crate::data::limits::MOVED_PER_COMMAND_MAX`], are rejected with `InvalidField`. `QueueNotFound` is checked
/// next, first for the queue and then for the target. A target that is the queue itself is rejected with `InvalidField`.
///
/// From version 4 on, the queue may be a consumer group. The messages then leave only the group, and its stream keeps them. `InvalidField`
/// is returned, in this order, for the group's own stream as `to_queue`, `messages` at or past its position, and a `group` that is mid-seek.
///
/// * A moved message goes to the end of the target, and is ready there at once, as if it had never been delivered. It gets the target's
///   time to live, counted from now. It keeps its id, priority and history, but loses its [`crate::Failures`].
/// * A dead letter is moved as if by a redrive with the job id [`crate::JobId::NONE`]. A parked one gets its history entry. A message moved
///   to the queue that last dead-lettered it is no longer a dead letter.
/// * The target accepts a message only if that stays within its limits. It never evicts messages to make room, whatever its overflow policy.
///   Parked messages count towards the limits only if that policy rejects publishes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoveMessages {
    /// The namespace of both queues.
    pub namespace: String,
    /// The queue's name.
    pub queue: String,
    /// The messages to delete or move.
    pub messages: Vec<MessageRef>,
    /// The queue to move the messages to; `None` deletes them.
    pub to_queue: Option<String>,
}

/// Identifies a message within a given queue. The id detects that the message is gone, or that its offset now holds another one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MessageRef {
    /// The message's offset in the queue.
    pub offset: Offset,
    /// The message's id.
    pub message: MessageId,
}

/// Applies a work queue's present `message_ttl_ms` to the messages that it has at `count` offsets from `first`, in any state. Without that
/// setting it changes no message. Repeating the command is harmless. Answer: `Done`. Requires state version 5.
///
/// A `count` outside 1..=[`crate::data::limits::PLACES_PER_COMMAND_MAX`] is rejected with `InvalidField`. The queue is then looked up as
/// by [`super::TrimList`].
///
/// A message's *new expiry* is that time after its start. That is its delivery time while it waits for that, or else now if it was redriven
/// last, or else the time of its last death, or else that of its publish. The queue counts as having got a ready message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RetimeMessages {
    /// The queue's namespace.
    pub namespace: String,
    /// The queue's name.
    pub queue: String,
    /// The first offset.
    pub first: Offset,
    /// How many offsets.
    pub count: u32,
    /// With `None`, each message expires no later than at its new expiry. Otherwise this is an earlier, shorter `message_ttl_ms`, and a
    /// message expires no sooner than at its new expiry. That leaves out a message which expires less than this time after the delivery time
    /// that it waits for, or else after its publish: it has a time to live of its own.
    pub raised_from_ms: Option<u64>,
}
