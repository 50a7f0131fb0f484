//! The command with which an operator deletes or moves single messages.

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
