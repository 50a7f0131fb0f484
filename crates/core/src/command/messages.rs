//! The command with which an operator deletes or moves single messages.

use alloc::string::String;
use alloc::vec::Vec;

use crate::data::id::{MessageId, Offset};

/// Deletes messages that are ready, delayed or parked, or moves them to another queue. Each one stands alone, in their order. Answer:
/// `Removed`. From version 3 on.
///
/// None or over [`crate::data::limits::MOVED_PER_COMMAND_MAX`] messages: `InvalidField`. Then `QueueNotFound`, first for the queue and then
/// for the target. A target that is the queue itself: `InvalidField`.
///
/// From version 4 on the queue may be a consumer group, which is then done with the messages. Its stream keeps them. These are `InvalidField`,
/// in this order: its own stream as `to_queue`, `messages` at or beyond its position, a `group` whose seek is not finished.
///
/// * A moved message goes to the end of the target, and is ready there at once, as if it had never been granted. It lasts as long as the
///   target's messages do from now on. It keeps its id, its priority and its history, and has no [`crate::Failures`] any more.
/// * A dead letter is moved as by a redrive, but of [`crate::JobId::NONE`]: a parked one gets its line of history, and in the queue that gave it up
///   last it is no dead letter any more.
/// * A target takes a message only if it keeps its limits with it. It gives nothing up for it, whatever its overflow. Parked messages count
///   only where it rejects publishes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoveMessages {
    /// The namespace of both queues.
    pub namespace: String,
    /// The queue's name.
    pub queue: String,
    /// The messages to delete or move.
    pub messages: Vec<MessageRef>,
    /// The name of the target; none: they are deleted.
    pub to_queue: Option<String>,
}

/// A message of a queue that is named separately. If the id does not match, the message is gone or the offset holds another one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MessageRef {
    /// Its offset.
    pub offset: Offset,
    /// Its id.
    pub message: MessageId,
}
